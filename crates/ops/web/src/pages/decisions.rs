//! The reasons of the node autoscalers, in the words of `kogge why`. Several pages have these parts.

use std::{cmp::Reverse, collections::BTreeMap};

use kogge_model::{ObjectKey, command};
use kogge_why::nodes::{
    ClusterDecisions, NodeExplanation, NodeName, NodeState, explain_node, find_node,
};
use maud::{Markup, html};
use serde_json::Value;

use crate::{
    data::{Rows, Visit, decisions, usage},
    link,
    problem::Result,
    rows::{Node, Tone},
    text::{natural, shorten},
    ui::{Page, Paged, Section, parts, tables},
};

/// The table of nodes, each with its decision. Nodes with a problem come first.
pub(super) async fn nodes(visit: &Visit, mut nodes: Rows<Node>) -> Result<Markup> {
    let rank = |it: &Node| it.status.tone.rank();
    nodes.sort_by(|a, b| (rank(a), natural(&a.cluster)).cmp(&(rank(b), natural(&b.cluster))));
    let page = Paged::of(&visit.params, "nodes", &nodes, 15);
    let mut summaries = BTreeMap::new();
    let mut used = BTreeMap::new();
    if !page.items.is_empty() {
        let names: Vec<&str> = page.items.iter().map(|it| it.key.name.as_str()).collect();
        let clusters: Vec<&str> = page.items.iter().map(|it| it.cluster.as_str()).collect();
        let names = names.join(",");
        let clusters = clusters.join(",");
        used = usage::of_nodes(visit, &clusters).await;
        let all = decisions::read(visit, &[("node", &names), ("cluster", &clusters)]).await?;
        let all = all.unwrap_or_default();
        for node in page.items.iter().filter(|_| !all.is_empty()) {
            let name = NodeName { cluster: node.cluster.clone(), name: node.name().to_owned() };
            let why = explain_node(&name, &serde_json::json!({}), Some(&all));
            let mode = if why.only_reports { " (the autoscaler only reports)" } else { "" };
            summaries.insert(node.key.name.as_str(), format!("{}{mode}", why.summary));
        }
    }
    Ok(tables::nodes(visit, &page, &summaries, &used))
}

/// The card of a node's page. `node` is its object in the fleet view.
pub(super) async fn card(visit: &Visit, node: &Value) -> Result<Markup> {
    let Some(name) = NodeName::of(node) else { return Ok(Markup::default()) };
    let query = [("node", name.name.as_str()), ("cluster", name.cluster.as_str())];
    let all = decisions::read(visit, &query).await?;
    let why = all.map(|all| explain_node(&name, node, Some(&all)));
    Ok(why.map(|it| explanation(visit, &it)).unwrap_or_default())
}

/// The page of a node that is gone. `None` if no autoscaler remembers the node.
pub(super) async fn past_node(visit: &Visit, key: &ObjectKey) -> Result<Option<Page>> {
    let all = decisions::read(visit, &[("node", &key.name)]).await?.unwrap_or_default();
    let found = find_node(&key.name, &[], &all);
    let Some(name) = found.iter().find(|it| it.to_string() == key.name) else { return Ok(None) };
    let body = explanation(visit, &explain_node(name, &Value::Null, Some(&all)));
    let page = Page::new(&key.name, command!("kogge why {}", key), body);
    Ok(Some(Page { section: Some(Section::NODES), ..page }))
}

fn explanation(visit: &Visit, why: &NodeExplanation) -> Markup {
    let tone = match why.state {
        NodeState::Stays => Tone::Good,
        NodeState::Unneeded | NodeState::Leaving => Tone::Busy,
        NodeState::Gone | NodeState::Unmanaged => Tone::Idle,
        NodeState::Unknown => Tone::Warn,
    };
    let body = html! {
        (parts::notice(tone, format!("{} {}", why.object, why.summary)))
        (parts::details(&why.facts(visit.now)))
    };
    parts::card("Decision", "", body)
}

/// The cards of the waiting pods, and of the nodes that came and went, on the clusters `a,b`.
pub(super) async fn recent(visit: &Visit, clusters: &str) -> Result<Markup> {
    if clusters.is_empty() {
        return Ok(Markup::default());
    }
    let all = decisions::read(visit, &[("cluster", clusters), ("omit", "nodes")]).await?;
    let all = all.unwrap_or_default();
    Ok(html! {
        (waiting_pods(visit, &all))
        (changes(visit, &all))
    })
}

fn source(entry: &ClusterDecisions) -> Markup {
    html! {
        td { (entry.cluster) }
        td {
            (entry.autoscaler)
            @if entry.only_reports {
                small { "only reports" }
            }
        }
    }
}

fn waiting_pods(visit: &Visit, all: &[ClusterDecisions]) -> Markup {
    let pods: Vec<_> =
        all.iter().flat_map(|from| from.decisions.pods.iter().map(move |it| (from, it))).collect();
    let page = Paged::of(&visit.params, "owners", &pods, 10);
    let rows = html! {
        @for (from, it) in page.items {
            tr {
                td {
                    (it.name)
                    small { (it.kind) " in " (it.namespace) }
                }
                td { (it.count) }
                (source(from))
                td.message { (shorten(&it.message, 600)) }
            }
        }
    };
    let table = parts::table(["Owner", "Pods", "Cluster", "Autoscaler", "Decision"], rows);
    html! {
        @if !pods.is_empty() { (parts::card("Pods that wait for a node", &page, table)) }
    }
}

fn changes(visit: &Visit, all: &[ClusterDecisions]) -> Markup {
    let mut changes: Vec<_> = all
        .iter()
        .flat_map(|from| from.decisions.changes.iter().map(move |it| (from, it)))
        .collect();
    changes.sort_by_key(|(_, change)| Reverse(change.time));
    let page = Paged::of(&visit.params, "changes", &changes, 10);
    let rows = html! {
        @for (from, it) in page.items {
            @let key = ObjectKey::new("", "Node", "", &format!("{}.{}", it.node, from.cluster));
            tr {
                td { (parts::age(&it.time.to_string(), visit.now)) }
                td {
                    a href=(link::to(&key)) { (it.node) }
                }
                td { (it.group) }
                (source(from))
                td.message { (shorten(&it.message, 600)) }
            }
        }
    };
    let table = parts::table(["Age", "Node", "Group", "Cluster", "Autoscaler", "Change"], rows);
    html! {
        @if !changes.is_empty() { (parts::card("Nodes that came and went", &page, table)) }
    }
}
