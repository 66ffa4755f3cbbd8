//! The steps of `kubectl.rs` that need a kubelet's API, metrics or volumes.

mod streams;

use kogge_testkit::wait_until;
pub use streams::all as streams;

use crate::kubectl::{Kubectl, SOON};

const PODS: &str = "
apiVersion: v1
kind: Pod
metadata: {name: shop, labels: {app: shop}}
spec:
  nodeName: default-1
  initContainers: [{name: setup, image: zero}]
  containers:
  - {name: main, image: one, stdin: true, resources: {requests: {cpu: 1, memory: 1000Mi}}}
  - {name: side, image: two}
---
apiVersion: v1
kind: Pod
metadata: {name: noisy, annotations: {kogge.dev/sim-log-bytes: '3000000'}}
spec: {nodeName: default-2, containers: [{name: main, image: one}]}
";

const STATEFUL_SET: &str = "
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: store}
spec:
  selector: {matchLabels: {app: store}}
  template:
    metadata: {labels: {app: store}}
    spec: {containers: [{name: c, image: one}]}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
";

/// Runs all steps but for [`streams`], and leaves no pod behind.
pub fn all(kubectl: &Kubectl) {
    kubectl.run(&["create", "-f", "-"], PODS).unwrap();
    kubectl.ok("wait pod/shop pod/noisy --for=condition=Ready --timeout=60s");
    logs(kubectl);
    refusals(kubectl);
    metrics(kubectl);
    kubectl.until("describe pod/shop", "Started container side");
    kubectl.shows("describe node/default-1", &["NodeReady", "shop"]);
    kubectl.ok("delete pod/shop pod/noisy");
    volumes_and_drain(kubectl);
}

fn logs(kubectl: &Kubectl) {
    kubectl.shows("logs shop", &["pod default/shop started on node default-1", "image one"]);
    kubectl.shows("logs shop -c side --since=1h --timestamps", &[".000000000Z container side"]);
    kubectl.shows("logs shop -c setup --follow", &["image zero"]);
    assert_eq!(kubectl.ok("logs shop --tail=2").lines().count(), 2);
    assert_eq!(kubectl.ok("logs shop --follow --limit-bytes=11"), "pod default");
    assert_eq!(kubectl.ok("logs shop --since-time=2200-01-01T00:00:00Z"), "");
    assert!(kubectl.ok("logs noisy").len().abs_diff(3_000_000) < 1000);
}

fn refusals(kubectl: &Kubectl) {
    kubectl.ok("annotate pod/noisy --overwrite kogge.dev/sim-log-bytes=lots");
    for (line, reason) in [
        ("logs noisy", r#""lots" is not a number of bytes"#),
        ("logs shop --previous", "has no previous log"),
        ("exec shop -c setup -- true", "has ended"),
        ("get --raw /api/v1/namespaces/default/pods/shop/log?container=x", "is not valid for pod"),
        ("get --raw /api/v1/namespaces/default/pods/noisy/log?tailLines=-1", "tailLines"),
        ("get --raw /api/v1/namespaces/default/pods/noisy/exec?stdout=1&command=ls", "Upgrade"),
    ] {
        let error = kubectl.run(&line.split(' ').collect::<Vec<_>>(), "").unwrap_err();
        assert!(error.contains(reason), "kubectl {line}: {error}");
    }
}

fn metrics(kubectl: &Kubectl) {
    let all =
        wait_until(SOON, "discovery has metrics", || kubectl.run(&["top", "pods", "-A"], "").ok());
    assert!(all.contains("noisy") && all.contains("shop"), "{all}");
    let milli_cpu = |line: &str| -> u32 {
        let table = kubectl.ok(&format!("{line} --no-headers"));
        assert_eq!(table.lines().count(), 1, "{table}");
        table.split_whitespace().nth(1).unwrap().trim_end_matches('m').parse().unwrap()
    };
    assert!((306..=612).contains(&milli_cpu("top pods -l app=shop")));
    assert!((356..=662).contains(&milli_cpu("top node default-1")));
    kubectl.shows("get podmetrics/shop -o yaml", &["app: shop", "name: side"]);
}

fn volumes_and_drain(kubectl: &Kubectl) {
    kubectl.run(&["create", "-f", "-"], STATEFUL_SET).unwrap();
    kubectl.until("get pods -l app=store", "Running");
    kubectl.shows("get pvc/data-store-0", &["Bound", "1Gi", "standard"]);
    let node = kubectl.ok("get pod/store-0 -o jsonpath={.spec.nodeName}");
    kubectl.shows(&format!("drain {node} --timeout=60s"), &["pod/store-0 evicted"]);
    kubectl.until("get pods -l app=store", "Running");
    assert_ne!(kubectl.ok("get pod/store-0 -o jsonpath={.spec.nodeName}"), node);
    kubectl.until("events --for pod/store-0", "Stopping container c");
    kubectl.ok(&format!("uncordon {node}"));
    kubectl.ok("delete sts/store pvc/data-store-0 --timeout=60s");
    wait_until(SOON, "the volume is gone", || {
        kubectl.ok("get pv -o name").is_empty().then_some(())
    });
}
