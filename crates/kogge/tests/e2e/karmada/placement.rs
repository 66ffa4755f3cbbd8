//! Workload affinity, and changes of a cluster's labels.

use kogge_rig::Rig;
use kogge_testkit::Fleet;
use kogge_testkit::{
    Api,
    manifests::{NAMESPACE, deployment},
};

const GUIDE: &str = include_str!("../../../../../docs/guide/workloads.md");

const PLACES: &str = "-n shop get rb -o jsonpath=<{.items[*].spec.clusters[*].name}>";

/// Creates Deployments of one group. A later policy then places them all at the same time.
fn create_group(hub: &Api, names: &[&str]) {
    hub.delete("clusterpropagationpolicies --all");
    let all: String = names.iter().map(|it| deployment(it, 1)).collect();
    hub.apply(format!("{NAMESPACE}{all}"));
    hub.label("-n shop deployments --all", "group=db");
}

fn place(hub: &Api, placement: &str) {
    let policy = "apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: db, namespace: shop}
spec:
  resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}]";
    hub.apply(format!("{policy}\n{placement}"));
}

fn guide_placement() -> &'static str {
    let mut blocks = GUIDE.split("```").filter_map(|it| it.strip_prefix("yaml\n"));
    blocks.find(|it| it.contains("antiAffinity")).expect("an example")
}

#[test]
fn anti_affinity_separates_concurrent_workloads_and_survives_a_restart() {
    // The rig has one thread, so it cannot show a race between placements.
    let Some(mut fleet) = Fleet::or_skip(&[]) else { return };
    let hub = fleet.hub.clone();
    create_group(&hub, &["b", "c", "d"]);
    place(&hub, guide_placement());
    let sorted = format!("{PLACES} --sort-by=.spec.clusters[0].name");
    hub.shows(&sorted, "<member1 member2 member3>");
    hub.apply(deployment("a", 1).replace("shop}", "shop, labels: {group: db}}"));
    hub.shows("-n shop get rb a-deployment -o yaml", "NoClusterFit");
    let why = hub.kogge("why deploy/a -n shop").out;
    assert!(why.contains("it runs Deployment c of the anti-affinity group group=db"), "{why}");
    let cluster_of = |it| format!("-n shop get rb {it}-deployment -o jsonpath={{.spec.clusters}}");
    let freed = hub.get(cluster_of("c"));
    fleet.restart();
    hub.delete("-n shop deployment c");
    hub.shows(cluster_of("a"), &freed);
    hub.shows(&sorted, "<member1 member2 member3>");
}

#[test]
fn affinity_group_follows_labels_and_fails_over_together() {
    let rig = Rig::up(3);
    let hub = &rig.hub();
    create_group(hub, &["a", "b"]);
    let gold =
        "clusterAffinities: [{affinityName: gold, labelSelector: {matchLabels: {tier: gold}}}]";
    hub.label("cluster member1", "tier=gold");
    place(hub, &format!("{}    {gold}", guide_placement().replace("antiAffinity", "affinity")));
    hub.shows(PLACES, "<member1 member1>");
    let status = "{.status.lastScheduledTime},{.status.schedulerObservingAffinityName}";
    let line = format!("-n shop get rb a-deployment -o jsonpath={status}");
    hub.wait_for(line, "has a time and the group", |it| it.ends_with("Z,gold"));
    hub.label("cluster member2", "tier=gold");
    let message = "-n shop get rb a-deployment -o jsonpath={..message}";
    hub.shows(message, "not on member2: it does not run Deployment b of the affinity group");
    hub.label("cluster member1", "tier-");
    hub.shows(PLACES, "<member2 member2>");
    hub.label("cluster member3", "tier=gold");
    let taint = r#"{"spec":{"taints":[{"key":"repair","effect":"NoExecute"}]}}"#;
    hub.patch("cluster member2", taint);
    hub.shows(PLACES, "<member3 member3>");
}
