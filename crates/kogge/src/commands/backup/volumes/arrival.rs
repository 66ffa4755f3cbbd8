//! Finds out whether each cluster runs Velero with the settings of this command.
//!
//! The parent's `Ready` is no proof, since a change of its policy or its Secret leaves its generation as it is.

use std::collections::BTreeMap;

use anyhow::ensure;
use kogge_api::{
    condition::{READY, STALLED},
    fleet::Cluster,
    kind::HELM_RELEASE,
};
use kogge_client::Client;
use kogge_model::{object, well_known::SYSTEM_NAMESPACE};
use kogge_sync::canonical;
use serde_json::{Value, json};

use super::{add_on::NAME, host_paths::Probe};

/// A value that the chart does not read.
const MARK: &str = "koggeSettings";

/// Gives the release a value that changes with its spec, its overrides and the stored Secrets, and
/// returns it.
pub fn mark(release: &mut Value, secrets: &[Value], overrides: Option<&Value>) -> String {
    let mut inputs = vec![release["spec"].clone()];
    inputs.extend(secrets.iter().map(|it| Value::from(object::resource_version(it))));
    inputs.extend(overrides.cloned());
    let mark = canonical::hash(&canonical::bytes(&json!(inputs)));
    release["spec"]["values"][MARK] = mark.as_str().into();
    mark
}

/// The instances by cluster.
async fn instances(hub: &Client) -> anyhow::Result<BTreeMap<String, Value>> {
    let all = hub.list(&HELM_RELEASE.resource(), SYSTEM_NAMESPACE, "").await?;
    let prefix = format!("{NAME}.");
    Ok(all
        .into_iter()
        .filter_map(|it| Some((object::name(&it).strip_prefix(&prefix)?.to_owned(), it)))
        .collect())
}

pub async fn warn_of_others(hub: &Client, chosen: &[Cluster]) -> anyhow::Result<()> {
    for name in instances(hub).await?.keys() {
        if chosen.iter().all(|it| it.metadata.name != *name) {
            eprintln!(
                "warning: {name} is no longer among the clusters, so the hub will uninstall its Velero"
            );
        }
    }
    Ok(())
}

pub async fn without_velero<'a>(
    hub: &Client,
    chosen: &'a [Cluster],
) -> anyhow::Result<Vec<&'a Cluster>> {
    let all = instances(hub).await?;
    let runs = |it: &Cluster| all.get(&it.metadata.name).is_some_and(object::is_ready);
    Ok(chosen.iter().filter(|it| !runs(it)).collect())
}

/// The state of the first cluster that is not done.
pub async fn pending(
    hub: &Client,
    chosen: &[Cluster],
    mark: &str,
    probe: &Probe,
) -> anyhow::Result<Option<String>> {
    let all = instances(hub).await?;
    let is_current = |instance: &&Value| {
        instance["spec"]["values"][MARK] == mark
            && instance["status"]["observedGeneration"] == instance["metadata"]["generation"]
    };
    for cluster in chosen {
        let name = &cluster.metadata.name;
        let Some(instance) = all.get(name).filter(is_current) else {
            return Ok(Some(format!("{name} does not have the new settings yet")));
        };
        if !object::is_ready(instance) {
            let message =
                object::condition(instance, READY).map_or("", |it| object::text(it, "/message"));
            ensure!(!object::is_true(instance, STALLED), "{name}: {message}");
            // A cluster's default level of Pod Security shows only when Helm has created the namespace.
            if object::items(instance, "/status/history")
                .iter()
                .all(|it| it["status"] != "deployed")
            {
                probe.check(cluster).await?;
            }
            return Ok(Some(format!("{name}: {message}")));
        }
    }
    Ok(None)
}
