//! Manifests for HelmReleases and Kustomizations with an instance for each cluster.

use kogge_testkit::{Api, has_fields};

use super::charts::watch;

fn selector(kind: &str, name: &str) -> String {
    let version = if kind == "HelmRelease" {
        "helm.toolkit.fluxcd.io/v2"
    } else {
        "kustomize.toolkit.fluxcd.io/v1"
    };
    format!("resourceSelectors: [{{apiVersion: {version}, kind: {kind}, name: '{name}'}}]")
}

/// A policy of the same name as the object that it selects. `affinity` has the fields of its
/// `clusterAffinity`.
pub fn policy(kind: &str, name: &str, affinity: &str) -> String {
    format!(
        "---\napiVersion: policy.karmada.io/v1alpha1\nkind: ClusterPropagationPolicy\n\
         metadata: {{name: {name}}}\n\
         spec: {{{}, placement: {{clusterAffinity: {{{affinity}}}}}}}\n",
        selector(kind, name)
    )
}

/// An override of one value of a HelmRelease. `target` has the fields of its `targetCluster`.
pub fn value_override(release: &str, key: &str, value: &str, target: &str) -> String {
    format!(
        "---\napiVersion: policy.karmada.io/v1alpha1\nkind: ClusterOverridePolicy\n\
         metadata: {{name: {release}-{key}}}\nspec:\n  {}\n  overrideRules:\n  \
         - targetCluster: {{{target}}}\n    \
         overriders: {{plaintext: [{{path: /spec/values/{key}, operator: add, value: '{value}'}}]}}\n",
        selector("HelmRelease", release)
    )
}

/// A HelmRelease of a chart in the HelmRepository `kogge-system/shop`, with more fields.
pub fn release(namespace: &str, name: &str, chart: &str, more: &str) -> String {
    format!(
        "---\napiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\n\
         metadata: {{name: {name}, namespace: {namespace}}}\n\
         spec: {{interval: 1h, chart: {{spec: {{chart: {chart}, \
         sourceRef: {{kind: HelmRepository, name: shop, namespace: kogge-system}}}}}}, {more}}}\n"
    )
}

/// Waits until `STATUS REASON: MESSAGE` of the condition `Ready` of `KIND/NAME` contains a text.
#[track_caller]
pub fn ready(hub: &Api, namespace: &str, object: &str, text: &str) {
    let field = |name| format!(r#"{{.status.conditions[?(@.type=="Ready")].{name}}}"#);
    let path = format!("{} {}: {}", field("status"), field("reason"), field("message"));
    watch(hub, namespace, object, &path, |it| has_fields(it, text));
}
