//! Requests for objects: each verb, subresource and kind of patch, tried out by each caller.
//!
//! Writes are dry runs, so that each one finds the same objects.

use http::Method;
use serde_json::{Value, json};

use super::{
    Compared, Servers,
    callers::{self, Caller},
    server::{Answer, Call},
};

const CALLERS: &str = "reader developer lead auditor guest named wildcards subresources robot account \
                       patches creates deletes updates dangling nobody anonymous";

pub const JSON: &str = "application/json";
pub const MERGE: &str = "application/merge-patch+json";
pub const JSON_PATCH: &str = "application/json-patch+json";
pub const STRATEGIC: &str = "application/strategic-merge-patch+json";
pub const APPLY: &str = "application/apply-patch+yaml";

/// A write that changes nothing.
pub fn dry(method: Method, path: &str, content_type: &str, body: Value) -> Call {
    let more = if content_type == APPLY { "&fieldManager=test&force=true" } else { "" };
    let headers = vec![("content-type".to_owned(), content_type.to_owned())];
    Call { method, path: format!("{path}?dryRun=All{more}"), headers, body }
}

/// An object in team-a.
fn object(kind: &str, name: &str) -> Value {
    let metadata = json!({"name": name, "namespace": "team-a"});
    match kind {
        "Deployment" => json!({"apiVersion": "apps/v1", "kind": kind, "metadata": metadata,
            "spec": {"selector": {"matchLabels": {"app": "web"}}, "template": {
                "metadata": {"labels": {"app": "web"}},
                "spec": {"containers": [{"name": "web", "image": "nginx"}]}}}}),
        _ => json!({"apiVersion": "v1", "kind": kind, "metadata": metadata}),
    }
}

/// Every verb on `web`, which is there, and on `new`, which is not.
fn of_kind(kind: &str, path: &str) -> Vec<Call> {
    let all = format!("{path}/");
    let [web, new] = ["web", "new"].map(|name| (format!("{all}{name}"), object(kind, name)));
    let label = json!({"metadata": {"labels": {"a": "b"}}});
    let operations = json!([{"op": "add", "path": "/metadata/annotations", "value": {"a": "b"}}]);
    let mut calls = vec![
        Call::get(path),
        Call::get(&format!("{path}?fieldSelector=metadata.name=web")),
        Call::get(&format!("{path}?fieldSelector=metadata.name=new")),
        Call::get(&format!("{path}?watch=true&timeoutSeconds=1")),
        Call::get(&format!("{path}?watch=true&timeoutSeconds=1&fieldSelector=metadata.name=web")),
        Call::get(&path.replace("/namespaces/team-a", "")),
        Call::get(&path.replace("team-a", "team-b")),
        dry(Method::POST, path, JSON, new.1.clone()),
        dry(Method::DELETE, path, JSON, Value::Null),
    ];
    for (path, object) in [&web, &new] {
        calls.extend([
            Call::get(path),
            dry(Method::PUT, path, JSON, object.clone()),
            dry(Method::PATCH, path, APPLY, object.clone()),
            dry(Method::PATCH, path, MERGE, label.clone()),
            dry(Method::PATCH, path, STRATEGIC, label.clone()),
            dry(Method::PATCH, path, JSON_PATCH, operations.clone()),
            dry(Method::DELETE, path, JSON, Value::Null),
        ]);
    }
    calls
}

/// `scale` and `status` of a Deployment.
fn of_subresources() -> Vec<Call> {
    let web = "/apis/apps/v1/namespaces/team-a/deployments/web";
    let scale = json!({"apiVersion": "autoscaling/v1", "kind": "Scale",
        "metadata": {"name": "web", "namespace": "team-a"}, "spec": {"replicas": 0}});
    let replicas = json!({"spec": {"replicas": 0}});
    let status = json!({"status": {"observedGeneration": 1}});
    let [scale_path, status_path] = ["scale", "status"].map(|it| format!("{web}/{it}"));
    vec![
        Call::get(&scale_path),
        dry(Method::PUT, &scale_path, JSON, scale),
        dry(Method::PATCH, &scale_path, MERGE, replicas),
        Call::get(&status_path),
        dry(Method::PUT, &status_path, JSON, object("Deployment", "web")),
        dry(Method::PATCH, &status_path, MERGE, status),
        Call::get(&format!("{web}/nothing")),
    ]
}

/// Kinds without a namespace.
fn of_the_cluster() -> Vec<Call> {
    let namespace =
        |name: &str| json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
    let path = "/api/v1/namespaces";
    let label = json!({"metadata": {"labels": {"a": "b"}}});
    vec![
        Call::get(path),
        Call::get("/api/v1/namespaces/team-a"),
        Call::get("/api/v1/namespaces/web"),
        Call::get("/api/v1/nodes"),
        Call::get("/apis/rbac.authorization.k8s.io/v1/clusterroles/view"),
        Call::get("/apis/example.com/v1/widgets"),
        dry(Method::POST, path, JSON, namespace("new")),
        dry(Method::PATCH, "/api/v1/namespaces/team-a", MERGE, label.clone()),
        dry(Method::PATCH, "/api/v1/namespaces/new", APPLY, namespace("new")),
        dry(Method::DELETE, "/api/v1/namespaces/team-a", JSON, Value::Null),
        dry(Method::PATCH, "/api/v1/namespaces/team-a/status", MERGE, label),
    ]
}

/// Each call by each caller, with its text for a failure.
pub fn by(callers: &[Caller], calls: &[Call]) -> Vec<(String, Call)> {
    let mut all = Vec::new();
    for caller in callers {
        for call in calls {
            let kind = call.headers.first().map_or("", |(_, value)| value);
            let kind = kind.trim_start_matches("application/").trim_end_matches("+json");
            let method = &call.method;
            let path = &call.path;
            let what = format!("{} sends {method} {path} {kind} {}", caller.name, call.body);
            all.push((what.trim_end_matches(" null").to_owned(), call.clone().by(caller)));
        }
    }
    all
}

pub fn compare(servers: &Servers) -> Compared {
    let mut calls = of_kind("ConfigMap", "/api/v1/namespaces/team-a/configmaps");
    calls.extend(of_kind("Secret", "/api/v1/namespaces/team-a/secrets"));
    calls.extend(of_kind("Deployment", "/apis/apps/v1/namespaces/team-a/deployments"));
    calls.extend(of_subresources());
    calls.extend(of_the_cluster());
    servers.compare(&by(&callers::named(CALLERS), &calls), Answer::verdict)
}
