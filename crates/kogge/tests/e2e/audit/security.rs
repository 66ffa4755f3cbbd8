//! `kogge check security` for workloads and Secrets, on manifests and on a fleet.

use std::{ffi::OsStr, fs, process::Command};

use kogge_testkit::{Fleet, SOON, kogge, wait_until};
use serde_json::Value;

const VALUE: &str = "hunter2";

const SHOP: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: default}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - name: app
        image: web:1
        env: [{name: DB_PASSWORD, value: hunter2}]
        ports: [{containerPort: 80, hostPort: 8080}]
---
apiVersion: v1
kind: Secret
metadata: {name: db, namespace: default}
stringData: {password: hunter2}
";

const POLICY: &str = "\
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: web, namespace: default}
spec:
  resourceSelectors:
  - {apiVersion: apps/v1, kind: Deployment, name: web}
  - {apiVersion: v1, kind: Secret, name: db}
  placement: {}
";

/// Returns the exit code and the report for the restricted level. No output may hold the value.
fn check(flag: &str, path: impl AsRef<OsStr>) -> (Option<i32>, Value) {
    let mut command = kogge();
    command.args(["check", "security", "--level", "restricted", "-o", "json", flag]).arg(path);
    let output = command.output().expect("kogge runs");
    let all = String::from_utf8_lossy(&[&*output.stdout, &*output.stderr].concat()).into_owned();
    assert!(!all.contains(VALUE) && !all.contains("aHVudGVy"), "{all}");
    (output.status.code(), serde_json::from_slice(&output.stdout).expect(&all))
}

fn problem<'a>(report: &'a Value, rule: &str, subject: &str) -> Option<&'a Value> {
    let problems = report["problems"].as_array().expect("a list of problems");
    problems.iter().find(|it| it["rule"] == rule && it["subject"] == subject)
}

#[test]
fn manifests_fail_on_a_plain_secret_and_below_the_level() {
    let dir = tempfile::tempdir().expect("temp dir");
    fs::write(dir.path().join("shop.yaml"), SHOP).expect("written");
    let (code, report) = check("-f", dir.path());
    assert_eq!(code, Some(3), "{report:#}");
    for (rule, subject) in [
        ("pod-security", "Deployment default/web"),
        ("credential-in-env", "Deployment default/web"),
        ("secret-unencrypted", "Secret default/db"),
    ] {
        assert!(problem(&report, rule, subject).is_some(), "{rule}: {report:#}");
    }
}

#[test]
fn the_printed_command_fixes_a_workload_in_all_clusters() {
    let Some(fleet) = Fleet::or_skip(&[]) else { return };
    let hub = &fleet.hub;
    let file = fleet.dir().join("shop.yaml");
    fs::write(&file, format!("{SHOP}---\n{POLICY}")).expect("written");
    hub.kubectl(["apply", "-f", file.to_str().expect("a path in UTF-8")]).ok();

    let clusters = hub.get("clusters -o name").lines().count();
    let report = || check("--kubeconfig", &hub.kubeconfig).1;
    let breach = || problem(&report(), "pod-security", "Deployment default/web").cloned();
    let found = wait_until(SOON, "one problem covers all clusters", || {
        breach().filter(|it| it["clusters"].as_array().map(Vec::len) == Some(clusters))
    });
    wait_until(SOON, "the Secret is reported as unused", || {
        problem(&report(), "secret-unused", "Secret default/db").cloned()
    });

    let fix = found["fix"].as_str().and_then(|it| it.strip_prefix("kubectl ")).expect("a command");
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("\"$0\" {fix}")]).arg(&hub.kubectl_binary);
    let output = shell.env("KUBECONFIG", &hub.kubeconfig).output().expect("sh runs");
    assert!(output.status.success(), "{output:?}");
    wait_until(SOON, "the workload meets the level", || breach().is_none().then_some(()));
}
