use std::collections::BTreeSet;

use jiff::civil::date;
use proptest::prelude::*;

use super::{
    observe::{Kubelets, State},
    *,
};
use crate::{
    Object, Snapshot, Unread, fixture, kinds,
    versions::{Input, Minor, Usage, in_object},
};

fn state(name: &str, version: u8) -> State {
    State {
        name: name.to_owned(),
        version: Minor(version),
        labels: [].into(),
        kubelets: Kubelets::Oldest(Minor(version)),
        removals: Vec::new(),
        start: Vec::new(),
        drain: Vec::new(),
    }
}

fn observed(clusters: Vec<State>) -> Observed {
    let versions = clusters.iter().map(|it| it.version).collect();
    let groups = Some([].into());
    Observed { today: date(2026, 6, 1), clusters, versions, groups, ..Observed::default() }
}

fn to(minor: u8) -> Options {
    Options { to: Some(Minor(minor)), ..Options::default() }
}

/// The obstacles of all steps to 1.38, except the one for backups if the cluster has none.
fn obstacles(snapshot: &Snapshot) -> String {
    let plan = decide(&observe(snapshot), &to(38));
    let all = plan.clusters.iter().flat_map(|it| &it.steps).flat_map(|it| &it.obstacles);
    let lines = all.map(|it| format!("{}: {}", it.level.name(), it.message));
    lines.filter(|it| !it.contains("Neither the hub nor Velero")).collect::<Vec<_>>().join("\n")
}

fn node(name: &str, version: &str) -> String {
    format!(
        "---\n{{apiVersion: v1, kind: Node, metadata: {{name: {name}}}, status: {{nodeInfo: \
         {{kubeletVersion: {version}}}, allocatable: {{cpu: 4, pods: 110}}, \
         conditions: [{{type: Ready, status: 'True'}}]}}}}\n"
    )
}

const BUDGET: &str = "---
{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: db, namespace: shop},
 status: {expectedPods: 2, currentHealthy: 2, desiredHealthy: 2, disruptionsAllowed: 0}}
";

#[test]
fn plan_as_text() {
    let mut snapshot = fixture::cluster(&(node("a", "v1.30.2") + BUDGET));
    snapshot.clusters[0].version = Some("v1.33.4-eks-abc".to_owned());
    let mut input = Input::default();
    let policy: Object = serde_json::json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingAdmissionPolicy",
        "metadata": {"name": "labels", "managedFields": [
            {"manager": "ci", "apiVersion": "admissionregistration.k8s.io/v1beta1"}]},
    })
    .into();
    let usage = Usage { uses: in_object(&input.tables.apis, &policy), unread: Vec::new() };
    input.clusters.insert("eu-1".to_owned(), usage);
    snapshot.set_input(input);
    let plan = decide(&observe(&snapshot), &Options::default());
    insta::assert_snapshot!(text(&plan), @r#"
    eu-1: 1.33 to 1.35
      1.35 is the second newest version, and has had more fixes than 1.36.
      1.33 gets patches only until 2026-06-28.
      1.35 gets patches until 2027-02-28.
      1. Upgrade the nodes to 1.33, one at a time: drain, upgrade, uncordon.
         blocker (disruption-budget): PodDisruptionBudget shop/db allows no eviction, so a drain would not end. Healthy pods: 2, required: 2.
           Add a replica, or relax the budget.
           show: kubectl --context eu-1 get poddisruptionbudget.policy/db -n shop
         not assessable (backup): Neither the hub nor Velero has a Backup of the cluster.
           If you have another backup, add --accept backup. Else run: kogge backup create --cluster eu-1
         gate: kubectl wait nodes -l kogge.dev/cluster=eu-1 --for=condition=Ready --timeout=10m
         gate: kubectl get nodes -l kogge.dev/cluster=eu-1 --no-headers | awk '!/ v1.33\./ || /SchedulingDisabled/ {bad = 1} END {exit bad || !NR}'
      2. Upgrade the API servers to 1.34, then the rest of the control plane.
         blocker (removed-api): ValidatingAdmissionPolicy labels: 1.34 removes admissionregistration.k8s.io/v1beta1 ValidatingAdmissionPolicy. The client "ci" has written with it.
           Use admissionregistration.k8s.io/v1, which exists since 1.30. Update the client or its files, and write the object again.
           show: kubectl --context eu-1 get validatingadmissionpolicy.admissionregistration.k8s.io/labels -o yaml --show-managed-fields
         gate: kubectl get --raw /clusters/eu-1/version | grep -F '"v1.34.'
         gate: kubectl get --raw /clusters/eu-1/readyz
      3. Upgrade the API servers to 1.35, then the rest of the control plane.
         gate: kubectl get --raw /clusters/eu-1/version | grep -F '"v1.35.'
         gate: kubectl get --raw /clusters/eu-1/readyz
      4. Upgrade the nodes to 1.35, one at a time: drain, upgrade, uncordon.
         gate: kubectl wait nodes -l kogge.dev/cluster=eu-1 --for=condition=Ready --timeout=10m
         gate: kubectl get nodes -l kogge.dev/cluster=eu-1 --no-headers | awk '!/ v1.35\./ || /SchedulingDisabled/ {bad = 1} END {exit bad || !NR}'

    Wave 1: eu-1
      before: kogge upgrade plan --strict --to 1.35 --cluster eu-1
      before: kogge check health --cluster eu-1
      after:  kubectl wait cluster/eu-1 --for=condition=Ready --timeout=10m
      after:  sleep 600
      after:  kogge check health --cluster eu-1

    1 cluster in 1 wave: 2 blockers, 0 warnings, 1 not assessable.
    "#);
}

