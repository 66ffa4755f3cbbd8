//! Workload affinity, and changes of a cluster's labels.

use kogge_testkit::manifests::{NAMESPACE, deployment};

use crate::common::{Kubectl, up_with};

const GUIDE: &str = include_str!("../../../../../docs/guide/workloads.md");

const PLACES: &str = "-n shop get rb -o jsonpath=<{.items[*].spec.clusters[*].name}>";

/// Creates Deployments of one group. A later policy then places them all at the same time.
fn create_group(hub: &Kubectl, names: &[&str]) {
    hub.line("delete clusterpropagationpolicies --all").ok();
    let all: String = names.iter().map(|it| deployment(it, 1)).collect();
    hub.send("apply", &format!("{NAMESPACE}{all}"));
    hub.line("-n shop label deployments --all group=db").ok();
}

fn place(hub: &Kubectl, placement: &str) {
    let policy = "apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: db, namespace: shop}
spec:
  resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}]";
    hub.send("apply", &format!("{policy}\n{placement}"));
}

fn guide_placement() -> &'static str {
    let mut blocks = GUIDE.split("```").filter_map(|it| it.strip_prefix("yaml\n"));
    blocks.find(|it| it.contains("antiAffinity")).expect("an example")
}

#[test]
fn anti_affinity_separates_concurrent_workloads_and_survives_a_restart() {
    let dir = tempfile::tempdir().expect("temp dir");
    let data = dir.path().join("fleet");
    let Some(hub) = Kubectl::or_skip(data.join("kubeconfig")) else { return };
    let start = || up_with(&data, &["--members", "3"], &[]);
    let running = start();
    create_group(&hub, &["b", "c", "d"]);
    place(&hub, guide_placement());
    let sorted = format!("{PLACES} --sort-by=.spec.clusters[0].name");
    hub.shows(&sorted, "<member1 member2 member3>");
    hub.send("apply", &deployment("a", 1).replace("shop}", "shop, labels: {group: db}}"));
    hub.shows("-n shop get rb a-deployment -o yaml", "NoClusterFit");
    let why = hub.kogge("why deploy/a -n shop").out;
    assert!(why.contains("it runs Deployment c of the anti-affinity group group=db"), "{why}");
    let cluster_of = |it| format!("-n shop get rb {it}-deployment -o jsonpath={{.spec.clusters}}");
    let freed = hub.line(&cluster_of("c")).ok();
    drop(running);

    let _running = start();
    hub.line("-n shop delete deployment c").ok();
    hub.shows(&cluster_of("a"), &freed);
    hub.shows(&sorted, "<member1 member2 member3>");
}

#[test]
fn affinity_group_follows_labels_and_fails_over_together() {
    let dir = tempfile::tempdir().expect("temp dir");
    let data = dir.path().join("fleet");
    let Some(hub) = Kubectl::or_skip(data.join("kubeconfig")) else { return };
    let _running = up_with(&data, &["--members", "3"], &[]);
    create_group(&hub, &["a", "b"]);
    let gold =
        "clusterAffinities: [{affinityName: gold, labelSelector: {matchLabels: {tier: gold}}}]";
    hub.line("label cluster member1 tier=gold").ok();
    place(&hub, &format!("{}    {gold}", guide_placement().replace("antiAffinity", "affinity")));
    hub.shows(PLACES, "<member1 member1>");
    let status = "{.status.lastScheduledTime},{.status.schedulerObservingAffinityName}";
    hub.shows(&format!("-n shop get rb a-deployment -o jsonpath={status}"), "Z,gold");
    hub.line("label cluster member2 tier=gold").ok();
    let message = "-n shop get rb a-deployment -o jsonpath={..message}";
    hub.shows(message, "not on member2: it does not run Deployment b of the affinity group");
    hub.line("label cluster member1 tier-").ok();
    hub.shows(PLACES, "<member2 member2>");
    hub.line("label cluster member3 tier=gold").ok();
    let taint = r#"{"spec":{"taints":[{"key":"repair","effect":"NoExecute"}]}}"#;
    hub.line(&format!("patch cluster member2 --type=merge -p {taint}")).ok();
    hub.shows(PLACES, "<member3 member3>");
}
