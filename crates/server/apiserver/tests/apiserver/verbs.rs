//! Tests each verb like a client.

use serde_json::{Value, json};

use crate::common::{self, TestServer};

const MAPS: &str = "/api/v1/namespaces/default/configmaps";

fn map(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"a": "b"}})
}

#[tokio::test]
async fn objects_are_created_read_and_listed() {
    let server = TestServer::start().await;
    let made = server.post(MAPS, &map("x")).await;
    assert_eq!(made.code, 201, "{}", made.body);
    let meta = &made.body["metadata"];
    assert_eq!((&meta["name"], &meta["namespace"]), (&json!("x"), &json!("default")));
    assert_eq!(meta["creationTimestamp"], "2027-01-15T08:00:00Z");
    assert!(meta["uid"].is_string() && meta["resourceVersion"].is_string());
    assert_eq!(server.get(&format!("{MAPS}/x")).await.body, made.body);
    let list = server.get(MAPS).await.body;
    assert_eq!(list["kind"], "ConfigMapList");
    assert_eq!(list["items"], json!([made.body]));
    assert_eq!(list["metadata"]["resourceVersion"], made.body["metadata"]["resourceVersion"]);
}

#[tokio::test]
async fn invalid_creation_is_refused_with_a_reason() {
    let server = TestServer::start().await;
    server.post(MAPS, &map("x")).await;
    let cases = [
        (MAPS, map("x"), 409, "AlreadyExists", "configmaps \"x\" already exists"),
        (MAPS, map("X y"), 422, "Invalid", "metadata.name: Invalid value: \"X y\""),
        (MAPS, json!({"kind": "ConfigMap"}), 422, "Invalid", "metadata.name: Required value"),
        (
            MAPS,
            json!({"metadata": {"name": "y", "ownerReferences": [{"kind": "x"}]}}),
            422,
            "Invalid",
            "metadata.ownerReferences[0].uid: Required value: must not be empty",
        ),
        (MAPS, json!({"kind": "Secret"}), 400, "BadRequest", "does not match the expected kind"),
        (
            "/api/v1/namespaces/none/configmaps",
            map("x"),
            404,
            "NotFound",
            "namespaces \"none\" not found",
        ),
        ("/api/v1/namespaces/default/nothings", map("x"), 404, "NotFound", "could not find"),
        ("/api/v1/configmaps", map("x"), 405, "MethodNotAllowed", "does not allow"),
        (MAPS, json!([1]), 400, "BadRequest", "not an object"),
    ];
    for (path, body, code, reason, word) in cases {
        let answer = server.post(path, &body).await;
        assert_eq!(answer.code, code, "{path} {body}: {}", answer.body);
        assert_eq!(answer.body["reason"], reason);
        let message = answer.body["message"].as_str().unwrap();
        assert!(message.contains(word), "{message}");
    }
}

#[tokio::test]
async fn generated_name_starts_with_its_prefix() {
    let server = TestServer::start().await;
    let body = json!({"metadata": {"generateName": "job-"}});
    let one = server.post(MAPS, &body).await.body;
    let two = server.post(MAPS, &body).await.body;
    let name = one["metadata"]["name"].as_str().unwrap();
    assert!(name.starts_with("job-") && name.len() == 9, "{name}");
    assert_ne!(one["metadata"]["name"], two["metadata"]["name"]);
}

#[tokio::test]
async fn update_needs_the_newest_revision() {
    let server = TestServer::start().await;
    let mut object = server.post(MAPS, &map("x")).await.body;
    let path = format!("{MAPS}/x");
    object["data"]["a"] = "c".into();
    let stale = object.clone();
    let updated = server.put(&path, &object).await;
    assert_eq!((updated.code, &updated.body["data"]["a"]), (200, &json!("c")));
    let refused = server.put(&path, &stale).await;
    assert_eq!((refused.code, &refused.body["reason"]), (409, &json!("Conflict")));
    // Repeating the update changes nothing and needs no revision.
    let again = server.put(&path, &updated.body).await;
    assert_eq!(again.body, updated.body);
    let missing = server.put(&format!("{MAPS}/y"), &map("y")).await;
    assert_eq!(missing.code, 404);
}

