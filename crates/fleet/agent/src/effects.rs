//! Writes to the cluster: applies one object. `removal` removes one, and `users` finds the objects
//! that its deletion would take along. `claims` keeps those of a StatefulSet that shrinks.

mod claims;
mod removal;
mod services;
mod users;

use std::{borrow::Cow, sync::Arc};

use kogge_client::{Apply, Client, DeleteOptions, Error, Fault};
use kogge_model::{
    ObjectKey, Resource,
    object::resource_version,
    secrets::{without_values, without_values_of},
};
use kogge_sync::{
    admission,
    cluster_fields::{self, Ownership, Scaler},
    node_ports, pod, retention,
    services::is_imported,
    steered,
    takeover::{self, Taker},
    write::{self, Terms},
};
use serde_json::{Value, json};

pub(crate) use self::removal::remove;
use crate::{
    FIELD_MANAGER,
    link::{Mode, Work},
    tracked_object::{Content, Live, Meta},
};

/// The field manager of labels and annotations on objects that somebody else owns.
const GUEST_MANAGER: &str = "kogge-guest";

/// The field manager of fields that only the creation of an object sets. They have no other owner
/// until somebody on the cluster changes them.
const INITIAL_MANAGER: &str = "kogge-initial";

/// Attempts on an object that changes between read and write. A later retry starts over.
const ATTEMPTS: u32 = 5;

/// The result of an effect.
#[derive(Debug)]
pub(crate) enum EffectResult {
    Applied(ApplyResult),
    /// The object belongs to somebody else, and the work only requires that it exists.
    Ensured {
        hash: String,
    },
    /// The object belongs to somebody else.
    Conflict {
        hash: String,
        message: String,
    },
    Failed {
        hash: String,
        message: String,
        fault: FailureKind,
    },
    /// The API server accepted the deletion of the object with this uid, or the object is gone.
    Deleted {
        uid: String,
    },
    /// The object stays for its data.
    Left {
        meta: Meta,
    },
    /// The object was not deleted, because other objects would go with it, or a pod uses it.
    InUse {
        message: String,
    },
}

#[derive(Debug, Default)]
pub(crate) struct ApplyResult {
    pub hash: String,
    pub meta: Meta,
    /// The program that keeps control of the replicas.
    pub scaler: Scaler,
    /// An ignore rule has left the replicas to somebody on the cluster.
    pub keeps_replicas: bool,
    /// The object differed only in steered fields, so the apply repaired nothing.
    pub kept_everything: bool,
    /// Paths of fields that the cluster's admission has changed.
    pub overruled: Vec<String>,
    /// The node ports that differ from the hub's choice.
    pub other_ports: Vec<String>,
    /// The object's status in the response. An apply without a change causes no watch event.
    pub status: Option<Value>,
}

