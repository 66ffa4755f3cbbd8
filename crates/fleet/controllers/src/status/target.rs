//! The state of a template on one cluster.

use kogge_agent::link::Outcome;
use kogge_state::{
    reports::{ObjectReport, copy::on_cluster},
    works::overridden::Failure,
};
use kogge_sync::health::Health;
use serde_json::{Value, json};

/// The wanted hash while the works are those of an earlier generation. No report has it.
pub(super) const UNRENDERED: &str = "unrendered";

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
    /// The spec for this cluster, if override policies apply there, or if a custom resource is divided.
    pub overridden_spec: Option<Value>,
    /// The reason why an override of the template, its namespace or a dependency failed.
    pub override_failure: Option<Failure>,
    /// An autoscaler on the cluster sets the number of replicas.
    pub is_autoscaled: bool,
    /// The policy suspends changes there.
    pub is_suspended: bool,
    /// The gate's answer, if the cluster has an older revision.
    pub rollout_wait: Option<kogge_sync::gate::Wait>,
    /// A stage, a freeze or an undo keeps an older spec of the template there.
    pub is_outdated: bool,
    /// The report is the stored one, since none has arrived after the start of the hub or the
    /// agent.
    pub is_stored: bool,
}

impl Target {
    /// Returns the cluster's object, with the fields that the hub has. `written` is the template as
    /// its author wrote it: clusters set their own defaults, so the hub's do not count.
    pub fn live(&self, written: &Value, divided: bool) -> Value {
        let mut spec = self.overridden_spec.as_ref().unwrap_or(&written["spec"]).clone();
        // An overridden spec has the cluster's replicas already.
        let share = self.replicas.filter(|_| divided && self.overridden_spec.is_none());
        if let (Some(share), Some(spec)) = (share, spec.as_object_mut()) {
            spec.insert("replicas".to_owned(), share.into());
        }
        let is_scaled = self.is_autoscaled || self.report.scaled || spec.get("replicas").is_none();
        let sent = json!({"apiVersion": written["apiVersion"], "kind": written["kind"],
            "metadata": written["metadata"], "spec": spec});
        on_cluster(sent, &self.report, is_scaled)
    }
}

/// The object on one cluster, and its health by its own status.
pub(super) struct Judged {
    pub live: Value,
    /// `None` if no rule can judge it.
    pub health: Option<Health>,
    /// The verdict of a script, which knows no progress. Only failover counts it as a failure.
    pub is_unhealthy: bool,
}

/// How current the reports of a cluster are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Contact {
    Ready,
    /// The cluster does not answer, for this reason. Its workloads may run as before.
    Silent(String),
    /// The cluster was declared dead, for this reason. Its workloads serve nobody.
    Dead(String),
    /// The cluster left the fleet.
    Left,
}