#[test]
fn version_depends_on_ring_fleet_and_removals() {
    let choice = |observed: &Observed| decide(observed, &Options::default()).clusters[0].to.0;
    let mut fleet = observed(vec![state("a", 33), state("b", 36)]);
    assert_eq!(choice(&fleet), 35);
    fleet.versions.push(Minor(36));
    assert_eq!(choice(&fleet), 36, "most clusters run it");
    fleet.versions.pop();
    fleet.clusters[0].labels.insert("ring".into(), "canary".into());
    assert_eq!(choice(&fleet), 36);
    let blocker = Obstacle::new(Level::Blocker, "removed-api", String::new(), "");
    fleet.clusters[0].removals.push((Minor(35), blocker.clone()));
    assert_eq!(choice(&fleet), 34, "1.34 has support, and keeps the API");
    fleet.clusters[0].removals.push((Minor(34), blocker));
    assert_eq!(choice(&fleet), 36, "1.33 ends soon, so the uses must change");
    assert_eq!(choice(&observed(vec![state("a", 40)])), 40);
}

#[test]
fn webhooks_and_stored_versions() {
    let yaml = "
{apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration,
 metadata: {name: w}, webhooks: [
  {name: dead, clientConfig: {service: {namespace: s, name: dead}}, rules: [{resources: [pods]}]},
  {name: ignored, failurePolicy: Ignore, rules: [{resources: ['*']}]},
  {name: fine, clientConfig: {service: {namespace: s, name: up}},
   rules: [{apiGroups: [cert-manager.io], resources: ['*/*'], operations: [CREATE]}]},
  {name: wide, clientConfig: {service: {namespace: s, name: up}},
   rules: [{apiGroups: [''], resources: [pods], operations: [CREATE]}]}]}
---
{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, endpoints: [{conditions: {ready: true}}],
 metadata: {name: up-1, namespace: s, labels: {kubernetes.io/service-name: up}}}
---
{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: a.b.c},
 spec: {versions: [{name: v1, served: true}, {name: v1beta1, served: false}]},
 status: {storedVersions: [v1, v1beta1]}}";
    insta::assert_snapshot!(obstacles(&fixture::cluster(yaml)), @r"
    blocker: Webhook dead of MutatingWebhookConfiguration w has no ready endpoint, so it refuses every request that it matches.
    warning: CustomResourceDefinition a.b.c may have objects stored as v1beta1, which it does not serve.
    warning: Webhook wide of MutatingWebhookConfiguration w checks all new pods, so no pod can start while it is down, not even its own.
    ");
}

