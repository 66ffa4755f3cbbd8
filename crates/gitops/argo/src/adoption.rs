//! The marks that `kogge adopt argocd` leaves for the hub.
//!
//! The command has compared a render with its cluster. If they were equal, the first sync of that render is no
//! new version, so it needs neither hooks nor an approval. A child comes from Git and cannot carry a mark, so
//! all marks are in one ConfigMap.

use kogge_api::argo::ApplicationSpec;
use kogge_sync::{canonical, pointer};
use serde_json::{Value, json};

use crate::ignore::Differences;

/// The ConfigMap in the Applications' namespace on the hub. It has the [`Mark`] of each instance by its name.
pub const LIST: &str = "kogge-adopted-applications";

/// The field manager that keeps Argo CD's tracking label and annotation on an object. Its name must not start
/// with `kogge`, or the agent would repair these fields as its own.
pub const TRACKING_MANAGER: &str = "argocd-tracking";

/// Identifies a render. Either of the two hashes is enough: that of the objects survives other commits, and
/// that of the inputs survives random values.
pub struct Mark {
    inputs: String,
    objects: String,
}

impl Mark {
    /// `revision` is that of all sources, and `objects` has no hooks.
    pub fn of<'a>(
        spec: &ApplicationSpec,
        revision: &str,
        objects: impl Iterator<Item = &'a Value>,
    ) -> Self {
        let hash = |value: Value| canonical::hash(&canonical::bytes(&value));
        let differences = Differences::of(spec).unwrap_or_default();
        let content = |object: &Value| {
            let mut content = object.clone();
            for path in differences.of_object(object, None).pointers.iter().rev() {
                pointer::remove(&mut content, &pointer::tokens(path));
            }
            content
        };
        Self {
            inputs: hash(json!([revision, spec.destination.namespace, spec.all_sources()])),
            objects: hash(objects.map(content).collect()),
        }
    }

    /// The entry in [`LIST`].
    pub fn entry(&self) -> String {
        format!("{} {}", self.inputs, self.objects)
    }

    pub fn matches(&self, entry: &str) -> bool {
        entry.split(' ').any(|it| it == self.inputs || it == self.objects)
    }
}

/// The pointers to the tracking marks that a manifest would overwrite. Argo CD replaces a chart's own label
/// `app.kubernetes.io/instance` with the name of the Application.
pub fn tracking(manifest: &Value, live: &Value) -> Vec<String> {
    let mut all = pointer::owned_by(live, &[TRACKING_MANAGER.to_owned()]);
    all.retain(|it| manifest.pointer(it).is_some());
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mark_survives_other_commits_and_ignored_fields() {
        let rule = json!({"kind": "Secret", "jsonPointers": ["/data/password"]});
        let spec = ApplicationSpec { ignore_differences: vec![rule], ..Default::default() };
        let mark = |revision, user: &str, password: &str| {
            let secret = json!({"apiVersion": "v1", "kind": "Secret",
                "data": {"user": user, "password": password}});
            Mark::of(&spec, revision, [&secret].into_iter())
        };
        let entry = mark("1", "a", "a").entry();
        assert!(mark("1", "b", "b").matches(&entry) && mark("2", "a", "b").matches(&entry));
        assert!(!mark("2", "b", "a").matches(&entry));
    }
}
