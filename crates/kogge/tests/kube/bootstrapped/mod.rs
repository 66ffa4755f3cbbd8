//! Sets a cluster up as `flux bootstrap` and Flux's controllers leave it. No controller runs.
//!
//! Objects get the labels, field managers, finalizers and inventories that the controllers write.
//! The real helm installs the chart. Flux's own components are reduced to their names and labels.

mod environments;
mod takeover;

use std::{fs, path::Path, process::Command, thread};

use kogge_git::Author;
use kogge_model::{
    object,
    yaml::{self, Reading},
};
use kogge_sync::inventory::Id;
use kogge_testkit::{
    Api, Process,
    kube::{Cluster, Options},
};
use serde_json::{Value, json};

use crate::{pulled::now, support::path};

pub const CLUSTERS: [&str; 2] = ["production", "staging"];

pub fn create_repository(dir: &Path) {
    let url = format!("file://{}", path(dir));
    let mut files = Vec::new();
    for name in CLUSTERS {
        let text = include_str!("repository.txt").replace("CLUSTER", name).replace("URL", &url);
        for file in text.split("-- ").filter_map(|it| it.split_once('\n')) {
            files.push((file.0.to_owned(), file.1.to_owned()));
        }
        files.push((format!("clusters/{name}/flux-system/gotk-components.yaml"), components()));
    }
    let files: Vec<_> = files.iter().map(|it| (it.0.as_str(), it.1.as_str())).collect();
    kogge_git::init_with(dir, &files, "bootstrap", &author(), now()).unwrap();
}

/// Replaces a text in one file of the repository.
pub fn commit(repository: &Path, file: &str, old: &str, new: &str) {
    let file = repository.join(file);
    fs::write(&file, fs::read_to_string(&file).unwrap().replace(old, new)).unwrap();
    kogge_git::commit_all(repository, "change", &author(), now()).unwrap();
}

fn author() -> Author {
    Author { name: "Ann".into(), email: "ann@example.com".into() }
}

fn definition(group: &str, version: &str, kind: &str, plural: &str) -> Value {
    let schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
    json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{plural}.{group}")},
        "spec": {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
            "versions": [{"name": version, "served": true, "storage": true,
                "subresources": {"status": {}}, "schema": {"openAPIV3Schema": schema}}]}})
}

fn components() -> String {
    let definitions = [
        ("source", "v1", "GitRepository", "gitrepositories"),
        ("kustomize", "v1", "Kustomization", "kustomizations"),
        ("helm", "v2", "HelmRelease", "helmreleases"),
    ];
    let definitions = definitions.map(|(group, version, kind, plural)| {
        definition(&format!("{group}.toolkit.fluxcd.io"), version, kind, plural)
    });
    let controllers = ["kustomize-controller", "helm-controller"].map(|name| {
        let container = json!({"name": "manager", "image": format!("ghcr.io/fluxcd/{name}:v1")});
        json!({"apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": name, "namespace": "flux-system"},
            "spec": {"replicas": 1, "selector": {"matchLabels": {"app": name}},
                "template": {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}}}})
    });
    let namespace =
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "flux-system"}});
    let all = [namespace].into_iter().chain(definitions).chain(controllers).map(|mut it| {
        it["metadata"]["labels"]["app.kubernetes.io/part-of"] = "flux".into();
        it["metadata"]["labels"]["app.kubernetes.io/instance"] = "flux-system".into();
        it["metadata"]["labels"]["app.kubernetes.io/version"] = "v2.7.0".into();
        format!("---\n{}", yaml::to_string(&it))
    });
    all.collect()
}

/// Starts the [`CLUSTERS`] with nodes and with Flux. `tiers` has a value of the release for each.
pub fn start_clusters(
    binary: &Path,
    helm: &Path,
    repository: &Path,
    tiers: [&str; 2],
) -> [(Api, Process, Cluster); 2] {
    let start = |at: usize| {
        let cluster =
            Cluster::start(binary, &Options::named(CLUSTERS[at]).with_scheduler()).unwrap();
        let nodes = cluster.sim_nodes(&["--nodes=2"]);
        let api = cluster.api();
        install(&api, CLUSTERS[at], tiers[at], repository, helm);
        (api, nodes, cluster)
    };
    thread::scope(|scope| {
        [0, 1].map(|it| scope.spawn(move || start(it))).map(|it| it.join().unwrap())
    })
}

