//! The requests to the Velero of a cluster.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use kogge_api::{
    flux::Instance,
    kind::HELM_RELEASE,
    velero::{API_VERSION, GROUP, LOCATION, READ_ONLY_MODE},
};
use kogge_backup::{Restore, data::SavedClaim};
use kogge_client::Apply;
use kogge_model::{
    ObjectKey, Resource, command,
    json::{strings, time},
    object::{self, text},
    text::size,
    well_known::{MANAGED_LABEL, RESTORE_NAME_LABEL, SYSTEM_NAMESPACE},
};
use serde_json::{Value, json};

use super::{
    Job, clear,
    job::{apps, with_random_suffix},
};
use crate::{
    commands::{
        backup::{
            access::hub::Kind,
            volumes::{ADD_ON, NAMESPACE},
        },
        follow::await_end,
    },
    kinds,
};

const APPLY: Apply<'_> = Apply { manager: "kogge-restore", force: true, dry_run: false };
const OWN_LOCATION: &str = "default";

async fn get(job: &Job, resource: &Resource, name: &str) -> anyhow::Result<Option<Value>> {
    Ok(kinds::find(&job.cluster, resource, NAMESPACE, name).await?)
}

pub async fn find(job: &Job, restore: &str) -> anyhow::Result<Option<Value>> {
    get(job, &Kind::Restore.resource(), restore).await
}

pub fn is_finished(restore: &Value) -> bool {
    Restore::from_value(restore).is_ok_and(|it| it.status.phase.is_finished())
}

/// The name of the location on the cluster, if the backup is from another cluster.
fn borrowed_location(job: &Job) -> Option<String> {
    let source = job.backup.source();
    (source.name() != job.name).then(|| format!("from-{}", source.name()))
}

/// Waits until Velero runs, and has read the backup from the bucket.
pub async fn await_backup(job: &Job) -> anyhow::Result<()> {
    await_end(job.timeout(), async || missing_part(job).await).await?;
    let borrowed = borrowed_location(job);
    if let Some(name) = &borrowed {
        borrow(job, name).await?;
    }
    let location = borrowed.as_deref().unwrap_or(OWN_LOCATION);
    await_end(job.timeout(), async || missing_backup(job, location).await).await
}

/// The reason why Velero is not ready. Fails if the cluster gets none.
pub async fn missing_part(job: &Job) -> anyhow::Result<Option<String>> {
    let server = get(job, &apps("Deployment"), "velero").await?.unwrap_or_default();
    let copier = get(job, &apps("DaemonSet"), "node-agent").await?.unwrap_or_default();
    if object::count(&server, "/status/readyReplicas") > 0
        && object::count(&copier, "/status/numberReady") > 0
    {
        return Ok(None);
    }
    let name = Instance::name_on_hub(ADD_ON, &job.name);
    let instance = kinds::find(&job.hub, &HELM_RELEASE.resource(), SYSTEM_NAMESPACE, &name).await?;
    let instance = instance.with_context(|| {
        format!("no Velero runs on {}; run kogge backup volumes again, with this cluster among the others", job.name)
    })?;
    let state = object::condition(&instance, kogge_api::condition::READY)
        .filter(|it| it["status"] != "True");
    Ok(Some(format!(
        "Velero is not ready on {}: {}",
        job.name,
        state.map_or("see its pods", |it| text(it, "/message"))
    )))
}

async fn missing_backup(job: &Job, location: &str) -> anyhow::Result<Option<String>> {
    let name = job.backup.stored_name();
    let status =
        get(job, &Kind::Location.resource(), location).await?.unwrap_or_default()["status"].take();
    if status["phase"] == "Unavailable" {
        let advice = if location == OWN_LOCATION {
            String::new()
        } else {
            format!(
                "; the key of {} must be able to read the folder of {}",
                job.name,
                job.backup.source().name()
            )
        };
        return Ok(Some(format!(
            "Velero cannot read the bucket: {}{advice}",
            text(&status, "/message")
        )));
    }
    let pending = Some(format!("Velero has not listed backup {name} yet"));
    let Some(backup) = get(job, &Kind::Backup.resource(), name).await? else { return Ok(pending) };
    ensure!(
        backup["spec"]["storageLocation"] == location,
        "the Velero of {} has another backup with the name {name}; restore a different one",
        job.name
    );
    // A listing creates the Backup before the records of its volumes, and sets this time at its end.
    let is_whole =
        time(&status["lastSyncedTime"]) >= time(&backup["metadata"]["creationTimestamp"]);
    Ok(pending.filter(|_| !is_whole))
}

/// Gives Velero the prefix of the backup's cluster. It is read-only, so that Velero expires nothing there.
async fn borrow(job: &Job, name: &str) -> anyhow::Result<()> {
    let resource = Kind::Location.resource();
    let mut spec = job.cluster.get(&resource, NAMESPACE, OWN_LOCATION).await?["spec"].take();
    let shared = text(&spec, "/objectStorage/prefix").strip_suffix(&job.name);
    let shared = shared.with_context(|| {
        format!("the prefix of Velero on {} does not end with the cluster's name", job.name)
    })?;
    spec["objectStorage"]["prefix"] = format!("{shared}{}", job.backup.source().name()).into();
    spec["accessMode"] = READ_ONLY_MODE.into();
    spec["default"] = false.into();
    let location = json!({"apiVersion": API_VERSION, "kind": LOCATION,
        "metadata": {"name": name, "namespace": NAMESPACE}, "spec": spec});
    job.cluster.apply(&resource, &location, APPLY).await?;
    Ok(())
}

