//! `kogge cost`, with two simulated clusters.

use std::{fs, path::Path};

use kogge_testkit::{Hub, SOON, wait_until};
use serde_json::Value;

use crate::pulled::{self, Member};

const PRICES: &str =
    "{currency: EUR, nodes: [{price: 100/month}], controlPlane: 73/month, loadBalancer: 0}";

const WEB: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: nginx, resources: {requests: {cpu: 500m, memory: 1Gi}}}]}
---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: web}
spec:
  resourceSelectors: [{apiVersion: apps/v1, kind: Deployment, name: web}]
  placement: {clusterAffinity: {clusterNames: [eu, us]}}
";

fn report(hub: &Hub, args: &[&str]) -> Value {
    let output = hub.api.kogge([&["cost", "-o=json"], args].concat());
    serde_json::from_str(&output.out).unwrap_or_default()
}

fn cents(it: &Value) -> u64 {
    it["cents"]["total"].as_u64().unwrap()
}

#[track_caller]
fn fails(hub: &Hub, args: &[&str], expected: &str) {
    let output = hub.api.kogge([&["cost"], args].concat());
    let stderr = output.err;
    assert!(!output.is_success && stderr.contains(expected), "{stderr}");
}

fn bad_sheets_are_refused(hub: &Hub, file: &Path) {
    for (sheet, expected) in [
        ("{cpu: -1, memory: 1}", "cpu: it must not be negative"),
        ("nodes: [{instanceType: other, price: 1}]", "nodes: no entry matches node"),
    ] {
        fs::write(file, sheet).unwrap();
        fails(hub, &["--prices", file.to_str().unwrap()], expected);
    }
}

#[test]
fn rows_add_up_to_the_bill_and_gaps_are_named() {
    let dir = tempfile::tempdir().unwrap();
    let Some(hub) = Hub::or_skip(&["--agent-certificate-life=1h"]) else { return };
    let members = ["eu", "us"].map(|name| {
        let member = Member::start(dir.path(), name);
        hub.api
            .kogge(["join", name, "--cluster-kubeconfig", member.api.kubeconfig.to_str().unwrap()])
            .ok();
        member
    });
    hub.api.apply(WEB);
    pulled::admit_admins(&members[0].api);
    wait_until(SOON, "eu is complete", || {
        (report(&hub, &["--cluster=eu"])["complete"] == true).then_some(())
    });
    fails(&hub, &[], "The total lacks the volumes of cluster us.");
    pulled::admit_admins(&members[1].api);
    wait_until(SOON, "web costs on both clusters", || {
        let report = report(&hub, &["-n=default"]);
        let pays = |at: usize| report["rows"][at]["type"] == "cluster";
        (report["complete"] == true && pays(0) && pays(1)).then_some(())
    });
    assert!(hub.api.kogge("cost").ok().contains("OpenCost's defaults"));

    let sheet = format!("--from-literal=prices.yaml={PRICES}");
    hub.api.kubectl(["-n=kogge-system", "create", "configmap", "kogge-prices", &sheet]).ok();
    let nodes = members.iter().map(|it| it.api.get("nodes -o=name").lines().count());
    let bill = 10_000 * nodes.sum::<usize>() as u64 + 2 * 7300;
    for args in ["--by=cluster", "--by=namespace", "--by=workload", "-n=default", "--sample=1s"] {
        let report = report(&hub, &[args]);
        let rows: u64 = report["rows"].as_array().unwrap().iter().map(cents).sum();
        assert_eq!((cents(&report), rows), (bill, bill), "{args}: {report:#}");
    }
    assert!(hub.api.kogge("cost --by=workload -o=csv").ok().contains("\ndefault,deployment/web,"));
    bad_sheets_are_refused(&hub, &dir.path().join("prices.yaml"));
}
