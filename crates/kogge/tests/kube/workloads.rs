//! Real Kubernetes clusters join a fleet, run its workloads, revert changes, and leave.

use std::{path::Path, time::Duration};

use kogge_testkit::{
    Api, Hub, Process, SOON,
    kube::{self, Cluster, Options},
    wait_until,
};

use crate::support::path;

const POLICY: &str = r#"{"apiVersion": "policy.karmada.io/v1alpha1",
"kind": "ClusterPropagationPolicy", "metadata": {"name": "all"},
"spec": {"resourceSelectors": [{"apiVersion": "*", "kind": "*"}],
    "placement": {"clusterAffinity": {}}}}"#;

const WEB: [&str; 5] = ["get", "deployment", "web", "-n", "shop"];

const AUTOSCALER: &str = r#"{"apiVersion": "autoscaling/v1beta2",
"kind": "ClusterAutoscaler", "metadata": {"name": "kubernetes-autoscaler"},
"spec": {"scaleDownUnneededWorkloads": true, "scaleDownUnneededTime": "2s",
    "nodeSelector": {"beta.kubernetes.io/os": "linux"},
    "minAvailable": 1, "maxAvailable": 4, "minPods": 2, "maxPods": 50}}"#;

/// Checks that nodes are added for pending pods, and removed again down to one.
fn nodes_follow_pods(hub: &Api, dir: &Path) {
    let autoscaler = dir.join("autoscaler.json");
    std::fs::write(&autoscaler, AUTOSCALER).expect("written");
    hub.kubectl(["apply", "-f", path(&autoscaler)]).ok();
    let counts = [
        "get",
        "clusterautoscalers",
        "-o",
        "jsonpath={.items[0].status.clusters[*].currentNodeCount}",
    ];
    hub.kubectl("set resources deploy/web -n shop --requests=cpu=1500m").ok();
    hub.scale("deploy/web -n shop", 8);
    hub.shows(counts, "4 4");
    hub.shows(WEB, "8/8");
    hub.scale("deploy/web -n shop", 2);
    hub.shows(counts, "1 1");
    hub.shows(WEB, "2/2");
}

#[test]
fn real_clusters_join_run_heal_and_leave() {
    let Some(binary) = kube::or_skip() else { return };
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(fleet) = Hub::or_skip(&[]) else { return };
    let start = |name: &str| {
        Cluster::start(&binary, &Options::named(name).with_scheduler()).expect("a cluster")
    };
    let clusters = [("cluster1", start("cluster1")), ("cluster2", start("cluster2"))];
    let nodes: Vec<Process> = clusters.iter().map(|(_, it)| it.sim_nodes(&["--nodes=2"])).collect();
    for (name, cluster) in &clusters {
        fleet.join(name, cluster.kubeconfig());
    }
    let twice = fleet.api.kogge([
        "join",
        "other",
        "--cluster-kubeconfig",
        path(clusters[0].1.kubeconfig()),
    ]);
    let stderr = twice.err;
    assert!(stderr.contains("is already a member, as cluster1"), "{stderr}");

    let hub = &fleet.api;
    hub.kubectl("wait --for=condition=Ready cluster/cluster1 cluster/cluster2").ok();
    let policy = dir.path().join("policy.json");
    std::fs::write(&policy, POLICY).expect("written");
    hub.kubectl(["apply", "-f", path(&policy)]).ok();
    hub.create("namespace shop");
    hub.kubectl("create deployment web -n shop --image=nginx --replicas=2").ok();
    hub.kubectl("wait --for=condition=Available deploy/web -n shop --timeout=120s").ok();

    let member = |index: usize| clusters[index].1.api();
    member(0).delete("deploy web -n shop --wait=false");
    hub.shows("get events -n shop", "on cluster1: deleted at");
    member(0).shows(WEB, "2/2");
    member(1).scale("deploy web -n shop", 5);
    hub.shows("get events -n shop", "spec.replicas changed by kubectl");
    member(1).shows(WEB, "2/2");

    // This changes the key of a list item, which server-side apply alone does not revert.
    hub.kubectl("expose deploy web -n shop --port=80 --name=web").ok();
    let ports = ["get", "service", "web", "-n", "shop", "-o", "jsonpath=:{.spec.ports[*].port}:"];
    member(1).shows(ports, ":80:");
    let edit = r#"{"spec": {"ports": [{"port": 81, "targetPort": 80}]}}"#;
    member(1).patch("service web -n shop", edit);
    hub.shows("get events -n shop", "spec.ports");
    member(1).shows(ports, ":80:");

    nodes_follow_pods(hub, dir.path());

    // A cluster that leaves keeps its workloads, without kogge's labels.
    fleet.api.kogge("unjoin cluster2").ok();
    let labels = ["get", "deploy", "web", "-n", "shop", "-o", "jsonpath={.metadata.labels}"];
    let remaining = member(1).kubectl(labels).ok();
    assert!(!remaining.contains("kogge.dev"), "{remaining}");
    hub.wait_gone(["get", "cluster", "cluster2"]);
    // Another hub cannot take the cluster, and changes nothing there.
    let Some(other) = Hub::or_skip(&[]) else { return };
    let first = path(clusters[0].1.kubeconfig());
    let refused = other.api.kogge(["join", "cluster1", "--cluster-kubeconfig", first]);
    let stderr = refused.err;
    assert_eq!(refused.code, Some(1), "{stderr}");
    assert!(
        stderr.contains("belongs to another hub") && stderr.contains("--take-over"),
        "{stderr}"
    );
    other.api.wait_gone(["get", "cluster", "cluster1"]);
    assert!(member(0).kubectl(labels).ok().contains("kogge.dev"));
    // A deletion on the hub reaches only the cluster that stayed.
    hub.delete("deploy web -n shop");
    member(0).wait_gone(WEB);
    member(1).kubectl(WEB).ok();
    // With `--take-over`, the other hub gets the cluster.
    other.api.kogge(["join", "cluster1", "--cluster-kubeconfig", first, "--take-over"]).ok();
    other.api.kubectl("wait --for=condition=Ready cluster/cluster1 --timeout=60s").ok();
    for mut process in nodes {
        process.terminate().expect("signalled");
        let ended = process.wait_exit(Duration::from_secs(10)).expect("waited");
        wait_until(SOON, "sim nodes stops", || ended.map(drop));
    }
}
