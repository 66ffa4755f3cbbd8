//! An app of apps of Argo CD, with a PVC and a migration on each cluster. It arrives with its first step.

use kogge_api::kind::GIT_REPOSITORY;
use kogge_model::{ObjectKey, object, well_known::REQUESTED_AT};
use kogge_rig::instances::{claim, config_map};
use kogge_testkit::Api;
use serde_json::{Value, json};

use super::{
    census,
    host::CLUSTERS,
    repository::{Content, OWN_CLAIM},
};

const KINDS: &str = include_str!("../../../../../../deploy/manifests/argocd-kinds.yaml");

/// The object that has the version of Git.
pub const SETTINGS: &str = "ConfigMap default/wiki";
/// The root has one, and so has the child for each cluster.
pub const INSTANCES: usize = 3;

const MIGRATION: &str = "---
apiVersion: batch/v1
kind: Job
metadata: {generateName: wiki-, annotations: {argocd.argoproj.io/hook: PreSync}}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: job, image: job}]}}}
";

fn application(name: &str, url: &str, path: &str, cluster: &str) -> Value {
    json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Application",
        "metadata": {"name": name, "namespace": "kogge-system",
            "finalizers": ["resources-finalizer.argocd.argoproj.io"]},
        "spec": {"project": "default", "destination": {"name": cluster, "namespace": "default"},
            "source": {"repoURL": url, "path": path, "targetRevision": "main"},
            "syncPolicy": {"automated": {"prune": true, "selfHeal": true}}}})
}

/// The children are renamed together with the first owner of `cluster`.
pub fn files(content: &Content, url: &str) -> Vec<(String, String)> {
    let child = |cluster: &str| {
        application(&format!("wiki-{}-{cluster}", content.names[0]), url, "wiki", cluster)
    };
    let template = child("{{name}}");
    let set = json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "ApplicationSet",
        "metadata": {"name": "wiki", "namespace": "kogge-system"},
        "spec": {"generators": [{"list": {"elements": CLUSTERS.map(|it| json!({"name": it}))}}],
            "template": {"metadata": template["metadata"], "spec": template["spec"]}}});
    let objects = config_map("default", "wiki", content.version)
        + &claim("default", &format!("{OWN_CLAIM}wiki"))
        + MIGRATION;
    let all = [
        ("argo-apps", CLUSTERS.map(|it| format!("---\n{}\n", child(it))).concat()),
        ("argo-set", set.to_string()),
        ("wiki", objects),
    ];
    all.map(|(directory, text)| (format!("{directory}/all.yaml"), text)).into()
}

pub fn add(hub: &Api, url: &str, has_set: bool) {
    hub.apply(KINDS);
    let served = "get crd applicationsets.argoproj.io -o jsonpath={.status.conditions[*].type}";
    hub.shows(served, "Established");
    let path = if has_set { "argo-set" } else { "argo-apps" };
    hub.apply(application("argo", url, path, CLUSTERS[0]));
}

/// Stands for a webhook. Otherwise the hub would fetch only every three minutes.
pub fn announce(hub: &Api, commit: &str) {
    let request = json!({"metadata": {"annotations": {REQUESTED_AT: commit}}});
    let sources = census::list(hub, GIT_REPOSITORY.plural);
    for source in sources.iter().filter(|it| object::name(it).starts_with("argo-")) {
        hub.merge(&ObjectKey::of(source), None, &request).unwrap();
    }
}
