use serde_json::{Value, json};

use super::*;
use crate::{Severity, Snapshot, Unread, fixture, kinds};

const API: &str = "rbac.authorization.k8s.io/v1";

/// `key` is `NAME` for a ClusterRole, or `NAMESPACE/NAME`. A rule is `VERB RESOURCE [NAME]`.
fn role(key: &str, rules: &[&str]) -> Value {
    let rule = |text: &&str| {
        let words: Vec<&str> = text.split(' ').collect();
        if words[1].starts_with('/') {
            return json!({"verbs": [words[0]], "nonResourceURLs": [words[1]]});
        }
        let (resource, group) = words[1].split_once('.').unwrap_or((words[1], ""));
        json!({"verbs": [words[0]], "apiGroups": [group], "resources": [resource], "resourceNames": words[2..]})
    };
    let mut role = object("Role", key);
    role["rules"] = rules.iter().map(rule).collect();
    role
}

/// `role` and `subject` are `KIND NAME`.
fn binding(key: &str, role: &str, subject: &str) -> Value {
    let mut binding = object("RoleBinding", key);
    let (kind, name) = role.split_once(' ').unwrap();
    binding["roleRef"] = json!({"kind": kind, "name": name});
    let (kind, name) = subject.split_once(' ').unwrap();
    let (namespace, name) = name.split_once('/').unwrap_or(("", name));
    binding["subjects"] = json!([{"kind": kind, "name": name, "namespace": namespace}]);
    binding
}

fn object(kind: &str, key: &str) -> Value {
    let (namespace, name) = key.split_once('/').unwrap_or(("", key));
    let kind = if namespace.is_empty() { format!("Cluster{kind}") } else { kind.to_owned() };
    json!({"apiVersion": API, "kind": kind, "metadata": {"name": name, "namespace": namespace}})
}

fn labelled(mut object: Value, key: &str, value: &str) -> Value {
    object["metadata"]["labels"] = json!({key: value});
    object
}

fn builtin(object: Value) -> Value {
    labelled(object, "kubernetes.io/bootstrapping", "rbac-defaults")
}

fn yaml(objects: &[Value]) -> String {
    objects.iter().map(Value::to_string).collect::<Vec<_>>().join("\n---\n")
}

/// The first and last cell of each row of a table, without `system:masters`.
fn rows(objects: &[Value], request: &Request, table: &str) -> Vec<String> {
    let answer = who_can(&fixture::cluster(&yaml(objects)), request);
    let table = answer.tables.iter().find(|it| it.id == table).unwrap();
    let rows = table.rows().filter(|(cells, _)| cells[0] != "Group system:masters");
    rows.map(|(cells, _)| format!("{}: {}", cells[0], cells[cells.len() - 1])).collect()
}

fn read_db() -> Request {
    Request::new("get", "secrets", "shop", "db")
}

