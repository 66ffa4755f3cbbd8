//! Roles and bindings.

use kogge_model::{
    object::{items, text},
    well_known::RBAC_GROUP,
};
use serde_json::Value;

use super::causes::Causes;
use crate::{names::NameRule, path::Path};

pub fn validate(kind: &str, object: &Value, causes: &mut Causes) {
    match kind {
        "Role" | "ClusterRole" => rules(object, kind == "Role", causes),
        "RoleBinding" | "ClusterRoleBinding" => binding(object, kind == "RoleBinding", causes),
        _ => {}
    }
}

fn rules(object: &Value, namespaced: bool, causes: &mut Causes) {
    let path = Path::Root.field("rules");
    for (index, rule) in items(object, "rules").iter().enumerate() {
        let path = path.index(index);
        if items(rule, "verbs").is_empty() {
            causes.required(&path.field("verbs"), "");
        }
        let urls = items(rule, "nonResourceURLs");
        if !urls.is_empty() {
            let at = path.field("nonResourceURLs");
            let value = &rule["nonResourceURLs"];
            if namespaced {
                let why = "namespaced rules cannot apply to non-resource URLs";
                causes.invalid(&at, value, why);
            } else if !items(rule, "apiGroups").is_empty() || !items(rule, "resources").is_empty() {
                let why = "rules cannot apply to both regular resources and non-resource URLs";
                causes.invalid(&at, value, why);
            }
            continue;
        }
        if items(rule, "apiGroups").is_empty() {
            let why = "resource rules must supply at least one api group";
            causes.required(&path.field("apiGroups"), why);
        }
        if items(rule, "resources").is_empty() {
            let why = "resource rules must supply at least one resource";
            causes.required(&path.field("resources"), why);
        }
    }
}

fn binding(object: &Value, namespaced: bool, causes: &mut Causes) {
    let role = &object["roleRef"];
    let path = Path::Root.field("roleRef");
    if text(role, "apiGroup") != RBAC_GROUP {
        causes.unsupported(&path.field("apiGroup"), &role["apiGroup"], &[RBAC_GROUP]);
    }
    let kinds: &[&str] = if namespaced { &["Role", "ClusterRole"] } else { &["ClusterRole"] };
    if !kinds.contains(&text(role, "kind")) {
        causes.unsupported(&path.field("kind"), &role["kind"], kinds);
    }
    if text(role, "name").is_empty() {
        causes.required(&path.field("name"), "");
    } else if let Some(why) = NameRule::PathSegment.check(text(role, "name")) {
        causes.invalid(&path.field("name"), &role["name"], why);
    }
    let subjects = Path::Root.field("subjects");
    for (index, subject) in items(object, "subjects").iter().enumerate() {
        let path = subjects.index(index);
        if text(subject, "name").is_empty() {
            causes.required(&path.field("name"), "");
        }
        match text(subject, "kind") {
            "ServiceAccount" => {
                let name = Some(text(subject, "name")).filter(|it| !it.is_empty());
                if let Some(why) = name.and_then(|it| NameRule::Subdomain.check(it)) {
                    causes.invalid(&path.field("name"), &subject["name"], why);
                }
                causes.one_of(subject, &path, "apiGroup", &[""]);
                if text(subject, "namespace").is_empty() && !namespaced {
                    causes.required(&path.field("namespace"), "");
                }
            }
            "User" | "Group" => {
                if text(subject, "apiGroup") != RBAC_GROUP {
                    causes.unsupported(
                        &path.field("apiGroup"),
                        &subject["apiGroup"],
                        &[RBAC_GROUP],
                    );
                }
            }
            _ => {
                let kinds = ["ServiceAccount", "User", "Group"];
                causes.unsupported(&path.field("kind"), &subject["kind"], &kinds);
            }
        }
    }
}
