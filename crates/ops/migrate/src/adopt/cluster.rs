//! A cluster of the installation, and its join to the fleet.

use kogge_api::{
    Object, condition,
    fleet::{ClusterSpec, SyncMode},
    read, reason,
};
use kogge_client::{
    Client, Credentials,
    command_error::{CommandError, Context as _, Result},
};
use kogge_join::{Facts, Join, Options};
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
        let (name, joined) = (object::name(original).to_owned(), joined(stored)?.and(stored));
        let mut joining = None;
        if let Some(address) = address.filter(|_| joined.is_none()) {
            let join =
                Join { name: name.clone(), cluster: client.clone(), address, take_over: false };
            let object = join.check(hub, Facts::default()).await?;
            joining = Some((join, object));
        }
        let facts = facts(original, stored.unwrap_or(&Value::Null));
        let object = expected(joined.unwrap_or(original), &facts);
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
    let (mode, is_ready) = (spec(stored)?.sync_mode, is_ready(stored));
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

/// Combines the properties by which policies select a cluster. Values on the hub win.
pub fn facts(original: &Value, on_hub: &Value) -> Value {
    let mut facts = json!({"metadata": {"labels": {}}, "spec": {}});
    let mut taints: Vec<&Value> = Vec::new();
    for cluster in [original, on_hub] {
        for (key, value) in cluster["metadata"]["labels"].as_object().into_iter().flatten() {
            facts["metadata"]["labels"][key] = value.clone();
        }
        for field in ["provider", "region", "zone", "zones"] {
            if let Some(value) = cluster["spec"].get(field) {
                facts["spec"][field] = value.clone();
            }
        }
        for taint in object::items(cluster, "/spec/taints") {
            taints.retain(|it| (&it["key"], &it["effect"]) != (&taint["key"], &taint["effect"]));
            taints.push(taint);
        }
    }
    taints.retain(|it| !HEALTH_TAINTS.contains(&object::text(it, "/key")));
    if !taints.is_empty() {
        facts["spec"]["taints"] = json!(taints);
    }
    facts
}

/// Returns a ready Cluster with these facts, and with the APIs of `known`.
fn expected(known: &Value, facts: &Value) -> Value {
    let ready = json!({"type": condition::READY, "status": "True", "reason": reason::CLUSTER_READY, "message": "",
        "lastTransitionTime": known["metadata"]["creationTimestamp"]});
    let mut cluster = json!({"apiVersion": known["apiVersion"], "kind": known["kind"],
        "metadata": known["metadata"], "spec": facts["spec"],
        "status": {"apiEnablements": known["status"]["apiEnablements"], "conditions": [ready]}});
    cluster["metadata"]["labels"] = facts["metadata"]["labels"].clone();
    cluster["spec"]["syncMode"] = json!(SyncMode::Push);
    cluster
}
