//! Lets the PVC of a release end although finished hooks name it. The agent does that for Jobs that are templates.

use kogge_api::{condition, placing::origin};
use kogge_engine::events::Event;
use kogge_model::ObjectKey;
use kogge_sync::gate::Change;
use serde_json::Value;

use super::{Subject, chart::label_names};

/// Call this for each object that the release deletes.
pub(super) async fn free_claim(subject: &Subject, key: &ObjectKey) {
    if !key.is_claim() {
        return;
    }
    let Subject { to, it: release, .. } = subject;
    let Ok(admitted) = to.admit(Change::Removal) else { return };
    let is_own = |hook: &Value| origin(hook) == Some(label_names(release));
    // After a failure the PVC only stays in `Terminating`, as it does with Helm.
    for pod in admitted.free_claim(key, &is_own).await.unwrap_or_default() {
        let message = format!("deleted {pod} of a finished hook, which held {key}");
        to.hub.events.record(Event::about(&subject.object, false, condition::PRUNED, message));
    }
}
