//! Deletes the finished hooks that keep a volume of an uninstalled instance from ending.
//!
//! Helm leaves its hooks, and Kubernetes protects a PVC also for a pod that has finished. So the removal of a chart
//! with a migration would never end.

use kogge_api::{condition, placing::origin};
use kogge_client::{DeleteOptions, Error};
use kogge_engine::events::Event;
use kogge_model::{ObjectKey, Resource, object};
use kogge_release::hooks::is_hook;
use kogge_sync::{gate::Change, status::is_finished};
use serde_json::Value;

use super::{Subject, chart::label_names};

/// `keys` are the objects of the release, and must be loaded.
pub(super) async fn delete(subject: &Subject, keys: &[ObjectKey]) -> Result<(), Error> {
    let to = &subject.to;
    let Ok(admitted) = to.admit(Change::Removal) else { return Ok(()) };
    let is_ending = |key: &&ObjectKey| {
        key.group.is_empty()
            && key.kind == "PersistentVolumeClaim"
            && to.get(key).is_some_and(|it| it.is_deleting())
    };
    let client = admitted.client();
    for claim in keys.iter().filter(is_ending) {
        for resource in [to.resource("batch/v1", "Job").await?, Resource::pods()] {
            for listed in client.list(&resource, &claim.namespace, "").await? {
                let hook = super::objects::typed(listed, &resource);
                let is_own = is_hook(&hook) && origin(&hook) == Some(label_names(&subject.it));
                if !is_own
                    || !is_finished(&hook)
                    || !mounts(&hook, claim)
                    || object::is_deleting(&hook)
                {
                    continue;
                }
                let options = DeleteOptions {
                    uid: Some(object::uid(&hook).into()),
                    ..DeleteOptions::default()
                };
                client.delete(&resource, &claim.namespace, object::name(&hook), &options).await?;
                let message = format!(
                    "deleted the finished hook {}, which held {claim}",
                    ObjectKey::of(&hook)
                );
                to.hub.events.record(Event::about(
                    &subject.object,
                    false,
                    condition::PRUNED,
                    message,
                ));
            }
        }
    }
    Ok(())
}

fn mounts(hook: &Value, claim: &ObjectKey) -> bool {
    let mut volumes = ["/spec/template/spec/volumes", "/spec/volumes"]
        .into_iter()
        .flat_map(|it| object::items(hook, it));
    volumes.any(|it| it["persistentVolumeClaim"]["claimName"] == claim.name.as_str())
}
