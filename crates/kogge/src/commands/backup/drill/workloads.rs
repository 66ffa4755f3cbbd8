//! Waits for the Deployments, StatefulSets and DaemonSets of a simulated cluster.

use std::time::Duration;

use kogge_client::Client;
use kogge_model::{ObjectKey, Resource, Selector, labels_of, object};
use kogge_sync::health::{State, health};
use serde::Serialize;
use serde_json::Value;
use tokio::time::Instant;

use crate::{clock, commands::follow::until_done};

const KINDS: [(&str, &str); 3] =
    [("Deployment", "deployments"), ("StatefulSet", "statefulsets"), ("DaemonSet", "daemonsets")];

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Workloads {
    pub ready: usize,
    /// Each other workload, with the reason.
    pub not_ready: Vec<String>,
}

/// Returns when all workloads are ready, or no further pod has become ready for `patience`.
pub async fn wait(cluster: &Client, patience: Duration) -> anyhow::Result<Workloads> {
    let is_ready = |it: &Value| health(it, clock::now()).state == State::Current;
    let mut most_pods = 0;
    let mut progressed = Instant::now();
    let settled = until_done(async || {
        let all = list(cluster).await?;
        let pods: i64 = all.iter().map(ready_pods).sum();
        if pods > most_pods {
            most_pods = pods;
            progressed = Instant::now();
        }
        Ok((all.iter().all(is_ready) || patience <= progressed.elapsed()).then_some(all))
    });
    let all = settled.await?;
    let (ready, waiting): (Vec<_>, Vec<_>) = all.iter().partition(|it| is_ready(it));
    let mut pods = cluster.list(&Resource::pods(), "", "").await?;
    pods.retain(|it| !is_ready(it));
    let not_ready =
        waiting.into_iter().map(|it| format!("{}: {}", ObjectKey::of(it), reason(it, &pods)));
    Ok(Workloads { ready: ready.len(), not_ready: not_ready.collect() })
}

async fn list(cluster: &Client) -> Result<Vec<Value>, kogge_client::Error> {
    let mut all = Vec::new();
    for (kind, plural) in KINDS {
        all.extend(cluster.list(&Resource::new("apps", "v1", kind, plural, true), "", "").await?);
    }
    Ok(all)
}

fn ready_pods(workload: &Value) -> i64 {
    let fields = ["/status/readyReplicas", "/status/numberReady"];
    fields.iter().find_map(|it| object::number(workload, it)).unwrap_or(0)
}

/// The state of a waiting pod explains more than the counts of its workload.
fn reason(workload: &Value, waiting_pods: &[Value]) -> String {
    let selector = Selector::from_value(&workload["spec"]["selector"]).unwrap_or_default();
    let pod = waiting_pods.iter().find(|waiting| {
        object::namespace(waiting) == object::namespace(workload)
            && selector.matches(&labels_of(&waiting["metadata"]["labels"]))
    });
    let scheduled = pod.and_then(|it| object::condition(it, "PodScheduled")?["message"].as_str());
    let message = scheduled.filter(|it| !it.is_empty()).map(str::to_owned);
    message.unwrap_or_else(|| health(pod.unwrap_or(workload), clock::now()).message)
}
