//! Real Kubernetes clusters join a fleet, run its workloads, revert changes, and leave.

use std::{path::Path, time::Duration};

use kogge_testkit::{
    Process,
    kube::{self, Cluster, Options},
    wait_until,
};

use crate::{
    clusters::{self, hub, path, sim_nodes},
    common::{Kubectl, SOON},
};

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
fn nodes_follow_pods(hub: &Kubectl, dir: &Path) {
    let autoscaler = dir.join("autoscaler.json");
    std::fs::write(&autoscaler, AUTOSCALER).expect("written");
    hub.ok(&["apply", "-f", path(&autoscaler)]);
    let counts = [
        "get",
        "clusterautoscalers",
        "-o",
        "jsonpath={.items[0].status.clusters[*].currentNodeCount}",
    ];
    hub.ok(&["set", "resources", "deploy/web", "-n", "shop", "--requests=cpu=1500m"]);
    hub.ok(&["scale", "deploy/web", "-n", "shop", "--replicas=8"]);
    hub.wait(&counts, "4 4");
    hub.wait(&WEB, "8/8");
    hub.ok(&["scale", "deploy/web", "-n", "shop", "--replicas=2"]);
    hub.wait(&counts, "1 1");
    hub.wait(&WEB, "2/2");
}

#[test]
fn real_clusters_join_run_heal_and_leave() {
    let Some(binary) = kube::or_skip() else { return };
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(fleet) = hub(dir.path()) else { return };
    let start = |name: &str| Cluster::start(&binary, &Options::named(name)).expect("a cluster");
    let clusters = [("cluster1", start("cluster1")), ("cluster2", start("cluster2"))];
    let nodes: Vec<Process> =
        clusters.iter().map(|(name, it)| sim_nodes(dir.path(), name, it)).collect();
    for (name, cluster) in &clusters {
        fleet.ok(&["join", name, "--cluster-kubeconfig", path(cluster.kubeconfig())]);
    }
    let twice =
        fleet.run(&["join", "other", "--cluster-kubeconfig", path(clusters[0].1.kubeconfig())]);
    let stderr = String::from_utf8_lossy(&twice.stderr).into_owned();
    assert!(stderr.contains("is already a member, as cluster1"), "{stderr}");

    let hub = &fleet.kubectl;
    hub.ok(&["wait", "--for=condition=Ready", "cluster/cluster1", "cluster/cluster2"]);
    let policy = dir.path().join("policy.json");
    std::fs::write(&policy, POLICY).expect("written");
    hub.ok(&["apply", "-f", path(&policy)]);
    hub.ok(&["create", "namespace", "shop"]);
    hub.ok(&["create", "deployment", "web", "-n", "shop", "--image=nginx", "--replicas=2"]);
    hub.ok(&["wait", "--for=condition=Available", "deploy/web", "-n", "shop", "--timeout=120s"]);

    let member = |index: usize| Kubectl {
        binary: hub.binary.clone(),
        kubeconfig: clusters[index].1.kubeconfig().to_owned(),
    };
    member(0).ok(&["delete", "deploy", "web", "-n", "shop", "--wait=false"]);
    hub.wait(&["get", "events", "-n", "shop"], "on cluster1: deleted at");
    member(0).wait(&WEB, "2/2");
    member(1).ok(&["scale", "deploy", "web", "-n", "shop", "--replicas=5"]);
    hub.wait(&["get", "events", "-n", "shop"], "spec.replicas changed by kubectl");
    member(1).wait(&WEB, "2/2");

    // This changes the key of a list item, which server-side apply alone does not revert.
    hub.ok(&["expose", "deploy", "web", "-n", "shop", "--port=80", "--name=web"]);
    let ports = ["get", "service", "web", "-n", "shop", "-o", "jsonpath=:{.spec.ports[*].port}:"];
    member(1).wait(&ports, ":80:");
    let edit = r#"{"spec": {"ports": [{"port": 81, "targetPort": 80}]}}"#;
    member(1).ok(&["patch", "service", "web", "-n", "shop", "--type=merge", "-p", edit]);
    hub.wait(&["get", "events", "-n", "shop"], "spec.ports");
    member(1).wait(&ports, ":80:");

    nodes_follow_pods(hub, dir.path());

    // A cluster that leaves keeps its workloads, without kogge's labels.
    fleet.ok(&["unjoin", "cluster2"]);
    let labels = ["get", "deploy", "web", "-n", "shop", "-o", "jsonpath={.metadata.labels}"];
    let remaining = member(1).ok(&labels);
    assert!(!remaining.contains("kogge.dev"), "{remaining}");
    hub.wait_gone(&["get", "cluster", "cluster2"]);
    // Another hub cannot take the cluster, and changes nothing there.
    std::fs::create_dir(dir.path().join("other")).expect("made");
    let Some(other) = clusters::hub(&dir.path().join("other")) else { return };
    let first = path(clusters[0].1.kubeconfig());
    let refused = other.run(&["join", "cluster1", "--cluster-kubeconfig", first]);
    let stderr = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert_eq!(refused.status.code(), Some(1), "{stderr}");
    assert!(
        stderr.contains("belongs to another hub") && stderr.contains("--take-over"),
        "{stderr}"
    );
    other.kubectl.wait_gone(&["get", "cluster", "cluster1"]);
    assert!(member(0).ok(&labels).contains("kogge.dev"));
    // A deletion on the hub reaches only the cluster that stayed.
    hub.ok(&["delete", "deploy", "web", "-n", "shop"]);
    member(0).wait_gone(&WEB);
    member(1).ok(&WEB);
    // With `--take-over`, the other hub gets the cluster.
    other.ok(&["join", "cluster1", "--cluster-kubeconfig", first, "--take-over"]);
    other.kubectl.ok(&["wait", "--for=condition=Ready", "cluster/cluster1", "--timeout=60s"]);
    for mut process in nodes {
        process.terminate().expect("signalled");
        let ended = process.wait_exit(Duration::from_secs(10)).expect("waited");
        wait_until(SOON, "sim nodes stops", || ended.map(drop));
    }
}
