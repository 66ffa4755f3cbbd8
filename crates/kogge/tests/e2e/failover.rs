//! Failover: workloads leave a failed cluster if they can, others report why they stay, and no
//! workload runs twice afterwards.
#![expect(clippy::disallowed_methods, reason = "real clusters die in real time")]

use std::time::{Duration, Instant};

use kogge_testkit::{
    Api, Fleet, SOON, Wire,
    manifests::{NAMESPACE, deployment, policy},
    wait_until,
};

/// The time limit from the death of a cluster until its workloads run elsewhere.
const FAILOVER_TIME: Duration = Duration::from_secs(30);

/// A StatefulSet with data on volumes.
const DATABASE: &str = "---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: shop}
spec:
  replicas: 3
  serviceName: db
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec: {containers: [{name: db, image: 'postgres:18'}]}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
";

/// Returns `web`, which is divided over all clusters, `one` with a single copy, `all`, which runs
/// everywhere, and `db`, which stores data.
fn objects() -> String {
    let rule = "{aliasLabelName: was-ready, jsonPath: '{.readyReplicas}'}";
    let failover = format!("{{purgeMode: Gracefully, statePreservation: {{rules: [{rule}]}}}}");
    let policies = [
        policy("web").divided(),
        policy("one").on(&["member2"]).single().failover(&failover),
        policy("db").kind("StatefulSet").divided(),
    ];
    let policies = policies.map(|it| it.to_string()).concat();
    let deployments = [("web", 6), ("one", 1), ("all", 1)];
    let deployments = deployments.map(|(name, replicas)| deployment(name, replicas)).concat();
    format!("{NAMESPACE}{policies}{deployments}{DATABASE}")
}

/// A fleet of three simulated clusters. The connections to some of them can be cut.
struct Wired {
    hub: Api,
    wires: Vec<Wire>,
    running: Fleet,
}

impl Wired {
    fn start(wired: &[&str]) -> Self {
        let running = Fleet::start(&[]);
        let wires = wired.iter().map(|name| wire_to(&running, name)).collect();
        let it = Self { hub: running.hub.clone(), wires, running };
        it.hub.apply(objects());
        it.hub.shows(BINDING_OF_ONE, "member2");
        // The workload stays on its cluster, and is now allowed on another one.
        let wider =
            r#"{"spec":{"placement":{"clusterAffinity":{"clusterNames":["member2","member3"]}}}}"#;
        it.hub.patch("propagationpolicy one -n shop", wider);
        for (name, ready) in [("web", "6/6"), ("one", "1/1"), ("all", "1/1")] {
            it.hub.shows(["get", "deploy", name, "-n", "shop"], ready);
        }
        it.hub.member("member2").shows("get statefulset db -n shop", "db");
        it
    }

    /// Returns the output of a kogge command.
    #[track_caller]
    fn kogge(&self, args: &[&str]) -> String {
        self.hub.kogge(args).ok()
    }

    /// Waits until a binding has these clusters and replicas.
    #[track_caller]
    fn wait_places(&self, workload: &str, want: &str) {
        let args = ["get", "rb", workload, "-n", "shop", "-o", PLACES];
        self.hub.wait_for(args, &format!("is {want}"), |it| it.trim() == want);
    }

    #[track_caller]
    fn places(&self, workload: &str) -> String {
        self.hub.get(["rb", workload, "-n", "shop", "-o", PLACES]).trim().to_owned()
    }
}

/// Routes the hub's connections to a cluster through a wire. The hub declares the cluster dead
/// after two seconds of silence.
fn wire_to(fleet: &Fleet, name: &str) -> Wire {
    let wire = fleet.wire(name);
    fleet.hub.annotate(["cluster", name], "kogge.dev/dead-after=2s");
    wire
}

/// The clusters of a binding, as `member1=2 member3=4 `.
const PLACES: &str = "jsonpath={range .spec.clusters[*]}{.name}={.replicas} {end}";
const BINDING_OF_ONE: [&str; 7] = ["get", "rb", "one-deployment", "-n", "shop", "-o", PLACES];

/// A line for each Event, such as `FailedOver Deployment/web: moved from ...`.
const MOVES: &str = concat!(
    "jsonpath={range .items[*]}{.reason} {.involvedObject.kind}/{.involvedObject.name}: ",
    r#"{.message}{"\n"}{end}"#
);

fn condition<'a>(cluster: &'a str, kind: &str) -> [&'a str; 5] {
    let path = match kind {
        "Ready" => "jsonpath={.status.conditions[?(@.type=='Ready')].reason}",
        "Dead" => "jsonpath={.status.conditions[?(@.type=='Dead')].status}",
        _ => "jsonpath={.status.conditions[?(@.type=='FailoverHeld')].status}",
    };
    ["get", "cluster", cluster, "-o", path]
}

