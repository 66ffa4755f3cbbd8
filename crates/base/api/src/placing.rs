//! The policies that kogge's commands write, and their selectors for the objects of Flux.

use kogge_model::{
    object,
    well_known::{
        HELM_RELEASE_NAME, HELM_RELEASE_NAMESPACE, KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE,
    },
};
use serde_json::{Value, json};

use crate::kind::{CLUSTER_POLICY, HELM_RELEASE};

/// The priority of these policies. It is above that of a policy for everything.
pub const PRIORITY: i64 = 10;

/// Returns the labels with the namespace and the name of an object's owner of this kind.
pub fn owner_labels(kind: &str) -> [&'static str; 2] {
    if kind == HELM_RELEASE.name {
        [HELM_RELEASE_NAMESPACE, HELM_RELEASE_NAME]
    } else {
        [KUSTOMIZATION_NAMESPACE, KUSTOMIZATION_NAME]
    }
}

/// Selects all objects of a Kustomization or a HelmRelease, also those of later commits.
pub fn owner_selector(kind: &str, namespace: &str, name: &str) -> Value {
    let [namespace_label, name_label] = owner_labels(kind);
    json!({"apiVersion": "*", "kind": "*",
        "labelSelector": {"matchLabels": {namespace_label: namespace, name_label: name}}})
}

/// Only a ClusterPropagationPolicy places objects without a namespace, or in a reserved one.
pub fn policy(name: &str, selectors: &[Value], affinity: &Value) -> Value {
    json!({"apiVersion": CLUSTER_POLICY.api_version(), "kind": CLUSTER_POLICY.name,
        "metadata": {"name": name},
        "spec": {"priority": PRIORITY, "resourceSelectors": selectors,
            "placement": {"clusterAffinity": affinity}}})
}

/// The namespace and the name of the HelmRelease that made an object.
pub fn origin(object: &Value) -> Option<(&str, &str)> {
    Some((
        object::label(object, HELM_RELEASE_NAMESPACE)?,
        object::label(object, HELM_RELEASE_NAME)?,
    ))
}
