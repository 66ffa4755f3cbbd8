//! The limit for the nesting of objects applies to all kinds of writes.

use kogge_store::{Change, Expect, Op};
use serde_json::{Value, json};

use crate::common::{Answer, TestServer};

const CRDS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const TOYS: &str = "/apis/example.com/v1/toys";
const REVISIONS: &str = "/apis/apps/v1/namespaces/default/controllerrevisions";

fn nested(levels: usize) -> Value {
    (1..levels).fold(json!({}), |inner, _| json!({ "a": inner }))
}

fn toy(name: &str, spec: &Value) -> Value {
    json!({"apiVersion": "example.com/v1", "kind": "Toy", "metadata": {"name": name}, "spec": spec})
}

/// A server with the kind Toy. Its `spec` allows any fields.
async fn server() -> TestServer {
    let server = TestServer::start().await;
    let free = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
    let schema = json!({"type": "object", "properties": {"spec": free}});
    let definition = json!({"metadata": {"name": "toys.example.com"}, "spec": {
        "group": "example.com", "scope": "Cluster", "names": {"plural": "toys", "kind": "Toy"},
        "versions": [{"name": "v1", "served": true, "storage": true,
            "schema": {"openAPIV3Schema": schema}}]}});
    assert_eq!(server.post(CRDS, &definition).await.code, 201);
    server
}

#[track_caller]
fn check_error(answer: &Answer, field: &str) {
    let message = answer.body["message"].as_str().unwrap_or_default();
    assert!((400..500).contains(&answer.code), "{} {}", answer.code, message.len());
    for text in [field, "an object may be at most 100 levels deep"] {
        assert!(message.contains(text), "no {text:?} in {message}");
    }
}

#[tokio::test]
async fn every_write_limits_the_nesting() {
    let server = server().await;
    let path = format!("{TOYS}/a");
    assert_eq!(server.post(TOYS, &toy("a", &nested(99))).await.code, 201);
    let live = server.get(&path).await.body;

    check_error(&server.post(TOYS, &toy("b", &nested(100))).await, "spec.a.a");
    check_error(&server.post(TOYS, &toy("b", &nested(125))).await, "spec.a.a");
    check_error(&server.post(TOYS, &toy("b", &nested(126))).await, "spec.a.a");
    let mut changed = live.clone();
    changed["spec"] = nested(100);
    check_error(&server.put(&path, &changed).await, "spec.a.a");
    check_error(&server.merge(&path, &json!({"spec": nested(100)})).await, "spec.a.a");

    let config = toy("c", &nested(100)).to_string();
    let apply = format!("{TOYS}/c?fieldManager=test");
    check_error(
        &server.ask("PATCH", &apply, "application/apply-patch+yaml", config).await,
        "spec.a.a",
    );
    // The YAML parser has a lower limit.
    let yaml = format!("spec: {}1{}", "{a: ".repeat(500), "}".repeat(500));
    let answer = server.ask("PATCH", &apply, "application/apply-patch+yaml", yaml).await;
    assert_eq!(answer.code, 400, "{}", answer.body);
    assert_eq!(server.get(&path).await.body, live);
}

#[tokio::test]
async fn patches_cannot_exceed_the_nesting_limit() {
    let server = server().await;
    let path = format!("{TOYS}/a");
    assert_eq!(server.post(TOYS, &toy("a", &json!({}))).await.code, 201);
    let json_patch = async |steps: Value| {
        server.ask("PATCH", &path, "application/json-patch+json", steps.to_string()).await
    };
    let add = |levels: usize| {
        json!({"op": "add", "value": nested(60),
        "path": format!("/spec{}", "/a".repeat(levels))})
    };
    assert_eq!(json_patch(json!([add(1)])).await.code, 200);
    check_error(&json_patch(json!([add(1), add(60)])).await, "spec.a.a");
    check_error(&json_patch(json!([add(1), add(60), add(119)])).await, "spec.a.a");
    let into = format!("/spec{}", "/a".repeat(60));
    check_error(
        &json_patch(json!([{"op": "copy", "from": "/spec/a", "path": into}])).await,
        "spec.a.a",
    );

    let revision = json!({"metadata": {"name": "a"}, "revision": 1, "data": {}});
    assert_eq!(server.post(REVISIONS, &revision).await.code, 201);
    let patch = json!({"metadata": {"annotations": {"b": "c"}}, "data": nested(100)}).to_string();
    let media = "application/strategic-merge-patch+json";
    check_error(&server.ask("PATCH", &format!("{REVISIONS}/a"), media, patch).await, "data.a.a");
}

/// Stores a Toy without the limit, like older versions.
async fn store(server: &TestServer, name: &str, levels: usize) {
    let spec = format!("{}{}", r#"{"a":"#.repeat(levels) + "1", "}".repeat(levels));
    let object = format!(
        r#"{{"kind":"Toy","apiVersion":"example.com/v1","metadata":{{"name":"{name}","uid":"1","labels":{{"x":"y"}}}},"spec":{spec}}}"#
    );
    let key = format!("/example.com/toys/{name}");
    let op = Op { key: key.into(), expect: Expect::Absent, change: Change::Put(object.into()) };
    server.server.store().txn(vec![op]).await.unwrap();
}

#[tokio::test]
async fn deep_stored_object_can_be_changed_and_deleted() {
    let server = server().await;
    for (name, levels) in [("a", 110), ("b", 5000)] {
        store(&server, name, levels).await;
        let path = format!("{TOYS}/{name}");
        let label = json!({"metadata": {"labels": {"z": "y"}}});
        let changed = server.merge(&path, &label).await;
        assert_eq!(changed.code, 200, "{name}: {}", changed.body["message"]);
        assert_eq!(changed.body["metadata"]["labels"], json!({"x": "y", "z": "y"}));
        assert_eq!(server.delete(&path).await.code, 200);
        assert_eq!(server.get(&path).await.code, 404);
    }
}
