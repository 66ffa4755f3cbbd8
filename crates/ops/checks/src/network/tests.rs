use serde_json::{Value, json};

use super::*;
use crate::{Snapshot, fixture};

/// A Deployment without pods. `key` is `NAMESPACE/NAME`, and the name is also its label `app`.
fn deployment(key: &str) -> Value {
    let (namespace, name) = key.split_once('/').unwrap();
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"namespace": namespace, "name": name},
        "spec": {"template": {"metadata": {"labels": {"app": name}},
            "spec": {"containers": [{"ports": [{"name": "sql", "containerPort": 5432}]}]}}}})
}

fn pod(key: &str, labels: &Value, spec: &Value) -> Value {
    let (namespace, name) = key.split_once('/').unwrap();
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": namespace, "name": name, "labels": labels},
        "spec": spec, "status": {"podIP": "10.1.0.1"}})
}

fn owned(mut object: Value, api_version: &str, kind: &str, name: &str) -> Value {
    object["metadata"]["ownerReferences"] =
        json!([{"apiVersion": api_version, "kind": kind, "name": name, "controller": true}]);
    object
}

fn policy(name: &str, spec: &Value) -> Value {
    json!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"namespace": "shop", "name": name}, "spec": spec})
}

fn app(name: &str) -> Value {
    json!({"matchLabels": {"app": name}})
}

fn yaml(objects: &[Value]) -> String {
    let workloads = ["shop/db", "shop/api", "shop/web", "ops/backup"].map(deployment);
    workloads.iter().chain(objects).map(Value::to_string).collect::<Vec<_>>().join("\n---\n")
}

fn question(from: Option<&str>, port: Option<&str>) -> Question {
    Question {
        to: workload("deploy/db", "shop").unwrap(),
        from: from.map(|it| Source::parse(it, "shop").unwrap()),
        port: port.map(|it| it.parse().unwrap()),
        lists_all: false,
    }
}

fn rows(objects: &[Value], question: &Question) -> Vec<String> {
    let answer = reach(&fixture::cluster(&yaml(objects)), question).unwrap();
    let rows = answer.tables.iter().flat_map(|table| {
        table.rows().map(|(cells, _)| format!("{} {}", table.id, cells.join(" | ")))
    });
    rows.collect()
}

fn api_to_db() -> Value {
    policy(
        "db",
        &json!({"podSelector": app("db"), "ingress": [{"from": [{"podSelector": app("api")}], "ports": [{"port": "sql"}]}]}),
    )
}

