//! Follows kogge's own work around a restore: the add-ons before it, and the takeover after it.
//!
//! Velero restores the field managers, so the agent and the instances recognise their objects.

use std::collections::BTreeSet;

use kogge_api::{
    Awaited, Details,
    condition::READY,
    kind::{BINDING, HELM_RELEASE, KUSTOMIZATION},
    read, reason,
    work::ResourceBinding,
};
use kogge_backup::data::uses;
use kogge_model::{
    ObjectKey, Resource, command,
    object::{self, text},
    well_known::{CLUSTER_LABEL, MANAGED_LABEL, RESTORE_NAME_LABEL},
};
use kogge_sync::{data::is_data, ownership::own_entry};
use serde::Deserialize as _;
use serde_json::Value;

use super::{Job, clear};
use crate::{commands::follow::await_end, kinds::find};

/// The cluster's instances that are not ready, with their condition `Ready`.
async fn unready_instances(job: &Job) -> anyhow::Result<Vec<(ObjectKey, Value)>> {
    let mut all = Vec::new();
    for kind in [KUSTOMIZATION, HELM_RELEASE] {
        for it in
            job.hub.list(&kind.resource(), "", &format!("{CLUSTER_LABEL}={}", job.name)).await?
        {
            if !object::is_ready(&it) && it["spec"]["suspend"] != true {
                let key = kind.key(object::namespace(&it), object::name(&it));
                all.push((key, object::condition(&it, READY).cloned().unwrap_or_default()));
            }
        }
    }
    Ok(all)
}

/// Velero skips the objects whose CRD is missing, so a new cluster first gets its add-ons. One that has
/// failed or hangs must not hold up the data.
pub async fn await_add_ons(job: &Job) {
    let is_running = |ready: &Value| {
        ready["status"] != "False" || ready["reason"] == reason::CLUSTER_NOT_REACHABLE
    };
    let installed = await_end(job.timeout(), async || {
        let running =
            unready_instances(job).await?.into_iter().find(|(_, ready)| is_running(ready));
        Ok(running.map(|(key, _)| format!("{key} is still being applied")))
    });
    if let Err(error) = installed.await {
        eprintln!("warning: {error:#}");
    }
}

/// The instances that wait for the end of this restore's pause.
pub async fn waiting_instances(job: &Job) -> anyhow::Result<BTreeSet<ObjectKey>> {
    let namespaces = job.namespaces();
    let waits = |ready: &Value| {
        let details = Details::deserialize(&ready["details"]).unwrap_or_default();
        // A hub of version 0.4 names no namespace.
        let is_unnamed =
            ready["details"].is_null() && ready["reason"] == reason::WAITING_FOR_RESTORE;
        let is_own = namespaces.iter().any(|name| *name == details.namespace);
        is_unnamed || details.awaits == Some(Awaited::Restore) && is_own
    };
    let mut all = unready_instances(job).await?;
    all.retain(|(_, ready)| waits(ready));
    Ok(all.into_iter().map(|(key, _)| key).collect())
}

/// Returns the restored templates that the hub places on the cluster. The agent would leave the others as
/// they are for ever, so this removes or names them.
///
/// A kind that cannot be listed only adds to `errors`, since its webhook may wait for the end of the pause.
pub async fn sort_copies(job: &Job, errors: &mut Vec<String>) -> anyhow::Result<Vec<ObjectKey>> {
    let selector = format!("{MANAGED_LABEL},{RESTORE_NAME_LABEL}");
    let mut restored = Vec::new();
    for kind in job.saved_kinds().await? {
        match job.list(std::slice::from_ref(&kind), &selector).await {
            Ok(objects) => restored.extend(objects),
            // A workload that has moved must be removed first.
            Err(error) if kind.group == "apps" => return Err(error),
            Err(error) => {
                errors.push(format!("the restored {} are not checked: {error:#}", kind.plural));
            }
        }
    }
    let mut placed = Vec::new();
    for object in restored.iter().filter(|it| own_entry(it).is_some()) {
        let key = ObjectKey::of(object);
        let spec = binding(job, &key).await?.spec;
        let has_data = is_data(object) || job.claims.iter().any(|it| uses(object, it));
        if spec.clusters.iter().chain(&spec.surplus).any(|it| it.name == job.name) {
            placed.push(key);
        } else if !is_on_hub(job, &key).await? {
            let delete = command!("kubectl --context {} delete {}", job.name, key);
            eprintln!(
                "warning: {key} is back, although the hub no longer has it; to remove it, run: {delete}"
            );
        } else if key.group == "apps" && !has_data && !spec.clusters.is_empty() {
            clear::delete(job, &key, "Background").await?;
            eprintln!("Removed the restored {key} again, since it now runs on other clusters.");
        } else if key.group == "apps" {
            let why = command!("kogge why {}", key);
            eprintln!(
                "warning: the restored {key} runs on {}, but gets no updates until a policy places it there; see: {why}",
                job.name
            );
        }
    }
    Ok(placed)
}

/// The agent also marks PVCs that a StatefulSet has created, and the advice must not be to delete these.
async fn is_on_hub(job: &Job, key: &ObjectKey) -> anyhow::Result<bool> {
    let resource = job.cluster.resource_of_kind(&key.group, &key.kind).await?;
    Ok(key.kind == Resource::claims().kind
        || find(&job.hub, &resource, &key.namespace, &key.name).await?.is_some())
}

/// Waits until the agent has applied the restored templates, and the instances are ready.
pub async fn run(
    job: &Job,
    placed: &[ObjectKey],
    instances: &BTreeSet<ObjectKey>,
) -> anyhow::Result<()> {
    await_end(job.timeout(), async || {
        for key in placed {
            let shares = binding(job, key).await?.status.aggregated_status;
            let own = shares.into_iter().find(|it| it.cluster_name == job.name).unwrap_or_default();
            if !own.applied {
                return Ok(Some(format!("{key} is not applied: {}", own.applied_message)));
            }
        }
        let unready =
            unready_instances(job).await?.into_iter().find(|(key, _)| instances.contains(key));
        Ok(unready.map(|(key, ready)| format!("{key} is not ready: {}", text(&ready, "/message"))))
    })
    .await
}

/// An object that the hub lacks has an empty binding.
async fn binding(job: &Job, template: &ObjectKey) -> anyhow::Result<ResourceBinding> {
    let key = kogge_engine::bindings::key_for(template);
    let found = find(&job.hub, &BINDING.resource(), &key.namespace, &key.name).await?;
    Ok(found.as_ref().map(read).transpose()?.unwrap_or_default())
}
