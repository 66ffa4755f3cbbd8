//! The status and events of an autoscaler, from its plan. No IO.

use std::sync::Arc;

use kogge_api::{
    nodes::{ClusterNodeCounts, Decisions},
    reason,
};
use kogge_autoscale::Outcome;
use kogge_model::Node;
use serde_json::{Value, json};

use crate::{
    link::{AgentEvent, Report},
    metrics,
};

/// The reasons of a plan, the most urgent first, and whether each is a warning.
const REPORTED: [(&str, bool); 15] = [
    (reason::OVERLAP, true),
    (reason::CLUSTER_UNHEALTHY, true),
    (reason::RIGHTS_MISSING, true),
    (reason::REPORT, false),
    (reason::MIN_AVAILABLE_NOT_REACHED, true),
    (reason::ABOVE_MAX_AVAILABLE, true),
    (reason::MAX_PODS_REACHED, true),
    (reason::NOT_TRIGGER_SCALE_UP, true),
    (reason::FAILED_SCALE_UP, true),
    (reason::SCALE_DOWN_FAILED, true),
    (reason::NODE_LOST, true),
    (reason::TRIGGERED_SCALE_UP, false),
    (reason::SCALE_DOWN_CANCELLED, false),
    ("ScaleDown", false),
    ("WaitingForPods", false),
];

/// The last report on one autoscaler.
#[derive(Default)]
pub(super) struct LastReport {
    status: Value,
    events: Vec<AgentEvent>,
    decisions: Decisions,
}

/// The result of a round.
pub(super) struct Summary {
    pub counts: ClusterNodeCounts,
    pub events: Vec<AgentEvent>,
    decisions: Decisions,
    unneeded: usize,
}

impl Summary {
    /// Returns the numbers of a round for the metrics.
    pub fn gauges(&self, max_available: Option<usize>) -> metrics::Autoscaler {
        let warnings = self.events.iter().filter(|it| it.warning);
        metrics::Autoscaler {
            current: self.counts.current_node_count,
            adding: self.counts.desired_scale_up_count,
            removing: self.counts.desired_scale_down_count,
            unneeded: count(self.unneeded),
            max: max_available.map(count),
            problems: warnings.map(|it| it.reason.clone()).collect(),
        }
    }
}

impl LastReport {
    /// Returns a report if the status, the events or the decisions have changed. It omits events of
    /// the last round.
    pub fn update(&mut self, name: &str, summary: Summary) -> Option<Report> {
        let Summary { counts, events: all, decisions, .. } = summary;
        let status = json!(counts);
        let events: Vec<AgentEvent> =
            all.iter().filter(|it| !self.events.contains(it)).cloned().collect();
        self.events = all;
        if status == self.status && events.is_empty() && decisions == self.decisions {
            return None;
        }
        self.status = status.clone();
        self.decisions = decisions.clone();
        Some(Report::Autoscaler {
            name: name.to_owned(),
            status,
            events,
            decisions: decisions.into(),
        })
    }
}

/// Returns the reason for rights without which the autoscaler goes on, but decides worse.
pub(super) fn rights_missing(
    rights: impl Iterator<Item = String>,
) -> Option<(&'static str, String)> {
    let rights = rights.collect::<Vec<_>>().join(", ");
    let message = format!(
        "kogge may not {rights}: upgrade the agent's chart, or grant its account these rights"
    );
    (!rights.is_empty()).then_some((reason::RIGHTS_MISSING, message))
}

pub(super) fn invalid_spec(cluster: &str, message: String) -> Summary {
    fault(ClusterNodeCounts::new(cluster, 0, 0, 0), reason::INVALID_SPEC, message)
}

/// The summary if kogge may not list the node groups, and therefore cannot scale the cluster.
pub(super) fn groups_forbidden(cluster: &str, nodes: &[Arc<Node>], why: &str) -> Summary {
    let ready = nodes.iter().filter(|it| it.ready && !it.control_plane).count();
    let message = format!(
        "{why}; kogge cannot add or remove nodes: give its credentials on this cluster a ClusterRole \
         with the verbs list, watch and patch for nodegroups.kogge.dev"
    );
    fault(ClusterNodeCounts::new(cluster, count(ready), 0, 0), reason::NODE_GROUPS_REFUSED, message)
}

fn count(of: usize) -> u32 {
    u32::try_from(of).unwrap_or(u32::MAX)
}

fn fault(counts: ClusterNodeCounts, reason: &str, message: String) -> Summary {
    let reason = reason.to_owned();
    let events =
        vec![AgentEvent { warning: true, reason: reason.clone(), message: message.clone() }];
    let counts = ClusterNodeCounts { reason, message, ..counts };
    Summary { counts, events, decisions: Decisions::default(), unneeded: 0 }
}

pub(super) fn summary(cluster: &str, outcome: Outcome) -> Summary {
    let Outcome {
        status, reasons, decisions, unneeded, savings, usage, kept_for_lone_pods, ..
    } = outcome;
    let mut events = Vec::new();
    for (reason, warning) in REPORTED {
        for (_, message) in reasons.iter().filter(|(given, _)| *given == reason) {
            events.push(AgentEvent { warning, reason: reason.into(), message: message.clone() });
        }
    }
    let counts = ClusterNodeCounts::new(
        cluster,
        count(status.current),
        count(status.up),
        count(status.down),
    );
    let (reason, message) =
        events.first().map(|it| (it.reason.clone(), it.message.clone())).unwrap_or_default();
    Summary {
        counts: ClusterNodeCounts { reason, message, savings, usage, kept_for_lone_pods, ..counts },
        events,
        decisions,
        unneeded,
    }
}
