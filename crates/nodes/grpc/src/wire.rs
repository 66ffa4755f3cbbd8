//! The messages of the protocol, with only the fields that kogge uses.
//!
//! cluster-autoscaler 1.35 gave some fields new numbers, and reused none. So a request has the fields
//! of both formats, and an answer is read in either. The prefix `old_` marks the earlier format.

use std::collections::BTreeMap;

use prost::Message;

pub(crate) const SERVICE: &str = "clusterautoscaler.cloudprovider.v1.externalgrpc.CloudProvider";

/// The values of [`InstanceStatus::state`].
pub(crate) const UNSPECIFIED: i32 = 0;
pub(crate) const RUNNING: i32 = 1;
pub(crate) const CREATING: i32 = 2;
pub(crate) const DELETING: i32 = 3;

/// The [`InstanceError::class`] for a lack of stock or of quota.
pub(crate) const OUT_OF_RESOURCES: i32 = 1;

#[derive(Message)]
pub(crate) struct GroupRequest {
    #[prost(string, tag = "1")]
    pub id: String,
}

#[derive(Message)]
pub(crate) struct Groups {
    #[prost(message, repeated, tag = "1")]
    pub groups: Vec<Bounds>,
}

#[derive(Message)]
pub(crate) struct Bounds {
    #[prost(string, tag = "1")]
    pub id: String,
    #[prost(int32, tag = "2")]
    pub min: i32,
    #[prost(int32, tag = "3")]
    pub max: i32,
}

#[derive(Message)]
pub(crate) struct TargetSize {
    #[prost(int32, tag = "1")]
    pub size: i32,
}

#[derive(Message)]
pub(crate) struct Instances {
    #[prost(message, repeated, tag = "1")]
    pub instances: Vec<Instance>,
}

#[derive(Message)]
pub(crate) struct Instance {
    #[prost(string, tag = "1")]
    pub id: String,
    #[prost(message, optional, boxed, tag = "2")]
    pub status: Option<Box<InstanceStatus>>,
}

#[derive(Message)]
pub(crate) struct InstanceStatus {
    #[prost(int32, tag = "1")]
    pub state: i32,
    #[prost(message, optional, tag = "2")]
    pub error: Option<InstanceError>,
}

/// An empty code means that there is no error.
#[derive(Message, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct InstanceError {
    #[prost(int32, tag = "3")]
    pub class: i32,
    #[prost(string, tag = "1")]
    pub code: String,
    #[prost(string, tag = "2")]
    pub message: String,
}

/// The request of NodeGroupIncreaseSize, and with a negative delta of NodeGroupDecreaseTargetSize.
#[derive(Message)]
pub(crate) struct ResizeRequest {
    #[prost(int32, tag = "1")]
    pub delta: i32,
    #[prost(string, tag = "2")]
    pub id: String,
}

#[derive(Message)]
pub(crate) struct DeleteRequest {
    #[prost(message, repeated, tag = "1")]
    pub nodes: Vec<NodeReference>,
    #[prost(string, tag = "2")]
    pub id: String,
}

#[derive(Message)]
pub(crate) struct NodeReference {
    #[prost(string, tag = "1")]
    pub provider_id: String,
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(btree_map = "string, string", tag = "3")]
    pub labels: BTreeMap<String, String>,
    #[prost(btree_map = "string, string", tag = "4")]
    pub annotations: BTreeMap<String, String>,
}

/// The later format declares the Node as bytes, which are the same on the wire.
#[derive(Message)]
pub(crate) struct Template {
    #[prost(message, optional, tag = "1")]
    pub old_node: Option<Node>,
    #[prost(message, optional, tag = "2")]
    pub node: Option<Node>,
}

/// A Node of Kubernetes.
#[derive(Message)]
pub(crate) struct Node {
    #[prost(message, optional, tag = "1")]
    pub metadata: Option<Metadata>,
    #[prost(message, optional, tag = "2")]
    pub spec: Option<NodeSpec>,
    #[prost(message, optional, tag = "3")]
    pub status: Option<NodeStatus>,
}

#[derive(Clone, Message)]
pub(crate) struct Metadata {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(btree_map = "string, string", tag = "11")]
    pub labels: BTreeMap<String, String>,
    #[prost(btree_map = "string, string", tag = "12")]
    pub annotations: BTreeMap<String, String>,
}

#[derive(Message)]
pub(crate) struct NodeSpec {
    #[prost(string, tag = "3")]
    pub provider_id: String,
    #[prost(message, repeated, tag = "5")]
    pub taints: Vec<Taint>,
}

#[derive(Message)]
pub(crate) struct Taint {
    #[prost(string, tag = "1")]
    pub key: String,
    #[prost(string, tag = "2")]
    pub value: String,
    #[prost(string, tag = "3")]
    pub effect: String,
}

#[derive(Message)]
pub(crate) struct NodeStatus {
    #[prost(btree_map = "string, message", tag = "1")]
    pub capacity: BTreeMap<String, Quantity>,
    #[prost(btree_map = "string, message", tag = "2")]
    pub allocatable: BTreeMap<String, Quantity>,
}

#[derive(Message, PartialEq)]
pub(crate) struct Quantity {
    #[prost(string, tag = "1")]
    pub text: String,
}

#[derive(Message)]
pub(crate) struct PriceRequest {
    #[prost(message, optional, tag = "1")]
    pub node: Option<NodeReference>,
    #[prost(message, optional, tag = "2")]
    pub old_start: Option<Time>,
    #[prost(message, optional, tag = "3")]
    pub old_end: Option<Time>,
    #[prost(message, optional, tag = "4")]
    pub start: Option<Time>,
    #[prost(message, optional, tag = "5")]
    pub end: Option<Time>,
}

#[derive(Message)]
pub(crate) struct Price {
    #[prost(double, tag = "1")]
    pub price: f64,
}

/// A point in time or a duration. It counts seconds, but nanoseconds in an `old_` duration.
#[derive(Clone, Copy, Message, PartialEq)]
pub(crate) struct Time {
    #[prost(int64, tag = "1")]
    pub count: i64,
}

#[derive(Message)]
pub(crate) struct OptionsRequest {
    #[prost(string, tag = "1")]
    pub id: String,
    #[prost(message, optional, tag = "2")]
    pub defaults: Option<Options>,
}

#[derive(Message)]
pub(crate) struct OptionsAnswer {
    #[prost(message, optional, tag = "1")]
    pub options: Option<Options>,
}

#[derive(Message)]
pub(crate) struct Options {
    #[prost(double, tag = "1")]
    pub utilization: f64,
    #[prost(double, tag = "2")]
    pub gpu_utilization: f64,
    #[prost(message, optional, tag = "3")]
    pub old_unneeded: Option<Time>,
    #[prost(message, optional, tag = "4")]
    pub old_unready: Option<Time>,
    #[prost(message, optional, tag = "5")]
    pub old_provision: Option<Time>,
    #[prost(bool, tag = "6")]
    pub zero_or_max: bool,
    #[prost(bool, tag = "7")]
    pub ignores_daemon_sets: bool,
    #[prost(message, optional, tag = "8")]
    pub unneeded: Option<Time>,
    #[prost(message, optional, tag = "9")]
    pub unready: Option<Time>,
    #[prost(message, optional, tag = "10")]
    pub provision: Option<Time>,
}
