//! Nodes whose pods compete for CPU or memory.

use super::{BASE, Resource, percent_if_full};
use crate::kinds::{NODE, NODE_METRICS};
use crate::{Cluster, Command, Finding, Fix, Object, Rule, Snapshot};

pub const SATURATED: Rule = Rule {
    id: "node-saturated",
    title: "A node's CPU or memory is used up",
    needs: &[NODE, NODE_METRICS],
    check: saturated,
    ..BASE
};

fn saturated(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let finding = |node: &Object, resource: Resource| {
        let used = resource.amount(&cluster.get(NODE_METRICS, "", node.name())?["usage"])?;
        let percent = percent_if_full(used, resource.amount(&node["status"]["allocatable"])?)?;
        let message = format!("The node uses {percent}% of its allocatable {}.", resource.noun());
        Some(
            Finding::new(node, message)
                .shared_cause(resource.field())
                .show(Command::kubectl(["top", "node", node.name()]))
                .advice("Raise the requests of its busiest pods so that they spread, or add nodes.")
                .fix(Fix::Advice),
        )
    };
    let of_node = |node| Resource::ALL.map(|resource| finding(node, resource));
    cluster.all(NODE).iter().flat_map(of_node).flatten().collect()
}
