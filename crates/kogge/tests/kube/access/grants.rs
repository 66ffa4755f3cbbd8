//! Writes of roles and bindings that would give away more rights than their writer has.

use http::Method;
use serde_json::{Value, json};

use super::{
    Compared, Servers, callers,
    requests::{APPLY, JSON, JSON_PATCH, MERGE, by, dry},
    server::{Answer, Call},
};

const CALLERS: &str = "lead operator guest grants escalates binds updates patches nobody";

const GROUP: &str = "/apis/rbac.authorization.k8s.io/v1";
const VERSION: &str = "rbac.authorization.k8s.io/v1";

/// Rules that `grants` has, and rules that it does not have.
fn rules() -> [Value; 7] {
    let core = |resource: &str, verb: &str| json!([{"apiGroups": [""], "resources": [resource], "verbs": [verb]}]);
    [
        core("pods", "get"),
        core("secrets", "get"),
        core("pods", "*"),
        json!([]),
        json!([{"apiGroups": ["", "apps"], "resources": ["pods", "nodes"], "verbs": ["get", "list"],
            "resourceNames": ["a", "b"]}]),
        json!([{"apiGroups": [VERSION.trim_end_matches("/v1")], "resources": ["roles"],
            "verbs": ["escalate"]}]),
        json!([{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]},
            {"apiGroups": ["batch"], "resources": ["*"], "verbs": ["list"]}]),
    ]
}

fn role(kind: &str, name: &str, rules: &Value) -> Value {
    let mut metadata = json!({"name": name});
    if kind == "Role" {
        metadata["namespace"] = "team-a".into();
    }
    json!({"apiVersion": VERSION, "kind": kind, "metadata": metadata, "rules": rules})
}

/// New and changed roles, by each way to write.
fn of_roles() -> Vec<Call> {
    let mut calls = Vec::new();
    for (kind, path) in [
        ("Role", format!("{GROUP}/namespaces/team-a/roles")),
        ("ClusterRole", format!("{GROUP}/clusterroles")),
    ] {
        let target = format!("{path}/target");
        let new = format!("{path}/new");
        for rules in rules() {
            let patch = json!([{"op": "replace", "path": "/rules", "value": rules}]);
            calls.extend([
                dry(Method::POST, &path, JSON, role(kind, "new", &rules)),
                dry(Method::PUT, &target, JSON, role(kind, "target", &rules)),
                dry(Method::PUT, &new, JSON, role(kind, "new", &rules)),
                dry(Method::PATCH, &target, APPLY, role(kind, "target", &rules)),
                dry(Method::PATCH, &new, APPLY, role(kind, "new", &rules)),
                dry(Method::PATCH, &target, MERGE, json!({"rules": rules})),
                dry(Method::PATCH, &target, JSON_PATCH, patch),
            ]);
        }
    }
    let urls = json!([{"nonResourceURLs": ["/metrics"], "verbs": ["get"]}]);
    let path = format!("{GROUP}/clusterroles");
    calls.push(dry(Method::POST, &path, JSON, role("ClusterRole", "new", &urls)));
    calls
}

/// Labels and aggregation rules, which change the rules of ClusterRoles as well.
fn of_aggregation() -> Vec<Call> {
    let path = |name: &str| format!("{GROUP}/clusterroles/{name}");
    let label = |key: &str| json!({"metadata": {"labels": {key: "true"}}});
    let to_view = label("rbac.authorization.k8s.io/aggregate-to-view");
    let all = json!({"clusterRoleSelectors": [{"matchLabels": {}}]});
    let changes = [
        ("stronger", to_view.clone()),
        ("cluster-admin", to_view.clone()),
        ("target", to_view),
        ("stronger", label("note")),
        ("stronger", json!({"metadata": {"annotations": {"note": "a"}}})),
        ("stronger", json!({"metadata": {"finalizers": ["example.com/wait"]}})),
        ("stronger", json!({"rules": []})),
        ("target", json!({"aggregationRule": all})),
        ("collecting", json!({"aggregationRule": all})),
        ("collecting", json!({"aggregationRule": null})),
        ("collecting", label("note")),
    ];
    let mut calls: Vec<Call> = changes
        .into_iter()
        .map(|(name, change)| dry(Method::PATCH, &path(name), MERGE, change))
        .collect();
    let mut collecting = role("ClusterRole", "new", &json!([]));
    collecting["aggregationRule"] = all;
    calls.push(dry(Method::POST, &format!("{GROUP}/clusterroles"), JSON, collecting.clone()));
    calls.push(dry(Method::PATCH, &path("new"), APPLY, collecting));
    calls
}

/// New bindings of each role, and changes of a binding.
fn of_bindings() -> Vec<Call> {
    let binding = |kind: &str, name: &str, (role_kind, role): (&str, &str)| {
        let mut metadata = json!({"name": name});
        if kind == "RoleBinding" {
            metadata["namespace"] = "team-a".into();
        }
        let group = VERSION.trim_end_matches("/v1");
        json!({"apiVersion": VERSION, "kind": kind, "metadata": metadata,
            "roleRef": {"apiGroup": group, "kind": role_kind, "name": role},
            "subjects": [{"apiGroup": group, "kind": "User", "name": "somebody"}]})
    };
    let roles =
        ["view", "edit", "admin", "cluster-admin", "target", "stronger", "collecting", "nowhere"];
    let mut refs: Vec<(&str, &str)> = roles.map(|it| ("ClusterRole", it)).into();
    refs.extend([("Role", "target"), ("Role", "nowhere")]);
    let mut calls = Vec::new();
    for (kind, path) in [
        ("RoleBinding", format!("{GROUP}/namespaces/team-a/rolebindings")),
        ("ClusterRoleBinding", format!("{GROUP}/clusterrolebindings")),
    ] {
        for role in &refs {
            let new = format!("{path}/new");
            let object = binding(kind, "new", *role);
            calls.extend([
                dry(Method::POST, &path, JSON, object.clone()),
                dry(Method::PUT, &new, JSON, object.clone()),
                dry(Method::PATCH, &new, APPLY, object),
            ]);
        }
    }
    let target = format!("{GROUP}/namespaces/team-a/rolebindings/target");
    let subjects = json!({"subjects": [{"apiGroup": "rbac.authorization.k8s.io", "kind": "Group",
        "name": "system:authenticated"}]});
    calls.extend([
        dry(Method::PATCH, &target, MERGE, subjects),
        dry(Method::PATCH, &target, MERGE, json!({"metadata": {"labels": {"a": "b"}}})),
        dry(Method::PUT, &target, JSON, binding("RoleBinding", "target", ("ClusterRole", "view"))),
        dry(Method::PUT, &target, JSON, binding("RoleBinding", "target", ("Role", "target"))),
        dry(Method::DELETE, &target, JSON, Value::Null),
    ]);
    calls
}

pub fn compare(servers: &Servers) -> Compared {
    let calls = [of_roles(), of_aggregation(), of_bindings()].concat();
    servers.compare(&by(&callers::named(CALLERS), &calls), Answer::verdict)
}
