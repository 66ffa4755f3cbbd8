//! The start, the events and the end of watches.

use serde_json::{Value, json};

use crate::common::TestServer;

const MAPS: &str = "/api/v1/namespaces/default/configmaps";

fn map(name: &str, label: &str) -> Value {
    json!({"metadata": {"name": name, "labels": {"l": label}}, "data": {"a": "b"}})
}

#[tokio::test]
async fn watch_sends_existing_objects_and_changes() {
    let server = TestServer::start().await;
    server.post(MAPS, &map("x", "1")).await;
    let mut watch = server.watch(&format!("{MAPS}?watch=1")).await;
    assert_eq!(watch.brief().await, "ADDED x");
    server.post(MAPS, &map("y", "1")).await;
    assert_eq!(watch.brief().await, "ADDED y");
    let patched = server.merge(&format!("{MAPS}/y"), &json!({"data": {"a": "c"}})).await.body;
    let event = watch.next().await.unwrap();
    assert_eq!(event, json!({"type": "MODIFIED", "object": patched}));
    server.delete(&format!("{MAPS}/y")).await;
    let event = watch.next().await.unwrap();
    assert_eq!(event["type"], "DELETED");
    let revision = |it: &Value| -> u64 {
        it["metadata"]["resourceVersion"].as_str().unwrap().parse().unwrap()
    };
    assert!(revision(&event["object"]) > revision(&patched));
}

#[tokio::test]
async fn watch_from_a_revision_sends_later_changes() {
    let server = TestServer::start().await;
    let made = server.post(MAPS, &map("x", "1")).await.body;
    server.post(MAPS, &map("y", "1")).await;
    let revision = made["metadata"]["resourceVersion"].as_str().unwrap();
    let mut watch = server.watch(&format!("{MAPS}?watch=1&resourceVersion={revision}")).await;
    assert_eq!(watch.brief().await, "ADDED y");
}

#[tokio::test]
async fn initial_events_end_with_a_marked_bookmark() {
    let server = TestServer::start().await;
    server.post(MAPS, &map("x", "1")).await;
    let query = "watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&\
        allowWatchBookmarks=true&fieldSelector=metadata.name%3Dx";
    let mut watch = server.watch(&format!("{MAPS}?{query}")).await;
    assert_eq!(watch.brief().await, "ADDED x");
    let mark = watch.next().await.unwrap();
    assert_eq!(mark["type"], "BOOKMARK");
    let annotations = &mark["object"]["metadata"]["annotations"];
    assert_eq!(annotations, &json!({"k8s.io/initial-events-end": "true"}));
}

#[tokio::test]
async fn object_that_stops_matching_is_deleted_for_the_watcher() {
    let server = TestServer::start().await;
    let mut watch = server.watch(&format!("{MAPS}?watch=1&labelSelector=l%3D1")).await;
    server.post(MAPS, &map("x", "2")).await;
    for (label, expected) in [("1", "ADDED"), ("2", "DELETED"), ("1", "ADDED")] {
        let patch = json!({"metadata": {"labels": {"l": label}}});
        let written = server.merge(&format!("{MAPS}/x"), &patch).await.body;
        let event = watch.next().await.unwrap();
        assert_eq!(event["type"], expected);
        // It leaves as it was, with the version of the change.
        let metadata = &event["object"]["metadata"];
        assert_eq!(metadata["labels"]["l"], "1");
        assert_eq!(metadata["resourceVersion"], written["metadata"]["resourceVersion"]);
    }
}

#[tokio::test]
async fn watch_from_compacted_history_fails() {
    let server = TestServer::start().await;
    server.post(MAPS, &map("x", "1")).await;
    let store = server.server.store();
    store.compact(store.revision()).await.unwrap();
    let mut watch = server.watch(&format!("{MAPS}?watch=1&resourceVersion=1")).await;
    let event = watch.next().await.unwrap();
    assert_eq!(event["type"], "ERROR");
    assert_eq!(
        (&event["object"]["code"], &event["object"]["reason"]),
        (&json!(410), &json!("Expired"))
    );
    assert_eq!(watch.next().await, None);
}

#[tokio::test(start_paused = true)]
async fn watch_ends_at_its_timeout_with_a_bookmark() {
    let server = TestServer::start().await;
    let path =
        format!("{MAPS}?watch=1&resourceVersion=1&timeoutSeconds=3&allowWatchBookmarks=true");
    let mut watch = server.watch(&path).await;
    let mark = watch.next().await.unwrap();
    assert_eq!(mark["type"], "BOOKMARK");
    let newest = server.server.store().revision().to_string();
    assert_eq!(mark["object"]["metadata"]["resourceVersion"], newest);
    assert_eq!(watch.next().await, None);
}
