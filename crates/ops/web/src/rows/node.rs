//! A node of the fleet view.

use kogge_api::condition;
use kogge_model::{
    ObjectKey, Quantity,
    object::{self, condition, text},
    well_known::CLUSTER_LABEL,
};
use serde_json::Value;

use super::{Status, Tone, pod::without_cluster};
use crate::data::Row;

#[derive(Debug, PartialEq)]
pub struct Node {
    /// With the name on the fleet, `NAME.CLUSTER`.
    pub key: ObjectKey,
    pub cluster: String,
    pub status: Status,
    pub version: String,
    pub milli_cpu: i64,
    pub memory_bytes: i64,
    pub created: String,
}

impl Node {
    /// The name on the cluster.
    pub fn name(&self) -> &str {
        without_cluster(&self.key.name)
    }
}

impl Row for Node {
    fn of(node: &Value) -> Self {
        let is_ready = condition(node, condition::READY).is_some_and(|it| it["status"] == "True");
        let status = match (is_ready, node["spec"]["unschedulable"] == true) {
            (false, _) => Status::new(Tone::Bad, "not ready"),
            (true, true) => Status::new(Tone::Warn, "cordoned"),
            (true, false) => Status::new(Tone::Good, "ready"),
        };
        Self {
            key: ObjectKey::of(node),
            cluster: object::label(node, CLUSTER_LABEL).unwrap_or_default().to_owned(),
            status,
            version: text(node, "/status/nodeInfo/kubeletVersion").to_owned(),
            milli_cpu: text(node, "/status/allocatable/cpu").parse().map_or(0, Quantity::milli),
            memory_bytes: text(node, "/status/allocatable/memory")
                .parse()
                .map_or(0, Quantity::units),
            created: text(node, "/metadata/creationTimestamp").to_owned(),
        }
    }
}
