//! `kogge check who-can`, `kogge check reach`, and the findings on RBAC and NetworkPolicies.

use std::process::Output;

use kogge_testkit::{Api, Fleet, SOON, kogge, wait_until};
use serde_json::{Value, json};

const POLICY: &str = "
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: db, namespace: vault}
spec:
  podSelector: {matchLabels: {app: db}}
  ingress:
  - from: [{podSelector: {matchLabels: {app: api}}}]
    ports: [{port: 5432}]
";

#[test]
fn access_questions_are_answered_for_the_whole_fleet() {
    let Some(fleet) = Fleet::or_skip(&["--members", "2"]) else { return };
    let hub = &fleet.hub;
    let clusters = hub.get("clusters -o jsonpath={.items[*].metadata.name}");
    let (first, second) = clusters.split_once(' ').expect("two clusters");
    default_roles_are_no_finding(hub);

    for cluster in [first, second].map(|it| hub.member(it)) {
        for command in [
            "create namespace vault",
            "create role reader -n vault --verb get --resource secrets --resource-name db",
            "create rolebinding api -n vault --role reader --serviceaccount vault:api",
            "create role shell -n vault --verb create --resource pods/exec",
            "create rolebinding bob -n vault --role shell --user bob",
            "create deployment db -n vault --image db",
            "create deployment api -n vault --image api",
        ] {
            cluster.kubectl(words(command)).ok();
        }
    }
    let policy = fleet.dir().join("policy.yaml");
    std::fs::write(&policy, POLICY).expect("written");
    hub.member(first).kubectl(["apply", "-f", policy.to_str().expect("text")]).ok();
    hub.member(first)
        .kubectl(words("create clusterrolebinding ann --clusterrole cluster-admin --user ann"))
        .ok();

    subjects_are_folded_over_clusters(hub, first, second);
    policy_blocks_only_in_its_cluster(hub, first, second);
    assert!(security_findings(hub).contains("rbac-cluster-admin"));
    bad_arguments_are_refused(hub);
    caller_sees_only_the_bindings_that_rbac_allows(hub, fleet.dir());
}

fn default_roles_are_no_finding(hub: &Api) {
    let findings = security_findings(hub);
    assert!(!findings.contains("rbac-"), "{findings}");
}

fn subjects_are_folded_over_clusters(hub: &Api, first: &str, second: &str) {
    let answer = json_of(hub, "who-can get secret/db -n vault");
    let api = row(&answer["allowed"], "subject", "ServiceAccount vault/api");
    assert_eq!(api["binding"], "RoleBinding vault/api");
    assert_eq!(api["clusters"], json!([first, second]));
    assert_eq!(row(&answer["allowed"], "subject", "User ann")["clusters"], json!([first]));
    assert_eq!(row(&answer["allowed"], "subject", "Group system:masters")["clusters"][0], "_hub");
    let other = json_of(hub, "who-can get secret/tls -n vault");
    assert!(!other["allowed"].to_string().contains("vault/api"), "{other}");
    let anywhere = json_of(hub, "who-can get secret/db -A");
    row(&anywhere["namespaced"], "subject", "ServiceAccount vault/api");
    row(&json_of(hub, "who-can create pods/exec -n vault")["allowed"], "subject", "User bob");
    assert!(
        !json_of(hub, "who-can create pod/exec -n vault")["allowed"].to_string().contains("bob")
    );
}

fn policy_blocks_only_in_its_cluster(hub: &Api, first: &str, second: &str) {
    let allowed = json_of(hub, "reach deploy/db -n vault --from deploy/api --port 5432");
    assert_eq!(row(&allowed["allowed"], "policies", "ingress: db")["clusters"], json!([first]));
    assert_eq!(row(&allowed["allowed"], "policies", "none applies")["clusters"], json!([second]));
    let blocked = json_of(hub, "reach deploy/db -n vault --from 192.0.2.7");
    assert_eq!(
        row(&blocked["blocked"], "reason", "no ingress rule in db")["clusters"],
        json!([first])
    );
}

fn bad_arguments_are_refused(hub: &Api) {
    for (command, error) in [
        ("who-can get secrts", "the hub has no resource \"secrts\""),
        ("who-can create pods/db/exec", "use --subresource"),
        ("reach deploy/gone -n vault", "no cluster has Deployment vault/gone"),
        ("reach deploy/db --port 70000", "neither a number from 1 to 65535"),
    ] {
        let output = check(hub, command);
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && stderr.contains(error), "{command}: {stderr}");
    }
}

fn caller_sees_only_the_bindings_that_rbac_allows(hub: &Api, dir: &std::path::Path) {
    for command in [
        "create serviceaccount guest",
        "create clusterrole clusters --verb get,list --resource clusters.cluster.karmada.io",
        "create clusterrolebinding guest --clusterrole clusters --serviceaccount default:guest",
    ] {
        hub.kubectl(words(command)).ok();
    }
    let token = hub.kubectl(words("create token guest")).ok();
    let config = hub.kubectl(words("config view --raw --minify --flatten -o json")).ok();
    let mut config: Value = serde_json::from_str(&config).expect("JSON");
    config["users"][0]["user"] = json!({"token": token.trim()});
    let guest = hub.with_kubeconfig(dir.join("guest"));
    std::fs::write(&guest.kubeconfig, config.to_string()).expect("written");
    guest.shows("get clusters", "NAME");

    let output = check(&guest, "who-can get secret/db -n vault -o json");
    let answer: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    assert!(!output.status.success());
    assert_eq!(answer["allowed"], json!([]));
    assert_ne!(answer["notAssessable"], json!([]));
}

fn security_findings(hub: &Api) -> String {
    let output = check(hub, "security -o json");
    let report: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    assert!(report["problems"].is_array(), "{report}");
    report["problems"].to_string()
}

/// Waits for a complete answer, since the fleet view may still be loading.
fn json_of(hub: &Api, command: &str) -> Value {
    let output = wait_until(SOON, command, || {
        Some(check(hub, &format!("{command} -o json"))).filter(|it| it.status.success())
    });
    serde_json::from_slice(&output.stdout).expect("JSON")
}

fn check(hub: &Api, command: &str) -> Output {
    let mut check = kogge();
    check.arg("check").args(words(command)).arg("--kubeconfig").arg(&hub.kubeconfig);
    check.output().expect("kogge runs")
}

#[track_caller]
fn row<'a>(table: &'a Value, column: &str, cell: &str) -> &'a Value {
    let found = table.as_array().into_iter().flatten().find(|it| it[column] == cell);
    found.unwrap_or_else(|| panic!("no {column} is {cell}: {table}"))
}

fn words(command: &str) -> Vec<&str> {
    command.split(' ').collect()
}
