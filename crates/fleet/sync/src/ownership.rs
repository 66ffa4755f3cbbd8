//! Finds out whether kogge has applied an object on a cluster.
//!
//! A label proves nothing, since operators copy labels. The proof is kogge's entry in
//! managedFields. An API server removes that entry from a copy when the copy is created.

use jiff::{SignedDuration, Timestamp};
use kogge_model::object::text;
use serde_json::Value;

use crate::{
    fields::{Entry, entries},
    status::is_built_in,
};

/// The field manager of all objects that kogge applies, wherever the agent runs.
///
/// A new name needs a migration. The old manager would stay a co-owner of the fields of existing
/// objects, and no apply could remove them.
pub const FIELD_MANAGER: &str = "kogge";

/// The field manager of Kustomizations.
pub const KUSTOMIZATION_MANAGER: &str = "kogge-kustomization";

/// The field manager of Helm, and of the hub when it writes an object of a release.
pub const HELM_MANAGER: &str = "helm";

/// An API server dates the entry before admission and the object after it, within the time limit of
/// one request.
const LONGEST_ADMISSION: SignedDuration = SignedDuration::from_secs(35);

/// Returns the entry of kogge's own applies.
pub fn own_entry(live: &Value) -> Option<Entry<'_>> {
    entries(live).find(|it| {
        it.manager == FIELD_MANAGER && it.operation == "Apply" && it.subresource.is_empty()
    })
}

/// Whether kogge applied this very object. Velero writes the managedFields of the original into a
/// restored copy, where they are older than the object. The metadata of `live` is enough.
pub fn is_applied(live: &Value) -> bool {
    let created = text(live, "/metadata/creationTimestamp").parse::<Timestamp>().ok();
    own_entry(live).is_some_and(|entry| {
        let times = entry.time.zip(created);
        times.is_none_or(|(applied, created)| created.duration_since(applied) <= LONGEST_ADMISSION)
    })
}

/// Whether an operator defines the kinds of this group. kogge itself runs exported services.
pub fn is_custom(group: &str) -> bool {
    !is_built_in(group) && group != "multicluster.x-k8s.io"
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_an_entry_as_old_as_the_object_proves_an_apply() {
        let applied = |manager: &str, operation: &str, time: &str| {
            is_applied(&json!({"metadata": {"creationTimestamp": "2026-01-01T10:00:00Z",
                "labels": {"kogge.dev/managed": "true"},
                "managedFields": [{"manager": manager, "operation": operation, "time": time}]}}))
        };
        assert!(applied("kogge", "Apply", "2026-01-01T09:59:50Z"), "a slow webhook");
        assert!(applied("kogge", "Apply", "2026-02-01T00:00:00Z"));
        assert!(!applied("kogge", "Apply", "2026-01-01T09:00:00Z"), "a restored copy");
        assert!(!applied("kogge", "Update", "2026-01-01T10:00:00Z"));
        assert!(!applied("operator", "Apply", "2026-01-01T10:00:00Z"), "a copied label");
    }
}
