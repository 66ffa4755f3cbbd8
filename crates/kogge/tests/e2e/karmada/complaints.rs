//! Frequent complaints about other federations, as user stories. docs/internals/fault-tests.md lists
//! all of them.

use std::net::TcpListener;

use kogge_testkit::manifests::{deployment, policy};

use crate::karmada::shop::{Shop, replicas_override};

#[test]
fn why_has_a_reason_for_each_cluster_that_was_not_chosen() {
    let Some(shop) = Shop::or_skip() else { return };
    let hub = &shop.hub;
    let taint = |it| {
        hub.line(&format!(r#"patch cluster member1 --type=merge -p {{"spec":{{"taints":{it}}}}}"#))
            .ok()
    };
    taint(r#"[{"key":"repair","effect":"NoSchedule"}]"#);
    hub.send("apply", &format!("{}{}", policy("web").on(&["member1"]), deployment("web", 1)));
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
    let Some(shop) = Shop::or_skip() else { return };
    let hub = &shop.hub;
    let all = format!("{}{}", policy("web"), deployment("web", 1));
    hub.send("apply", &all);
    shop.runs("member1", 1);
    let silent = TcpListener::bind("127.0.0.1:0").expect("a port");
    hub.move_cluster("member1", &silent.local_addr().expect("bound").to_string());
    hub.shows("get cluster member1 -o yaml", "ClusterNotReachable");
    hub.line("-n shop scale deploy/web --replicas=2").ok();
    shop.runs("member2", 2);
    hub.send("delete --timeout=1m", &all);
    hub.line("delete namespace shop --timeout=1m").ok();
    hub.member("member2").wait_gone(&["-n", "shop", "get", "deploy", "web"]);
    shop.runs("member1", 1);
    hub.kogge("unjoin member1 --force").ok();
    hub.wait_gone(&["get", "cluster", "member1"]);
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
    hub.line("delete clusterautoscalers --all").ok();
    // Each node has capacity for one such pod.
    let large = deployment("web", 0).replace("image:", "resources: {requests: {cpu: 3}}, image:");
    hub.send("apply", &(policy("web").to_string().replace("placement: {}", PLACEMENT) + &large));
    let nodes = |cluster| hub.member(cluster).line("get nodes -o name").ok().lines().count();
    // The hub counts the autoscaler's nodes as capacity until the agents report again.
    hub.line("-n shop scale deploy/web --replicas=1000").ok();
    shop.reports(&format!("have capacity for {},", nodes("member1") + nodes("member2")));
    hub.line(&format!("-n shop scale deploy/web --replicas={}", nodes("member1") + 1)).ok();
    shop.runs("member2", 1);
    hub.line("-n shop rollout status deploy/web --timeout=1m").ok();
    hub.line("-n shop scale deploy/web --replicas=1000").ok();
    shop.reports("Unschedulable");
    shop.runs("member2", 1);
}

#[test]
fn deleting_an_override_together_with_its_policy_changes_no_copy() {
    let Some(mut shop) = Shop::or_skip() else { return };
    let only_maps = r#"{"spec":{"resourceSelectors":[{"apiVersion":"v1","kind":"ConfigMap"}]}}"#;
    shop.hub.line(&format!("patch cpp everywhere --type=merge -p {only_maps}")).ok();
    let (place, size) = (policy("web").to_string(), replicas_override(1));
    for both in [format!("{size}{place}"), format!("{place}{size}")] {
        shop.hub.send("apply", &format!("{size}{place}{}", deployment("web", 5)));
        shop.reports("PropagationPolicy shop/web");
        shop.runs("member1", 1);
        shop.hub.send("delete", &both);
        shop.reports("keeps the settings of a deleted override policy");
    }
    shop.restart();
    assert!(shop.versions("member1", "deploy/web").ends_with(",1"));
    shop.hub.line("-n shop set image deploy/web web=nginx:2").ok();
    shop.runs("member1", 5);
}
