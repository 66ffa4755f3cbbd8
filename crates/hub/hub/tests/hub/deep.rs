//! A hub starts and places objects even if an older version stored a policy that it cannot read.

use std::sync::Arc;

use http::Request;
use http_body_util::Full;
use kogge_apiserver::User;
use kogge_hub::Hub;
use kogge_store::{Change, Embedded, Expect, Op, Store};
use kogge_testkit::{SOON, wait_until_async};
use serde_json::json;

use crate::local::{LocalHub, now};

/// A policy for all ConfigMaps with a field that is nested too deeply for any JSON parser.
fn policy() -> String {
    let deep = format!("{}1{}", r#"{"a":"#.repeat(200), "}".repeat(200));
    format!(
        r#"{{"kind":"ClusterPropagationPolicy","apiVersion":"policy.karmada.io/v1alpha1","metadata":{{"name":"all","uid":"1"}},"spec":{{"resourceSelectors":[{{"apiVersion":"v1","kind":"ConfigMap"}}],"placement":{{"clusterAffinity":{{}},"workloadAffinity":{deep}}}}}}}"#
    )
}

/// Whether a new ConfigMap would be placed. Otherwise the hub returns a warning.
async fn is_placed(hub: &Hub) -> Option<()> {
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}});
    let request = Request::post("/api/v1/namespaces/default/configmaps?dryRun=All")
        .header("content-type", "application/json")
        .body(Full::<bytes::Bytes>::from(map.to_string()));
    let user = Arc::new(User::system("admin"));
    let answer = hub.server().handle(user, request.unwrap()).await;
    (answer.status() == 201 && !answer.headers().contains_key("warning")).then_some(())
}

#[tokio::test]
async fn hub_starts_with_a_policy_that_is_nested_too_deeply() {
    let store = Arc::new(Embedded::in_memory());
    let key = "/policy.karmada.io/clusterpropagationpolicies/all";
    let op = Op { key: key.into(), expect: Expect::Absent, change: Change::Put(policy().into()) };
    store.txn(vec![op]).await.unwrap();
    let fleet = LocalHub::start_with(store, now).await;
    wait_until_async(SOON, "the policy selects", async || is_placed(&fleet.hub).await).await;
}
