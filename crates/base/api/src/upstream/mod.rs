//! The fields of Karmada's and Flux's kinds that have no effect in kogge.
//!
//! `fields.txt` lists every field of their CustomResourceDefinitions. `cargo xtask upstream` writes
//! it and marks new fields as unsupported, so that none is forgotten.

use std::{collections::BTreeMap, sync::LazyLock};

use kogge_model::json::is_set;
use serde_json::Value;

const FIELDS: &str = include_str!("fields.txt");

/// Field path -> whether kogge supports the field, by kind.
type Kinds = BTreeMap<&'static str, BTreeMap<&'static str, bool>>;

static KINDS: LazyLock<Kinds> = LazyLock::new(|| {
    let mut kinds = Kinds::new();
    let mut kind = "";
    for line in FIELDS.lines().filter(|it| !it.starts_with('#')) {
        match line.split_once(' ') {
            Some(("+", path)) => drop(kinds.entry(kind).or_default().insert(path, true)),
            Some(("-", path)) => drop(kinds.entry(kind).or_default().insert(path, false)),
            _ => kind = line,
        }
    }
    kinds
});

/// Returns the paths of unsupported fields that `object` uses, such as `spec.schedulePriority`.
///
/// A field that is false or empty is not in use. Other kinds than Karmada's and Flux's have no such
/// fields.
pub fn unsupported(kind: &str, object: &Value) -> Vec<&'static str> {
    let mut found = Vec::new();
    if let (Some(fields), Some(spec)) = (KINDS.get(kind), object.get("spec")) {
        collect(fields, "spec", spec, &mut found);
        let is_github = kind == "GitRepository" && spec["provider"] == "github";
        found.retain(|it| !is_github || *it != "spec.provider");
        // A Secret keeps the precedence that it had before kogge could sign in at Azure.
        if kind == "GitRepository" && spec["provider"] == "azure" && !is_set(&spec["secretRef"]) {
            found.retain(|it| !["spec.provider", "spec.serviceAccountName"].contains(it));
        }
        found.extend(unsupported_verification(kind, spec));
    }
    found.sort_unstable();
    found.dedup();
    found
}

/// Whether the list has a mark for a field, or for one above it.
pub fn is_marked(kind: &str, path: &str) -> bool {
    let covers = |marked: &&str| {
        path.strip_prefix(marked)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
    };
    KINDS.get(kind).is_some_and(|fields| fields.keys().any(covers))
}

/// Artifacts and charts can be verified only with cosign.
fn unsupported_verification(kind: &str, spec: &Value) -> Option<&'static str> {
    let (verify, notation) = match kind {
        "OCIRepository" | "HelmChart" => {
            (&spec["verify"], "spec.verify with a provider other than cosign")
        }
        "HelmRelease" => (
            &spec["chart"]["spec"]["verify"],
            "spec.chart.spec.verify with a provider other than cosign",
        ),
        _ => return None,
    };
    (is_set(&verify["provider"]) && verify["provider"] != "cosign").then_some(notation)
}

fn collect(
    fields: &BTreeMap<&'static str, bool>,
    at: &str,
    value: &Value,
    found: &mut Vec<&'static str>,
) {
    match (fields.get_key_value(at), value) {
        (Some((path, false)), _) if is_set(value) => found.push(path),
        (_, Value::Object(map)) => {
            for (name, value) in map {
                collect(fields, &format!("{at}.{name}"), value, found);
            }
        }
        (_, Value::Array(items)) => {
            for value in items {
                collect(fields, &format!("{at}[]"), value, found);
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(kind: &str, spec: &Value, want: &[&str]) {
        assert_eq!(unsupported(kind, &json!({ "spec": spec })), want);
    }

    #[test]
    fn unsupported_fields_in_use_are_listed_once() {
        let many = json!({"metrics": [{"external": "a"}, {"external": "b"}]});
        check("FederatedHPA", &many, &["spec.metrics[].external"]);
        let kube_config = json!({"path": "./a", "kubeConfig": {"configMapRef": {"name": "x"}}});
        check("Kustomization", &kube_config, &["spec.kubeConfig.configMapRef"]);
        check("GitRepository", &json!({"url": "https://x", "recurseSubmodules": false}), &[]);
        check("Deployment", &json!({"paused": true}), &[]);
    }

    /// Returns the schema of the field at a path.
    fn field_schema<'a>(schema: &'a Value, path: &str) -> Option<&'a Value> {
        path.split('.').try_fold(schema, |at, step| {
            if at.get("x-kubernetes-preserve-unknown-fields").is_some() {
                return Some(at);
            }
            let name = step.trim_end_matches("[]");
            let field = at.get("properties")?.get(name)?;
            if step.ends_with("[]") { field.get("items").or(Some(field)) } else { Some(field) }
        })
    }

    #[test]
    fn hub_stores_all_fields_of_the_upstream_kinds() {
        let rows = crate::rows();
        let mut lost = Vec::new();
        for (kind, fields) in KINDS.iter() {
            let row = rows.iter().find(|it| it.kind == *kind).expect("the hub serves the kind");
            let missing = fields.keys().filter(|it| field_schema(&row.schema, it).is_none());
            lost.extend(missing.map(|it| format!("{kind} {it}")));
        }
        assert_eq!(lost, [""; 0]);
    }
}
