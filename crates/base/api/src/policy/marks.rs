//! Karmada's labels and annotations that change how the hub treats a template.

use kogge_model::well_known::{CONFLICT_RESOLUTION, RETAIN_REPLICAS};
use serde_json::Value;

/// The label that protects an object from deletion, with the value [`PROTECTED`].
pub const DELETION_PROTECTED: &str = "resourcetemplate.karmada.io/deletion-protected";
pub const PROTECTED: &str = "Always";

/// Names of the labels and annotations in which Karmada stores its own state, such as
/// `work.karmada.io/name`. Exported objects have them, and they request nothing.
const RECORDS: [&str; 14] = [
    "applied-cluster-overrides",
    "applied-overrides",
    "applied-placement",
    "claimed-by",
    "generation",
    "key",
    "managed-annotations",
    "managed-by",
    "managed-labels",
    "name",
    "namespace",
    "permanent-id",
    "provision-cluster",
    "uid",
];

/// Returns Karmada's labels and annotations on an object that have no effect here, as
/// `metadata.labels[namespace.karmada.io/skip-auto-propagation]`.
pub fn unsupported_marks(object: &Value) -> Vec<String> {
    let of = |field: &str| {
        let marks = object["metadata"][field].as_object().into_iter().flatten();
        let unsupported =
            marks.filter(|(key, value)| is_karmadas(key) && !is_supported(field, key, value));
        unsupported.map(|(key, _)| format!("metadata.{field}[{key}]")).collect::<Vec<_>>()
    };
    [of("labels"), of("annotations")].concat()
}

/// Whether Karmada stores its own state under this key of a label or an annotation.
pub fn is_record(key: &str) -> bool {
    key.split_once('/')
        .is_some_and(|(domain, name)| domain.ends_with(".karmada.io") && RECORDS.contains(&name))
}

fn is_karmadas(key: &str) -> bool {
    key.split_once('/')
        .is_some_and(|(domain, name)| domain.ends_with(".karmada.io") && !RECORDS.contains(&name))
}

fn is_supported(field: &str, key: &str, value: &Value) -> bool {
    let values: &[&str] = match (field, key) {
        ("labels", DELETION_PROTECTED) => &[PROTECTED, ""],
        ("labels", RETAIN_REPLICAS) => &["true", "false"],
        ("annotations", CONFLICT_RESOLUTION) => &["abort", "overwrite"],
        _ => &[],
    };
    values.iter().any(|it| value == it)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn unsupported_labels_and_annotations_are_listed() {
        let object = json!({"metadata": {
            "labels": {"app": "web", "namespace.karmada.io/skip-auto-propagation": "true",
                "resourcetemplate.karmada.io/deletion-protected": "Always",
                "propagationpolicy.karmada.io/permanent-id": "x"},
            "annotations": {"karmada.io/not-a-subdomain": "x", "acme.karmada.io/new": "x",
                "work.karmada.io/conflict-resolution": "abort"}}});
        assert_eq!(
            unsupported_marks(&object),
            [
                "metadata.labels[namespace.karmada.io/skip-auto-propagation]",
                "metadata.annotations[acme.karmada.io/new]",
            ]
        );
        let mistaken = json!({"metadata": {"labels": {"resourcetemplate.karmada.io/deletion-protected": "true"}}});
        assert_eq!(unsupported_marks(&mistaken).len(), 1, "only Always protects");
    }
}