/// Removes a borrowed location with the objects that Velero has made for it. The files stay.
pub async fn remove_location(job: &Job) -> anyhow::Result<()> {
    let Some(name) = borrowed_location(job) else { return Ok(()) };
    clear::delete(job, &ObjectKey::new(GROUP, LOCATION, NAMESPACE, &name), "Background").await?;
    for (kind, field) in
        [("Backup", "storageLocation"), ("BackupRepository", "backupStorageLocation")]
    {
        let resource = job.cluster.resource(API_VERSION, kind).await?;
        let all = job.cluster.list(&resource, NAMESPACE, "").await?;
        for it in all.iter().filter(|it| it["spec"][field] == *name) {
            clear::delete(
                job,
                &ObjectKey::new(GROUP, kind, NAMESPACE, object::name(it)),
                "Background",
            )
            .await?;
        }
    }
    Ok(())
}

/// Restores all but Jobs and CronJobs, which would run on half of the data.
pub async fn restore_data(job: &Job, name: &str) -> anyhow::Result<Value> {
    eprintln!("Velero restores {}, as {name}.", job.named_namespaces());
    restore(job, name, json!({"excludedResources": ["jobs.batch", "cronjobs.batch"]})).await
}

/// Restores the objects that a failed Restore may have left out. Without pods, Velero writes to no volume.
pub async fn restore_objects(job: &Job, name: &str) -> anyhow::Result<Value> {
    let excluded =
        ["jobs.batch", "cronjobs.batch", "pods", "persistentvolumeclaims", "persistentvolumes"];
    let name = with_random_suffix(&format!("{name}-objects"));
    restore(job, &name, json!({"excludedResources": excluded})).await
}

/// The hub places its own CronJobs. A restored copy would run beside one that has failed over.
pub async fn restore_cron_jobs(job: &Job, name: &str) -> anyhow::Result<Value> {
    let spec = json!({"includedResources": ["cronjobs.batch"],
        "labelSelector": {"matchExpressions": [{"key": MANAGED_LABEL, "operator": "DoesNotExist"}]}});
    // An earlier run may have had other namespaces, and a repetition does no harm.
    let name = with_random_suffix(&format!("{name}-cronjobs"));
    restore(job, &name, spec).await
}

/// Whether an earlier Restore treats existing objects as the job asks.
pub fn suffices(job: &Job, restore: &Value) -> bool {
    !job.updates || restore["spec"]["existingResourcePolicy"] == "update"
}

/// Creates a Restore unless it exists, and waits for its end. Velero has its own time limit.
async fn restore(job: &Job, name: &str, mut spec: Value) -> anyhow::Result<Value> {
    spec["backupName"] = job.backup.stored_name().into();
    spec["includedNamespaces"] = json!(job.namespaces());
    spec["existingResourcePolicy"] = if job.updates { "update" } else { "none" }.into();
    let mut restore = json!({"apiVersion": API_VERSION, "kind": "Restore",
        "metadata": {"name": name, "namespace": NAMESPACE}, "spec": spec});
    if find(job, name).await?.is_none() {
        job.cluster.create(&Kind::Restore.resource(), &restore).await?;
    }
    await_end(Duration::MAX, async || {
        restore = find(job, name).await?.with_context(|| format!("restore {name} was deleted"))?;
        Ok(if is_finished(&restore) { None } else { Some(progress(job, name).await?) })
    })
    .await?;
    Ok(restore)
}

async fn progress(job: &Job, name: &str) -> anyhow::Result<String> {
    let selector = format!("{RESTORE_NAME_LABEL}={name}");
    let claims = job.cluster.list(&Resource::claims(), "", &selector).await?;
    if let Some(claim) = claims.iter().find(|it| it["status"]["phase"] == "Pending") {
        let class = text(claim, "/spec/storageClassName");
        return Ok(format!(
            "PVC {} waits for a volume of StorageClass {class:?}",
            object::name(claim)
        ));
    }
    let copies = copies(job, name).await?;
    let done = copies.iter().filter(|it| it["status"]["phase"] == "Completed").count();
    let bytes = copies.iter().filter_map(|it| it["status"]["progress"]["bytesDone"].as_u64()).sum();
    Ok(format!("Velero has copied {done} of {} volumes, {}", copies.len(), size(bytes)))
}

async fn copies(job: &Job, restore: &str) -> anyhow::Result<Vec<Value>> {
    let resource = Resource::new(GROUP, "v1", "PodVolumeRestore", "podvolumerestores", true);
    Ok(job.cluster.list(&resource, NAMESPACE, &format!("{RESTORE_NAME_LABEL}={restore}")).await?)
}

/// The PVCs that lack their data after a Restore, each with the reason.
pub async fn faults<'a>(
    job: &'a Job,
    restore: &str,
) -> anyhow::Result<Vec<(&'a SavedClaim, String)>> {
    let copies = copies(job, restore).await?;
    let mut all = Vec::new();
    for claim in job.claims.iter().filter(|it| it.has_data) {
        let live = job.live_claim(claim).await?;
        all.extend(claim.fault(live.as_ref(), restore, &copies).map(|why| (claim, why)));
    }
    Ok(all)
}

/// Describes a Restore that has not completed.
pub fn failure(job: &Job, restore: &Value) -> Option<String> {
    let status = &restore["status"];
    let phase = Some(text(status, "/phase")).filter(|it| *it != "Completed")?;
    let mut parts = vec![format!("Velero's restore is {phase}")];
    parts.extend(strings(&status["validationErrors"]));
    parts.extend(status["failureReason"].as_str().map(str::to_owned));
    let describe =
        command!("velero --kubecontext {} restore describe {}", job.name, object::name(restore));
    Some(format!("{}; see: {describe}", parts.join(": ")))
}
