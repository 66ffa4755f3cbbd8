//! The status of a Pod that is a template: that of the cluster that is furthest behind.

use kogge_api::condition;
use kogge_model::object::{condition_in, items, text};
use serde_json::{Map, Value, json};

use super::{Report, Template};

/// A template ends only with its last copy, since users delete failed pods and failover skips them.
const PHASES: [&str; 5] = ["Unknown", "Pending", "Running", "Failed", "Succeeded"];

const COPIED: [&str; 6] =
    ["phase", "reason", "message", "startTime", "containerStatuses", "initContainerStatuses"];

/// Fields that are copied only if there is a single cluster.
const ADDRESSES: [&str; 2] = ["podIP", "podIPs"];

/// The other fields of a condition are times and generations of its cluster.
const CONDITION_FIELDS: [&str; 4] = ["type", "status", "reason", "message"];

pub(super) fn pod(
    template: &Template<'_>,
    reports: &[Report<'_>],
    status: &mut Map<String, Value>,
) {
    let pending = json!({"phase": "Pending"});
    let statuses = reports.iter().map(|report| report.status.filter(|it| it["phase"].is_string()));
    let worst = statuses.map(|it| it.unwrap_or(&pending)).min_by_key(|it| progress(it));
    let worst = worst.unwrap_or(&pending);
    status.extend(select(template.status, &["qosClass"]));
    status.extend(select(worst, &COPIED));
    if reports.len() == 1 {
        status.extend(select(worst, &ADDRESSES));
    }
    let conditions = items(worst, "/conditions");
    if !conditions.is_empty() {
        let failed =
            reports.iter().find(|report| report.status.is_some_and(|it| it["phase"] == "Failed"));
        let conditions = conditions.iter().map(|entry| match failed {
            Some(copy) if entry["type"] == condition::READY && entry["status"] == "True" => json!({
                "type": condition::READY, "status": "False", "reason": "PodFailed",
                "message": format!("the copy on {} has failed", copy.cluster)}),
            None if entry["type"] == condition::READY && reports.iter().any(|it| it.is_silent) => {
                json!({
                "type": condition::READY, "status": "Unknown", "reason": "ClusterSilent",
                "message": "a cluster does not answer"})
            }
            _ => select(entry, &CONDITION_FIELDS).into(),
        });
        status.insert("conditions".to_owned(), conditions.collect());
    }
}

fn progress(status: &Value) -> (Option<usize>, bool, bool) {
    let holds = |kind| condition_in(status, kind).is_some_and(|it| it["status"] == "True");
    let phase = PHASES.iter().position(|it| *it == text(status, "/phase"));
    (phase, holds("PodScheduled"), holds(condition::READY))
}

fn select(object: &Value, fields: &[&str]) -> Map<String, Value> {
    fields.iter().filter_map(|it| Some(((*it).to_owned(), object.get(it)?.clone()))).collect()
}
