//! The marks that `kogge adopt argocd` leaves for the hub.
//!
//! The command has compared a render with its cluster. If they were equal, the first sync of that render is no
//! new version, so it needs neither hooks nor an approval. A child comes from Git and cannot carry a mark, so
//! all marks are in one ConfigMap.

use kogge_api::argo::ApplicationSpec;
use kogge_sync::{canonical, pointer};
use serde_json::{Value, json};

/// The ConfigMap in the Applications' namespace on the hub. It has the [`mark`] of each instance by its name.
pub const LIST: &str = "kogge-adopted-applications";

/// The field manager that keeps Argo CD's tracking label and annotation on an object. Its name must not start
/// with `kogge`, or the agent would repair these fields as its own.
pub const TRACKING_MANAGER: &str = "argocd-tracking";

/// Identifies the inputs of a render. `revision` is that of all sources.
pub fn mark(spec: &ApplicationSpec, revision: &str) -> String {
    let inputs = json!([revision, spec.destination.namespace, spec.all_sources()]);
    canonical::hash(&canonical::bytes(&inputs))
}

/// The pointers to the tracking marks that a manifest would overwrite. Argo CD replaces a chart's own label
/// `app.kubernetes.io/instance` with the name of the Application.
pub fn tracking(manifest: &Value, live: &Value) -> Vec<String> {
    let mut all = pointer::owned_by(live, &[TRACKING_MANAGER.to_owned()]);
    all.retain(|it| manifest.pointer(it).is_some());
    all
}
