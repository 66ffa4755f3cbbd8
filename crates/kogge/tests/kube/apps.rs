//! Two public applications on real clusters.

use std::path::Path;

use kogge_testkit::{
    Hub,
    kube::{self, Cluster, Options},
};
use serde_json::json;

use crate::applications::{self, Member, Stage, git::Repository};

const NAMES: [&str; 3] = ["cluster1", "cluster2", "cluster3"];

/// Everywhere, from the repository called my-project.
fn objects(repository: &Path) -> String {
    let metadata = json!({"name": "my-project", "namespace": "kogge-system"});
    let items = [
        json!({"apiVersion": "policy.karmada.io/v1alpha1", "kind": "ClusterPropagationPolicy",
            "metadata": {"name": "everywhere"},
            "spec": {"resourceSelectors": [{"apiVersion": "*", "kind": "*"}],
                "propagateDeps": true, "placement": {"clusterAffinity": {}}}}),
        json!({"apiVersion": "source.toolkit.fluxcd.io/v1", "kind": "GitRepository",
            "metadata": metadata, "spec": {"interval": "1s", "ref": {"branch": "main"},
                "url": format!("file://{}", repository.display())}}),
        json!({"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization",
            "metadata": metadata, "spec": {"interval": "1m", "path": "./manifests", "prune": true,
                "sourceRef": {"kind": "GitRepository", "name": "my-project"}}}),
    ];
    json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string()
}

fn text(it: &Path) -> &str {
    it.to_str().expect("temporary paths are text")
}

#[test]
fn kube_members_run_both_applications() {
    let Some(binary) = kube::or_skip() else { return };
    let Some(apps) = kogge_testkit::apps::or_skip() else { return };
    let Some(running) = Hub::or_skip(&[]) else { return };
    let hub = running.api.clone();
    let dir = running.dir();
    let clusters: Vec<Cluster> = std::thread::scope(|scope| {
        let start = |name: &&str| {
            let options = Options::named(name).with_scheduler();
            let binary = &binary;
            scope.spawn(move || Cluster::start(binary, &options).expect("a cluster"))
        };
        let starting: Vec<_> = NAMES.iter().map(start).collect();
        starting.into_iter().map(|it| it.join().expect("a cluster")).collect()
    });
    let mut nodes = Vec::new();
    for (name, cluster) in NAMES.iter().zip(&clusters) {
        nodes.push(cluster.sim_nodes(&["--nodes=3", "--no-storage-class"]));
        hub.kogge(["join", name, "--cluster-kubeconfig", text(cluster.kubeconfig())]).ok();
    }
    hub.kubectl("wait --for=condition=Ready clusters --all --timeout=60s").ok();

    let repository = Repository::init(&dir.join("repository"));
    let file = dir.join("objects.json");
    std::fs::write(&file, objects(&repository.0)).expect("written");
    hub.kubectl(["apply", "-f", text(&file)]).ok();
    let member = |(name, cluster): (&&str, &Cluster)| Member {
        name: (*name).to_owned(),
        api: cluster.api(),
        context: String::new(),
    };
    let members = NAMES.iter().zip(&clusters).map(member).collect();
    applications::run(&Stage { hub, members, repository, makes_volumes: false }, &apps);
    drop(nodes);
}
