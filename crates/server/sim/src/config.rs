//! The options of simulated nodes.

use std::{collections::BTreeMap, time::Duration};

use jiff::Timestamp;
use kogge_client::Client;

use crate::Faults;

#[derive(Clone)]
pub struct NodesConfig {
    pub client: Client,
    /// Created if they are missing. An existing group stays as it is.
    pub groups: Vec<GroupSpec>,
    pub faults: Faults,
    /// Time from the binding of a pod until it runs.
    pub start_delay: Duration,
    pub now: fn() -> Timestamp,
}

/// The initial spec of a node group.
#[derive(Clone, Debug)]
pub struct GroupSpec {
    pub name: String,
    pub initial: u32,
    pub min: u32,
    pub max: u32,
    pub labels: BTreeMap<String, String>,
    /// Quantities by resource name.
    pub capacity: BTreeMap<String, String>,
    /// The price of a node for an hour, as a decimal number.
    pub price: Option<String>,
}

/// The label of a group's nodes with the version that their kubelets report.
pub const VERSION_LABEL: &str = "kogge.dev/sim-version";

/// Returns a group that starts with one node and grows to ten, with 4 CPU, 16Gi and 110 pods each.
pub fn default_group() -> GroupSpec {
    let capacity =
        [("cpu", "4"), ("memory", "16Gi"), ("pods", "110"), ("ephemeral-storage", "100Gi")];
    GroupSpec {
        name: "default".to_owned(),
        initial: 1,
        min: 0,
        max: 10,
        labels: BTreeMap::new(),
        capacity: capacity.map(|(key, value)| (key.to_owned(), value.to_owned())).into(),
        price: Some("0.2".to_owned()),
    }
}
