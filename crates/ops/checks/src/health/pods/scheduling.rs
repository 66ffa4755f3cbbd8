//! Pods that fit on no node, by the reasons in the scheduler's message.

use kogge_model::{Pod, Quantity, ResourceName, json::text};
use kogge_sync::fault::filter_results;

use super::fault::{self, Fault};
use super::references;
use crate::health::status::{BASE, between, described, excerpt};
use crate::kinds::{NODE, POD, VOLUME_CLAIM};
use crate::{Cluster, Command, Finding, Fix, Object, Rule, Snapshot};

pub const UNSCHEDULABLE: Rule = Rule {
    id: "pod-unschedulable",
    title: "A pod fits on no node",
    needs: &[POD],
    uses: &[NODE, VOLUME_CLAIM],
    check: unschedulable,
    ..BASE
};

const VOLUME: &str = "Create the PVC, or find out why it is not bound.";
const ZONE: &str = "Add a node in the zone of the pod's volume.";
const LABEL: &str = "Label a node, or correct nodeSelector and nodeAffinity.";
const INSUFFICIENT: &str = "insufficient";
const CORDONED: &str = "were unschedulable";

/// Parts of the scheduler's message in lower case, each with its advice and whether a change of the
/// workload helps. The message has the first failed filter of each node. So the later filters come
/// first: their nodes almost fit.
const REASONS: [(&str, &str, bool); 23] = [
    ("readwriteoncepod", "Stop the other pod that uses the PVC.", false),
    ("persistentvolumeclaim", VOLUME, false),
    ("binding volumes", VOLUME, false),
    ("affinity terms conflict", LABEL, true),
    ("allocate all claims", "Add a node with the device, or correct the ResourceClaim.", false),
    ("pod affinity", "Start the pods that it must run beside, or relax podAffinity.", true),
    ("anti-affinity", "Add a node, or make podAntiAffinity a preference.", true),
    ("topology spread", "Add nodes in the other zones, or relax topologySpreadConstraints.", true),
    ("volume zone", ZONE, false),
    ("volume node affinity", ZONE, false),
    ("persistentvolume's node affinity", ZONE, false),
    ("persistent volumes to bind", "Create a PersistentVolume that fits the pod's PVC.", false),
    ("non-existent pv", VOLUME, false),
    ("enough free storage", "Add storage, or lower the request of the PVC.", false),
    ("max volume count", "Add a node, since the others cannot attach more volumes.", false),
    ("no available disk", "Stop the other pod that uses the disk.", false),
    (INSUFFICIENT, "Add a node, or lower the request.", true),
    ("too many pods", "Add a node, or raise maxPods of the kubelets.", false),
    ("free ports", "Add a node, or remove the hostPort.", true),
    ("node affinity", LABEL, true),
    ("taint", "Add a node without the taint, or a toleration.", true),
    (CORDONED, "Uncordon a node when its maintenance is over.", false),
    ("no nodes available", "Add a node to the cluster.", false),
];

fn unschedulable(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let nodes = cluster.all(NODE);
    let failed_node = nodes.iter().find(|it| fault::node_failure(it, snapshot.now).is_some());
    let cordoned = nodes.iter().find(|it| it["spec"]["unschedulable"] == true);
    let finding = |(pod, fault)| {
        let Fault::Unschedulable(condition) = fault else {
            return None;
        };
        let message = filter_results(text(&condition["message"]));
        let lower = message.to_lowercase();
        let reason = REASONS.iter().find(|(words, ..)| lower.contains(*words));
        let (sign, advice, is_editable) =
            reason.copied().unwrap_or(("", "Read the pod's Events.", false));
        let request = request(pod, message).filter(|_| sign == INSUFFICIENT);
        let mut sentences = format!("The scheduler reports: {}", excerpt(message));
        if let Some((name, amount)) = request {
            sentences = format!("{sentences} The pod requests {amount} of {name}.");
        }
        // Newer schedulers do not name the taint that a failed node has.
        let would_fit = |node: &&Object| {
            lower.contains("taint")
                && (nodes.len() == 1
                    || request.is_some_and(|(name, amount)| holds(node, name, amount)))
        };
        let caused_by = if advice == VOLUME {
            references::unbound_claim(cluster, pod)
        } else {
            failed_node.filter(would_fit).map(Object::key)
        };
        let fix = match cordoned.filter(|_| sign == CORDONED) {
            Some(node) => Fix::Run(Command::kubectl(["uncordon", node.name()])),
            None if is_editable => Fix::Edit,
            None => Fix::Advice,
        };
        Some(Finding { caused_by, ..described(pod, sentences).cause(sign).advice(advice).fix(fix) })
    };
    fault::all(cluster, snapshot.now).filter_map(finding).collect()
}

