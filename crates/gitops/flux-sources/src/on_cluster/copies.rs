//! Copies the sources that the objects of an instance name to its cluster, with the instance's rights.
//!
//! Several owners may need one copy, so it is in no inventory. It lists its users instead. The hub
//! copies no Secret.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{
    Awaited, Condition, Details, Message, condition, flux::Instance, kind::HELM_RELEASE,
};
use kogge_client::{Error, Fault};
use kogge_flux_core::{
    bootstrap::{Settings, Variant},
    context::Context,
    destination::{Destination, Place},
    upgrade,
};
use kogge_model::{
    ObjectKey, Resource,
    json::{entries, is_set},
    object::{self, text},
    secrets::is_marked,
    text::list,
};
use kogge_owners::lineage;
use kogge_sync::{canonical, gate::Request};
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::{AWAITS_CHANGE, needs};
use crate::source;

/// The label of a copy. Its value is a hash of the spec.
pub(super) const COPY: &str = "kogge.dev/source-copy";
/// The start of one annotation for each user, which has the user's key as JSON.
pub(super) const USER: &str = "source-users.kogge.dev/";

const PROVIDED: &str = "Provided";
const MISSING: &str = "Missing";
const MOST_NAMED: usize = 5;

/// Returns the condition `Prerequisites` of the owner of these objects, unless they need nothing.
/// `namespace` is that of the objects that name none. `is_repeated`: the run brings nothing new.
pub async fn provide(
    to: &Destination,
    owner: &Value,
    objects: Vec<&Value>,
    namespace: &str,
    is_repeated: bool,
) -> Option<Condition> {
    let needy = objects.into_iter().filter(|it| needs::controller(it).is_some()).cloned().collect();
    let located = to.locate(needy, namespace).await;
    let users: Vec<Value> = located.into_iter().flatten().map(|(_, it)| it).collect();
    let mut sources = BTreeMap::<_, Vec<_>>::new();
    for user in &users {
        if let Some(source) = needs::source(user).filter(|it| to.is_on_hub(it)) {
            sources.entry(source).or_default().push(ObjectKey::of(user));
        }
    }
    let report = |holds: bool, message: String| {
        Condition::new(
            condition::PREREQUISITES,
            holds,
            if holds { PROVIDED } else { MISSING },
            message,
        )
    };
    if users.is_empty() || !matches!(to.place, Place::Cluster(_)) {
        // A fleet that leaves releases to its clusters runs Flux there.
        let (source, users) = sources
            .first_key_value()
            .filter(|_| !to.hub.is_left_to_clusters(&HELM_RELEASE.key("", "")))?;
        let users = list(users, MOST_NAMED);
        let advice = "only an instance copies a source to its cluster";
        return Some(report(false, format!("{source} is needed by {users}, but {advice}")));
    }
    let before = object::condition(owner, condition::PREREQUISITES).map(Condition::deserialize);
    let has_waited = |before: Condition| {
        before.details().awaits == Some(Awaited::Request) || upgrade::awaits_request(&before)
    };
    let waits = is_repeated && before.is_none_or(|it| it.is_ok_and(has_waited));
    let mut awaits = None;
    let mut faults = missing_controllers(to, &users).await;
    for (source, users) in &sources {
        if let Err(why) = copy(to, owner, source, users, waits).await {
            awaits = awaits.or(why.details().awaits);
            faults.push(format!("{source} is needed by {}, but {why}", list(users, MOST_NAMED)));
        }
    }
    if faults.is_empty() {
        return Some(report(
            true,
            format!("{} has the sources and controllers of Flux that the objects need", to.place),
        ));
    }
    faults.truncate(MOST_NAMED);
    let details = awaits.map(|_| Box::new(Details { awaits, ..Details::default() }));
    Some(Condition { details, ..report(false, faults.join("; ")) })
}

async fn missing_controllers(to: &Destination, users: &[Value]) -> Vec<String> {
    let needed: BTreeSet<&str> = users.iter().filter_map(needs::controller).collect();
    let mut faults = Vec::new();
    for name in needed {
        if to.lacks_deployment(&format!("app.kubernetes.io/component={name}")).await {
            let idle = users.iter().filter(|it| needs::controller(it) == Some(name));
            let idle = list(idle.map(ObjectKey::of), MOST_NAMED);
            faults.push(format!(
                "{} lacks Flux's {name} for {idle}; install it as an add-on",
                to.place
            ));
        }
    }
    faults
}

