//! The state of a template on one cluster.

use kogge_agent::link::Outcome;
use serde_json::Value;

use crate::reports::ObjectReport;

#[derive(Clone, Debug)]
pub(super) struct Target {
    pub cluster: String,
    pub replicas: Option<u32>,
    /// The hash of the newest version. `None` until it is rendered.
    pub wanted: Option<String>,
    pub contact: Contact,
    pub report: ObjectReport,
    /// The results of dependencies, except [`Outcome::Applied`].
    pub refused: Vec<Outcome>,
    /// The spec for this cluster, if override policies apply there.
    pub overridden_spec: Option<Value>,
    /// The reason why an override of the template, its namespace or a dependency failed.
    pub override_failure: Option<String>,
    /// An autoscaler on the cluster sets the number of replicas.
    pub is_autoscaled: bool,
    /// The policy suspends changes there.
    pub is_suspended: bool,
    /// The reason why a staged rollout keeps the newest version from the cluster.
    pub rollout_wait: Option<String>,
    /// The report is the stored one, since none has arrived after the start of the hub or the
    /// agent.
    pub is_stored: bool,
}

impl Target {
    /// The replicas after overrides, unless the cluster sets the number itself.
    pub fn overridden_replicas(&self) -> Option<u32> {
        let replicas = self.overridden_spec.as_ref()?["replicas"].as_u64()?.try_into().ok();
        replicas.filter(|_| replicas != self.replicas && !self.is_autoscaled && !self.report.scaled)
    }
}

/// How current the reports of a cluster are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Contact {
    Ready,
    /// It does not answer, for this reason. Its workloads may run as before.
    Silent(String),
    /// It was declared dead, for this reason. Its workloads serve nobody.
    Dead(String),
    /// It left the fleet.
    Left,
}
