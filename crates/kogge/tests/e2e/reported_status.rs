//! `kubectl get`, `kubectl rollout status`, `kubectl wait` and `kogge why` agree with the clusters,
//! also where nothing runs.

use kogge_testkit::{Api, Fleet, SOON, wait_until};

/// A policy that places the workloads `lost` on a cluster that does not exist.
const OBJECTS: &str = "
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: lost, namespace: shop}
spec:
  resourceSelectors:
  - {apiVersion: apps/v1, kind: Deployment, name: lost}
  - {apiVersion: apps/v1, kind: StatefulSet, name: lost}
  - {apiVersion: apps/v1, kind: DaemonSet, name: lost}
  placement: {clusterAffinity: {clusterNames: [mars]}}
";

fn workload(kind: &str, name: &str) -> String {
    let replicas = if kind == "DaemonSet" { "" } else { "  replicas: 2\n" };
    format!(
        "---\napiVersion: apps/v1\nkind: {kind}\nmetadata: {{name: {name}, namespace: shop}}\n\
         spec:\n{replicas}  selector: {{matchLabels: {{app: {name}}}}}\n  \
         template:\n    metadata: {{labels: {{app: {name}}}}}\n    \
         spec: {{containers: [{{name: {name}, image: 'nginx:1.29'}}]}}\n"
    )
}

fn apply(hub: &Api) {
    let kinds = ["Deployment", "StatefulSet", "DaemonSet"];
    let lost: String = kinds.iter().map(|kind| workload(kind, "lost")).collect();
    hub.kubectl_with("apply", format!("{OBJECTS}{lost}{}", workload("Deployment", "web"))).ok();
}

/// Checks that `kogge why` and kubectl report that a workload runs nowhere.
#[track_caller]
fn runs_nowhere(hub: &Api, workload: &str) {
    let why = wait_until(SOON, &format!("kogge why shows that {workload} runs nowhere"), || {
        Some(hub.why(workload, "shop")).filter(|it| it.contains(" runs nowhere\n"))
    });
    assert!(why.contains("placed  nowhere ("), "{why}");
    let reason = "jsonpath={.status.conditions[?(@.type==\"Scheduled\")].status}";
    hub.shows(["get", workload, "-n", "shop", "-o", reason], "False");
    let waits = hub.kubectl(["rollout", "status", workload, "-n", "shop", "--timeout=1s"]).result();
    assert!(waits.is_err(), "kubectl rollout status {workload}: {waits:?}");
}

#[test]
fn missing_workloads_and_changes_are_reported() {
    let Some(fleet) = Fleet::or_skip(&["--members", "2"]) else { return };
    let hub = &fleet.hub;
    apply(hub);
    let web = ["get", "deploy", "web", "-n", "shop"];
    hub.shows(web, "2/2");

    for kind in ["deployment", "statefulset", "daemonset"] {
        runs_nowhere(hub, &format!("{kind}/lost"));
    }
    hub.shows("get deploy lost -n shop", "0/2");
    let available = ["--for=condition=Available", "--timeout=1s", "-n", "shop"];
    let waits = hub.kubectl([&["wait", "deploy/lost"], &available[..]].concat()).result();
    assert!(waits.is_err(), "{waits:?}");

    // If the API server of a cluster hangs, the missing change is reported.
    let wire = fleet.wire("member2");
    wait_until(SOON, "member2 answers through the wire", || {
        Some(hub.why("deploy/web", "shop")).filter(|it| it.contains("is healthy on 2 of 2"))
    });
    wire.fall_silent();
    hub.kubectl("set image deploy/web web=nginx:1.30 -n shop").ok();
    wait_until(SOON, "kogge why shows the missing change", || {
        let args = "is not applied on 1 of 2 clusters for ";
        Some(hub.why("deploy/web", "shop")).filter(|it| it.contains(args))
    });
    let waits = hub.kubectl("rollout status deploy/web -n shop --timeout=1s").result();
    assert!(waits.is_err(), "{waits:?}");

    // The clusters leave the fleet. With the last one, the status of the workload is gone.
    hub.delete("cluster member1 member2");
    hub.shows(web, "0/2");
    let waits = hub.kubectl("rollout status deploy/web -n shop --timeout=1s").result();
    assert!(waits.is_err(), "{waits:?}");
}
