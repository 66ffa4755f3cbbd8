//! Checks that callers cannot exceed their rights, and that bodies are read after authorization.

use std::{
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    task::{Context, Poll},
};

use bytes::Bytes;
use http::{Request, Version};
use http_body::{Body, Frame};
use kogge_apiserver::User;
use serde_json::{Value, json};

use crate::common::{Answer, TestServer};

const MAPS: &str = "/api/v1/namespaces/default/configmaps";
const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1";
const TO_VIEW: &str = "rbac.authorization.k8s.io/aggregate-to-view";

/// A body that records whether it was read.
struct Watched(Arc<AtomicBool>);

impl Body for Watched {
    type Data = Bytes;
    type Error = std::convert::Infallible;

    fn poll_frame(
        self: Pin<&mut Self>,
        _cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        self.0.store(true, Relaxed);
        Poll::Ready(None)
    }
}

#[track_caller]
fn check_error(answer: &Answer, code: u16, text: &str) {
    let message = answer.body["message"].as_str().unwrap_or_default();
    assert!(answer.code == code && message.contains(text), "{}: {message}", answer.code);
}

/// Binds `user` to a ClusterRole with these rules in all namespaces.
async fn grant(admin: &TestServer, user: &str, rules: Value) -> TestServer {
    let role = json!({"metadata": {"name": user}, "rules": rules});
    assert_eq!(admin.post(&format!("{RBAC}/clusterroles"), &role).await.code, 201);
    let binding = json!({
        "metadata": {"name": user}, "subjects": [{"kind": "User", "name": user}],
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": user},
    });
    let made = admin.post(&format!("{RBAC}/clusterrolebindings"), &binding).await;
    assert_eq!(made.code, 201, "{}", made.body);
    admin.as_user(User::new(user, []))
}

async fn check_body(server: &TestServer, user: User, path: &str, code: u16, is_read: bool) {
    let read = Arc::new(AtomicBool::new(false));
    // Over HTTP/1.1, the server would read the body to discard it.
    let request = Request::post(path).version(Version::HTTP_2).body(Watched(read.clone()));
    let answer = server.server.handle(Arc::new(user), request.unwrap()).await;
    assert_eq!((answer.status().as_u16(), read.load(Relaxed)), (code, is_read), "{path}");
}

#[tokio::test]
async fn body_is_read_after_authorization() {
    let server = TestServer::start().await;
    check_body(&server, User::anonymous(), MAPS, 403, false).await;
    check_body(&server, User::anonymous(), "/version", 403, false).await;
    check_body(&server, User::system("root"), "/api/v1/nothings", 404, false).await;
    check_body(&server, User::system("root"), MAPS, 400, true).await;
}

async fn apply(server: &TestServer, path: &str, object: &Value) -> Answer {
    let path = format!("{path}?fieldManager=test");
    server.ask("PATCH", &path, "application/apply-patch+yaml", object.to_string()).await
}

#[tokio::test]
async fn server_side_apply_needs_the_right_to_create() {
    let admin = TestServer::start().await;
    let rule =
        |verbs: &[&str]| json!([{"verbs": verbs, "apiGroups": [""], "resources": ["configmaps"]}]);
    let patcher = grant(&admin, "patcher", rule(&["patch"])).await;
    let creator = grant(&admin, "creator", rule(&["patch", "create"])).await;
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"a": "b"}});
    let path = format!("{MAPS}/a");
    let refused = apply(&patcher, &path, &map).await;
    let words = r#"configmaps "a" is forbidden: User "patcher" cannot create resource "configmaps" in API group "" in the namespace "default""#;
    check_error(&refused, 403, words);
    assert_eq!(admin.get(&path).await.code, 404);
    assert_eq!(apply(&creator, &path, &map).await.code, 201);
    assert_eq!(apply(&patcher, &path, &map).await.code, 200);
}

/// Rules that only allow changes of ClusterRoles and their bindings.
fn patch_roles() -> Value {
    json!([{"verbs": ["patch"], "apiGroups": ["rbac.authorization.k8s.io"],
        "resources": ["clusterroles", "clusterrolebindings"]}])
}

#[tokio::test]
async fn aggregation_label_needs_the_rights_of_the_role() {
    let admin = TestServer::start().await;
    let writer = grant(&admin, "writer", patch_roles()).await;
    let role = |name: &str| format!("{RBAC}/clusterroles/{name}");
    let label = json!({"metadata": {"labels": {TO_VIEW: "true"}}});
    let held = "is attempting to grant RBAC permissions not currently held";
    check_error(&writer.merge(&role("cluster-admin"), &label).await, 403, held);
    // A role that aggregates others has all their future rights.
    let aggregates = "must have cluster-admin privileges to use the aggregationRule";
    check_error(&writer.merge(&role("edit"), &label).await, 403, aggregates);
    check_error(
        &writer.merge(&role("edit"), &json!({"aggregationRule": null})).await,
        403,
        aggregates,
    );
    assert_eq!(writer.merge(&role("writer"), &label).await.code, 200, "it holds these rules");
    let binding = format!("{RBAC}/clusterrolebindings/cluster-admin");
    let annotation = json!({"metadata": {"annotations": {"a": "b"}}});
    check_error(&writer.merge(&binding, &annotation).await, 403, held);
}

#[tokio::test]
async fn garbage_collection_fields_need_no_rights_of_the_role() {
    let admin = TestServer::start().await;
    let writer = grant(&admin, "writer", patch_roles()).await;
    let path = format!("{RBAC}/clusterroles/cluster-admin");
    let owner = json!({"apiVersion": "v1", "kind": "Namespace", "name": "x", "uid": "1"});
    let owned = json!({"metadata": {"finalizers": ["a/b"], "ownerReferences": [owner]}});
    let changed = writer.merge(&path, &owned).await;
    assert_eq!(changed.code, 200, "{}", changed.body);
}