#[test]
fn drain_needs_capacity_and_a_second_replica() {
    let pod = |node: &str, cpu: u8| {
        format!(
            "---\n{{apiVersion: v1, kind: Pod, metadata: {{name: {node}, ownerReferences: \
             [{{kind: Job, name: j, controller: true}}]}}, spec: {{nodeName: {node}, \
             containers: [{{resources: {{requests: {{cpu: {cpu}}}}}}}]}}}}\n"
        )
    };
    let single = |name: &str| {
        format!(
            "---\n{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: {name}, \
             namespace: shop}}, spec: {{replicas: 1}}}}\n"
        )
    };
    let hub = "{apiVersion: work.karmada.io/v1alpha2, kind: ResourceBinding, metadata: {name: x}, \
        spec: {resource: {apiVersion: apps/v1, kind: Deployment, namespace: shop, name: spread}, \
        replicas: 2, clusters: [{name: eu-1, replicas: 1}, {name: eu-2, replicas: 1}]}}";
    let nodes = node("a", "v1.37.0") + &node("b", "v1.37.0");
    let with = |rest: String| {
        obstacles(&fixture::fleet(&[("eu-1", &(nodes.clone() + &rest)), ("hub", hub)]))
    };
    assert_eq!(with(pod("a", 3) + &pod("b", 1) + &single("spread")), "");
    insta::assert_snapshot!(with(pod("a", 3) + &pod("b", 2) + &single("alone")), @r"
    warning: The pods of node a need cpu 3, and the other nodes have 2 free.
    warning: The pods of node b need cpu 2, and the other nodes have 1 free.
    warning: Deployment shop/alone has one replica, so a drain interrupts it.
    ");
}

#[test]
fn pods_without_a_controller_stop_a_drain() {
    let yaml = "---
{apiVersion: v1, kind: Pod, metadata: {name: db, namespace: shop}, spec: {nodeName: b}}
---
{apiVersion: v1, kind: Pod, metadata: {name: done}, spec: {nodeName: b}, status: {phase: Succeeded}}
---
{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: db, namespace: shop},
 status: {observedGeneration: 1, expectedPods: 0, currentHealthy: 1, disruptionsAllowed: 0}}";
    insta::assert_snapshot!(obstacles(&fixture::cluster(&(node("a", "v1.37.0") + yaml))), @r"
    blocker: PodDisruptionBudget shop/db allows no eviction, so a drain would not end. Healthy pods: 1, required: 0.
    warning: Pod shop/db has no controller, so a drain refuses to evict it.
    ");
}

#[test]
fn pod_under_two_budgets_stops_a_drain() {
    let budget = |name: &str, selector: &str| {
        format!(
            "---\n{{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {{name: {name}, \
             namespace: shop}}, spec: {{selector: {selector}}}, status: {{observedGeneration: 1, \
             expectedPods: 3, disruptionsAllowed: 1}}}}\n"
        )
    };
    let pod = |name: &str, app: &str| {
        format!(
            "---\n{{apiVersion: v1, kind: Pod, metadata: {{name: {name}, namespace: shop, labels: \
             {{app: {app}}}, ownerReferences: [{{apiVersion: apps/v1, kind: ReplicaSet, name: a, \
             controller: true}}]}}, spec: {{nodeName: b}}, status: {{phase: Running}}}}\n"
        )
    };
    let yaml = [
        node("a", "v1.37.0"),
        budget("all", "{}"),
        budget("none", "null"),
        budget("web", "{matchLabels: {app: web}}"),
        pod("db-1", "db"),
        pod("web-1", "web"),
        pod("web-2", "web"),
    ];
    assert_eq!(
        obstacles(&fixture::cluster(&yaml.concat())),
        "blocker: Pod shop/web-1 has more than one PodDisruptionBudget (all, web), so no drain \
         can evict it."
    );
}

#[test]
fn alpha_api_warns_at_the_next_step() {
    let mut snapshot = fixture::cluster("");
    let mut input = Input::default();
    let rule: Object = serde_json::json!({
        "apiVersion": "resource.k8s.io/v1", "kind": "DeviceTaintRule",
        "metadata": {"name": "gpu", "managedFields": [
            {"manager": "ci", "apiVersion": "resource.k8s.io/v1alpha3"}]},
    })
    .into();
    let usage = Usage { uses: in_object(&input.tables.apis, &rule), unread: Vec::new() };
    input.clusters.insert("eu-1".to_owned(), usage);
    snapshot.set_input(input);
    insta::assert_snapshot!(obstacles(&snapshot), @r#"warning: DeviceTaintRule gpu: resource.k8s.io/v1alpha3 DeviceTaintRule is alpha, so any version can remove it. The client "ci" has written with it."#);
}

#[test]
fn accepted_check_only_warns_and_the_gate_repeats_the_flags() {
    let observed = observe(&fixture::cluster(&(node("a", "v1.37.0") + BUDGET)));
    let plan = |check: &str| {
        let flags = vec!["--api-table".to_owned(), "my apis.tsv".to_owned()];
        decide(&observed, &Options { accepted: vec![check.to_owned()], flags, ..to(38) })
    };
    let counts = |check| [Level::Blocker, Level::NotAssessable].map(|it| plan(check).count(it));
    assert_eq!(["backup", "disruption-budget"].map(counts), [[1, 0], [0, 1]]);
    assert_eq!(
        plan("backup").waves[0].before[0],
        "kogge upgrade plan --strict --to 1.38 --cluster eu-1 --api-table 'my apis.tsv'"
    );
}

#[test]
fn unread_kind_does_not_pass() {
    let mut snapshot = fixture::cluster(&node("a", "v1.37.0"));
    let unread = Unread { reason: "You may not.".to_owned(), fix: String::new() };
    snapshot.clusters[0].unread.insert(kinds::DISRUPTION_BUDGET, unread.clone());
    assert_eq!(obstacles(&snapshot), "not assessable: Disruption budgets: You may not.");
    snapshot.clusters[0].unread.insert(kinds::DEPLOYMENT, unread);
    let text = text(&decide(&observe(&snapshot), &to(38)));
    assert!(text.matches("You may not.").count() == 1 && text.contains("And 1 more"), "{text}");
    snapshot.clusters[0].ready = false;
    assert!(obstacles(&snapshot).starts_with("blocker: The cluster is not ready"));
}

#[test]
fn cluster_that_is_down_does_not_protect_its_region() {
    let waves = |last: &str| {
        let cluster = |(name, region, ready)| {
            format!(
                "---\n{{apiVersion: cluster.karmada.io/v1alpha1, kind: Cluster, metadata: {{name: \
                 {name}}}, spec: {{region: {region}}}, status: {{conditions: [{{type: Ready, \
                 status: '{ready}'}}]}}}}\n"
            )
        };
        let all =
            [("a", "us", "True"), ("b", "eu", "True"), ("c", "eu", "True"), ("d", "eu", last)];
        let hub = all.map(cluster).concat();
        let snapshot = fixture::fleet(&[("a", ""), ("b", ""), ("c", ""), ("hub", &hub)]);
        decide(&observe(&snapshot), &to(38)).waves
    };
    assert_eq!(waves("True")[1].clusters, ["b", "c"]);
    assert_eq!(waves("False")[2].reasons, ["With c, wave 2 would have all clusters of region eu."]);
}

proptest! {
    #[test]
    fn steps_skip_no_version_and_keep_the_skew(
        from in 18..40u8, lag in 0..6u8, target in 18..45u8, is_known: bool,
    ) {
        let mut cluster = state("a", from);
        cluster.kubelets = if is_known { Kubelets::Oldest(Minor(from - lag)) } else { Kubelets::Unknown };
        let plan = decide(&observed(vec![cluster]), &to(target));
        let mut server = from;
        let mut kubelet = from - lag;
        for step in &plan.clusters[0].steps {
            match step.part {
                Part::ControlPlane => {
                    prop_assert_eq!(step.version.0, server + 1);
                    server += 1;
                }
                Part::Nodes => kubelet = step.version.0,
            }
            let allowed = if kubelet < 25 { 2 } else { 3 };
            prop_assert!(kubelet <= server && server - kubelet <= allowed);
        }
        prop_assert_eq!(server, from.max(target));
        prop_assert!(kubelet == server || (!is_known && target <= from));
    }

    #[test]
    fn waves_follow_rings_and_split_groups(
        rings in prop::collection::vec(0..4usize, 1..12),
        groups in prop::collection::vec(prop::collection::btree_set(0..12u8, 2..5), 0..8),
        wave_size in 1..6usize,
    ) {
        let order = [Some("canary"), Some("2"), Some("10"), None];
        let cluster = |(at, ring): (usize, &usize)| {
            let labels = order[*ring].map(|it| ("ring".to_owned(), it.to_owned()));
            State { labels: labels.into_iter().collect(), ..state(&at.to_string(), 35) }
        };
        let mut fleet = observed(rings.iter().enumerate().map(cluster).collect());
        let groups: Vec<BTreeSet<String>> =
            groups.iter().map(|it| it.iter().map(u8::to_string).collect()).collect();
        fleet.groups = Some(groups.iter().map(|it| (it.clone(), String::new())).collect());
        let waves = decide(&fleet, &Options { wave_size, ..to(36) }).waves;
        let planned: Vec<usize> =
            waves.iter().flat_map(|it| &it.clusters).map(|it| it.parse().unwrap()).collect();
        prop_assert_eq!(planned.len(), rings.len());
        prop_assert_eq!(planned.iter().collect::<BTreeSet<_>>().len(), rings.len());
        prop_assert!(planned.iter().map(|it| rings[*it]).is_sorted());
        prop_assert_eq!(waves[0].clusters.len(), 1);
        for wave in &waves {
            prop_assert!(wave.clusters.len() <= wave_size);
            prop_assert!(!groups.iter().any(|it| it.iter().all(|it| wave.clusters.contains(it))));
        }
    }
}
