//! The explanation of a node that stays, came or went.

use std::{collections::BTreeSet, fmt};

use jiff::Timestamp;
use kogge_api::{
    nodes::{NodeChange, NodeDecision},
    reason,
};
use kogge_model::{
    object,
    text::ago,
    well_known::{CLUSTER_LABEL, NODE_GROUP_LABEL},
};
use serde::Serialize;
use serde_json::Value;

use super::ClusterDecisions;
use crate::text::aligned;

/// A node of a cluster. It prints as its name in the fleet, `NAME.CLUSTER`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeName {
    pub cluster: String,
    pub name: String,
}

impl NodeName {
    /// Reads a node of the fleet view. `None` for a node that is stored on the hub.
    pub fn of(node: &Value) -> Option<Self> {
        let cluster = object::label(node, CLUSTER_LABEL)?;
        let name = object::name(node).strip_suffix(cluster)?.strip_suffix('.')?;
        Some(Self { cluster: cluster.to_owned(), name: name.to_owned() })
    }
}

impl fmt::Display for NodeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.name, self.cluster)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum NodeState {
    Stays,
    /// The node goes or is replaced if nothing changes.
    Unneeded,
    Leaving,
    Gone,
    /// No autoscaler selects the node.
    Unmanaged,
    Unknown,
}

/// The result. `kogge why --help` documents the fields.
#[derive(Debug, Serialize)]
pub struct NodeExplanation {
    pub object: String,
    pub state: NodeState,
    /// Continues a sentence that starts with the node's name.
    pub summary: String,
    pub cluster: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub autoscaler: Option<String>,
    #[serde(rename = "onlyReports", skip_serializing_if = "std::ops::Not::not")]
    pub only_reports: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub added: Option<Change>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub removed: Option<Change>,
    /// The decisions of further autoscalers, which only report.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub reports: Vec<String>,
}

#[derive(Debug, Serialize)]
pub struct Change {
    pub time: Timestamp,
    pub message: String,
}

/// Returns the present and past nodes that a name stands for. A name in the fleet takes precedence
/// over names on clusters. `nodes` are objects of the fleet view.
pub fn find_node(name: &str, nodes: &[Value], all: &[ClusterDecisions]) -> Vec<NodeName> {
    let mut known: BTreeSet<NodeName> = nodes.iter().filter_map(NodeName::of).collect();
    for ClusterDecisions { cluster, decisions, .. } in all {
        let present = decisions.nodes.iter().flat_map(|it| &it.nodes);
        let names = present.chain(decisions.changes.iter().map(|it| &it.node));
        known.extend(names.map(|it| NodeName { cluster: cluster.clone(), name: it.clone() }));
    }
    match known.iter().find(|it| it.to_string() == name) {
        Some(exact) => vec![exact.clone()],
        None => known.into_iter().filter(|it| it.name == name).collect(),
    }
}

/// The entries of one autoscaler about one node.
struct Record<'a> {
    source: &'a ClusterDecisions,
    decision: Option<&'a NodeDecision>,
    added: Option<&'a NodeChange>,
    removed: Option<&'a NodeChange>,
}

impl<'a> Record<'a> {
    fn of(source: &'a ClusterDecisions, name: &str, exists: bool) -> Option<Self> {
        let decisions = &source.decisions;
        let decision = decisions.nodes.iter().find(|entry| entry.nodes.iter().any(|it| it == name));
        let mut changes = decisions.changes.iter().rev().filter(|it| it.node == name).peekable();
        let removed = changes.next_if(|it| !it.added);
        let added = changes.next_if(|it| it.added);
        // A provider may give the name of a removed node to a new one.
        let is_new =
            removed.is_some() && decision.map_or(exists, |it| it.reason != reason::LEAVING);
        let (added, removed) = if is_new { (None, None) } else { (added, removed) };
        let is_known = decision.is_some() || added.or(removed).is_some();
        is_known.then_some(Self { source, decision, added, removed })
    }
}

