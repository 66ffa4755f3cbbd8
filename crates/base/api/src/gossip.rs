//! One member's view of the fleet as JSON, for `kogge gossip`, the console and other programs.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The hub's route for the report.
pub const PATH: &str = "/kogge/v1/gossip";

/// The fleet detects failed clusters only if others can connect to this many of its agents.
pub const MIN_DIALABLE: usize = 3;

/// The view of the member `from`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FleetReport {
    pub from: String,
    pub incarnation: u64,
    /// The hash of the member's table, in hex. Equal tables have equal hashes.
    pub root: String,
    /// The health of `from` itself, from 0 (good) to 3 (bad).
    pub local_health: u8,
    pub members: Vec<MemberReport>,
}

impl FleetReport {
    /// The version of kogge that `from` runs.
    pub fn kogge_version(&self) -> Option<&str> {
        self.members.iter().find(|it| it.name == self.from)?.kogge_version.as_deref()
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MemberReport {
    pub name: String,
    /// `Alive`, `Suspect`, `Dead`, `Left` or `Removed`
    pub state: String,
    /// The health that the member reports: `Serving`, `Degraded`, `Down` or `Left`
    pub health: String,
    /// The capacity that the member reports. Absent for a hub.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capacity: Option<CapacityReport>,
    #[serde(default, skip_serializing_if = "ServicesReport::is_empty")]
    pub exported_services: ServicesReport,
    /// Whether others can open links to it. Absent until the member has found out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dialable: Option<bool>,
    pub hub: bool,
    /// The version of kogge that the member runs, such as `0.1.0`. Absent if it reports none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kogge_version: Option<String>,
    pub incarnation: u64,
    pub version: u64,
    /// The time since `from` received a frame from it. Absent if the two have no link.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heard_seconds: Option<f64>,
    /// The time since the member last changed its own records.
    pub changed_seconds: f64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub round_trip_milliseconds: Option<f64>,
    /// The observers that do not vote against this member.
    pub vouchers: Vec<String>,
    /// The votes of its observers.
    pub links: Vec<LinkReport>,
}

/// The capacity of a cluster, rounded to steps of 5 %.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CapacityReport {
    pub nodes: u64,
    pub ready_nodes: u64,
    pub milli_cpu: AmountReport,
    pub memory_mebibytes: AmountReport,
    pub pods: AmountReport,
    /// Other resources by name, such as GPUs. Only the first few.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub extended: BTreeMap<String, AmountReport>,
    /// The number of pods that still fit on the nodes, by size: entry `i` is for pods of 2^i times
    /// 250m CPU and 512 MiB.
    pub largest_fit: [u16; 8],
}

/// The total of a resource, and the part that pods request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AmountReport {
    pub total: u64,
    pub used: u64,
}

/// Services that a cluster exports to the others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ServicesReport {
    pub total: u64,
    /// `namespace/name`, sorted. Only the first ones if there are too many to gossip.
    pub names: Vec<String>,
}

impl ServicesReport {
    fn is_empty(&self) -> bool {
        self.total == 0
    }
}

/// One observer's vote on a member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LinkReport {
    pub from: String,
    /// - `Down`: neither the observer nor the observers that it asked reach the member.
    /// - `Cut`: others reach the member, the observer does not.
    /// - `OneWay`: the observer receives frames from the member, but no replies.
    /// - `Reached`: the observer reaches the member, although others do not.
    #[serde(rename = "word")]
    pub vote: String,
}
