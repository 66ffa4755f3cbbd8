//! Reads the objects of one cluster, and tries the agent's apply on each with a dry run.

use std::collections::BTreeMap;

use kogge_agent::{FIELD_MANAGER, link::Work};
use kogge_client::{Apply, Client, Error};
use kogge_hub::Sandbox;
use kogge_model::{ObjectKey, well_known};
use kogge_sync::{
    cluster_fields::{Ownership, Scaler},
    pod,
    strip::strip,
    write,
};
use serde_json::{Value, json};

use super::{
    Objects,
    decide::{Observed, Step, Trial, Wanted, decide, is_foreign},
    requests::{all, find, resource_of},
    tool::Tool,
};

/// Returns a step for each object that the tool has `sent` to the cluster, or that kogge would
/// send.
pub async fn steps(
    tool: &Tool,
    cluster: &Client,
    sandbox: &Sandbox,
    name: &str,
    sent: &Objects,
) -> Result<Vec<Step>, Error> {
    let works = sandbox.works(name);
    let mut keys: BTreeMap<&ObjectKey, Option<&Work>> = sent.keys().map(|it| (it, None)).collect();
    keys.extend(works.iter().map(|it| (&it.key, Some(it.as_ref()))));
    let steps = keys.into_iter().map(|(key, work)| async move {
        let sent = sent.get(key).cloned().unwrap_or_default();
        let version = work.map_or_else(|| sent["apiVersion"].clone(), |it| json!(it.api_version));
        let name = json!({"apiVersion": version, "kind": key.kind,
            "metadata": {"namespace": key.namespace, "name": key.name}});
        let live = find(cluster, &name).await?;
        let wanted = match work {
            Some(work) => Some(wanted(tool, cluster, sandbox, work, live.as_ref()).await?),
            None => None,
        };
        let sent = sent.is_object().then(|| sandbox.with_defaults(strip(sent)));
        Ok::<_, Error>(decide(tool, &Observed { name, live, sent, wanted }))
    });
    Ok(all(steps).await?.into_iter().flatten().collect())
}

async fn wanted(
    tool: &Tool,
    cluster: &Client,
    sandbox: &Sandbox,
    work: &Work,
    live: Option<&Value>,
) -> Result<Wanted, Error> {
    let manifest: Value = serde_json::from_slice(&work.manifest).unwrap_or_default();
    let mut initial = work.handling.initial.clone();
    let trial = match live {
        // The work of a failed override has no content.
        _ if manifest["kind"].is_null() => Trial::Failed("an override policy fails".to_owned()),
        _ if work.handling.suspended => Trial::Suspended,
        Some(live) if !is_foreign(tool, live) => {
            dry_run(cluster, work, manifest.clone(), live, &mut initial).await?
        }
        _ => Trial::Skipped,
    };
    let manifest = sandbox.with_defaults(manifest);
    Ok(Wanted { manifest, mode: work.mode, initial, trial })
}

/// Adds the fields that the agent would leave to the cluster to `kept`.
async fn dry_run(
    cluster: &Client,
    work: &Work,
    mut manifest: Value,
    live: &Value,
    kept: &mut Vec<String>,
) -> Result<Trial, Error> {
    manifest["metadata"]["labels"][well_known::MANAGED_LABEL] = "true".into();
    let scaler = Scaler::of(live, false);
    let ownership = Ownership { ours: FIELD_MANAGER, initial: &work.handling.initial, scaler };
    // The agent gives these fields another owner before it omits them, so they keep their values.
    for (field, value) in write::prepare(&mut manifest, Some(live), &ownership.into()).orphaned {
        kept.push(field.clone());
        manifest["spec"][field] = value;
    }
    if pod::is_pod(&manifest) {
        pod::prepare(&mut manifest, Some(live));
    }
    let options = Apply { manager: FIELD_MANAGER, force: true, dry_run: true };
    match cluster.apply(&resource_of(cluster, live).await?, &manifest, options).await {
        Ok(result) => Ok(Trial::Applied(result)),
        Err(error) if error.is_unreachable() => Err(error),
        Err(error) => {
            Ok(Trial::Failed(kogge_model::secrets::without_values(&work.key, error.chain())))
        }
    }
}
