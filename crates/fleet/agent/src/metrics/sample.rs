//! The numbers that an agent reports for metrics, and their limits.
//!
//! Missing fields are 0 and unknown ones are ignored, so hubs and agents of different releases
//! understand each other.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use kogge_api::reason;
use kogge_model::names;
use serde::{Deserialize, Serialize};

use super::gossip::GossipSums;

/// The interval of samples. It is shorter than usual intervals of scrapes.
pub const SAMPLE_INTERVAL: Duration = Duration::from_secs(5);

/// The upper bounds of the buckets of [`Durations`], in seconds. One more bucket takes the rest.
pub(crate) const BUCKETS: [f64; 6] = [0.01, 0.05, 0.25, 1.0, 5.0, 30.0];

const UNREADY: [&str; 4] = [
    reason::CLUSTER_NOT_REACHABLE,
    reason::CREDENTIALS_REFUSED,
    reason::CLUSTER_NOT_READY,
    reason::OWNED_BY_ANOTHER_HUB,
];

/// The reasons of an autoscaler's warnings.
const PROBLEMS: [&str; 14] = [
    reason::ABOVE_MAX_AVAILABLE,
    reason::CLUSTER_UNHEALTHY,
    reason::EVICTION_REFUSED,
    reason::FAILED_SCALE_UP,
    reason::INVALID_SPEC,
    reason::MAX_PODS_REACHED,
    reason::MIN_AVAILABLE_NOT_REACHED,
    reason::NODE_GROUPS_REFUSED,
    reason::NODE_LOST,
    reason::NOT_TRIGGER_SCALE_UP,
    reason::OVERLAP,
    reason::RIGHTS_MISSING,
    reason::SCALE_DOWN_FAILED,
    reason::SCALING_FAILED,
];

const STANDARD_RESOURCES: [&str; 4] = ["cpu", "ephemeral_storage", "memory", "pods"];
const MAX_OTHER_RESOURCES: usize = 12;
const LONGEST_RESOURCE: usize = 128;
const MAX_AUTOSCALERS: usize = 32;

/// The measurements of one agent at one time. Counters start at 0 with the agent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Sample {
    /// `None` until the first probe has ended. The error is the reason of the condition `Ready`.
    pub(crate) ready: Option<Result<(), String>>,
    /// `None` unless the cluster is ready, and its nodes and pods are listed.
    pub(crate) cluster: Option<ClusterSums>,
    /// `None` until the agent has read its inventory on the cluster.
    pub(crate) objects: Option<Objects>,
    pub(crate) applies: Results,
    pub(crate) deletions: Results,
    pub(crate) durations: Durations,
    pub(crate) healed: u64,
    pub(crate) autoscalers: BTreeMap<String, Autoscaler>,
    pub(crate) scaling: Scaling,
    /// `None` for an agent in the hub.
    pub connection: Option<Connection>,
    /// `None` for an agent that does not gossip.
    pub gossip: Option<GossipSums>,
}

/// The nodes and pods of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ClusterSums {
    /// Nodes by their condition `Ready`: true, false, unknown.
    pub nodes: [u64; 3],
    pub cordoned: u64,
    /// By resource. CPU is in thousandths of a core.
    pub allocatable: BTreeMap<String, u64>,
    pub requested: BTreeMap<String, u64>,
    /// Pods in the order of [`super::pods::PHASES`].
    pub phases: [u64; 5],
    pub unschedulable: u64,
    /// Containers in the order of [`super::pods::WAITING`].
    pub waiting: [u64; 4],
    pub restarts: u64,
}

/// The objects that the hub places on a cluster. Each counts in one of the first six fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Objects {
    pub applied: u64,
    pub pending: u64,
    pub failed: u64,
    pub conflict: u64,
    pub suspended: u64,
    pub deleting: u64,
    /// The cluster's admission changes a field.
    pub overruled: u64,
    /// Another program reverts each repair.
    pub contested: u64,
    pub queued: u64,
    pub held_deletions: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Results {
    pub success: u64,
    pub conflict: u64,
    pub error: u64,
}

/// A histogram with the bounds [`BUCKETS`]. The counts are not cumulative.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Durations {
    pub counts: [u32; BUCKETS.len() + 1],
    pub micros: u64,
}

/// The last round of one ClusterAutoscaler.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Autoscaler {
    pub current: u32,
    pub adding: u32,
    pub removing: u32,
    pub unneeded: u32,
    pub max: Option<u32>,
    pub problems: BTreeSet<String>,
}

/// The changes that all autoscalers have made on the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Scaling {
    pub added: u64,
    pub removed: u64,
    /// Requests for nodes that the cluster's API refused.
    pub refused: u64,
    /// Requests for nodes that did not arrive.
    pub timed_out: u64,
}

/// The state of an agent that dials the hub.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Connection {
    pub is_connected: bool,
    pub is_relayed: bool,
    /// The end of the certificate's life, in seconds since 1970.
    pub certificate_expires: u64,
    /// Failed writes of the desired state to the agent's disk.
    pub write_failures: u64,
}

impl Sample {
    /// Limits the texts that become label values, and with them the number of series. Autoscalers
    /// stay only if `exists` accepts their name.
    pub fn limit(&mut self, exists: impl Fn(&str) -> bool) {
        if let Some(Err(reason)) = &mut self.ready
            && !UNREADY.contains(&reason.as_str())
        {
            "Other".clone_into(reason);
        }
        if let Some(cluster) = &mut self.cluster {
            limit_resources(&mut cluster.allocatable);
            limit_resources(&mut cluster.requested);
        }
        let all = std::mem::take(&mut self.autoscalers).into_iter();
        let known = all.filter(|(name, _)| names::dns_subdomain(name).is_ok() && exists(name));
        self.autoscalers = known.take(MAX_AUTOSCALERS).collect();
        for autoscaler in self.autoscalers.values_mut() {
            autoscaler.problems.retain(|it| PROBLEMS.contains(&it.as_str()));
        }
    }
}

/// Spells the names as kube-state-metrics does: `nvidia.com/gpu` becomes `nvidia_com_gpu`.
fn limit_resources(resources: &mut BTreeMap<String, u64>) {
    let mut others = 0;
    for (name, amount) in std::mem::take(resources) {
        let name = name.replace(|it: char| !it.is_ascii_alphanumeric(), "_");
        let is_other = !STANDARD_RESOURCES.contains(&name.as_str());
        others += usize::from(is_other);
        if name.len() <= LONGEST_RESOURCE && (!is_other || others <= MAX_OTHER_RESOURCES) {
            resources.insert(name, amount);
        }
    }
}