/// Returns the first resource that nodes lack, and the pod's request for it.
fn request<'a>(pod: &Object, message: &'a str) -> Option<(&'a str, Quantity)> {
    let name = between(message, "Insufficient ", ' ')?.trim_end_matches([',', '.']);
    Some((name, Pod::from_value(pod).ok()?.spec.requests.quantity(&ResourceName::of(name))))
}

fn holds(node: &Object, name: &str, request: Quantity) -> bool {
    let allocatable = text(&node["status"]["allocatable"][name]).parse::<Quantity>();
    allocatable.is_ok_and(|it| !it.minus(request).is_negative())
}

#[cfg(test)]
mod tests {

    use serde_json::{Value, json};

    use super::*;
    use crate::health::fixture::*;

    fn pending(reason: &str, message: &str, minutes: i64) -> Value {
        let pod = with(pod(), json!({"spec": {"nodeName": null}, "status": {"phase": "Pending"}}));
        conditioned(pod, &format!("PodScheduled=False {reason}: {message}"), minutes)
    }

    #[test]
    fn autoscaler_has_five_minutes_to_add_a_node() {
        let message =
            "0/2 nodes are available: 2 Insufficient cpu. preemption: 0/2 nodes are available.";
        let want = "The scheduler reports: 0/2 nodes are available: 2 Insufficient cpu. The pod \
            requests 4 of cpu.";
        check(&UNSCHEDULABLE, &[pending("Unschedulable", message, 5)], want);
        check(&UNSCHEDULABLE, &[pending("Unschedulable", message, 4)], "");
        check(&UNSCHEDULABLE, &[pending("SchedulingGated", "", 600)], "");
    }

    #[test]
    fn advice_is_for_the_nodes_that_almost_fit() {
        for (reason, want) in [
            ("2 Insufficient nvidia.com/gpu", "lower the request"),
            ("2 node(s) didn't match Pod's node affinity/selector", "Label a node"),
            ("2 node(s) had volume node affinity conflict", "zone of the pod's volume"),
            ("2 node(s) didn't match pod anti-affinity rules", "podAntiAffinity"),
            ("2 node(s) didn't have free ports for the requested pod ports", "hostPort"),
            ("2 node(s) didn't find available persistent volumes to bind", "PersistentVolume"),
            ("2 node(s) exceed max volume count", "more volumes"),
            (
                "2 node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod",
                "other pod",
            ),
            ("2 node(s) were unschedulable", "toleration"),
        ] {
            let message =
                format!("0/3 nodes are available: 1 node(s) had untolerated taint(s), {reason}.");
            let found = findings(&UNSCHEDULABLE, &[pending("Unschedulable", &message, 9)]);
            assert!(found[0].advice.contains(want), "{reason}: {}", found[0].advice);
        }
    }

    #[test]
    fn unbound_claim_is_the_cause() {
        let volumes =
            json!({"spec": {"volumes": [{"persistentVolumeClaim": {"claimName": "data"}}]}});
        for pod in [
            pending("Unschedulable", "pod has unbound immediate PersistentVolumeClaims", 9),
            pending("SchedulerError", "binding volumes: context deadline exceeded", 9),
        ] {
            let found = findings(&UNSCHEDULABLE, &[with(pod, volumes.clone())]);
            assert_eq!(found[0].caused_by, Some(VOLUME_CLAIM.key("shop", "data")));
        }
    }

    #[test]
    fn failed_node_is_the_cause_if_the_pod_would_fit_on_it() {
        let cause = |cpu: &str| {
            let message = "1 Insufficient cpu, 1 node(s) had untolerated taint(s).";
            let failed =
                with(node("Ready=Unknown", 9), json!({"status": {"allocatable": {"cpu": cpu}}}));
            let other = with(node("Ready=True", 9), json!({"metadata": {"name": "node-2"}}));
            let objects = [pending("Unschedulable", message, 9), failed, other];
            findings(&UNSCHEDULABLE, &objects).remove(0).caused_by
        };
        assert_eq!([cause("4"), cause("3")], [Some(NODE.key("", "node-1")), None]);
    }

    #[test]
    fn cordoned_node_is_uncordoned() {
        let cordoned = with(node("Ready=True", 9), json!({"spec": {"unschedulable": true}}));
        let pod = pending("Unschedulable", "1 node(s) were unschedulable.", 9);
        assert_eq!(fix(&UNSCHEDULABLE, &[pod, cordoned]), "uncordon node-1");
    }
}