#[test]
fn workloads_leave_a_dead_cluster_and_never_run_twice() {
    let fleet = Wired::start(&["member2"]);
    let hub = &fleet.hub;
    fleet.wait_places("web-deployment", "member1=2 member2=2 member3=2");
    let db = ["get", "statefulset", "db", "-n", "shop", "-o", "jsonpath={.metadata.uid}"];
    let here = fleet.places("db-statefulset");
    let there = hub.member("member2").get(db);

    fleet.wires[0].cut();
    hub.shows(condition("member2", "Dead"), "True");
    let dead = Instant::now();
    fleet.wait_places("web-deployment", "member1=3 member3=3");
    fleet.wait_places("one-deployment", "member3=1");
    for (cluster, name, ready) in
        [("member1", "web", "3/3"), ("member3", "web", "3/3"), ("member3", "one", "1/1")]
    {
        hub.member(cluster).shows(["get", "deploy", name, "-n", "shop"], ready);
    }
    assert!(dead.elapsed() < FAILOVER_TIME, "it took {:?}", dead.elapsed());
    // The new copy has the preserved state of the old one.
    let label = ["get", "deploy", "one", "-n", "shop", "-o", "jsonpath={.metadata.labels}"];
    assert!(hub.member("member3").get(label).contains(r#""was-ready":"1""#));
    // Only the hub is cut off from the cluster, which still runs its copies.
    hub.member("member2").get("deploy web -n shop");

    let moved = "moved from member2 to member1 (+1), member3 (+1)";
    hub.shows(
        ["get", "events", "-n", "shop", "-o", MOVES],
        &format!("FailedOver Deployment/web: {moved}"),
    );
    hub.shows(
        ["get", "events", "-n", "default", "-o", MOVES],
        "FailedOver Cluster/member2: a workload has",
    );
    let why = wait_until(SOON, "kogge why shows the move", || {
        Some(hub.why("deploy/web", "shop")).filter(|it| it.contains("was moved away"))
    });
    assert!(why.contains("after member2 was declared dead by the hub"), "{why}");
    assert!(hub.why("deploy/all", "shop").contains("it already runs on every other cluster"));
    assert!(hub.why("statefulset/db", "shop").contains("its data is on volumes of this cluster"));
    let status = wait_until(SOON, "kogge failover status shows the move", || {
        Some(fleet.kogge(&["failover", "status"])).filter(|it| it.contains(" Moved "))
    });
    for args in ["member2  dead", "KeepsData", "running on all other clusters"] {
        assert!(status.contains(args), "{args} is not in\n{status}");
    }

    fleet.wires[0].repair();
    hub.shows(condition("member2", "Ready"), "ClusterReady");
    for name in ["web", "one"] {
        hub.member("member2").wait_gone(["get", "deploy", name, "-n", "shop"]);
    }
    hub.shows(condition("member2", "Dead"), "False");
    // Workloads that stayed were not restarted, and those that moved do not move back at once.
    assert_eq!(hub.member("member2").get(db), there);
    assert_eq!(fleet.places("db-statefulset"), here);
    hub.member("member2").get("deploy all -n shop");
    assert_eq!(fleet.places("web-deployment"), "member1=3 member3=3");
    let taints = ["get", "cluster", "member2", "-o", "jsonpath={.spec.taints}"];
    hub.wait_for(taints, "has no taints", str::is_empty);
    assert!(
        !fleet.running.process.log().contains("panicked"),
        "{}",
        fleet.running.process.log_tail(20)
    );
}

#[test]
fn loss_of_most_clusters_moves_nothing_without_approval() {
    let fleet = Wired::start(&["member2", "member3"]);
    let hub = &fleet.hub;
    let before = fleet.places("web-deployment");
    for wire in &fleet.wires {
        wire.cut();
    }
    for name in ["member2", "member3"] {
        hub.shows(condition(name, "Held"), "True");
    }
    let why = wait_until(SOON, "kogge why shows the approval command", || {
        Some(hub.why("deploy/web", "shop")).filter(|it| it.contains("kogge failover approve"))
    });
    assert!(why.contains("2 of 3 clusters have failed"), "{why}");
    // Waits longer than the toleration of 10 s for dead clusters.
    let since = Instant::now();
    wait_until(SOON, "the toleration is over", || {
        (Duration::from_secs(12) < since.elapsed()).then_some(())
    });
    assert_eq!(fleet.places("web-deployment"), before);
    let status = fleet.kogge(&["failover", "status"]);
    assert!(status.contains("member2  held") && status.contains("WaitsForApproval"), "{status}");

    let listed = fleet.kogge(&["failover", "approve", "--dry-run"]);
    for part in [
        "spec.replicas: 2 -> 6",
        "- delete deployment.apps/web",
        "statefulset.apps/db -n shop: member2",
    ] {
        assert!(listed.contains(part), "{listed}");
    }
    assert_eq!(fleet.places("web-deployment"), before);
    let output = fleet.kogge(&["failover", "approve"]);
    assert!(
        output.contains("failover of member2 is approved")
            && output.contains("failover of member3 is approved"),
        "{output}"
    );
    fleet.wait_places("web-deployment", "member1=6");

    for wire in &fleet.wires {
        wire.repair();
    }
    for name in ["member2", "member3"] {
        hub.shows(condition(name, "Ready"), "ClusterReady");
        hub.member(name).wait_gone(["get", "deploy", "web", "-n", "shop"]);
        // An approval is valid once.
        let annotations = ["get", "cluster", name, "-o", "jsonpath={.metadata.annotations}"];
        wait_until(SOON, "the approval is removed", || {
            hub.try_get(annotations).ok().filter(|it| !it.contains("approve-failover"))
        });
    }
    hub.member("member1").shows("get deploy web -n shop", "6/6");
    assert_eq!(fleet.places("web-deployment"), "member1=6");
}

#[test]
fn isolated_hub_moves_nothing() {
    let all = ["member1", "member2", "member3"];
    let fleet = Wired::start(&all);
    let before = fleet.places("web-deployment");
    for wire in &fleet.wires {
        wire.cut();
    }
    for name in all {
        fleet.hub.shows(condition(name, "Held"), "True");
    }
    let status = || fleet.kogge(&["failover", "status"]);
    let cut_off = "the hub itself is cut off from the clusters";
    let is_held = |output: &str, name: &str| {
        output.lines().any(|it| it.starts_with(&format!("{name}  held")) && it.contains(cut_off))
    };
    wait_until(SOON, "the status shows that the hub is cut off", || {
        let output = status();
        let all_are_held = all.iter().all(|it| is_held(&output, it));
        (all_are_held && output.contains("WaitsForApproval  member2")).then_some(())
    });
    assert_eq!(fleet.places("web-deployment"), before);

    for wire in &fleet.wires {
        wire.repair();
    }
    wait_until(SOON, "no cluster is held", || {
        status().contains("0 of 3 clusters have failed, and no workload moves").then_some(())
    });
    assert_eq!(fleet.places("web-deployment"), before);
}

#[test]
fn unhealthy_workload_leaves_a_healthy_cluster() {
    let fleet = Wired::start(&[]);
    let hub = &fleet.hub;
    let rule = r#"{"spec":{"failover":{"application":{
        "decisionConditions":{"tolerationSeconds":3},"purgeMode":"Directly"}}}}"#;
    hub.patch("propagationpolicy one -n shop", rule);
    // No node accepts the pod any more, and no node is added.
    hub.delete("clusterautoscalers --all");
    let nodes = hub.member("member2").get("nodes -o name");
    for node in nodes.lines() {
        hub.member("member2").patch(node, r#"{"spec":{"unschedulable":true}}"#);
    }
    assert_eq!(fleet.places("one-deployment"), "member2=1");
    let hold = |finalizers: &str| {
        let patch = format!(r#"{{"metadata":{{"finalizers":{finalizers}}}}}"#);
        hub.member("member2").patch("deploy one -n shop", patch);
    };
    hold(r#"["example.com/still-writing"]"#);
    hub.member("member2").delete("pods -n shop -l app=one");
    fleet.wait_places("one-deployment", "member3=1");
    // There are never two copies: the new one starts after the end of the old one.
    hub.shows("get works -n karmada-es-member3 -o yaml", "SuspendDispatching");
    hub.member("member2").shows("get deploy one -n shop -o yaml", "deletionTimestamp");
    hub.member("member3").wait_gone(["get", "deploy", "one", "-n", "shop"]);
    hold("null");
    hub.member("member3").shows("get deploy one -n shop", "1/1");
    hub.member("member2").wait_gone(["get", "deploy", "one", "-n", "shop"]);
    let why = wait_until(SOON, "kogge why shows the move", || {
        Some(hub.why("deploy/one", "shop")).filter(|it| it.contains("was moved away"))
    });
    assert!(why.contains("after it was unhealthy on member2 for "), "{why}");
    assert_eq!(fleet.places("web-deployment"), "member1=2 member2=2 member3=2");
}
