//! Keeps the status of a workload from being greener than its worst cluster.
//!
//! Counts cannot show everything: a silent cluster, a missing DaemonSet, or pods beside a share of
//! zero. The template then has the `observedGeneration` before its own, for which every client waits.

use kogge_api::condition;
use kogge_model::object::number;
use serde_json::{Map, Value};

use super::{Report, Template, conditions};
use crate::health::{State, WAITS_FOR_CLUSTERS};

/// Whether the template has to hide that its generation is observed. Adds a condition with the
/// reason, unless a controller is only about to observe a change.
pub(super) fn holds_back(
    template: &Template<'_>,
    reports: &[Report<'_>],
    status: &mut Map<String, Value>,
) -> bool {
    let looks_done = looks_rolled_out(template, status);
    let is_hidden = |it: &&Report<'_>| {
        it.is_silent || looks_done && it.state != State::Current && it.observed && !it.is_stale()
    };
    let hidden: Vec<&str> = reports.iter().filter(is_hidden).map(|it| it.cluster).collect();
    wait_for(&hidden, status);
    let is_behind = |it: &Report<'_>| it.is_stale() || looks_done && it.state != State::Current;
    !hidden.is_empty() || reports.iter().any(is_behind)
}

/// Adds the condition for which Helm and Kustomizations wait, unless `clusters` is empty.
pub(super) fn wait_for(clusters: &[&str], status: &mut Map<String, Value>) {
    if !clusters.is_empty() {
        let message = format!("waits for {}", conditions::listed(clusters));
        conditions::push(status, condition::RECONCILING, true, WAITS_FOR_CLUSTERS, &message);
    }
}

/// Whether `kubectl rollout status` may accept these counts. Other clients ask for more.
fn looks_rolled_out(template: &Template<'_>, status: &Map<String, Value>) -> bool {
    let count = |field: &str| status.get(field).and_then(Value::as_i64).unwrap_or(0);
    let want = template.replicas.map(i64::from).or(number(template.spec, "/replicas")).unwrap_or(1);
    let updated = count("updatedReplicas");
    match template.kind {
        "Deployment" => {
            want.max(count("replicas")) <= updated && updated <= count("availableReplicas")
        }
        "StatefulSet" => {
            let partition = number(template.spec, "/updateStrategy/rollingUpdate/partition");
            let is_updated = want - partition.unwrap_or(0) <= updated
                || status.get("currentRevision") == status.get("updateRevision");
            want <= count("readyReplicas") && is_updated
        }
        "DaemonSet" => {
            let done = count("updatedNumberScheduled").min(count("numberAvailable"));
            count("desiredNumberScheduled") <= done
        }
        _ => want <= count("readyReplicas"),
    }
}