impl EffectResult {
    /// Whether objects of somebody else are in the way.
    pub fn is_conflict(&self) -> bool {
        matches!(self, Self::Conflict { .. } | Self::InUse { .. })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FailureKind {
    /// The namespace or the kind does not exist yet.
    NotFound,
    /// The API server rejected the object as invalid.
    Refused,
    /// The object changed after it was read. Or the hub closed the connection to a cluster that is
    /// back, since it may have been dead.
    Aborted,
    Other,
}

/// Applies a work. `scaler`: the program on the cluster that scales the object. `is_repair`: the
/// agent has applied this work before.
pub(crate) async fn apply(
    client: &Client,
    work: &Arc<Work>,
    live: &Live,
    scaler: Scaler,
    is_repair: bool,
) -> EffectResult {
    let hash = work.hash.clone();
    match try_apply(client, work, live, scaler, is_repair).await {
        Ok(done) => done,
        Err(error) => {
            let fault = match &error.fault {
                Fault::NotFound(_) | Fault::NoSuchKind { .. } => FailureKind::NotFound,
                Fault::Invalid(_) => FailureKind::Refused,
                Fault::Aborted => FailureKind::Aborted,
                _ if error.is_conflict() => FailureKind::Aborted,
                _ => FailureKind::Other,
            };
            let manifest = serde_json::from_slice(&work.manifest).unwrap_or_default();
            let mut message =
                without_values_of(&manifest, without_values(&work.key, error.chain()));
            if fault == FailureKind::Refused && matches!(live, Live::Present(it) if is_stopped(it))
            {
                message += "; an earlier copy was left on the cluster for its data; to replace it, delete it there";
            }
            EffectResult::Failed { hash, message, fault }
        }
    }
}

async fn try_apply(
    client: &Client,
    work: &Arc<Work>,
    live: &Live,
    scaler: Scaler,
    is_repair: bool,
) -> Result<EffectResult, Error> {
    let key = &work.key;
    let hash = work.hash.clone();
    let resource = client.resource(&work.api_version, &key.kind).await?;
    let owned = matches!(live, Live::Present(meta) if meta.owned);
    let mut object: Value =
        serde_json::from_slice(&work.manifest).expect("the hub sends manifests as JSON objects");
    if !owned && work.mode != Mode::Overwrite {
        // The watch covers only objects with kogge's label.
        if let Some(other) = find_foreign(client, &resource, key).await? {
            return match work.mode {
                Mode::Ensure => decorate(client, &resource, &object, &other, hash).await,
                Mode::Abort | Mode::Overwrite => {
                    Ok(EffectResult::Conflict { hash, message: describe_conflict(key, &other) })
                }
            };
        }
    }
    services::delete_if_replaced(client, &resource, &object, live).await?;
    let is_offered = matches!(live, Live::Present(meta) if meta.is_offered);
    let is_taken = (is_offered || !owned && work.mode == Mode::Overwrite)
        && take_over(client, &resource, key).await?;
    work.handling.mark(&mut object);
    let ownership = Ownership { ours: FIELD_MANAGER, initial: &work.handling.initial, scaler };
    let terms = Terms { ownership, ignored: &work.handling.ignored, is_repair };
    let may_be_steered = may_be_steered(&object, work, live);
    let applied_fields = match live {
        Live::Present(meta) => meta.fields.as_deref().unwrap_or_default(),
        Live::Absent | Live::Unknown => "",
    };
    let needs_live = is_taken
        || may_be_steered
        || pod::is_pod(&object)
        || cluster_fields::needs_live(&object, applied_fields, &ownership);
    let Payload { mut object, before, steered: kept } =
        payload(client, &resource, object, &terms, needs_live).await?;
    let before = before.filter(|_| may_be_steered);
    let keeps_claims =
        retention::has_claims(&object) && claims::keep(client, &resource, &mut object).await?;
    // The set must not get its own `whenScaled` back while it is still at zero.
    if matches!(live, Live::Present(it) if is_stopped(it)) && object["spec"]["replicas"].is_null() {
        removal::resume(client, &resource, key).await?;
    }
    let written =
        match services::with_node_ports(client, &resource, &object, work, before.as_ref()).await? {
            None => write(client, &resource, &object, before.as_ref(), owned).await?,
            applied => applied,
        };
    let Some(mut applied) = written else {
        let message = "waiting for the end of an earlier pod of this name".to_owned();
        return Ok(EffectResult::Failed { hash, message, fault: FailureKind::Other });
    };
    if keeps_claims {
        claims::leave(client, &object).await?;
    }
    if is_stopped(&Meta::of(&applied)) {
        applied = removal::resume(client, &resource, key).await?;
    }
    Ok(EffectResult::Applied(ApplyResult {
        hash,
        meta: Meta::of(&applied),
        scaler,
        keeps_replicas: kept.iter().any(|it| it == "/spec/replicas"),
        kept_everything: !kept.is_empty()
            && before.is_some_and(|it| steered::is_same(&it, &applied)),
        overruled: admission::overruled(&object, &applied),
        other_ports: node_ports::differences(&object, &work.handling.node_ports, &applied),
        status: applied.get("status").cloned(),
    }))
}

fn is_stopped(meta: &Meta) -> bool {
    matches!(meta.content, Content::Set { is_stopped: true, .. })
}

/// Whether a rule or a known controller may steer a field of the live object.
fn may_be_steered(object: &Value, work: &Work, live: &Live) -> bool {
    let Live::Present(meta) = live else { return false };
    !work.handling.ignored.is_empty()
        || steered::annotated(object).next().is_some()
        || meta.is_shared && steered::is_known(object)
}

/// Gives kogge the fields of the object's earlier deployer. Returns whether there were any.
async fn take_over(client: &Client, resource: &Resource, key: &ObjectKey) -> Result<bool, Error> {
    let taker = Taker { manager: FIELD_MANAGER, reverts_edits: false, sharer: None };
    let live = present(client.get(resource, &key.namespace, &key.name).await)?;
    let Some(takeover) = live.and_then(|it| takeover::plan(&it, &taker)) else { return Ok(false) };
    client.json_patch(resource, &key.namespace, &key.name, &takeover.patch).await?;
    Ok(true)
}

/// Applies an object, unless it has changed since `before` was read. Returns `None` if the agent
/// has deleted an earlier pod of this name instead.
async fn write(
    client: &Client,
    resource: &Resource,
    object: &Value,
    before: Option<&Value>,
    is_owned: bool,
) -> Result<Option<Value>, Error> {
    let options = Apply { manager: FIELD_MANAGER, force: true, dry_run: false };
    let mut guarded = Cow::Borrowed(object);
    if let Some(before) = before {
        guarded.to_mut()["metadata"]["resourceVersion"] = resource_version(before).into();
    }
    match client.apply(resource, &guarded, options).await {
        Err(error) if is_owned && matches!(error.fault, Fault::Invalid(_)) => {
            if pod::is_pod(object) && delete_replaced_pod(client, resource, object).await? {
                return Ok(None);
            }
            // An apply keeps the parameters of a former strategy. It also keeps a list item whose key
            // somebody has changed, such as a port's number, and the name of that item is then repeated.
            // If the overwrite fails too, the first error is the useful one.
            client.overwrite(resource, object).await.map_err(|_| error)?;
            client.apply(resource, object, options).await.map(Some)
        }
        applied => applied.map(Some),
    }
}

/// Deletes a pod if its template was deleted and created again with other immutable fields. The
/// agent may receive both as one change. Returns whether it deleted the pod.
async fn delete_replaced_pod(
    client: &Client,
    resource: &Resource,
    object: &Value,
) -> Result<bool, Error> {
    let key = ObjectKey::of(object);
    let live = present(client.get_metadata(resource, &key.namespace, &key.name).await)?;
    let Some(live) = live.filter(|it| pod::is_replaced(object, it)) else { return Ok(false) };
    let options = DeleteOptions { uid: Some(Meta::of(&live).uid), ..DeleteOptions::default() };
    client.delete(resource, &key.namespace, &key.name, &options).await?;
    Ok(true)
}

/// An object that is ready for its apply.
struct Payload {
    object: Value,
    /// The live object, if it was read.
    before: Option<Value>,
    /// The paths of the fields that have their live values.
    steered: Vec<String>,
}

/// Leaves the cluster its fields. If kogge is such a field's only owner, another manager takes it over
/// first. Otherwise the API server would reset the field.
async fn payload(
    client: &Client,
    resource: &Resource,
    manifest: Value,
    terms: &Terms<'_>,
    needs_live: bool,
) -> Result<Payload, Error> {
    let key = ObjectKey::of(&manifest);
    let options = Apply { manager: INITIAL_MANAGER, force: false, dry_run: false };
    let mut attempts = 0;
    loop {
        let before = if needs_live {
            present(client.get(resource, &key.namespace, &key.name).await)?
        } else {
            None
        };
        let mut object = manifest.clone();
        let write::Prepared { steered, orphaned } =
            write::prepare(&mut object, before.as_ref(), terms);
        if pod::is_pod(&object) {
            pod::prepare(&mut object, before.as_ref());
        }
        let Some(live) = before.as_ref().filter(|_| !orphaned.is_empty()) else {
            return Ok(Payload { object, before, steered });
        };
        attempts += 1;
        match client.apply(resource, &cluster_fields::hand_over(live, orphaned), options).await {
            Ok(written) => return Ok(Payload { object, before: Some(written), steered }),
            // The object has changed since it was read.
            Err(error) if error.is_conflict() && attempts < ATTEMPTS => {}
            Err(error) => return Err(error),
        }
    }
}

pub(crate) fn present(found: Result<Value, Error>) -> Result<Option<Value>, Error> {
    match found {
        Ok(found) => Ok(Some(found)),
        Err(error) if error.is_not_found() => Ok(None),
        Err(error) => Err(error),
    }
}

/// Returns the metadata of the object if it exists and kogge does not own it. A definition that the
/// agent has created for a cluster set gives way to a work.
async fn find_foreign(
    client: &Client,
    resource: &Resource,
    key: &ObjectKey,
) -> Result<Option<Value>, Error> {
    let found = present(client.get_metadata(resource, &key.namespace, &key.name).await)?;
    Ok(found.filter(|it| !Meta::of(it).owned && !is_imported(it)))
}

fn describe_conflict(key: &ObjectKey, other: &Value) -> String {
    let manager = other.pointer("/metadata/managedFields/0/manager").and_then(Value::as_str);
    let manager = manager.unwrap_or("somebody else");
    format!(
        "{key} exists already and belongs to {manager}; to take it over set \
         spec.conflictResolution: Overwrite in the policy (a PropagationPolicy needs the annotation \
         kogge.dev/allow-overwrite=true on its Namespace too)"
    )
}

/// Adds labels and annotations to an object that somebody else owns, and removes those that it
/// added before. Values of other managers stay.
async fn decorate(
    client: &Client,
    resource: &Resource,
    desired: &Value,
    other: &Value,
    hash: String,
) -> Result<EffectResult, Error> {
    let managers = other.pointer("/metadata/managedFields").and_then(Value::as_array);
    let was_decorated =
        managers.is_some_and(|it| it.iter().any(|entry| entry["manager"] == GUEST_MANAGER));
    let mut metadata = desired["metadata"].clone();
    if let Some(fields) = metadata.as_object_mut() {
        fields
            .retain(|it, _| ["name", "namespace", "labels", "annotations"].contains(&it.as_str()));
    }
    let has_any = metadata.get("labels").is_some() || metadata.get("annotations").is_some();
    if !has_any && !was_decorated {
        return Ok(EffectResult::Ensured { hash });
    }
    let object = json!({
        "apiVersion": desired["apiVersion"], "kind": desired["kind"], "metadata": metadata});
    let options = Apply { manager: GUEST_MANAGER, force: false, dry_run: false };
    match client.apply(resource, &object, options).await {
        Ok(_) => Ok(EffectResult::Ensured { hash }),
        Err(error) if error.is_conflict() => {
            let message = without_values_of(desired, error.chain());
            Ok(EffectResult::Conflict { hash, message })
        }
        Err(error) => Err(error),
    }
}
