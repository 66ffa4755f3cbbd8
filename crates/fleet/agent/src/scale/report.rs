//! The status and events of an autoscaler, from its plan. No IO.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use kogge_api::{
    nodes::{ClusterAutoscalerSpec, ClusterNodeCounts},
    reason,
};
use kogge_autoscale::{Plan, Spec};
use kogge_model::{Node, duration};
use serde_json::{Value, json};

use crate::{
    link::{AgentEvent, Report},
    metrics,
};

/// Reasons that become events, the most urgent first, and whether each is a warning. Other reasons
/// of a plan only explain why it does nothing.
const REPORTED: [(&str, bool); 10] = [
    ("Overlap", true),
    (reason::MIN_AVAILABLE_NOT_REACHED, true),
    (reason::ABOVE_MAX_AVAILABLE, true),
    ("MaxPodsReached", true),
    ("NotTriggerScaleUp", true),
    ("NodeLost", true),
    ("TriggeredScaleUp", false),
    ("ScaleDownCancelled", false),
    ("ScaleDown", false),
    ("WaitingForPods", false),
];

/// The last report on one autoscaler.
#[derive(Default)]
pub(super) struct LastReport {
    pub unneeded_since: BTreeMap<String, Timestamp>,
    pub max_available: Option<usize>,
    status: Value,
    events: Vec<AgentEvent>,
}

/// The result of a round.
pub(super) struct Summary {
    pub counts: ClusterNodeCounts,
    pub events: Vec<AgentEvent>,
}

impl LastReport {
    /// Returns the numbers of a round for the metrics.
    pub fn gauges(&self, summary: &Summary) -> metrics::Autoscaler {
        let warnings = summary.events.iter().filter(|it| it.warning);
        metrics::Autoscaler {
            current: summary.counts.current_node_count,
            adding: summary.counts.desired_scale_up_count,
            removing: summary.counts.desired_scale_down_count,
            unneeded: count(self.unneeded_since.len()),
            max: self.max_available.map(count),
            problems: warnings.map(|it| it.reason.clone()).collect(),
        }
    }

    /// Returns a report if the status or the events have changed. It omits events of the last
    /// round.
    pub fn update(&mut self, name: &str, summary: Summary) -> Option<Report> {
        let status = json!(summary.counts);
        let new = |it: &&AgentEvent| !self.events.contains(it);
        let events: Vec<AgentEvent> = summary.events.iter().filter(new).cloned().collect();
        self.events = summary.events;
        if status == self.status && events.is_empty() {
            return None;
        }
        self.status = status.clone();
        Some(Report::Autoscaler { name: name.to_owned(), status, events })
    }
}

/// Parses the spec of an autoscaler. The hub has validated it, so an error is rare.
pub(super) fn spec(value: &Value) -> Result<Spec, String> {
    let spec: ClusterAutoscalerSpec =
        serde_json::from_value(value.clone()).map_err(|error| error.to_string())?;
    let unneeded_time = duration::parse_go(&spec.scale_down_unneeded_time)
        .and_then(|it| SignedDuration::try_from(it).ok())
        .ok_or_else(|| {
            let text = &spec.scale_down_unneeded_time;
            format!("spec.scaleDownUnneededTime: {text:?} is not a duration such as 10m")
        })?;
    let size = |of: u32| usize::try_from(of).unwrap_or(usize::MAX);
    Ok(Spec {
        node_selector: spec.node_selector,
        min_available: size(spec.min_available),
        max_available: spec.max_available.map(size),
        min_pods: size(spec.min_pods),
        max_pods: spec.max_pods.map(size),
        scale_down: spec.scale_down_unneeded_workloads,
        unneeded_time,
    })
}

pub(super) fn invalid_spec(cluster: &str, message: String) -> Summary {
    fault(ClusterNodeCounts::new(cluster, 0, 0, 0), "InvalidSpec", message)
}

/// The summary if kogge may not list the node groups, and therefore cannot scale the cluster.
pub(super) fn groups_forbidden(cluster: &str, nodes: &[Node], why: &str) -> Summary {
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
    Summary { counts: ClusterNodeCounts { reason, message, ..counts }, events }
}

pub(super) fn summary(cluster: &str, plan: &Plan) -> Summary {
    let mut events = Vec::new();
    for (reason, warning) in REPORTED {
        for (_, message) in plan.reasons.iter().filter(|it| it.0 == reason) {
            events.push(AgentEvent { warning, reason: reason.into(), message: message.clone() });
        }
    }
    let status = &plan.status;
    let mut counts = ClusterNodeCounts::new(
        cluster,
        count(status.current_node_count),
        count(status.desired_scale_up_count),
        count(status.desired_scale_down_count),
    );
    let first =
        REPORTED.iter().find_map(|(reason, _)| plan.reasons.iter().find(|it| it.0 == *reason));
    if let Some((reason, message)) = first {
        counts = ClusterNodeCounts { reason: (*reason).into(), message: message.clone(), ..counts };
    }
    Summary { counts, events }
}
