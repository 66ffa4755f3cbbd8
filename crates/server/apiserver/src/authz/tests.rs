use http::Method;
use serde_json::{Value, json};

use super::{
    Authorizer, EscalationCheck, Rbac, bootstrap, escalation::RoleWrite, forbidden, reviews,
    with_selected_name,
};
use crate::{request::RequestInfo, user::User};

/// Parses `verb group/resource[/sub][:name]`, optionally with `@namespace`, or `verb /path`.
fn parse_request(text: &str) -> RequestInfo {
    let (verb, rest) = text.split_once(' ').unwrap();
    if rest.starts_with('/') {
        return RequestInfo { verb: verb.into(), path: rest.into(), ..RequestInfo::default() };
    }
    let (rest, namespace) = rest.split_once('@').map_or((rest, None), |(a, b)| (a, Some(b)));
    let (rest, name) = rest.split_once(':').map_or((rest, None), |(a, b)| (a, Some(b)));
    let (group, rest) = rest.split_once('/').unwrap();
    let (resource, sub) = rest.split_once('/').unwrap_or((rest, ""));
    RequestInfo {
        is_resource: true,
        verb: verb.into(),
        group: if group == "core" { String::new() } else { group.into() },
        resource: resource.into(),
        subresource: sub.into(),
        namespace: namespace.map(Into::into),
        name: name.map(Into::into),
        ..RequestInfo::default()
    }
}

fn role(name: &str, rules: &Value) -> Value {
    json!({"kind": "ClusterRole", "metadata": {"name": name}, "rules": rules})
}

fn bind(namespace: &str, name: &str, role: &str, subjects: &Value) -> Value {
    let kind = if namespace.is_empty() { "ClusterRoleBinding" } else { "RoleBinding" };
    let mut object = json!({
        "kind": kind, "metadata": {"name": name}, "subjects": subjects,
        "roleRef": {"kind": "ClusterRole", "name": role},
    });
    if !namespace.is_empty() {
        object["metadata"]["namespace"] = namespace.into();
    }
    object
}

fn user(name: &str) -> User {
    User::new(name, [])
}

fn is_user(name: &str) -> Value {
    json!([{"kind": "User", "name": name}])
}

#[track_caller]
fn check_rule(rule: &Value, allowed: &[&str], denied: &[&str]) {
    let rbac = Rbac::default();
    rbac.upsert(&role("r", &json!([rule])));
    rbac.upsert(&bind("", "b", "r", &is_user("ann")));
    for text in allowed {
        assert!(
            rbac.authorize(&user("ann"), &parse_request(text)).allowed,
            "{rule} does not allow {text}"
        );
        assert!(
            !rbac.authorize(&user("bob"), &parse_request(text)).allowed,
            "{text} is allowed to bob"
        );
    }
    for text in denied {
        assert!(
            !rbac.authorize(&user("ann"), &parse_request(text)).allowed,
            "{rule} allows {text}"
        );
    }
}

