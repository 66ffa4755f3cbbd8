//! An object as a cluster has it. Agents report only its generation and its status.

use kogge_model::object;
use kogge_sync::health::own_replicas;
use serde_json::Value;

use crate::reports::ObjectReport;

/// Adds a cluster's report to the object that it was sent. With `sets_replicas` the cluster chooses
/// the number of a workload's pods itself, for example with an autoscaler.
pub fn on_cluster(mut sent: Value, report: &ObjectReport, sets_replicas: bool) -> Value {
    // The status may be older than the applied object.
    sent["metadata"]["generation"] = report.generation.max(report.applied_generation).into();
    sent["status"] = report.status.clone().unwrap_or_default();
    if sets_replicas && sent["apiVersion"] == "apps/v1" && sent["spec"].is_object() {
        let counted = own_replicas(object::text(&sent, "/kind"), &sent["status"]);
        // Older agents report no replicas. Nobody has scaled a new StatefulSet.
        let is_new = sent["kind"] == "StatefulSet" && sent["metadata"]["generation"] == 1;
        let least = u32::from(is_new && sent["spec"]["replicas"] != 0);
        sent["spec"]["replicas"] = report.replicas.unwrap_or(counted.max(least)).into();
    }
    if let Some(fields) = sent.as_object_mut() {
        fields.retain(|_, it| !it.is_null());
    }
    sent
}