async fn copy(
    to: &Destination,
    owner: &Value,
    source: &ObjectKey,
    users: &[ObjectKey],
    waits: bool,
) -> Result<(), Message> {
    let failed = |error: Error| match error.fault {
        Fault::NoSuchKind { .. } => {
            "the cluster lacks its CRD, which comes with Flux's source-controller".to_owned()
        }
        fault => format!("the hub could not copy it: {fault}"),
    };
    let ObjectKey { kind, namespace, name, .. } = source;
    let resource = to.client.resource(source::API_VERSION, kind).await.map_err(failed)?;
    let live = match to.client.get(&resource, namespace, name).await {
        Err(error) if error.is_not_found() && waits => {
            return Err(Message::from(AWAITS_CHANGE).awaiting(Awaited::Request));
        }
        Err(error) if error.is_not_found() => Value::Null,
        // The cluster has its own, as after a takeover from Flux.
        Ok(live) if object::label(&live, COPY).is_none() => return Ok(()),
        found => found.map_err(failed)?,
    };
    let mut wanted = manifest(source, &spec_for(&to.hub, owner, source)?, users);
    let secret = text(&wanted, "/spec/secretRef/name").to_owned();
    if !has_all(&live, &wanted) {
        let request = Request { namespaces: [namespace.clone()].into(), ..to.version.into() };
        let admitted = to.admit(request).map_err(|it| it.message())?;
        let is_created = live.is_null()
            && match admitted.client().create(&resource, &wanted).await {
                Err(error) if error.is_conflict() => false,
                created => created.map(|_| true).map_err(failed)?,
            };
        if !is_created {
            kogge_engine::remove_others(&mut wanted["spec"], &live["spec"]);
            admitted
                .client()
                .merge(&resource, namespace, name, None, &wanted)
                .await
                .map_err(failed)?;
        }
    }
    if !secret.is_empty()
        && to
            .client
            .get_metadata(&Resource::secrets(), namespace, &secret)
            .await
            .is_err_and(|it| it.is_not_found())
    {
        return Err(
            format!("the cluster lacks its Secret {namespace}/{secret}; create it there").into()
        );
    }
    Ok(())
}

/// The spec that Flux would have on the cluster.
fn spec_for(hub: &Context, owner: &Value, source: &ObjectKey) -> Result<Value, String> {
    let Some(Instance { cluster, home, .. }) = Instance::of(owner) else { return Ok(Value::Null) };
    if !hub.tenants.allows_reference(object::namespace(owner), &source.namespace) {
        return Err("the hub blocks references to other namespaces".to_owned());
    }
    let own = || Some(hub.cache.unmanaged(&lineage::key_on(cluster, source))?["spec"].take());
    let shared = || {
        let mut stored = hub.cache.unmanaged(source).filter(|_| source.namespace == home)?;
        let url = text(&stored, "/spec/url");
        let has_login = url.starts_with("http") && url.contains('@') || is_marked(&stored);
        (!has_login).then(|| stored["spec"].take())
    };
    let mut spec =
        own().or_else(|| of_root(hub, owner, source)).or_else(shared).ok_or_else(|| {
            format!(
                "neither Git nor namespace {home} of the hub has it, or its URL contains a login"
            )
        })?;
    if is_set(&spec["include"]) {
        return Err(
            "the hub copies no source with spec.include; create it on the cluster".to_owned()
        );
    }
    spec.as_object_mut().map(|it| it.remove("suspend"));
    Ok(spec)
}

/// The source of the owner's root, with the address and the Secret that Git has for the cluster.
fn of_root(hub: &Context, owner: &Value, source: &ObjectKey) -> Option<Value> {
    let top = lineage::writers(&hub.cache, owner).last().unwrap_or_else(|| ObjectKey::of(owner));
    let root = &hub.cache.unmanaged(&top)?;
    let name = Variant::of(root)
        .map_or_else(|| text(root, "/spec/sourceRef/name").to_owned(), |it| it.origin.name);
    let is_same = name == source.name
        && object::namespace(root) == source.namespace
        && root["spec"]["sourceRef"]["kind"] == source.kind;
    Some(Settings::recorded(root)?.source).filter(|it| is_same && it.is_object())
}

fn manifest(source: &ObjectKey, spec: &Value, users: &[ObjectKey]) -> Value {
    let hash = |it: &Value| canonical::hash(&canonical::bytes(it))[..16].to_owned();
    let annotation = |user: Value| (format!("{USER}{}", hash(&user)), user.to_string());
    let annotations: BTreeMap<_, _> = users.iter().map(|it| annotation(json!(it))).collect();
    json!({"apiVersion": source::API_VERSION, "kind": source.kind, "spec": spec,
        "metadata": {"name": source.name, "namespace": source.namespace,
            "labels": {COPY: hash(spec)}, "annotations": annotations}})
}

/// The cluster adds defaults, and other owners add their users.
fn has_all(live: &Value, wanted: &Value) -> bool {
    live == wanted
        || wanted.is_object() && entries(wanted).all(|(name, it)| has_all(&live[name], it))
}