#[test]
fn rules_match_verbs_groups_resources_and_names() {
    check_rule(
        &json!({"verbs": ["get"], "apiGroups": [""], "resources": ["pods"]}),
        &["get core/pods", "get core/pods:a@ns"],
        &["list core/pods", "get apps/pods", "get core/pods/log", "get core/podsx", "get /api"],
    );
    check_rule(
        &json!({"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}),
        &["fly core/pods", "get apps/deployments/scale"],
        &["get /metrics"],
    );
    check_rule(
        &json!({"verbs": ["get"], "apiGroups": ["*"], "resources": ["*/scale", "pods/log"]}),
        &["get apps/deployments/scale", "get core/pods/log"],
        &["get apps/deployments", "get apps/deployments/status", "get core/pods"],
    );
    check_rule(
        &json!({"verbs": ["get", "list"], "apiGroups": [""], "resources": ["pods"], "resourceNames": ["a"]}),
        &["get core/pods:a"],
        &["get core/pods:b", "list core/pods"],
    );
    check_rule(
        &json!({"verbs": ["get"], "nonResourceURLs": ["/healthz", "/logs/*"]}),
        &["get /healthz", "get /logs/a/b"],
        &["post /healthz", "get /healthz/x", "get /logs", "get core/pods"],
    );
    check_rule(
        &json!({"verbs": ["get"], "nonResourceURLs": ["*"]}),
        &["get /", "get /anything/at/all"],
        &["get core/pods"],
    );
}

#[test]
fn bindings_grant_rights_in_their_namespace() {
    let rbac = Rbac::default();
    rbac.upsert(&role("r", &json!([{"verbs": ["get"], "apiGroups": [""], "resources": ["pods"]}])));
    rbac.upsert(&bind(
        "ns",
        "b",
        "r",
        &json!([
            {"kind": "Group", "name": "dev"},
            {"kind": "ServiceAccount", "name": "sa", "namespace": "other"},
        ]),
    ));
    let may = |subject: &User, what: &str| rbac.authorize(subject, &parse_request(what)).allowed;
    let dev = User::new("ann", ["dev".to_owned()]);
    assert!(may(&dev, "get core/pods@ns"));
    assert!(!may(&dev, "get core/pods@elsewhere"));
    assert!(!may(&dev, "get core/pods"));
    assert!(may(&user("system:serviceaccount:other:sa"), "get core/pods@ns"));
    assert!(!may(&user("system:serviceaccount:ns:sa"), "get core/pods@ns"));
    assert!(may(&User::system("root"), "get core/pods@elsewhere"));
    let decision = rbac.authorize(&dev, &parse_request("get core/pods@ns"));
    let want = r#"RBAC: allowed by RoleBinding "b/ns" of ClusterRole "r" to Group "dev""#;
    assert_eq!(decision.reason, want);

    rbac.remove("RoleBinding", "ns", "b");
    assert!(!may(&dev, "get core/pods@ns"));
}

#[test]
fn namespaced_role_is_in_the_namespace_of_the_binding() {
    let rbac = Rbac::default();
    let rules = json!([{"verbs": ["get"], "apiGroups": [""], "resources": ["pods"]}]);
    rbac.upsert(
        &json!({"kind": "Role", "metadata": {"name": "r", "namespace": "a"}, "rules": rules}),
    );
    for namespace in ["a", "b"] {
        let mut binding = bind(namespace, "x", "r", &is_user("ann"));
        binding["roleRef"]["kind"] = "Role".into();
        rbac.upsert(&binding);
    }
    assert!(rbac.authorize(&user("ann"), &parse_request("get core/pods@a")).allowed);
    let denied = rbac.authorize(&user("ann"), &parse_request("get core/pods@b"));
    assert_eq!(denied.reason, r#"RBAC: role.rbac.authorization.k8s.io "r" not found"#);
}

#[test]
fn changed_binding_loses_its_old_subjects() {
    let rbac = Rbac::default();
    rbac.upsert(&role("r", &json!([{"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}])));
    rbac.upsert(&bind("", "b", "r", &is_user("ann")));
    rbac.upsert(&bind("", "b", "r", &is_user("bob")));
    assert!(!rbac.authorize(&user("ann"), &parse_request("get core/pods")).allowed);
    assert!(rbac.authorize(&user("bob"), &parse_request("get core/pods")).allowed);
    rbac.remove("ClusterRole", "", "r");
    assert!(!rbac.authorize(&user("bob"), &parse_request("get core/pods")).allowed);
}

fn bootstrapped() -> Rbac {
    let rbac = Rbac::default();
    for it in bootstrap::objects() {
        rbac.upsert(&it);
    }
    rbac
}

#[test]
fn default_roles_are_aggregated() {
    let rbac = bootstrapped();
    for (name, role) in [("ada", "admin"), ("eve", "edit"), ("vic", "view")] {
        rbac.upsert(&bind("ns", name, role, &is_user(name)));
    }
    let may =
        |subject: &str, what: &str| rbac.authorize(&user(subject), &parse_request(what)).allowed;
    for (what, subject) in [
        ("get core/pods@ns", "ada eve vic"),
        ("get core/pods/log@ns", "ada eve vic"),
        ("get core/secrets@ns", "ada eve"),
        ("patch apps/deployments/scale@ns", "ada eve"),
        ("create rbac.authorization.k8s.io/roles@ns", "ada"),
        ("delete core/nodes", ""),
        ("create core/pods@elsewhere", ""),
    ] {
        for name in ["ada", "eve", "vic"] {
            assert_eq!(may(name, what), subject.contains(name), "{name} {what}");
        }
    }
    let extra = json!({
        "kind": "ClusterRole",
        "metadata": {"name": "mine", "labels": {"rbac.authorization.k8s.io/aggregate-to-view": "true"}},
        "rules": [{"verbs": ["get"], "apiGroups": ["kogge.dev"], "resources": ["widgets"]}],
    });
    rbac.upsert(&extra);
    assert!(may("ada", "get kogge.dev/widgets@ns"));
    rbac.remove("ClusterRole", "", "mine");
    assert!(!may("vic", "get kogge.dev/widgets@ns"));
}

#[test]
fn authenticated_users_may_use_discovery_and_self_reviews() {
    let rbac = bootstrapped();
    for what in
        ["get /apis", "get /openapi/v3", "create authorization.k8s.io/selfsubjectaccessreviews"]
    {
        assert!(rbac.authorize(&user("ann"), &parse_request(what)).allowed, "{what}");
        assert!(!rbac.authorize(&User::anonymous(), &parse_request(what)).allowed, "{what}");
    }
    assert!(rbac.authorize(&User::anonymous(), &parse_request("get /version")).allowed);
    assert!(!rbac.authorize(&user("ann"), &parse_request("get /metrics")).allowed);
}

fn role_write<'a>(
    user: &'a User,
    resource: &'a str,
    object: &'a Value,
    old: &'a Value,
) -> RoleWrite<'a> {
    let namespace = object["metadata"]["namespace"].as_str().unwrap_or_default();
    let name = object["metadata"]["name"].as_str().unwrap_or_default();
    RoleWrite { user, resource, namespace, name, object, old }
}

#[test]
fn users_cannot_grant_rights_that_they_lack() {
    let rbac = bootstrapped();
    rbac.upsert(&bind("ns", "ada", "admin", &is_user("ada")));
    let check = EscalationCheck { rbac: rbac.clone() };
    let ada = user("ada");
    let role = |rules: Value| json!({"metadata": {"name": "r", "namespace": "ns"}, "rules": rules});
    let pods = role(
        json!([{"verbs": ["get", "list"], "apiGroups": [""], "resources": ["pods", "pods/log"]}]),
    );
    assert_eq!(check.check(&role_write(&ada, "roles", &pods, &Value::Null)), Ok(()));
    let nodes =
        role(json!([{"verbs": ["get"], "apiGroups": ["", "apps"], "resources": ["nodes"]}]));
    let refused = check.check(&role_write(&ada, "roles", &nodes, &pods)).unwrap_err();
    insta::assert_snapshot!(refused.message, @r#"
    roles.rbac.authorization.k8s.io "r" is forbidden: user "ada" (groups=["system:authenticated"]) is attempting to grant RBAC permissions not currently held:
    {APIGroups:[""], Resources:["nodes"], Verbs:["get"]}
    {APIGroups:["apps"], Resources:["nodes"], Verbs:["get"]}
    "#);
    assert_eq!(check.check(&role_write(&ada, "roles", &nodes, &nodes)), Ok(()));
    assert_eq!(check.check(&role_write(&User::system("root"), "roles", &nodes, &pods)), Ok(()));

    let edit = bind("ns", "b", "edit", &is_user("bob"));
    assert_eq!(check.check(&role_write(&ada, "rolebindings", &edit, &Value::Null)), Ok(()));
    let root = bind("ns", "b", "cluster-admin", &is_user("bob"));
    let refused = check.check(&role_write(&ada, "rolebindings", &root, &edit));
    assert_eq!(refused.unwrap_err().code, 403);
    let missing = bind("ns", "b", "none", &is_user("bob"));
    let refused = check.check(&role_write(&ada, "rolebindings", &missing, &Value::Null));
    assert_eq!(refused.unwrap_err().code, 404);

    let words = json!([{"verbs": ["bind", "escalate"], "apiGroups": ["rbac.authorization.k8s.io"], "resources": ["clusterroles", "roles"]}]);
    rbac.upsert(&json!({"kind": "ClusterRole", "metadata": {"name": "words"}, "rules": words}));
    rbac.upsert(&bind("ns", "words", "words", &is_user("ada")));
    assert_eq!(check.check(&role_write(&ada, "rolebindings", &root, &edit)), Ok(()));
    assert_eq!(check.check(&role_write(&ada, "roles", &nodes, &pods)), Ok(()));
}

#[test]
fn aggregating_role_needs_all_rights() {
    let rbac = bootstrapped();
    rbac.upsert(&bind("", "ada", "admin", &is_user("ada")));
    let check = EscalationCheck { rbac: rbac.clone() };
    let ada = user("ada");
    let role =
        json!({"metadata": {"name": "r"}, "aggregationRule": {"clusterRoleSelectors": [{}]}});
    assert_eq!(
        check.check(&role_write(&ada, "clusterroles", &role, &Value::Null)).unwrap_err().code,
        403
    );
    rbac.upsert(&bind("", "root", "cluster-admin", &is_user("ada")));
    assert_eq!(check.check(&role_write(&ada, "clusterroles", &role, &Value::Null)), Ok(()));
}

#[test]
fn forbidden_errors_match_kubernetes() {
    let words = |text: &str| forbidden(&user("ann"), &parse_request(text), "").message;
    insta::assert_snapshot!(words("list apps/deployments@ns"), @r#"deployments.apps is forbidden: User "ann" cannot list resource "deployments" in API group "apps" in the namespace "ns""#);
    insta::assert_snapshot!(words("get core/pods/log:a"), @r#"pods "a" is forbidden: User "ann" cannot get resource "pods/log" in API group "" at the cluster scope"#);
    insta::assert_snapshot!(words("get /metrics"), @r#"forbidden: User "ann" cannot get path "/metrics""#);
}

fn ask(subject: &User, kind: &str, spec: &Value) -> Result<Value, u16> {
    let rbac = bootstrapped();
    rbac.upsert(&bind("ns", "vic", "view", &is_user("vic")));
    let review = json!({"kind": kind, "spec": spec});
    let answer = reviews::answer(&rbac, subject, kind, Some("ns"), review);
    answer.map(|it| it["status"].clone()).map_err(|it| it.code)
}

#[test]
fn access_reviews_cover_oneself_and_others() {
    let vic = user("vic");
    let pods = |verb: &str| json!({"resourceAttributes": {"verb": verb, "resource": "pods", "namespace": "ns"}});
    let yes = ask(&vic, "SelfSubjectAccessReview", &pods("list")).unwrap();
    assert_eq!(yes["allowed"], true);
    assert_eq!(
        ask(&vic, "SelfSubjectAccessReview", &pods("delete")),
        Ok(json!({"allowed": false}))
    );
    let path = json!({"nonResourceAttributes": {"verb": "get", "path": "/version"}});
    assert_eq!(ask(&vic, "SelfSubjectAccessReview", &path).unwrap()["allowed"], true);
    assert_eq!(ask(&vic, "SelfSubjectAccessReview", &json!({})), Err(422));

    let mut about_vic = pods("list");
    about_vic["user"] = "vic".into();
    assert_eq!(ask(&user("ann"), "SubjectAccessReview", &about_vic).unwrap()["allowed"], true);
    assert_eq!(ask(&user("ann"), "LocalSubjectAccessReview", &about_vic).unwrap()["allowed"], true);
    about_vic["resourceAttributes"]["namespace"] = "other".into();
    assert_eq!(ask(&user("ann"), "LocalSubjectAccessReview", &about_vic), Err(422));
    assert_eq!(ask(&user("ann"), "SubjectAccessReview", &pods("list")), Err(422));
    assert_eq!(ask(&vic, "Pod", &json!({})), Err(404));
}

#[test]
fn self_reviews_return_rules_and_identity() {
    let rules = ask(&user("ann"), "SelfSubjectRulesReview", &json!({"namespace": "ns"})).unwrap();
    assert_eq!(rules["incomplete"], false);
    let about_self = json!({"verbs": ["create"], "apiGroups": ["authentication.k8s.io"], "resources": ["selfsubjectreviews"]});
    assert!(rules["resourceRules"].as_array().unwrap().contains(&about_self));
    assert!(
        rules["nonResourceRules"]
            .as_array()
            .unwrap()
            .iter()
            .all(|it| it["verbs"] == json!(["get"]))
    );
    assert_eq!(
        ask(&user("ann"), "SelfSubjectReview", &Value::Null),
        Ok(json!({"userInfo": {"username": "ann", "groups": ["system:authenticated"]}}))
    );
}

#[test]
fn list_of_one_name_needs_rights_for_that_name() {
    let check = |path: &str, query: &str, want: Option<&str>| {
        let info = RequestInfo::parse(&Method::GET, path, query.contains("watch"));
        assert_eq!(with_selected_name(&info, query).name.as_deref(), want, "{path}?{query}");
    };
    let secrets = "/api/v1/namespaces/shop/secrets";
    check(secrets, "fieldSelector=metadata.name%3Ddb", Some("db"));
    check(secrets, "watch=true&fieldSelector=metadata.name%3D%3Ddb%2Ctype%3DOpaque", Some("db"));
    check(secrets, "fieldSelector=metadata.name%21%3Ddb", None);
    check(secrets, "fieldSelector=metadata.name%3D", None);
    check(secrets, "fieldSelector=metadata.name%3Ddb&fieldSelector=", None);
    check(secrets, "", None);
    check("/api/v1/namespaces/shop/secrets/web", "fieldSelector=metadata.name%3Ddb", Some("web"));
}
