//! Karmada's `WorkloadRebalancer`: a request to place workloads anew, once.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::meta::Object;
use crate::row::{Column, Row};
use crate::schema::{Schema, count, integer, list, object, one_of, root, text, time};
use crate::work::ObjectReference;

pub const GROUP: &str = "apps.karmada.io";
pub const API_VERSION: &str = "apps.karmada.io/v1alpha1";
pub const KIND: &str = "WorkloadRebalancer";

pub type WorkloadRebalancer = Object<RebalancerSpec, RebalancerStatus>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct RebalancerSpec {
    pub workloads: Vec<ObjectReference>,
    pub ttl_seconds_after_finished: Option<u32>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct RebalancerStatus {
    pub observed_workloads: Vec<ObservedWorkload>,
    pub observed_generation: i64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub finish_time: Option<Timestamp>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ObservedWorkload {
    pub workload: ObjectReference,
    /// `Successful` or `Failed`.
    pub result: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub reason: String,
}

pub(crate) fn rows() -> Vec<Row> {
    let fields = [("spec", spec()), ("status", status())];
    vec![Row {
        group: GROUP,
        version: "v1alpha1",
        kind: KIND,
        plural: "workloadrebalancers",
        singular: "workloadrebalancer",
        short_names: &[],
        categories: &[],
        namespaced: false,
        has_status: true,
        read_only: false,
        schema: root("Places workloads anew, once.", fields).required(&["spec"]).build(),
        columns: vec![Column::age()],
    }]
}

fn workload() -> Schema {
    let fields = [
        ("apiVersion", text("API version of the workload.").not_empty()),
        ("kind", text("Kind of the workload.").not_empty()),
        ("name", text("Name of the workload.").not_empty()),
        ("namespace", text("Namespace of the workload. Required for namespaced kinds.")),
    ];
    object("A workload on the hub.", fields).required(&["apiVersion", "kind", "name"])
}

fn spec() -> Schema {
    let ttl = count("Time from finishTime until the hub deletes this object. By default it stays.");
    let fields = [
        ("workloads", list("Workloads to place anew.", workload()).at_least_one()),
        ("ttlSecondsAfterFinished", ttl.range(0, i64::from(i32::MAX))),
    ];
    object("The request.", fields).required(&["workloads"])
}

fn status() -> Schema {
    let result = [
        ("workload", workload()),
        ("result", one_of("Whether the binding received the request.", &["Successful", "Failed"])),
        ("reason", text("Reason of a failure: ReferencedBindingNotFound.")),
    ];
    let result = object("A result.", result).required(&["workload", "result"]);
    let fields = [
        ("observedWorkloads", list("Result for each workload.", result)),
        ("observedGeneration", integer("Generation that this status describes.")),
        ("finishTime", time("Time when every workload had a result.")),
    ];
    object("The results.", fields)
}