#[tokio::test]
async fn merge_patch_changes_only_its_fields() {
    let server = TestServer::start().await;
    server.post(MAPS, &map("x")).await;
    let patch = json!({"data": {"a": null, "c": "d"}, "metadata": {"labels": {"l": "1"}}});
    let patched = server.merge(&format!("{MAPS}/x"), &patch).await;
    assert_eq!(patched.code, 200, "{}", patched.body);
    assert_eq!(patched.body["data"], json!({"c": "d"}));
    assert_eq!(patched.body["metadata"]["labels"], json!({"l": "1"}));
    let stale = json!({"metadata": {"resourceVersion": "1"}});
    assert_eq!(server.merge(&format!("{MAPS}/x"), &stale).await.code, 409);
    let moved = json!({"metadata": {"name": "y"}});
    assert_eq!(server.merge(&format!("{MAPS}/x"), &moved).await.code, 400);
}

#[tokio::test]
async fn finalizers_delay_deletion() {
    let server = TestServer::start().await;
    let mut object = map("x");
    object["metadata"]["finalizers"] = json!(["example.com/hold"]);
    server.post(MAPS, &object).await;
    let path = format!("{MAPS}/x");
    let marked = server.delete(&path).await;
    assert_eq!(marked.code, 200);
    assert!(marked.body["metadata"]["deletionTimestamp"].is_string(), "{}", marked.body);
    assert_eq!(server.get(&path).await.code, 200);
    let added = json!({"metadata": {"finalizers": ["example.com/hold", "example.com/more"]}});
    assert_eq!(server.merge(&path, &added).await.code, 422);
    let released = server.merge(&path, &json!({"metadata": {"finalizers": null}})).await;
    assert_eq!(released.code, 200, "{}", released.body);
    assert_eq!(server.get(&path).await.code, 404);
}

#[tokio::test]
async fn deletion_checks_its_preconditions() {
    let server = TestServer::start().await;
    server.post(MAPS, &map("x")).await;
    let path = format!("{MAPS}/x");
    let wrong = json!({"preconditions": {"uid": "other"}}).to_string();
    assert_eq!(server.ask("DELETE", &path, "application/json", wrong).await.code, 409);
    let dry = server.delete(&format!("{path}?dryRun=All")).await;
    assert_eq!((dry.code, server.get(&path).await.code), (200, 200));
    let deleted = server.delete(&path).await;
    assert_eq!((deleted.code, &deleted.body["status"]), (200, &json!("Success")));
    assert_eq!(deleted.body["details"]["kind"], "configmaps");
    assert_eq!(server.delete(&path).await.code, 404);
}

#[tokio::test]
async fn collection_is_deleted_by_label() {
    let server = TestServer::start().await;
    for (name, tier) in [("a", "1"), ("b", "2"), ("c", "1")] {
        let mut object = map(name);
        object["metadata"]["labels"] = json!({"tier": tier});
        server.post(MAPS, &object).await;
    }
    let deleted = server.delete(&format!("{MAPS}?labelSelector=tier%3D1")).await;
    assert_eq!(deleted.code, 200);
    let remaining = server.get(MAPS).await.body;
    assert_eq!(remaining["items"].as_array().unwrap().len(), 1);
    assert_eq!(remaining["items"][0]["metadata"]["name"], "b");
}

#[tokio::test]
async fn dry_run_stores_nothing() {
    let server = TestServer::start().await;
    let before = server.server.store().revision();
    let made = server.post(&format!("{MAPS}?dryRun=All"), &map("x")).await;
    assert_eq!(made.code, 201, "{}", made.body);
    assert_eq!(server.get(&format!("{MAPS}/x")).await.code, 404);
    assert_eq!(server.server.store().revision(), before);
}

#[tokio::test]
async fn dry_run_of_a_change_keeps_the_resource_version() {
    let server = TestServer::start().await;
    let made = server.post(MAPS, &map("x")).await.body;
    server.post(MAPS, &map("y")).await;
    let patch = json!({"data": {"a": "c"}});
    let changed = server.merge(&format!("{MAPS}/x?dryRun=All"), &patch).await.body;
    assert_eq!(changed["data"]["a"], "c");
    assert_eq!(changed["metadata"]["resourceVersion"], made["metadata"]["resourceVersion"]);
}

#[tokio::test]
async fn pages_show_one_revision_and_all_objects() {
    let server = TestServer::start().await;
    for index in 0..7 {
        server.post(MAPS, &map(&format!("m{index}"))).await;
    }
    let first = server.get(&format!("{MAPS}?limit=3")).await.body;
    assert_eq!(first["metadata"]["remainingItemCount"], 4);
    // Later objects are on no page.
    server.post(MAPS, &map("m9")).await;
    let mut names: Vec<String> = Vec::new();
    let mut page = first.clone();
    loop {
        assert_eq!(page["metadata"]["resourceVersion"], first["metadata"]["resourceVersion"]);
        let items = page["items"].as_array().unwrap();
        names.extend(items.iter().map(|it| it["metadata"]["name"].as_str().unwrap().to_owned()));
        let Some(token) = page["metadata"]["continue"].as_str() else { break };
        page = server.get(&format!("{MAPS}?limit=3&continue={token}")).await.body;
    }
    assert_eq!(names, ["m0", "m1", "m2", "m3", "m4", "m5", "m6"]);
    assert_eq!(server.get(&format!("{MAPS}?continue=nonsense")).await.code, 400);
}

