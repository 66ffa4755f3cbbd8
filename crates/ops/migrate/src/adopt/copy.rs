//! Copies objects to a hub, each with its binding and its field managers.

use std::collections::BTreeMap;

use kogge_api::{flux::INSTANCES, kind::POLICY};
use kogge_client::{
    Apply, Client, DeleteOptions, Error, Fault,
    command_error::{Context as _, Result, refuse, require},
};
use kogge_engine::{
    bindings::{hashed_key_for, template_of},
    recovery::RECOVERED,
};
use kogge_hub::{Sandbox, handed_over};
use kogge_model::{ObjectKey, object, well_known::LAST_APPLIED};
use kogge_owners::kinds::ON_CLUSTERS;
use kogge_protocol::RECOVERY_PATH;
use kogge_sync::{fields::entries, order, strip::strip};
use serde_json::{Value, json};

use super::requests::{MANAGER, all, create, find, merge, resource_of, wait};

const JOB_TTL: &str = "ttlSecondsAfterFinished";

pub const POLICIES: [&str; 4] =
    ["ClusterOverridePolicy", "ClusterPropagationPolicy", "OverridePolicy", "PropagationPolicy"];

/// The phase of quotas, autoscalers and the kinds of Flux.
const LAST_PHASE: u8 = 6;

/// An object to copy. It has no `Debug`, since it may be a Secret.
#[derive(Clone)]
pub struct Item {
    pub key: ObjectKey,
    pub object: Value,
    /// The original `managedFields`. With them, kubectl and Helm apply without conflicts.
    owners: Vec<Value>,
    pub binding: Option<Value>,
    /// The field manager that applies the object, in place of `owners`.
    manager: Option<&'static str>,
}

impl Item {
    pub fn new(stored: &Value, binding: Option<&Value>) -> Self {
        let mut object = strip(stored.clone());
        // Clusters get neither of these two fields, but the hub needs them.
        if let Some(it) = object::annotation(stored, LAST_APPLIED) {
            object["metadata"]["annotations"][LAST_APPLIED] = it.into();
        }
        if let Some(it) = stored["spec"].get(JOB_TTL) {
            object["spec"][JOB_TTL] = it.clone();
        }
        let mut owners = object::items(stored, "/metadata/managedFields").to_vec();
        owners.retain(|it| it["subresource"] != "status");
        let binding = binding.and_then(handed_over);
        Self { key: ObjectKey::of(stored), object, owners, binding, manager: None }
    }

    /// An object with only the fields that `manager` sets. Clusters get no others at any time.
    pub fn applied(manifest: &Value, manager: &'static str) -> Self {
        Self { manager: Some(manager), ..Self::new(manifest, None) }
    }

    pub fn is_policy(&self) -> bool {
        self.key.group == POLICY.group && POLICIES.contains(&self.key.kind.as_str())
    }

    pub fn is_parent(&self) -> bool {
        object::annotation(&self.object, INSTANCES) == Some("true")
    }

    /// A template follows all policies that may select it. The other kinds of Karmada and Flux
    /// come last, so that a quota, an autoscaler or a HelmRelease finds its objects in place.
    fn stage(&self) -> (u8, u8) {
        let ObjectKey { group, kind, name, .. } = &self.key;
        let phase = match kind.as_str() {
            "ClusterOverridePolicy" => 0,
            // The hub would create its own definition for a policy that names it.
            "CustomResourceDefinition" if name.ends_with(".multicluster.x-k8s.io") => 1,
            "ClusterPropagationPolicy" => 2,
            "CustomResourceDefinition" | "Namespace" => 3,
            _ if self.is_policy() => 4,
            // A parent would create its instances, and these would start at once.
            _ if self.is_parent() => LAST_PHASE + 1,
            _ if group.ends_with(".karmada.io") || group.ends_with(".fluxcd.io") => LAST_PHASE,
            _ => 5,
        };
        (phase, order::stage(group, kind))
    }
}

/// Checks that the hub accepts bindings from this user, and that it would act on them.
pub async fn check_hub(hub: &Client) -> Result<()> {
    let recovery = hub.raw(RECOVERY_PATH).await;
    let recovery = recovery.context("--kubeconfig must lead to a hub, as its administrator")?;
    require(recovery == "null", format!("the hub is recovering; end that first: {RECOVERED}"))?;
    let resource = json!({"apiVersion": "v1", "kind": "Probe", "name": MANAGER});
    let probe = handed_over(&json!({"spec": {"resource": resource}})).unwrap_or_default();
    let accepted = create(hub, &probe, "dryRun=All").await;
    accepted
        .context("the hub must run this release, and you need the rights of cluster-admin there")
}

