//! Reports of a hostile agent.

use kogge_client::Client;
use kogge_model::object;
use kogge_testkit::{SOON, wait_until_async};
use serde_json::{Value, json};

use crate::local::LocalHub;

async fn send(agent: &Client, cluster: &str, reports: &Value) {
    let path = format!("/kogge/v1/clusters/{cluster}/reports");
    wait_until_async(SOON, "the hub takes them", async || {
        agent.post_bytes(&path, reports.to_string().into_bytes()).await.ok()
    })
    .await;
}

/// A report with an Event for each of these numbers.
fn report(reason: &str, numbers: std::ops::Range<usize>) -> Value {
    let note = |number: usize| {
        let message = format!("{number} {}", "x".repeat(2_000));
        json!({"warning": true, "reason": reason, "message": message})
    };
    let notes: Vec<Value> = numbers.map(note).collect();
    json!([{"Autoscaler": {"name": "nodes", "status": {}, "events": notes}}])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn flood_of_reports_causes_few_short_events() {
    let fleet = LocalHub::start().await;
    fleet.cluster("eu", "eu-id").await;
    fleet.cluster("us", "us-id").await;
    let autoscaler = json!({"apiVersion": "autoscaling/v1beta2", "kind": "ClusterAutoscaler",
        "metadata": {"name": "nodes"}, "spec": {"minAvailable": 1, "maxAvailable": 2}});
    fleet.create(&autoscaler).await.unwrap();
    let (_serving, url) = fleet.listen().await;
    let agent = fleet.agent(&url, "eu", "eu-id").await;
    // The hub takes 50 notes of a report: 4000 in all, and 500 Events are allowed.
    for round in 0..80 {
        send(&agent, "eu", &report(&"r".repeat(1_000), round * 100..round * 100 + 100)).await;
    }
    // Events are written in order. When the one of another cluster exists, so do all earlier ones.
    let other = fleet.agent(&url, "us", "us-id").await;
    let events = fleet.resource("v1", "Event").await;
    let found = wait_until_async(SOON, "the last event arrives", async || {
        send(&other, "us", &report("Last", 0..1)).await;
        let found = fleet.admin.list(&events, "default", "").await.ok()?;
        found.iter().any(|it| it["reason"] == "Last").then_some(found)
    })
    .await;
    let flood: Vec<&Value> =
        found.iter().filter(|it| object::text(it, "/reason").starts_with("rr")).collect();
    assert!((400..700).contains(&flood.len()), "{} events", flood.len());
    let longest = flood.iter().map(|it| it.to_string().len()).max().unwrap();
    assert!(longest < 2_500, "{longest} bytes");
}
