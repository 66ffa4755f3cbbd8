//! Reads Flux's marks on an object, such as `kustomize.toolkit.fluxcd.io/prune: disabled`, and those with
//! which Helm and Argo CD protect an object.

use kogge_model::object;
use serde_json::Value;

use crate::{fields, ownership::own_entry};

pub const HELM_POLICY: &str = "helm.sh/resource-policy";
pub const ARGO_OPTIONS: &str = "argocd.argoproj.io/sync-options";

/// Whether an object has the mark with which Flux, Helm or Argo CD would not delete it.
pub fn is_protected(object: &Value) -> bool {
    protection(object).next().is_some()
}

/// Whether the copy of a template has such a mark that the template lacks, so that the hub cannot know it.
pub fn is_protected_on_cluster(copy: &Value) -> bool {
    let is_from_template = |key: &str| {
        let field = format!("f:{key}");
        own_entry(copy).is_some_and(|own| {
            ["f:annotations", "f:labels"]
                .iter()
                .any(|map| fields::owns(own.fields, &["f:metadata", map, &field]))
        })
    };
    protection(copy).any(|key| !is_from_template(&key))
}

/// The keys of the marks that protect an object.
fn protection(object: &Value) -> impl Iterator<Item = String> {
    let options = object::annotation(object, ARGO_OPTIONS).unwrap_or_default();
    let by_argo =
        options.split(',').any(|one| ["Prune=false", "Delete=false"].contains(&one.trim()));
    let by_helm = object::annotation(object, HELM_POLICY) == Some("keep");
    let all = [
        has(object, "prune", "disabled").then(|| key("prune")),
        by_helm.then(|| HELM_POLICY.to_owned()),
        by_argo.then(|| ARGO_OPTIONS.to_owned()),
    ];
    all.into_iter().flatten()
}

/// Case does not matter in a value.
pub fn has(object: &Value, name: &str, value: &str) -> bool {
    values(object, name).into_iter().flatten().any(|found| found.eq_ignore_ascii_case(value))
}

/// A mark may be an annotation or a label.
pub fn values<'a>(object: &'a Value, name: &str) -> [Option<&'a str>; 2] {
    let key = key(name);
    [object::annotation(object, &key), object::label(object, &key)]
}

pub fn key(name: &str) -> String {
    format!("kustomize.toolkit.fluxcd.io/{name}")
}

/// Whether the changes of an object pass the stages and the undos of its rollout.
pub fn is_unstaged(object: &Value) -> bool {
    let is_kind = object["apiVersion"] == "v1"
        && ["Secret", "ConfigMap"].contains(&object::text(object, "kind"));
    is_kind && object::annotation(object, kogge_model::well_known::UNSTAGED) == Some("true")
}
