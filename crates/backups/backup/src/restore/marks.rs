//! The marks by which an agent recognizes its objects. It deletes those that its hub does not know.

use std::borrow::Cow;

use kogge_model::{
    json::{items, text},
    object::label,
    well_known::{MANAGED_LABEL, PRESERVE_ON_DELETION, SPEC_HASH},
};
use serde_json::Value;

use crate::json::{remove, retain};

const ANNOTATIONS: [&str; 2] = [PRESERVE_ON_DELETION, SPEC_HASH];
const MANAGERS: [&str; 4] = ["kogge", "kogge-overwrite", "kogge-guest", "kogge-initial"];

/// The warning about a restored object that had the marks.
pub(super) const PLACED: &str = "kogge had placed it, but does not manage the restored copy. If \
    the hub reports a Conflict, run there: kubectl annotate KIND NAME \
    work.karmada.io/conflict-resolution=overwrite. With a PropagationPolicy, also run: kubectl \
    annotate namespace NAMESPACE kogge.dev/allow-overwrite=true";

pub(super) fn remove_marks(object: &mut Value) {
    remove(object, "/metadata/labels", &[MANAGED_LABEL]);
    remove(object, "/metadata/annotations", &ANNOTATIONS);
    retain(object, "/metadata/managedFields", |it| !MANAGERS.contains(&text(&it["manager"])));
}

/// Whether an agent manages an object. Operators copy its label, so that counts only for an object
/// without field managers.
pub(super) fn is_managed(object: &Value) -> bool {
    match items(&object["metadata"]["managedFields"]) {
        [] => label(object, MANAGED_LABEL) == Some("true"),
        all => all.iter().any(|it| it["manager"] == MANAGERS[0] && it["operation"] == "Apply"),
    }
}

/// Returns an object without the agent's label if that is a copy. So the selector for a cluster's
/// own objects finds the claims of its operators.
pub(super) fn without_copied_label(object: &Value) -> Cow<'_, Value> {
    let mut object = Cow::Borrowed(object);
    if label(&object, MANAGED_LABEL).is_some() && !is_managed(&object) {
        remove(object.to_mut(), "/metadata/labels", &[MANAGED_LABEL]);
    }
    object
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn copied_label_is_no_mark() {
        for (manager, want) in [("kogge", true), ("operator", false)] {
            let object = json!({"metadata": {"labels": {MANAGED_LABEL: "true"},
                "managedFields": [{"manager": manager, "operation": "Apply"}]}});
            assert_eq!(is_managed(&object), want);
            assert_eq!(label(&without_copied_label(&object), MANAGED_LABEL).is_some(), want);
        }
    }
}
