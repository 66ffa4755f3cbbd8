//! Karmada's `WorkloadRebalancer`: a request to place workloads again, once.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{
    Kind,
    meta::Object,
    row::{Column, Row},
    schema::{HasSchema, Schema, list, object, text},
    work::ObjectReference,
};

pub const GROUP: &str = "apps.karmada.io";
pub const API_VERSION: &str = "apps.karmada.io/v1alpha1";
pub const KIND: &str = "WorkloadRebalancer";

pub type WorkloadRebalancer = Object<RebalancerSpec, RebalancerStatus>;

/// The request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["workloads"]))]
pub struct RebalancerSpec {
    /// Workloads to place again.
    #[schema(with(|about| list(about, workload()).at_least_one()))]
    pub workloads: Vec<ObjectReference>,
    /// Time from finishTime until the hub deletes this object. By default it stays.
    #[schema(range(0, 2_147_483_647))]
    pub ttl_seconds_after_finished: Option<u32>,
}

/// The results.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct RebalancerStatus {
    /// Result for each workload.
    pub observed_workloads: Vec<ObservedWorkload>,
    /// Generation that this status describes.
    pub observed_generation: i64,
    /// Time when every workload had a result.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub finish_time: Option<Timestamp>,
}

/// A result.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(default)]
#[schema(required(&["workload", "result"]))]
pub struct ObservedWorkload {
    /// A workload on the hub.
    #[schema(with(|_| workload()))]
    pub workload: ObjectReference,
    /// Whether the binding received the request.
    #[schema(words(&["Successful", "Failed"]))]
    pub result: String,
    /// Reason of a failure: ReferencedBindingNotFound.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub reason: String,
}

pub(crate) fn rows() -> Vec<Row> {
    let kind = Kind::global(GROUP, "v1alpha1", KIND, "workloadrebalancers");
    let about = "Places workloads again, once.";
    vec![Row {
        columns: vec![Column::age()],
        ..Row::new(kind, about, RebalancerSpec::schema(), RebalancerStatus::schema())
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
