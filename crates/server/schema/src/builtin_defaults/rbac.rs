//! Role bindings.

use kogge_model::{object::text, well_known::RBAC_GROUP};
use serde_json::Value;

use super::{inner, items, set_text};

pub fn apply(kind: &str, object: &mut Value) {
    if !matches!(kind, "RoleBinding" | "ClusterRoleBinding") {
        return;
    }
    if let Some(role) = inner(object, &["roleRef"]) {
        set_text(role, "apiGroup", RBAC_GROUP);
    }
    for subject in items(object, "subjects") {
        if matches!(text(subject, "kind"), "User" | "Group") {
            set_text(subject, "apiGroup", RBAC_GROUP);
        }
    }
}
