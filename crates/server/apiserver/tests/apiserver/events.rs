//! The two groups of Events have the same objects.

use kogge_store::{Change, Embedded, Expect, Op, Store as _};
use serde_json::{Value, json};

use crate::common::{TestServer, config};

const CORE: &str = "/api/v1/namespaces/default/events";
const NEWER: &str = "/apis/events.k8s.io/v1/namespaces/default/events";

fn newer(name: &str) -> Value {
    json!({"kind": "Event", "apiVersion": "events.k8s.io/v1",
        "metadata": {"name": name, "namespace": "default"}, "regarding": {"name": "web"}, "note": "scaled",
        "reportingController": "operator", "eventTime": "2027-01-15T08:00:00.000000Z"})
}

#[tokio::test]
async fn each_group_reads_selects_and_watches_the_events_of_the_other() {
    let server = TestServer::start().await;
    let mut watch = server.watch(&format!("{NEWER}?watch=1&fieldSelector=regarding.name=db")).await;
    server.post(NEWER, &newer("a")).await;
    let core = json!({"metadata": {"name": "b"}, "involvedObject": {"name": "db"}, "message": "up", "count": 2});
    server.post(CORE, &core).await;
    let seen = &watch.next().await.unwrap()["object"];
    assert_eq!([&seen["note"], &seen["deprecatedCount"]], [&json!("up"), &json!(2)]);
    assert_eq!([&seen["message"], &seen["reportingController"]], [&Value::Null; 2]);

    server.merge(&format!("{NEWER}/a"), &json!({"note": "again"})).await;
    let found = server.get(&format!("{CORE}?fieldSelector=source=operator")).await.body;
    assert_eq!(found["items"].as_array().unwrap().len(), 1);
    assert_eq!(found["items"][0]["message"], "again");
    assert_eq!(server.post(CORE, &json!({"metadata": {"generateName": "web."}})).await.code, 201);
    server.delete(&format!("{CORE}/b")).await;
    assert_eq!(watch.brief().await, "DELETED b");
}

#[tokio::test]
async fn events_of_an_earlier_release_are_kept() {
    let store = Embedded::in_memory();
    for (group, name, uid) in
        [("events.k8s.io", "a", "1"), ("events.k8s.io", "b", "2"), ("core", "b", "3")]
    {
        let mut event = newer(name);
        event["metadata"]["uid"] = uid.into();
        let key = format!("/{group}/events/default/{name}").into();
        let change = Change::Put(event.to_string().into());
        store.txn(vec![Op { key, expect: Expect::Absent, change }]).await.unwrap();
    }
    let server = TestServer::over(store, config()).await;
    for (name, uid) in [("a", "1"), ("b.2", "2")] {
        let event = server.get(&format!("{NEWER}/{name}")).await.body;
        assert_eq!([&event["metadata"]["uid"], &event["note"]], [uid, "scaled"]);
    }
    assert_eq!(server.get(&format!("{CORE}/a")).await.body["involvedObject"]["name"], "web");
    assert_eq!(server.get(&format!("{CORE}/b")).await.body["metadata"]["uid"], "3");
}