#[test]
fn answer_is_folded_over_the_hub_and_the_clusters() {
    let everywhere = [
        role("shop/db-reader", &["get secrets db"]),
        binding("shop/api", "Role db-reader", "ServiceAccount api"),
        role("deployer", &["patch deployments.apps"]),
        binding("shop/ci", "ClusterRole deployer", "User ci"),
    ];
    let only_us =
        [role("debug", &["get secrets"]), binding("oncall", "ClusterRole debug", "Group oncall")];
    let all = yaml(&everywhere);
    let us = yaml(&[&everywhere[..], &only_us].concat());
    let snapshot = fixture::fleet(&[("hub", &all), ("eu-1", &all), ("us-1", &us)]);
    insta::assert_snapshot!(who_can(&snapshot, &read_db()).text(), @r"
    These subjects can get secrets named db in shop:
      SUBJECT                   BINDING                     ROLE                CLUSTERS
      Group oncall              ClusterRoleBinding oncall   ClusterRole debug   us-1
      ServiceAccount shop/api   RoleBinding shop/api        Role db-reader      hub, all 2 clusters
      Group system:masters      none needed                 none needed         hub, all 2 clusters

    These subjects can get there indirectly:
      SUBJECT   BINDING               ROLE                   WAY                              CLUSTERS
      User ci   RoleBinding shop/ci   ClusterRole deployer   run pods in shop that mount it   hub, all 2 clusters

    Not assessable:
      Authorizers other than RBAC (Node, webhooks, a cloud's IAM), and admission that refuses a request.
      The members of a group, since the identity provider has them.
      Ways of several steps, such as from a pod to its node, or from a workload on the hub to a cluster.
    ");
}

#[test]
fn role_binding_grants_only_in_its_namespace() {
    let objects = [role("r", &["get secrets"]), binding("shop/b", "ClusterRole r", "User ann")];
    assert_eq!(rows(&objects, &read_db(), "allowed"), ["User ann: ClusterRole r"]);
    for namespace in ["bank", ""] {
        assert!(
            rows(&objects, &Request::new("get", "secrets", namespace, "db"), "allowed").is_empty()
        );
    }
}

#[test]
fn question_for_all_namespaces_also_lists_role_bindings() {
    let objects = [role("r", &["get secrets"]), binding("shop/b", "ClusterRole r", "User ann")];
    let request = Request { all_namespaces: true, ..Request::new("get", "secrets", "", "") };
    assert!(rows(&objects, &request, "allowed").is_empty());
    assert_eq!(rows(&objects, &request, "namespaced"), ["User ann: ClusterRole r"]);
}

#[test]
fn namespace_is_an_object_within_itself() {
    let objects =
        [role("r", &["delete namespaces"]), binding("shop/b", "ClusterRole r", "User ann")];
    let allowed =
        |name| rows(&objects, &Request::new("delete", "namespaces", "", name), "allowed").len();
    assert_eq!([allowed("shop"), allowed("bank")], [1, 0]);
}

#[test]
fn aggregation_follows_chains_and_ends_in_circles() {
    let aggregate = |name, part| {
        let mut role = labelled(role(name, &[]), "is", name);
        role["aggregationRule"] = json!({"clusterRoleSelectors": [{"matchExpressions":
            [{"key": "is", "operator": "In", "values": [part, "a"]}]}]});
        role
    };
    let leaf = labelled(role("c", &["get secrets"]), "is", "c");
    let objects =
        [aggregate("a", "b"), aggregate("b", "c"), leaf, binding("x", "ClusterRole a", "User ann")];
    assert_eq!(rows(&objects, &read_db(), "allowed"), ["User ann: ClusterRole a"]);
}

#[test]
fn rights_for_some_names_are_listed_apart() {
    let objects = [role("r", &["get secrets db tls"]), binding("b", "ClusterRole r", "User ann")];
    let any = Request::new("get", "secrets", "shop", "");
    assert!(rows(&objects, &any, "allowed").is_empty());
    assert_eq!(rows(&objects, &any, "named"), ["User ann: db, tls"]);
}

/// Gives eve one rule, in a cluster where ann and the ServiceAccount `ops/backup` read Secrets.
#[track_caller]
fn check_way(key: &str, rule: &str, way: Option<&str>) {
    let objects = [
        role("reader", &["get secrets"]),
        binding("ann", "ClusterRole reader", "User ann"),
        binding("backup", "ClusterRole reader", "User system:serviceaccount:ops:backup"),
        binding("jobs", "ClusterRole reader", "Group system:serviceaccounts:jobs"),
        role("other", &["get nodes"]),
        role("eve", &[rule]),
        binding(key, "ClusterRole eve", "User eve"),
    ];
    assert_eq!(
        rows(&objects, &read_db(), "indirect"),
        Vec::from_iter(way.map(|it| format!("User eve: {it}")))
    );
}

#[test]
fn secret_is_revealed_by_other_verbs_and_by_pods() {
    check_way("shop/b", "list secrets", Some("list returns the content"));
    check_way("shop/b", "watch secrets db", Some("watch returns the content"));
    check_way("shop/b", "watch secrets tls", None);
    check_way("shop/b", "create cronjobs.batch", Some("run pods in shop that mount it"));
    check_way("shop/b", "create pods/exec", Some("exec into or change pods in shop that mount it"));
    check_way("bank/b", "create pods", None);
    check_way("b", "get nodes/proxy", Some("exec through the kubelet (nodes/proxy)"));
    check_way("shop/b", "get nodes/proxy", None);
}

#[test]
fn identity_of_an_allowed_subject_is_an_indirect_way() {
    check_way("ops/b", "create pods", Some("run pods in ops with an allowed ServiceAccount"));
    check_way("jobs/b", "create pods", Some("run pods in jobs with an allowed ServiceAccount"));
    check_way(
        "ops/b",
        "create serviceaccounts/token backup",
        Some("create a token for ServiceAccount ops/backup"),
    );
    check_way("ops/b", "create serviceaccounts/token other", None);
    check_way("b", "impersonate users ann", Some("impersonate User ann"));
    check_way("b", "impersonate users bob", None);
    check_way("b", "impersonate groups system:masters", Some("impersonate Group system:masters"));
}

#[test]
fn right_for_one_workload_or_pod_is_a_way() {
    check_way("shop/b", "patch deployments.apps web", Some("run pods in shop that mount it"));
    check_way("shop/b", "create deployments.apps web", None);
    let way = "exec into or change pods in shop that mount it";
    check_way("shop/b", "create pods/exec web-0", Some(way));
}

#[test]
fn stored_tokens_certificates_and_webhooks_are_ways() {
    check_way("ops/b", "list secrets", Some("read Secrets in ops, which may hold a token"));
    check_way("bank/b", "list secrets", None);
    let webhooks = "patch mutatingwebhookconfigurations.admissionregistration.k8s.io";
    check_way("b", webhooks, Some("change admission webhooks"));
    let approval = "update *.certificates.k8s.io";
    check_way("b", approval, Some("approve a certificate of an allowed user"));
}

#[test]
fn bind_counts_only_for_a_role_with_the_right() {
    let roles = "clusterroles.rbac.authorization.k8s.io";
    check_way("shop/b", &format!("bind {roles} reader"), Some("bind ClusterRole reader"));
    check_way("shop/b", &format!("bind {roles} other"), None);
    check_way("b", &format!("escalate {roles}"), Some("add the right to a role (escalate)"));
    check_way("shop/b", &format!("escalate {roles}"), None);
}

#[test]
fn unreadable_cluster_is_a_gap_and_has_no_rows() {
    let mut snapshot = fixture::cluster(&yaml(&[role("r", &[])]));
    let unread = Unread { reason: "It is offline.".into(), fix: "Start it.".into() };
    snapshot.clusters[0].unread.insert(kinds::ROLE, unread);
    let json = who_can(&snapshot, &read_db()).json();
    assert_eq!(json["allowed"][0]["clusters"], json!(["_hub"]));
    assert_eq!(
        json["notAssessable"],
        json!([{"clusters": ["eu-1"], "reason": "It is offline.", "fix": "Start it.",
            "cure": "Start it."}])
    );
}

#[test]
fn clusters_that_the_caller_cannot_list_are_a_gap() {
    let objects = yaml(&[role("r", &[])]);
    let mut snapshot = fixture::fleet(&[("eu-1", &objects), ("us-1", &objects)]);
    snapshot.unlisted = Some(Unread { reason: "They are hidden.".into(), fix: "Ask.".into() });
    let text = who_can(&snapshot, &read_db()).text();
    assert!(text.contains("hub, eu-1, us-1"), "{text}");
    assert!(text.contains("other clusters: They are hidden. Ask."), "{text}");
}

#[test]
fn name_of_a_subject_cannot_control_the_terminal() {
    let objects =
        [role("r", &["get secrets"]), binding("b", "ClusterRole r", "User a\u{1b}[2J\nb")];
    let text = who_can(&fixture::cluster(&yaml(&objects)), &read_db()).text();
    assert!(text.contains(r"User a\u{1b}[2J\nb"), "{text}");
}

fn fired(snapshot: &Snapshot) -> Vec<&'static str> {
    let has_finding =
        |rule: &&Rule| fixture::findings(rule, snapshot).iter().any(|it| !it.not_assessable);
    RULES.iter().filter(has_finding).map(|it| it.id).collect()
}

#[track_caller]
fn check(key: &str, rule: &str, subject: &str, rules: &[&str]) {
    let objects = [builtin(role("r", &[rule])), binding(key, "ClusterRole r", subject)];
    assert_eq!(fired(&fixture::cluster(&yaml(&objects))), rules);
}

#[test]
fn binding_gets_the_finding_of_its_worst_risk() {
    check("b", "* *.*", "User ann", &["rbac-cluster-admin"]);
    check("b", "impersonate groups", "User ann", &["rbac-escalation"]);
    check("b", "get *.*", "User ann", &["rbac-escalation"]);
    check("b", "list secrets", "User ann", &["rbac-secrets"]);
    check("b", "create pods/exec", "User ann", &["rbac-pods"]);
    check("kube-system/b", "create daemonsets.apps", "User ann", &["rbac-pods"]);
    check("kube-system/b", "get nodes/proxy", "User ann", &[]);
    check("b", "get secrets tls", "User ann", &[]);
    check("b", "list pods", "User ann", &[]);
}

#[test]
fn resource_names_do_not_hide_a_way_to_every_right() {
    let roles = "clusterroles.rbac.authorization.k8s.io";
    check("b", "impersonate groups system:masters", "User ann", &["rbac-escalation"]);
    check("b", "impersonate groups interns", "User ann", &[]);
    check("b", &format!("bind {roles} cluster-admin"), "User ann", &["rbac-escalation"]);
    check("b", &format!("bind {roles} view"), "User ann", &[]);
    check("b", &format!("escalate {roles} r"), "User ann", &["rbac-escalation"]);
    check("kube-system/b", "patch deployments.apps coredns", "User ann", &["rbac-pods"]);
}

#[test]
fn rights_in_one_namespace_are_a_finding_only_for_everyone() {
    check("shop/b", "* *.*", "Group shop-team", &[]);
    let objects = [
        role("r", &["get secrets"]),
        binding("shop/b", "ClusterRole r", "Group system:authenticated"),
    ];
    let findings = fixture::findings(&rules::SECRETS, &fixture::cluster(&yaml(&objects)));
    assert_eq!(
        findings[0].message,
        "ClusterRole r lets Group system:authenticated read all Secrets in shop."
    );
    assert_eq!(findings[0].severity, Some(Severity::Error));
}

#[test]
fn anonymous_requests_may_read_only_public_data() {
    check("b", "get /version", "Group system:unauthenticated", &[]);
    check("kube-public/b", "get configmaps cluster-info", "User system:anonymous", &[]);
    check("b", "get /metrics", "Group system:unauthenticated", &["rbac-anonymous"]);
    check("b", "* *.*", "User system:anonymous", &["rbac-anonymous"]);
}

#[test]
fn default_bindings_are_silent_until_somebody_adds_a_subject() {
    let fired = |binding: Value| {
        fired(&fixture::cluster(&yaml(&[builtin(role("all", &["* *.*"])), binding])))
    };
    let all = |name, subject| binding(name, "ClusterRole all", subject);
    assert!(fired(builtin(all("cluster-admin", "Group system:masters"))).is_empty());
    assert!(fired(builtin(all("gc", "ServiceAccount kube-system/gc"))).is_empty());
    assert!(fired(all("kogge", "ServiceAccount kogge-system/kogge")).is_empty());
    assert!(fired(all("fleet-admins", "Group kogge:cluster-admins")).is_empty());
    for added in [
        "User ann",
        "Group system:authenticated",
        "Group system:serviceaccounts:shop",
        "ServiceAccount shop/web",
        "ServiceAccount kube-system/default",
        "Group system:nodes",
    ] {
        assert_eq!(fired(builtin(all("cluster-admin", added))), ["rbac-cluster-admin"], "{added}");
    }
}

#[test]
fn manifests_of_the_agent_are_silent() {
    let snapshot = fixture::manifests(include_str!("../../../../../deploy/manifests/agent.yaml"));
    assert_eq!(snapshot.clusters[0].all(kinds::CLUSTER_ROLE_BINDING).len(), 2);
    assert!(fired(&snapshot).is_empty());
}

#[test]
fn manifests_may_bind_roles_that_only_the_cluster_has() {
    let bound = |role| fixture::manifests(&yaml(&[binding("b", role, "User ann")]));
    assert_eq!(fired(&bound("ClusterRole cluster-admin")), ["rbac-cluster-admin"]);
    assert!(fixture::findings(&rules::ADMIN, &bound("ClusterRole view")).is_empty());
    assert!(fixture::findings(&rules::ADMIN, &bound("ClusterRole own"))[0].not_assessable);
}

#[test]
fn wildcards_and_missing_roles_are_reported() {
    let objects = [role("shop/r", &["* configmaps"]), binding("shop/b", "Role gone", "User ann")];
    let snapshot = fixture::cluster(&yaml(&objects));
    assert_eq!(fixture::messages(&rules::WILDCARD, &snapshot), ["Role shop/r: It has * in verbs."]);
    assert_eq!(
        fixture::messages(&rules::MISSING_ROLE, &snapshot),
        ["RoleBinding shop/b: Role gone does not exist."]
    );
}