#[tokio::test]
async fn list_checks_the_requested_revision() {
    let server = TestServer::start().await;
    let made = server.post(MAPS, &map("x")).await.body;
    let revision = made["metadata"]["resourceVersion"].as_str().unwrap().to_owned();
    server.post(MAPS, &map("y")).await;
    let count = async |query: &str| {
        let answer = server.get(&format!("{MAPS}?{query}")).await;
        (answer.code, answer.body["items"].as_array().map(Vec::len))
    };
    let exact = format!("resourceVersion={revision}&resourceVersionMatch=Exact");
    assert_eq!(count(&exact).await, (200, Some(1)));
    assert_eq!(count(&format!("resourceVersion={revision}")).await, (200, Some(2)));
    assert_eq!(count("resourceVersion=0").await, (200, Some(2)));
    assert_eq!(count("resourceVersion=999999").await, (504, None));
    assert_eq!(count("resourceVersion=x").await, (400, None));
    assert_eq!(count("resourceVersionMatch=Exact").await, (422, None));
}

#[tokio::test]
async fn metadata_alone_is_served_on_request() {
    let server = TestServer::start().await;
    server.post(MAPS, &map("x")).await;
    let request = http::Request::get(MAPS)
        .header("accept", "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1")
        .body(http_body_util::Full::default())
        .unwrap();
    let response = server.send(request).await;
    let bytes = http_body_util::BodyExt::collect(response.into_body()).await.unwrap().to_bytes();
    let list: Value = serde_json::from_slice(&bytes).unwrap();
    assert_eq!(list["kind"], "PartialObjectMetadataList");
    assert_eq!(list["items"][0]["metadata"]["name"], "x");
    assert!(list["items"][0].get("data").is_none());
}

#[tokio::test]
async fn server_sets_the_requester_of_a_certificate() {
    let server = TestServer::start().await;
    let requests = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
    let csr = json!({
        "apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest",
        "metadata": {"name": "x"},
        "spec": {"request": "eA==", "signerName": "example.com/x", "usages": ["client auth"],
            "username": "somebody else", "groups": ["system:masters", "others"]},
    });
    let mut made = server.post(requests, &csr).await.body;
    let spec = made["spec"].clone();
    assert_ne!(spec["username"], "somebody else", "{spec}");
    assert_ne!(spec["groups"], csr["spec"]["groups"], "{spec}");
    made["spec"]["username"] = "somebody else".into();
    let put = server.put(&format!("{requests}/x"), &made).await;
    assert_eq!((put.code, &put.body["spec"]), (200, &spec), "{}", put.body);
}

#[tokio::test]
async fn concurrent_applies_of_a_new_object_all_succeed() {
    // Requests overlap only while they wait for the disk.
    let dir = tempfile::tempdir().unwrap();
    let store = kogge_store::Embedded::open(dir.path(), kogge_store::Options::default()).unwrap();
    let server = TestServer::over(store, common::config()).await;
    let path = format!("{MAPS}/x?fieldManager=test");
    let apply =
        |_| server.ask("PATCH", &path, "application/apply-patch+yaml", map("x").to_string());
    let answers = futures::future::join_all((0..4).map(apply)).await;
    assert_eq!(answers.iter().map(|it| it.code).collect::<Vec<_>>(), [201, 200, 200, 200]);
}

#[tokio::test]
async fn balancer_loses_its_health_port_with_its_local_traffic() {
    let server = TestServer::start().await;
    let services = "/api/v1/namespaces/default/services";
    let spec = json!({"type": "LoadBalancer", "ports": [{"port": 80}], "externalTrafficPolicy": "Local",
        "healthCheckNodePort": 31000});
    server.post(services, &json!({"metadata": {"name": "web"}, "spec": spec})).await;
    let patch = json!({"spec": {"externalTrafficPolicy": "Cluster"}});
    let patched = server.merge(&format!("{services}/web"), &patch).await;
    assert_eq!((patched.code, patched.body["spec"].get("healthCheckNodePort")), (200, None));
}
