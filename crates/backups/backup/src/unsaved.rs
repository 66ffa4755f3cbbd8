//! The parts of a saved object that Velero would save or run, and that kogge does not.

use serde_json::Value;

use crate::{
    Problem,
    resources::{CLAIMS, PODS},
};

const VELERO_ANNOTATION: &str = "VeleroAnnotation";

/// Velero's annotations on pods, each with the effect that they lack here.
const ANNOTATIONS: [(&str, &str); 6] = [
    ("backup.velero.io/backup-volumes", "no file of its volumes was saved"),
    ("hook.backup.velero.io/command", "its hook has not run"),
    ("pre.hook.backup.velero.io/command", "its hook has not run"),
    ("post.hook.backup.velero.io/command", "its hook has not run"),
    ("init.hook.restore.velero.io/container-image", "a restore will not run its hook"),
    ("post.hook.restore.velero.io/command", "a restore will not run its hook"),
];

pub struct Unsaved {
    /// The object is a bound PVC.
    pub has_data: bool,
    pub warnings: Vec<Problem>,
}

impl Unsaved {
    pub fn of(resource: &str, object: &Value) -> Self {
        let annotations = &object["metadata"]["annotations"];
        let found = ANNOTATIONS
            .iter()
            .filter(|(name, _)| resource == PODS && annotations[name].is_string());
        let warnings = found.map(|(name, effect)| {
            Problem::new(
                VELERO_ANNOTATION,
                format!("only Velero acts on the annotation {name}, so {effect}"),
            )
        });
        Self {
            has_data: resource == CLAIMS && object["status"]["phase"] == "Bound",
            warnings: warnings.collect(),
        }
    }
}
