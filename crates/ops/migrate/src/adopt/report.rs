//! The text of a plan. It has names of objects and of fields, and no values. Pure.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::{ObjectKey, text::Table};

use super::{
    cluster::Cluster,
    decide::{Action, Step},
    plan::Plan,
};

pub fn text(plan: &Plan) -> String {
    let clusters = plan.clusters.iter().map(cluster).collect();
    let own = vec![("Clusters".to_owned(), clusters), ("Objects".to_owned(), objects(plan))];
    sections(own, &plan.notes, &plan.risks)
}

/// Writes sections, each with its title and its lines, and then the notes and the risks.
pub fn sections(
    mut all: Vec<(String, Vec<String>)>,
    notes: &BTreeSet<String>,
    risks: &BTreeSet<String>,
) -> String {
    all.push(("Notes".to_owned(), notes.iter().cloned().collect()));
    all.push(("Risks".to_owned(), risks.iter().cloned().collect()));
    let mut text = String::new();
    for (title, lines) in all.iter().filter(|(_, lines)| !lines.is_empty()) {
        text += &format!("{title}:\n  {}\n\n", lines.join("\n  "));
    }
    if risks.is_empty() {
        text += "No object changes its content on a cluster, so no pod restarts.\n";
    }
    text
}

fn cluster(cluster: &Cluster) -> String {
    let mut line = match &cluster.joining {
        Some((join, _)) => format!("{} joins at {}", cluster.name, join.address.server),
        None => format!("{} is in the fleet", cluster.name),
    };
    for change in &cluster.lockout {
        line += &format!("; {change}");
    }
    line
}

/// A table with the action on the hub and those on the clusters.
fn objects(plan: &Plan) -> Vec<String> {
    let mut rows: BTreeMap<&ObjectKey, (&str, BTreeMap<&str, Vec<String>>)> = BTreeMap::new();
    for item in &plan.items {
        let (on_hub, _) = rows.entry(&item.key).or_default();
        *on_hub = if plan.on_hub.contains(&item.key) { "keep" } else { "copy" };
    }
    for (cluster, steps) in &plan.steps {
        for step in steps {
            let share =
                step.replicas.map_or_else(|| cluster.clone(), |it| format!("{cluster} ({it})"));
            let (_, by_verb) = rows.entry(&step.key).or_default();
            by_verb.entry(verb(step)).or_default().push(share);
        }
    }
    let line = |name: &str, hub: &str, clusters: &str| [name, hub, clusters].map(str::to_owned);
    let mut lines = vec![line("NAME", "HUB", "CLUSTERS (REPLICAS)")];
    for (key, (hub, actions)) in rows {
        let actions = actions.iter().map(|(verb, names)| format!("{verb} on {}", names.join(", ")));
        lines.push(line(&key.to_string(), hub, &actions.collect::<Vec<_>>().join("; ")));
    }
    Table::NARROW.format(&lines).lines().map(str::to_owned).collect()
}

fn verb(step: &Step) -> &'static str {
    match step.action {
        Action::Take(_) | Action::Succeed => "take over",
        Action::Release => "release",
        Action::Keep => "keep",
        Action::Create => "create",
        Action::Leave => "leave to its owner",
    }
}
