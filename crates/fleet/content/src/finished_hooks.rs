//! Deletes the pods of finished Helm hooks that would keep a deleted PVC from ending.
//!
//! Helm leaves its hooks behind, and Kubernetes protects a PVC also for a pod that has finished. So the volume of a
//! chart with a migration would stay in `Terminating` for good. A Job stays, and does not run again.

use kogge_client::{Client, DeleteOptions, Error};
use kogge_model::{ObjectKey, Resource, object, well_known::HELM_HOOK};
use serde_json::Value;

use crate::living;

/// Returns the deleted pods. `is_own` gets each hook, which is a Job or a Pod. Other kinds than PVCs need no request.
pub async fn free_claim(
    client: &Client,
    claim: &ObjectKey,
    is_own: &(dyn Fn(&Value) -> bool + Sync),
) -> Result<Vec<ObjectKey>, Error> {
    if !claim.is_claim() {
        return Ok(Vec::new());
    }
    let pods = Resource::pods();
    let mut deleted = Vec::new();
    for pod in living(client, &pods, &claim.namespace).await?.iter().filter(|it| holds(it, claim)) {
        let hook = finished_job(client, pod).await?.unwrap_or_else(|| pod.clone());
        if object::annotation(&hook, HELM_HOOK).is_some() && is_own(&hook) {
            let uid = Some(object::uid(pod).to_owned());
            let options = DeleteOptions { uid, ..DeleteOptions::default() };
            match client.delete(&pods, &claim.namespace, object::name(pod), &options).await {
                Err(error) if error.is_not_found() => {}
                result => result?,
            }
            deleted.push(ObjectKey::of(pod));
        }
    }
    Ok(deleted)
}

/// Whether a pod has finished, and names a PVC of its namespace.
pub fn holds(pod: &Value, claim: &ObjectKey) -> bool {
    let mut volumes = object::items(pod, "/spec/volumes").iter();
    matches!(object::text(pod, "/status/phase"), "Succeeded" | "Failed")
        && volumes.any(|it| it["persistentVolumeClaim"]["claimName"] == claim.name.as_str())
}

async fn finished_job(client: &Client, pod: &Value) -> Result<Option<Value>, Error> {
    let mut owners = object::items(pod, "/metadata/ownerReferences").iter();
    let Some(owner) = owners.find(|it| it["kind"] == "Job") else { return Ok(None) };
    let jobs = client.resource("batch/v1", "Job").await?;
    let job = match client.get(&jobs, object::namespace(pod), object::text(owner, "/name")).await {
        Err(error) if error.is_not_found() => return Ok(None),
        found => found?,
    };
    Ok(Some(job).filter(|it| object::is_true(it, "Complete") || object::is_true(it, "Failed")))
}