/// Explains a node. `node` is its object in the fleet view, or null. `all` is `None` if the hub is
/// too old to serve decisions.
pub fn explain_node(
    name: &NodeName,
    node: &Value,
    all: Option<&[ClusterDecisions]>,
) -> NodeExplanation {
    let exists = !node.is_null();
    let on_cluster = || all.into_iter().flatten().filter(|it| it.cluster == name.cluster);
    let mut records: Vec<Record<'_>> =
        on_cluster().filter_map(|it| Record::of(it, &name.name, exists)).collect();
    records.sort_by_key(|it| (exists && it.decision.is_none(), it.source.only_reports));
    let main = records.first();
    let decision = main.and_then(|it| it.decision);
    let removed = main.and_then(|it| it.removed);
    let added = main.and_then(|it| it.added);
    let missing = on_cluster().find_map(|it| Some((&it.autoscaler, it.missing.as_ref()?)));
    let (state, summary) = match (decision, removed, missing) {
        (Some(decision), ..) => (state(decision), decision.message.clone()),
        (None, Some(removed), _) => (NodeState::Gone, removed.message.clone()),
        _ if !exists => (NodeState::Gone, "is gone, but no autoscaler has removed it".to_owned()),
        (None, None, Some((autoscaler, cause))) => {
            (NodeState::Unknown, format!("has no decision of autoscaler {autoscaler}: {cause}"))
        }
        _ if all.is_none() => {
            (NodeState::Unknown, "has no decision: a hub before kogge 0.3 keeps none".to_owned())
        }
        _ => (NodeState::Unmanaged, "is not scaled: no ClusterAutoscaler selects it".to_owned()),
    };
    let source = main.map(|it| it.source).filter(|_| !exists || decision.is_some());
    let group = removed.or(added).map(|it| it.group.as_str());
    let change = |it: &NodeChange| Change { time: it.time, message: it.message.clone() };
    let report = |record: &Record<'_>| {
        let message = &record.decision.filter(|_| record.source.only_reports)?.message;
        Some(format!("{}: the node {message}", record.source.autoscaler))
    };
    NodeExplanation {
        object: format!("node/{name}"),
        state,
        summary,
        cluster: name.cluster.clone(),
        reason: decision.map(|it| it.reason.clone()),
        autoscaler: source.map(|it| it.autoscaler.clone()),
        only_reports: source.is_some_and(|it| it.only_reports),
        group: object::label(node, NODE_GROUP_LABEL).or(group).map(str::to_owned),
        added: added.map(change),
        removed: removed.map(change),
        reports: records.iter().skip(1).filter_map(report).collect(),
    }
}

fn state(decision: &NodeDecision) -> NodeState {
    match decision.reason.as_str() {
        reason::UNNEEDED | reason::REPLACEABLE => NodeState::Unneeded,
        reason::DRAINING | reason::LEAVING => NodeState::Leaving,
        _ => NodeState::Stays,
    }
}

impl NodeExplanation {
    /// Returns the lines below the summary, each with its label. Times are relative to `now`.
    pub fn facts(&self, now: Timestamp) -> Vec<(&'static str, String)> {
        let mode = if self.only_reports { ", which only reports and changes no node" } else { "" };
        let when = |change: &Change, verb: &str| {
            let time = ago(now, change.time);
            match change.message.strip_prefix(verb) {
                _ if change.message == self.summary => time,
                Some(cause) => format!("{time}{cause}"),
                None => format!("{time}: {}", change.message),
            }
        };
        let mut facts = vec![("cluster", self.cluster.clone())];
        facts.extend(self.autoscaler.iter().map(|it| ("autoscaler", format!("{it}{mode}"))));
        facts.extend(self.group.iter().map(|it| ("group", it.clone())));
        facts.extend(self.added.iter().map(|it| ("added", when(it, "was added"))));
        facts.extend(self.removed.iter().map(|it| ("removed", when(it, "was removed"))));
        facts.extend(self.reports.iter().map(|it| ("report", it.clone())));
        facts
    }

    /// Returns the output of `kogge why`.
    pub fn text(&self, now: Timestamp) -> String {
        let facts = self.facts(now).into_iter();
        let lines: Vec<_> = facts.map(|(label, fact)| (label.to_owned(), fact)).collect();
        format!("{} {}\n{}", self.object, self.summary, aligned(&lines))
    }
}