#[test]
fn answer_is_folded_by_workload_and_cluster() {
    let office = policy(
        "office",
        &json!({"podSelector": app("db"), "ingress": [{"ports": [{"port": 5432}],
        "from": [{"ipBlock": {"cidr": "192.0.2.0/24"}}]}]}),
    );
    let running = ["shop/db", "shop/api", "shop/web", "ops/backup"].map(|key| {
        let name = key.split_once('/').unwrap().1;
        owned(
            pod(key, &json!({"app": name}), &deployment(key)["spec"]["template"]["spec"]),
            "apps/v1",
            "Deployment",
            name,
        )
    });
    let eu = [&running[..], &[api_to_db()]].concat();
    let us = [&eu[..], &[office]].concat();
    let snapshot = fixture::fleet(&[("eu-1", &yaml(&eu)), ("us-1", &yaml(&us))]);
    insta::assert_snapshot!(reach(&snapshot, &question(None, None)).unwrap().text(), @r"
    These sources can reach Deployment shop/db:
      SOURCE                PORTS      POLICIES          CLUSTERS
      192.0.2.0/24          5432/TCP   ingress: office   us-1
      Deployment shop/api   5432/TCP   ingress: db       all 2 clusters

    These sources cannot reach Deployment shop/db:
      SOURCE                    REASON                          CLUSTERS
      Deployment ops/backup     no ingress rule in db           eu-1
      Deployment ops/backup     no ingress rule in db, office   us-1
      Deployment shop/db        no ingress rule in db           eu-1
      Deployment shop/db        no ingress rule in db, office   us-1
      Deployment shop/web       no ingress rule in db           eu-1
      Deployment shop/web       no ingress rule in db, office   us-1
      any outside address       no ingress rule in db           eu-1
      other outside addresses   no ingress rule in db, office   us-1

    Not assessable:
      Whether the network plugin enforces NetworkPolicies.
      The plugin's own kinds of policy, AdminNetworkPolicies, service meshes and firewalls.
      Outside traffic that a Service or an Ingress forwards from the address of a node or a proxy.
    ");
}

#[test]
fn connection_needs_egress_and_ingress_on_the_same_port() {
    let egress = |port| {
        policy(
            "out",
            &json!({"podSelector": app("api"), "policyTypes": ["Egress"], "egress": [{"ports": [{"port": port}]}]}),
        )
    };
    let rows = |egress, port| rows(&[api_to_db(), egress], &question(Some("deploy/api"), port));
    assert_eq!(
        rows(egress(5432), None),
        ["allowed Deployment shop/api | 5432/TCP | egress: out; ingress: db"]
    );
    assert_eq!(
        rows(egress(80), Some("sql")),
        ["blocked Deployment shop/api | no egress rule in out"]
    );
    assert_eq!(
        rows(egress(80), None),
        ["blocked Deployment shop/api | egress allows only 80/TCP, and ingress only 5432/TCP"]
    );
    assert_eq!(
        rows(egress(80), Some("http")),
        ["blocked Deployment shop/api | the destination has no port of this name"]
    );
}

#[test]
fn address_in_an_exception_is_blocked() {
    let block = json!({"ipBlock": {"cidr": "192.0.2.0/24", "except": ["192.0.2.128/25"]}});
    let objects = [policy(
        "office",
        &json!({"ingress": [{"from": [block], "ports": [{"port": 80, "endPort": 89}]}]}),
    )];
    let rows = |from| rows(&objects, &question(Some(from), None));
    assert_eq!(rows("192.0.2.127"), ["allowed 192.0.2.127 | 80-89/TCP | ingress: office"]);
    assert_eq!(rows("192.0.2.128"), ["blocked 192.0.2.128 | no ingress rule in office"]);
}

#[test]
fn host_network_and_blocks_with_pod_addresses_depend_on_the_plugin() {
    let from_pod = |spec: Value, policy| {
        rows(
            &[pod("shop/p", &json!({"app": "api"}), &spec), policy],
            &question(Some("pod/p"), Some("5432")),
        )
    };
    assert_eq!(
        from_pod(json!({"hostNetwork": true}), api_to_db()),
        ["uncertain Pod shop/p | 5432/TCP | the source uses hostNetwork"]
    );
    let block =
        |cidr| policy("net", &json!({"ingress": [{"from": [{"ipBlock": {"cidr": cidr}}]}]}));
    assert_eq!(
        from_pod(json!({}), block("10.0.0.0/8")),
        ["uncertain Pod shop/p | 5432/TCP | an ipBlock may contain a pod's address"]
    );
    assert_eq!(
        from_pod(json!({}), block("10.2.0.0/16")),
        ["blocked Pod shop/p | no ingress rule in net"]
    );
}

#[test]
fn pods_of_one_workload_may_have_different_results() {
    let set = json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": {"namespace": "shop", "name": "api-1"}});
    let replica = |key, app| {
        owned(pod(key, &json!({"app": app}), &json!({})), "apps/v1", "ReplicaSet", "api-1")
    };
    let objects = [
        api_to_db(),
        owned(set, "apps/v1", "Deployment", "api"),
        replica("shop/a", "api"),
        replica("shop/b", "old"),
    ];
    assert_eq!(
        rows(&objects, &question(Some("deploy/api"), None)),
        [
            "allowed Deployment shop/api (some pods) | 5432/TCP | ingress: db",
            "blocked Deployment shop/api (some pods) | no ingress rule in db",
        ]
    );
}

#[test]
fn many_workloads_with_one_result_are_counted() {
    let many: Vec<Value> = (0..6).map(|it| deployment(&format!("bank/w{it}"))).collect();
    let in_bank = |lists_all| {
        let rows = rows(&many, &Question { lists_all, ..question(None, None) });
        rows.into_iter().filter(|it| it.contains("bank")).collect::<Vec<_>>()
    };
    assert_eq!(in_bank(false), ["allowed 6 workloads in bank | all | none applies"]);
    assert_eq!(in_bank(true).len(), 6);
}

#[test]
fn missing_workload_is_an_error_unless_a_cluster_is_not_assessable() {
    let ask = |objects: &[Value]| {
        reach(&fixture::cluster(&yaml(objects)), &question(Some("ops/sts/x"), None))
    };
    assert_eq!(
        ask(&[]).unwrap_err(),
        "no cluster has both StatefulSet ops/x and Deployment shop/db"
    );
    let invalid = policy("bad", &json!({"ingress": [{"ports": [{"port": 70000}]}]}));
    assert_eq!(
        ask(&[invalid]).unwrap().not_assessable()[0],
        "eu-1: NetworkPolicy shop/bad is invalid: spec.ingress[0].ports[0].port: must be from 1 to 65535. Correct the policy."
    );
}

#[test]
fn bad_arguments_name_the_accepted_forms() {
    assert_eq!(
        workload("db", "shop").unwrap_err(),
        r#""db" is not KIND/NAME or NAMESPACE/KIND/NAME"#
    );
    assert!(workload("svc/db", "shop").unwrap_err().contains("is not pod, deployment"));
    for port in ["0", "65536", "", "80-90", "53/icmp"] {
        assert!(port.parse::<Port>().is_err(), "{port}");
    }
    assert_eq!("53/udp".parse(), Ok(Port::Range(Protocol::Udp, 53, 53)));
}

fn messages(snapshot: &Snapshot) -> Vec<String> {
    [rules::UNPROTECTED, rules::UNUSED, rules::DNS_BLOCKED]
        .iter()
        .flat_map(|it| fixture::messages(it, snapshot))
        .collect()
}

fn deny_all() -> Value {
    policy("deny", &json!({"podSelector": {}, "policyTypes": ["Ingress", "Egress"]}))
}

#[test]
fn default_deny_is_no_finding() {
    assert!(messages(&fixture::cluster(&deny_all().to_string())).is_empty());
    assert_eq!(
        messages(&fixture::cluster(&yaml(&[deny_all()]))),
        ["Namespace ops: No NetworkPolicy restricts ingress to backup."]
    );
}

#[test]
fn policy_selects_only_in_its_own_namespace() {
    let snapshot = fixture::cluster(&yaml(&[
        policy("typo", &json!({"podSelector": app("backup")})),
        api_to_db(),
    ]));
    assert_eq!(
        messages(&snapshot),
        [
            "Namespace ops: No NetworkPolicy restricts ingress to backup.",
            "Namespace shop: No NetworkPolicy restricts ingress to api, web.",
            "NetworkPolicy shop/typo: Its podSelector matches no pod and no workload's template.",
        ]
    );
}

#[track_caller]
fn check_dns(rule: &Value, has_server: bool, is_blocked: bool) {
    let mut objects =
        vec![deny_all(), policy("out", &json!({"podSelector": app("api"), "egress": [rule]}))];
    objects.extend(
        has_server.then(|| pod("kube-system/dns", &json!({"k8s-app": "kube-dns"}), &json!({}))),
    );
    let message =
        "Deployment shop/api: No egress rule in deny, out allows UDP port 53 of the cluster's DNS.";
    let found = fixture::messages(&rules::DNS_BLOCKED, &fixture::cluster(&yaml(&objects)));
    assert_eq!(found, Vec::from_iter(is_blocked.then_some(message)));
}

#[test]
fn egress_rules_must_allow_dns() {
    let udp = json!([{"port": 53, "protocol": "UDP"}]);
    check_dns(&json!({"ports": [{"port": 53}]}), true, true);
    check_dns(&json!({"ports": [{"port": 443}]}), false, true);
    check_dns(&json!({"ports": udp}), true, false);
    check_dns(&json!({"ports": udp, "to": [{"podSelector": {}}]}), true, true);
    check_dns(&json!({"ports": udp, "to": [{"namespaceSelector": {}}]}), true, false);
    check_dns(&json!({"ports": udp, "to": [{"namespaceSelector": {}}]}), false, false);
    check_dns(
        &json!({"ports": udp, "to": [{"ipBlock": {"cidr": "169.254.20.10/32"}}]}),
        true,
        false,
    );
}

#[test]
fn policy_that_allows_everything_protects_nothing() {
    let open = policy("open", &json!({"podSelector": app("web"), "ingress": [{}]}));
    let snapshot = fixture::cluster(&yaml(&[deny_all(), open]));
    assert_eq!(
        messages(&snapshot)[1..],
        ["Namespace shop: No NetworkPolicy restricts ingress to web."]
    );
}

#[test]
fn address_of_a_pod_or_node_is_no_outside_address() {
    let mut db = pod("shop/db-1", &json!({"app": "db"}), &json!({}));
    db["status"] = json!({"podIP": "10.1.0.2", "hostIP": "192.0.2.1"});
    let objects = [
        owned(db, "apps/v1", "Deployment", "db"),
        pod("shop/p", &json!({"app": "api"}), &json!({})),
        policy("db", &json!({"ingress": [{"from": [{"podSelector": app("api")}]}]})),
    ];
    let rows = |from| rows(&objects, &question(Some(from), None));
    assert_eq!(rows("10.1.0.1"), ["allowed Pod shop/p | all | ingress: db"]);
    assert_eq!(rows("192.0.2.1"), ["uncertain 192.0.2.1 | all | a node reaches its own pods"]);
    assert_eq!(rows("192.0.2.2"), ["blocked 192.0.2.2 | no ingress rule in db"]);
}