pub fn adopt_line(members: [&Api; 2]) -> String {
    let flag = |at: usize| {
        format!("--cluster-kubeconfig {}={}", CLUSTERS[at], path(&members[at].kubeconfig))
    };
    format!("adopt flux {} {}", flag(0), flag(1))
}

fn install(cluster: &Api, name: &str, tier: &str, repository: &Path, helm: &Path) {
    let build = |dir: &str| cluster.kubectl(["kustomize", path(&repository.join(dir))]).ok();
    cluster.kubectl_with("apply --server-side --field-manager=flux", components()).ok();
    // Git has an object of this kind, but not its definition.
    cluster
        .kubectl_with("create", definition("example.com", "v1", "Issuer", "issuers").to_string())
        .ok();
    cluster.kubectl("wait --for=condition=Established crd --all").ok();
    let own = fs::read_to_string(repository.join(format!("clusters/{name}/all.yaml"))).unwrap();
    let root = build(&format!("clusters/{name}/flux-system"));
    reconcile(cluster, "flux-system", &format!("{root}---\n{own}"));
    reconcile(cluster, "infra", &build("infra"));
    reconcile(cluster, "apps", &build(&format!("apps/{name}")));
    release(cluster, &repository.join("chart"), helm, tier);
}

fn reconcile(cluster: &Api, name: &str, manifests: &str) {
    let objects = yaml::objects(manifests, Reading::Kustomize).unwrap();
    let mut text = String::new();
    let mut entries = Vec::new();
    for mut it in objects.into_iter().map(|it| it.value) {
        it["metadata"]["labels"]["kustomize.toolkit.fluxcd.io/name"] = name.into();
        it["metadata"]["labels"]["kustomize.toolkit.fluxcd.io/namespace"] = "flux-system".into();
        let version = object::text(&it, "/apiVersion").rsplit('/').next();
        entries.push(json!({"id": Id::of(&it).to_string(), "v": version}));
        text += &format!("---\n{}", yaml::to_string(&it));
    }
    cluster
        .kubectl_with(
            "apply --server-side --force-conflicts --field-manager=kustomize-controller",
            &text,
        )
        .ok();
    let status = json!({"inventory": {"entries": entries}});
    finish(cluster, &format!("kustomization {name} -n flux-system"), status);
}

fn release(cluster: &Api, chart: &Path, helm: &Path, tier: &str) {
    let values = format!("--from-literal=values.yaml={}", json!({"replicas": 2, "tier": tier}));
    cluster.kubectl(format!("create secret generic cache-values -n cert-manager {values}")).ok();
    let mut command = Command::new(helm);
    command.args(["install", "cache", path(chart), "-n", "cert-manager", "--set", "replicas=2"]);
    command.arg(format!("--set=tier={tier}"));
    let output = command.env("KUBECONFIG", &cluster.kubeconfig).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    // helm-controller runs the same code under its own name. An Apply entry is always the first.
    let rename = json!([{"op": "test", "path": "/metadata/managedFields/0/manager", "value": "helm"},
        {"op": "replace", "path": "/metadata/managedFields/0/manager", "value": "helm-controller"}]);
    cluster.kubectl(format!("patch deploy cache -n cert-manager --type=json -p {rename}")).ok();
    let history = json!([{"name": "cache", "namespace": "cert-manager", "version": 1}]);
    let status = json!({"storageNamespace": "cert-manager", "history": history});
    finish(cluster, "helmrelease cache -n cert-manager", status);
}

fn finish(cluster: &Api, object: &str, mut status: Value) {
    status["conditions"] = json!([{"type": "Ready", "status": "True"}]);
    let all = json!({"metadata": {"finalizers": ["finalizers.fluxcd.io"]}, "status": status});
    let patch = format!("patch {object} --field-manager=gotk-controller --type=merge -p {all}");
    cluster.kubectl(&patch).ok();
    cluster.kubectl(format!("{patch} --subresource=status")).ok();
}
