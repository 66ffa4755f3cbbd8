//! The mode Report: a round whose effects are dropped, and the sum of the savings that it shows.

use std::{collections::BTreeMap, sync::Arc};

use jiff::{SignedDuration, Timestamp};
use kogge_api::{
    nodes::{Savings, decimal},
    reason,
};
use kogge_model::{
    Node, text,
    well_known::{INSTANCE_TYPE_LABEL, NODE_GROUP_LABEL, ZONE_LABEL},
};

use crate::{
    input::{Group, Observed},
    memory::ReportMemory,
    plan::DRAINING_ANNOTATION,
    round::Autoscaler,
};

/// The longest time between two updates of the sums while the savings stay the same.
const UPDATE_TIME: SignedDuration = SignedDuration::from_mins(10);

/// The size up to which a group that only its nodes imply is assumed to grow.
const IMPLIED_MAX: usize = 1000;

/// Returns the cluster as an autoscaler sees it that only reports. The nodes of another autoscaler
/// are in no NodeGroup, so each type and zone of them is taken for one.
pub(crate) fn imagine(observed: &Observed, groups: &[&Group]) -> (Observed, Vec<Group>) {
    let mut implied: BTreeMap<String, Group> = BTreeMap::new();
    let mut nodes = observed.nodes.clone();
    for node in nodes.iter_mut().filter(|it| !it.control_plane) {
        // The drains of an autoscaler that scales are not this one's.
        if node.annotations.contains_key(DRAINING_ANNOTATION) {
            Arc::make_mut(node).annotations.remove(DRAINING_ANNOTATION);
        }
        let label = |key: &str| node.labels.get(key).map(String::as_str);
        let has = |it: &&Group| {
            label(NODE_GROUP_LABEL) == Some(&it.name) || it.state_of(&node.provider_id).is_some()
        };
        if groups.iter().any(has) {
            continue;
        }
        let name = [label(INSTANCE_TYPE_LABEL).or(Some("nodes")), label(ZONE_LABEL)];
        let name = name.into_iter().flatten().collect::<Vec<_>>().join(" in ");
        let template = || {
            Node { allocatable: node.allocatable.clone(), ready: true, ..Node::default() }.into()
        };
        let new = || Group {
            name: name.clone(),
            max: IMPLIED_MAX,
            template: template(),
            ..Group::default()
        };
        implied.entry(name.clone()).or_insert_with(new).target += 1;
        Arc::make_mut(node).labels.insert(NODE_GROUP_LABEL.to_owned(), name);
    }
    let pods = observed.pods.clone();
    let objects = observed.objects.clone();
    let imagined = Observed { now: observed.now, nodes, pods, objects, ..Observed::default() };
    (imagined, implied.into_values().collect())
}

/// Turns the outcome of a round into a report.
pub(crate) fn summarise(
    autoscaler: &mut Autoscaler<'_>,
    memory: &mut ReportMemory,
    now: Timestamp,
) {
    if memory.since == Timestamp::default() {
        memory.since = now;
        memory.until = now;
    }
    let due = (autoscaler.due_nodes, autoscaler.due_price);
    let elapsed = now.duration_since(memory.until);
    if due != memory.rate || (due != (0, 0) && elapsed >= UPDATE_TIME) {
        // A longer time means that the agent was down, and has seen nothing.
        let seconds = u64::try_from(elapsed.min(2 * UPDATE_TIME).as_secs()).unwrap_or(0);
        let (nodes, price) = memory.rate;
        let (node_seconds, price_seconds) = &mut memory.sums;
        *node_seconds = node_seconds.saturating_add(nodes * seconds);
        *price_seconds = price_seconds.saturating_add(price.saturating_mul(seconds));
        memory.rate = due;
        memory.until = now;
    }
    let outcome = &mut autoscaler.outcome;
    if outcome.status.up == 0 {
        outcome.status.down += usize::try_from(autoscaler.due_nodes).unwrap_or(0);
    }
    let add = text::count(outcome.status.up, "node");
    let remove = text::count(outcome.status.down, "node");
    let saving = match (autoscaler.spending, autoscaler.due_price) {
        (0, 0) => String::new(),
        (0, saved) => format!(", and save {} an hour", money(saved)),
        (spent, _) => format!(", and spend {} more an hour", money(spent)),
    };
    outcome.reasons.retain(|(reason, _)| !["ScaleDown", reason::NODE_LOST].contains(reason));
    outcome
        .reasons
        .push((reason::REPORT, format!("kogge would add {add}, remove {remove}{saving}")));
    let (node_seconds, price_seconds) = memory.sums;
    outcome.savings = Some(Savings {
        hourly: money(autoscaler.due_price),
        total: money(price_seconds / 3600),
        node_hours: u32::try_from(node_seconds / 3600).unwrap_or(u32::MAX),
        since: format!("{:.0}", memory.since),
    });
}

/// Writes millionths with two decimals, or with as many as a small amount needs.
pub(crate) fn money(millionths: u64) -> String {
    decimal(if millionths < 1_000_000 { millionths } else { millionths - millionths % 10_000 })
}
