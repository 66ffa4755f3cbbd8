//! Frequent complaints about other federations, as user stories. docs/internals/fault-tests.md lists
//! all of them.

use std::net::TcpListener;

use kogge_testkit::{
    Fleet,
    manifests::{deployment, policy},
};

use crate::karmada::shop::{Shop, replicas_override};

#[test]
fn why_has_a_reason_for_each_cluster_that_was_not_chosen() {
    let shop = Shop::start();
    let hub = &shop.hub;
    let taint = |it| {
        hub.patch("cluster member1", format!(r#"{{"spec":{{"taints":{it}}}}}"#));
    };
    taint(r#"[{"key":"repair","effect":"NoSchedule"}]"#);
    hub.apply(format!("{}{}", policy("web").on(&["member1"]), deployment("web", 1)));
    shop.reports(r#"reason: NoClusterFit status: "False""#);
    let why = hub.kogge("why deploy/web -n shop").out;
    for reason in
        ["member1: it has the taint repair", "member2: it is not one of", "member3: it is not"]
    {
        assert!(why.contains(reason), "{why}");
    }
    taint("null");
    shop.runs("member1", 1);
}

#[test]
fn hanging_cluster_blocks_neither_changes_nor_deletions() {
    // The rig has no cluster that the hub dials.
    let Some(fleet) = Fleet::or_skip(&[]) else { return };
    let hub = &fleet.hub;
    let runs = |cluster: &str, replicas: u32| {
        fleet.member(cluster).shows(
            "-n shop get deploy web -o jsonpath=<{.spec.replicas}>",
            &format!("<{replicas}>"),
        );
    };
    hub.apply(kogge_testkit::manifests::NAMESPACE);
    let all = format!("{}{}", policy("web"), deployment("web", 1));
    hub.apply(&all);
    runs("member1", 1);
    let silent = TcpListener::bind("127.0.0.1:0").expect("a port");
    fleet.move_cluster("member1", &silent.local_addr().expect("bound").to_string());
    hub.shows("get cluster member1 -o yaml", "ClusterNotReachable");
    hub.scale("-n shop deploy/web", 2);
    runs("member2", 2);
    hub.kubectl_with("delete --timeout=1m", &all).ok();
    hub.kubectl("delete namespace shop --timeout=1m").ok();
    hub.member("member2").wait_gone(["-n", "shop", "get", "deploy", "web"]);
    runs("member1", 1);
    hub.kogge("unjoin member1 --force").ok();
    hub.wait_gone(["get", "cluster", "member1"]);
}

#[test]
fn replicas_overflow_from_a_full_cluster() {
    const PLACEMENT: &str = "placement:
    clusterAffinities:
    - affinityName: own
      clusterNames: [member1]
      overflowAffinities: [{affinityName: rented, clusterNames: [member2]}]
    replicaScheduling: {replicaSchedulingType: Divided, replicaDivisionPreference: Aggregated}";
    let Some(shop) = Shop::or_skip() else { return };
    let hub = &shop.hub;
    hub.delete("clusterautoscalers --all");
    // Each node has capacity for one such pod.
    let large = deployment("web", 0).replace("image:", "resources: {requests: {cpu: 3}}, image:");
    hub.apply(policy("web").to_string().replace("placement: {}", PLACEMENT) + &large);
    let nodes = |cluster| hub.member(cluster).get("nodes -o name").lines().count();
    // The hub counts the autoscaler's nodes as capacity until the agents report again.
    hub.scale("-n shop deploy/web", 1000);
    shop.reports(&format!("have capacity for {},", nodes("member1") + nodes("member2")));
    hub.kubectl(format!("-n shop scale deploy/web --replicas={}", nodes("member1") + 1)).ok();
    shop.runs("member2", 1);
    hub.kubectl("-n shop rollout status deploy/web --timeout=1m").ok();
    hub.scale("-n shop deploy/web", 1000);
    shop.reports("Unschedulable");
    shop.runs("member2", 1);
}

#[test]
fn deleting_an_override_together_with_its_policy_changes_no_copy() {
    let Some(mut shop) = Shop::or_skip() else { return };
    let only_maps = r#"{"spec":{"resourceSelectors":[{"apiVersion":"v1","kind":"ConfigMap"}]}}"#;
    shop.hub.patch("cpp everywhere", only_maps);
    let place = policy("web").to_string();
    let size = replicas_override(1);
    for both in [format!("{size}{place}"), format!("{place}{size}")] {
        shop.hub.apply(format!("{size}{place}{}", deployment("web", 5)));
        shop.reports("PropagationPolicy shop/web");
        shop.runs("member1", 1);
        shop.hub.kubectl_with("delete", &both).ok();
        shop.reports("keeps the settings of a deleted override policy");
    }
    shop.running.restart();
    assert!(shop.versions("member1", "deploy/web").ends_with(",1"));
    shop.hub.kubectl("-n shop set image deploy/web web=nginx:2").ok();
    shop.runs("member1", 5);
}
