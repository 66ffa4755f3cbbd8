//! Nodes that have failed or lack a resource. A cordoned node is no fault.

use super::pods::fault::node_failure;
use super::status::{BASE, PROVISION, condition_is, described, explanation, is_settled};
use crate::kinds::NODE;
use crate::{Cluster, Command, Finding, Fix, Object, Rule, Severity, Snapshot};

pub const NOT_READY: Rule = Rule {
    id: "node-not-ready",
    title: "A node is not ready",
    needs: &[NODE],
    check: failed_nodes,
    ..BASE
};

pub const PRESSURE: Rule = Rule {
    id: "node-pressure",
    title: "A node lacks memory, disk space, process IDs or a network",
    severity: Severity::Warning,
    needs: &[NODE],
    check: pressures,
    ..BASE
};

/// Conditions with their messages and advice. Other conditions may be true on a healthy node.
const PRESSURES: [[&str; 3]; 4] = [
    [
        "MemoryPressure",
        "The node is low on memory.",
        "Raise the memory requests of its largest pods.",
    ],
    [
        "DiskPressure",
        "The node is low on disk space.",
        "Remove logs and unused images, or enlarge the disk.",
    ],
    ["PIDPressure", "The node is low on process IDs.", "Find the pod that starts many processes."],
    [
        "NetworkUnavailable",
        "The node's network is not configured.",
        "Check the network plugin on the node.",
    ],
];

fn failed_nodes(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let finding = |node: &Object| {
        let ready = node_failure(node, snapshot.now)?;
        let finding = if ready["status"] == "Unknown" {
            described(node, "The kubelet has stopped reporting.")
                .advice(
                    "Start the machine or its kubelet. Delete the node only if the machine is \
                    gone.",
                )
                .fix(Fix::Advice)
        } else {
            described(node, format!("The kubelet is not ready: {}", explanation(ready)))
                .advice("Move the pods away, and read the log of the kubelet.")
                .fix(Fix::Run(Command::kubectl(["drain", node.name(), "--ignore-daemonsets"])))
        };
        Some(finding.cause(""))
    };
    cluster.all(NODE).iter().filter_map(finding).collect()
}

fn pressures(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let now = snapshot.now;
    let finding = |node: &Object| {
        let [_, message, advice] =
            PRESSURES.iter().find(|it| condition_is(node, it[0], "True").is_some())?;
        Some(described(node, *message).advice(*advice).fix(Fix::Advice))
    };
    let nodes = cluster.all(NODE).iter();
    nodes
        .filter(|it| is_settled(it, PROVISION, now) && node_failure(it, now).is_none())
        .filter_map(finding)
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::health::fixture::*;

    #[test]
    fn node_may_join_reboot_and_leave() {
        check(&NOT_READY, &[node("Ready=Unknown", 2)], "The kubelet has stopped reporting.");
        check(
            &NOT_READY,
            &[node("Ready=False X: PLEG is not healthy", 2)],
            "The kubelet is not ready: PLEG is not healthy.",
        );
        let leaving = json!({"spec": {"taints": [{"key": "ToBeDeletedByClusterAutoscaler"}]}});
        check(&NOT_READY, &[with(node("Ready=Unknown", 9), leaving)], "");
        check(&NOT_READY, &[node("Ready=Unknown", 1), young(node("Ready=False", 3))], "");
    }

    #[test]
    fn only_known_conditions_are_pressure() {
        check(&PRESSURE, &[node("DiskPressure=True", 0)], "The node is low on disk space.");
        check(&PRESSURE, &[node("DiskPressure=False", 9), node("EtcdIsVoter=True", 9)], "");
        check(&PRESSURE, &[young(node("NetworkUnavailable=True", 0))], "");
    }
}