/// Creates the objects that the hub lacks. Returns the refused ones, with the reasons. Unless it
/// `goes_on`, it stops after a stage with a refusal, since later objects may depend on that stage.
pub async fn write(
    hub: &Client,
    items: &[Item],
    goes_on: bool,
) -> Result<BTreeMap<ObjectKey, String>> {
    let mut items: Vec<&Item> = items.iter().collect();
    items.sort_by_key(|it| it.stage());
    let mut refused = BTreeMap::new();
    for stage in items.chunk_by(|a, b| a.stage() == b.stage()) {
        let results = all(stage.iter().map(|it| try_write(hub, it))).await?;
        refused.extend(results.into_iter().flatten());
        if !goes_on && !refused.is_empty() {
            break;
        }
        for item in stage.iter().filter(|it| !refused.contains_key(&it.key)) {
            wait_until_served(hub, item).await?;
        }
    }
    Ok(refused)
}

/// Like [`write`], but the first refusal is an error.
pub async fn write_all(hub: &Client, items: &[Item]) -> Result<()> {
    match write(hub, items, false).await?.first_key_value() {
        Some((key, why)) => refuse(format!("the hub refuses {key}: {why}")),
        None => Ok(()),
    }
}

/// Like [`write`], and places the objects. As on a hub, workloads are placed before a quota arrives.
pub async fn write_to_sandbox(
    sandbox: &mut Sandbox,
    items: Vec<Item>,
) -> Result<BTreeMap<ObjectKey, String>> {
    let client = sandbox.client();
    let mut refused = BTreeMap::new();
    let (earlier, last): (Vec<_>, _) = items.into_iter().partition(|it| it.stage().0 < LAST_PHASE);
    for part in [earlier, last] {
        refused.extend(sandbox.run(write(&client, &part, true)).await?);
        sandbox.settle().await?;
    }
    Ok(refused)
}

async fn try_write(hub: &Client, item: &Item) -> Result<Option<(ObjectKey, String)>> {
    let why = match write_one(hub, item).await {
        Ok(()) => return Ok(None),
        Err(error) if error.is_unreachable() => return Err(error.into()),
        Err(Error { fault: Fault::NoSuchKind { .. }, .. }) => {
            "kogge does not serve this kind".into()
        }
        Err(error) => kogge_model::secrets::without_values(&item.key, error.fault.to_string()),
    };
    Ok(Some((item.key.clone(), why)))
}

async fn write_one(hub: &Client, item: &Item) -> Result<(), Error> {
    let stored = find(hub, &item.object).await?;
    if let (None, Some(manager)) = (&stored, item.manager) {
        let options = Apply { manager, force: false, dry_run: false };
        return hub
            .apply(&resource_of(hub, &item.object).await?, &item.object, options)
            .await
            .map(drop);
    }
    if stored.is_none() {
        if let Some(binding) = &item.binding {
            write_binding(hub, binding).await?;
        }
        create(hub, &item.object, "fieldValidation=Strict").await?;
    } else if let Some(value) = object::annotation(&item.object, ON_CLUSTERS) {
        // The hub has this definition of Flux already. Without the annotation it runs the objects.
        merge(hub, &item.object, json!({"metadata": {"annotations": {ON_CLUSTERS: value}}}))
            .await?;
    }
    // The creator of an object owns all its fields, so the owners need a second write.
    let lacks_owners = stored.is_none_or(|it| entries(&it).any(|entry| entry.manager == MANAGER));
    if lacks_owners && !item.owners.is_empty() {
        merge(hub, &item.object, json!({"metadata": {"managedFields": item.owners}})).await?;
    }
    Ok(())
}

async fn write_binding(hub: &Client, binding: &Value) -> Result<(), Error> {
    let resource = resource_of(hub, binding).await?;
    match hub.create(&resource, binding).await {
        Err(error) if error.is_conflict() => {}
        created => return created.map(drop),
    }
    let namespace = object::namespace(binding);
    let name = object::name(binding);
    let owner = template_of(&hub.get(&resource, namespace, name).await?);
    if let Some(template) = template_of(binding).filter(|it| Some(it) != owner.as_ref()) {
        // Another template has the name, as `a.b` has that of `a:b`.
        let mut renamed = binding.clone();
        renamed["metadata"]["name"] = hashed_key_for(&template).name.into();
        return match hub.create(&resource, &renamed).await {
            Err(error) if !error.is_conflict() => Err(error),
            _ => Ok(()),
        };
    }
    // The binding of an interrupted run may be about to expire.
    hub.delete(&resource, namespace, name, &DeleteOptions::default()).await?;
    hub.create(&resource, binding).await.map(drop)
}

async fn wait_until_served(hub: &Client, item: &Item) -> Result<()> {
    let is_served =
        object::items(&item.object, "/spec/versions").iter().any(|it| it["served"] == true);
    if item.key.kind != "CustomResourceDefinition" || !is_served {
        return Ok(());
    }
    let [group, kind] =
        ["/spec/group", "/spec/names/kind"].map(|it| object::text(&item.object, it));
    let failure = format!("the hub does not serve {}", item.key);
    wait(&failure, async || Ok(hub.resource_of_kind(group, kind).await.is_ok())).await
}
