//! A cluster of the installation, and its join to the fleet.

use std::collections::BTreeMap;

use kogge_api::{
    Condition, Object, condition,
    fleet::{ClusterSpec, ClusterStatus, SyncMode},
    read, reason,
};
use kogge_client::{
    Client, Credentials,
    command_error::{CommandError, Context as _, Result, refuse},
};
use kogge_join::{Facts, Grant, Join, Options};
use kogge_model::{
    command,
    object::{self, is_ready},
    well_known::{NOT_READY_TAINT, UNREACHABLE_TAINT},
};
use serde_json::{Value, json};

use super::requests::{find, merge, wait};

/// The hub sets these taints by its own observations.
const HEALTH_TAINTS: [&str; 2] = [NOT_READY_TAINT, UNREACHABLE_TAINT];

pub struct Cluster {
    pub name: String,
    /// A client with the rights of cluster-admin.
    pub client: Client,
    /// The Cluster object as it will be on the hub. It keeps all metadata of the original.
    pub object: Value,
    /// The join and its Cluster object, unless the cluster is in the fleet.
    pub joining: Option<(Join, Value)>,
    /// The patch that adds the tool's labels, topology and taints.
    pub facts: Value,
    /// Describes the changes that stop the tool on this cluster.
    pub lockout: Vec<String>,
}

impl Cluster {
    /// `original` is the tool's Cluster object, and `stored` that of the hub. Writes nothing.
    pub async fn new(
        hub: &Client,
        client: Client,
        address: Option<Credentials>,
        original: &Value,
        stored: Option<&Value>,
    ) -> Result<Self> {
        let name = object::name(original).to_owned();
        if stored.map(spec).transpose()?.is_some_and(|it| it.is_read_only()) {
            return refuse(format!(
                "{name} is read-only, so kogge could not run its workloads; first run: {}",
                command!("kogge unjoin {}", name)
            ));
        }
        let joined = joined(stored)?.and(stored);
        let mut joining = None;
        if let Some(address) = address.filter(|_| joined.is_none()) {
            let join = Join {
                name: name.clone(),
                cluster: client.clone(),
                address,
                take_over: false,
                grant: Grant::Admin,
            };
            let object = join.check(hub, Facts::default()).await?;
            joining = Some((join, object));
        }
        let facts = facts(original, stored)?;
        let object = expected(joined.unwrap_or(original), &facts)?;
        Ok(Self { name, client, object, joining, facts, lockout: Vec::new() })
    }

    /// Returns when the cluster is ready in the fleet.
    pub async fn join(&self, hub: &Client, options: Options) -> Result<()> {
        let name = &self.name;
        if let Some((join, object)) = &self.joining {
            join.write(hub, object, options, std::future::pending())
                .await
                .with_context(|| format!("could not join {name}"))?;
        }
        merge(hub, &self.object, self.facts.clone()).await?;
        let failure = format!(
            "{name} is not ready; see: {run}",
            run = command!("kubectl describe cluster {}", name)
        );
        wait(&failure, async || Ok(find(hub, &self.object).await?.as_ref().is_some_and(is_ready)))
            .await
    }
}

/// Returns the sync mode of a stored Cluster that is in the fleet.
pub fn joined(stored: Option<&Value>) -> Result<Option<SyncMode>> {
    let Some(stored) = stored else { return Ok(None) };
    let mode = spec(stored)?.sync_mode;
    let is_ready = is_ready(stored);
    Ok((mode == SyncMode::Pull || is_ready).then_some(mode))
}

/// Returns `spec.id` of a stored Cluster, or an empty text.
pub fn stored_id(stored: Option<&Value>) -> Result<String> {
    Ok(stored.map(spec).transpose()?.unwrap_or_default().id)
}

/// Reads the spec of a Cluster of the hub or of Karmada.
pub fn spec(cluster: &Value) -> Result<ClusterSpec> {
    let cluster: Object<ClusterSpec, Value> = read(cluster).map_err(CommandError::refused)?;
    Ok(cluster.spec)
}

/// Reads a Cluster. Its spec may be missing, since only Karmada has such objects of its own.
fn typed(cluster: &Value) -> Result<Object<Option<ClusterSpec>, ClusterStatus>> {
    read(cluster).map_err(CommandError::refused)
}

/// Returns a patch with the properties by which policies select a cluster. Values on the hub win.
pub fn facts(original: &Value, on_hub: Option<&Value>) -> Result<Value> {
    let mut labels = BTreeMap::new();
    let mut facts = ClusterSpec::default();
    for cluster in [original].into_iter().chain(on_hub) {
        let Object { metadata, spec, .. } = typed(cluster)?;
        labels.extend(metadata.labels);
        add_facts(&mut facts, spec.unwrap_or_default());
    }
    facts.taints.retain(|it| !HEALTH_TAINTS.contains(&it.key.as_str()));
    let mut spec = json!(facts);
    // The type always writes the mode, and a cluster of the fleet must keep its own.
    if let Some(fields) = spec.as_object_mut() {
        fields.remove("syncMode");
    }
    Ok(json!({"metadata": {"labels": labels}, "spec": spec}))
}

fn add_facts(facts: &mut ClusterSpec, spec: ClusterSpec) {
    let texts = [
        (&mut facts.provider, spec.provider),
        (&mut facts.region, spec.region),
        (&mut facts.zone, spec.zone),
    ];
    for (fact, text) in texts.into_iter().filter(|(_, text)| !text.is_empty()) {
        *fact = text;
    }
    if !spec.zones.is_empty() {
        facts.zones = spec.zones;
    }
    for taint in spec.taints {
        facts.taints.retain(|it| (&it.key, &it.effect) != (&taint.key, &taint.effect));
        facts.taints.push(taint);
    }
}

/// Returns a ready Cluster with these facts, and with the APIs of `known`.
fn expected(known: &Value, facts: &Value) -> Result<Value> {
    let Object { api_version, kind, metadata, status, .. } = typed(known)?;
    let facts = typed(facts)?;
    let ready = Condition {
        last_transition_time: metadata.creation_timestamp,
        ..Condition::new(condition::READY, true, reason::CLUSTER_READY, "")
    };
    let status = ClusterStatus {
        api_enablements: status.api_enablements,
        conditions: vec![ready],
        ..ClusterStatus::default()
    };
    let spec = ClusterSpec { sync_mode: SyncMode::Push, ..facts.spec.unwrap_or_default() };
    // The type lacks some fields of the metadata.
    let mut cluster = json!({"apiVersion": api_version, "kind": kind,
        "metadata": known["metadata"], "spec": spec, "status": status});
    cluster["metadata"]["labels"] = json!(facts.metadata.labels);
    Ok(cluster)
}
