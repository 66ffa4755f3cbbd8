//! The present use of CPU and memory, as `kubectl top` shows it.

use std::{collections::BTreeMap, time::Duration};

use kogge_client::encode;
use kogge_model::{Quantity, object, well_known::CLUSTER_LABEL};
use serde_json::Value;
use tokio::time::timeout;

use super::{Visit, api, visit::FIRST_WAIT};

/// The interval of metrics-server.
const POLL: Duration = Duration::from_secs(15);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Used {
    pub milli_cpu: i64,
    pub memory_bytes: i64,
}

/// Returns the use of the nodes of some clusters, by their names on the fleet. It is empty without
/// metrics, and until they have arrived.
pub async fn of_nodes(visit: &Visit, clusters: &str) -> BTreeMap<String, Used> {
    let selector = encode(&format!("{CLUSTER_LABEL} in ({clusters})"));
    let path = format!("/apis/metrics.k8s.io/v1beta1/nodes?labelSelector={selector}");
    let client = visit.client().clone();
    let name = path.clone();
    let read = move || {
        let client = client.clone();
        let path = path.clone();
        async move { api::get(&client, &path).await.map(|list: Value| by_name(&list)) }
    };
    let found = timeout(FIRST_WAIT, visit.polled(name, POLL, read)).await;
    found.ok().and_then(Result::ok).unwrap_or_default()
}

fn by_name(list: &Value) -> BTreeMap<String, Used> {
    let entry = |node: &Value| {
        let amount = |path| object::text(node, path).parse::<Quantity>().ok();
        let cpu = amount("/usage/cpu")?;
        let memory = amount("/usage/memory")?;
        let used = Used { milli_cpu: cpu.milli(), memory_bytes: memory.units() };
        Some((object::name(node).to_owned(), used))
    };
    object::items(list, "/items").iter().filter_map(entry).collect()
}
