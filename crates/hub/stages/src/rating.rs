//! The ratings of the health gate, and the rating of one copy.

use jiff::Timestamp;
use kogge_agent::link::{Outcome, Work};
use kogge_api::flux::LiveHealth;
use kogge_health::FleetRules;
use kogge_model::{ObjectKey, text::shorten};
use kogge_state::reports::{ObjectReport, copy::on_cluster};
use kogge_sync::{fault, status::is_built_in};
use serde_json::Value;

/// The longest reason, in bytes. A cluster's refusal may list every field.
const MAX_REASON_BYTES: usize = 400;

/// A stage has the greatest rating of its objects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rating {
    /// The stage runs none of the objects.
    #[default]
    Empty,
    /// The cluster is dead or suspended. Other clusters of the stage decide.
    Skipped,
    Healthy,
    /// No rule can judge the object. The stage passes, and its rollout names the object.
    Unjudged,
    /// The workload serves, and replaces or adds pods.
    Changing,
    /// The hub has no current report.
    Unknown,
    /// The cluster does not answer.
    Silent,
    Unhealthy,
    /// The cluster cannot get the revision before Helm has ended for an earlier one.
    Busy,
    /// The object will not become healthy by itself.
    Failed,
}

impl Rating {
    pub fn is_healthy(self) -> bool {
        matches!(self, Self::Healthy | Self::Unjudged)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Gate {
    pub rating: Rating,
    pub reason: String,
    /// The fault says nothing about the revision. It stops a rollout, and never undoes it.
    pub is_external: bool,
}

impl Gate {
    pub fn new(rating: Rating, reason: &str) -> Self {
        let is_external = fault::is_webhook_down(reason);
        Self { rating, reason: shorten(reason, MAX_REASON_BYTES), is_external }
    }

    pub fn unreported() -> Self {
        Self::new(Rating::Unknown, "no report yet")
    }

    pub fn about(self, key: &ObjectKey, cluster: &str) -> Self {
        Self { reason: format!("{key} on {cluster}: {}", self.reason), ..self }
    }
}

/// Rates one object on one cluster.
pub(crate) fn rate(work: &Work, report: &ObjectReport, rules: &FleetRules, now: Timestamp) -> Gate {
    if work.handling.suspended {
        return Gate::new(Rating::Skipped, "its policy suspends changes there");
    }
    match report.outcome.as_ref().filter(|_| report.hash == work.hash) {
        None => return Gate::unreported(),
        Some(Outcome::Conflict(why) | Outcome::Failed(why)) => {
            return Gate::new(Rating::Failed, why);
        }
        Some(Outcome::Applied) => {}
    }
    if report.status.is_none() && is_built_in(&work.key.group) {
        // For most kinds a cluster reports only that they exist.
        let is_workload = work.key.group == "apps";
        return if is_workload { Gate::unreported() } else { Gate::new(Rating::Healthy, "") };
    }
    let sent: Value = serde_json::from_slice(&work.manifest).unwrap_or_default();
    let has_number = sent["spec"]["replicas"].is_u64() && work.handling.initial.is_empty();
    let live = on_cluster(sent, report, report.scaled || !has_number);
    let (health, message) = rules.rate(None, &live, report.fault.as_ref(), now);
    let rating = match health {
        LiveHealth::Healthy | LiveHealth::Pending => Rating::Healthy,
        LiveHealth::Unjudged => Rating::Unjudged,
        LiveHealth::Progressing => Rating::Changing,
        LiveHealth::Failed => Rating::Failed,
        // Faulty pods may be those of the revision before, so the stage keeps its whole timeout.
        _ => Rating::Unhealthy,
    };
    Gate::new(rating, &message)
}
