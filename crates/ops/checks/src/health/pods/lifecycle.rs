//! Pods that are stuck at their start or end, have lost their node, or have failed.

use kogge_api::condition;
use kogge_model::{
    json::{count, items, text},
    object::condition,
};
use serde_json::json;

use super::fault::{self, Container, Fault};
use super::references;
use crate::health::events::Warnings;
use crate::health::status::{BASE, RECENT, described, explanation, is_deleted, is_within};
use crate::kinds::{CONFIG_MAP, EVENT, NODE, POD, SECRET, VOLUME_CLAIM};
use crate::{Cluster, Command, Finding, Fix, Object, Rule, Severity, Snapshot};

pub const STUCK_STARTING: Rule = Rule {
    id: "pod-stuck-starting",
    title: "A pod does not start",
    needs: &[POD],
    uses: &[NODE, EVENT, CONFIG_MAP, SECRET, VOLUME_CLAIM],
    check: stuck_starting,
    ..BASE
};

pub const STUCK_TERMINATING: Rule = Rule {
    id: "pod-stuck-terminating",
    title: "A deleted pod does not end",
    severity: Severity::Warning,
    needs: &[POD],
    uses: &[NODE],
    check: stuck_terminating,
    ..BASE
};

pub const ON_FAILED_NODE: Rule = Rule {
    id: "pod-on-failed-node",
    title: "A pod's node has failed",
    needs: &[POD, NODE],
    check: on_failed_nodes,
    ..BASE
};

pub const FAILED: Rule = Rule {
    id: "pod-failed",
    title: "A pod was evicted or has failed",
    severity: Severity::Warning,
    needs: &[POD],
    check: failed,
    ..BASE
};

fn stuck_starting<'a>(snapshot: &Snapshot, cluster: &'a Cluster) -> Vec<Finding> {
    let warnings = Warnings::of(cluster, snapshot.now);
    let finding = |(pod, _): (&'a Object, Fault)| {
        let event = warnings.newest(pod, is_step).filter(|it| it["reason"] != "Pulled");
        let reason = event.map_or("", |it| text(&it["reason"]));
        let (advice, fix) = match reason {
            "FailedMount" | "FailedAttachVolume" => {
                ("Check that the volume exists, and that no other node uses it.", Fix::Advice)
            }
            "FailedCreatePodSandBox" | "NetworkNotReady" => {
                ("Check the node's network plugin and its free addresses.", Fix::Advice)
            }
            "Pulling" => {
                ("The pull is slow. Use a smaller image or a nearer registry.", Fix::Advice)
            }
            _ if pod["spec"]["nodeName"].is_null() => {
                ("Start the scheduler in schedulerName, or correct that field.", Fix::Edit)
            }
            _ => ("Read the pod's Events, and the log of the node's kubelet.", Fix::Advice),
        };
        let message = match event {
            Some(event) => format!("The pod does not start: {}", explanation(event)),
            None => "The pod has not started within 10 minutes.".to_owned(),
        };
        let finding = described(pod, message).cause(reason).advice(advice).fix(fix);
        let missing = references::first_missing(cluster, pod);
        Finding {
            caused_by: missing.or_else(|| references::unbound_claim(cluster, pod)),
            ..finding
        }
    };
    let faults = fault::all(cluster, snapshot.now);
    faults.filter(|(_, fault)| matches!(fault, Fault::StuckStarting)).map(finding).collect()
}

/// Whether an Event is about a step of a pod's start. Pods start despite the other warnings.
fn is_step(event: &Object) -> bool {
    match text(&event["reason"]) {
        "FailedScheduling" | "FailedToRetrieveImagePullSecret" => false,
        "NetworkNotReady" | "Pulling" | "Pulled" => true,
        other => other.starts_with("Failed"),
    }
}

fn stuck_terminating(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let finding = |(pod, _): (&Object, Fault)| {
        if let Some(finalizer) = items(&pod["metadata"]["finalizers"]).first() {
            let patch = json!({"metadata": {"$deleteFromPrimitiveList/finalizers": [finalizer]}});
            return Finding::new(
                pod,
                format!("Finalizer {} holds the deleted pod.", text(finalizer)),
            )
            .advice("Repair its controller. Remove the finalizer only if that controller is gone.")
            .show(Command::on("get", &pod.key(), &["-o", "yaml"]))
            .fix(Fix::Run(Command::on(
                "patch",
                &pod.key(),
                &["-p", &patch.to_string()],
            )));
        }
        described(pod, "The kubelet has not stopped the deleted pod.")
            .advice(
                "Read the kubelet's log. Force the deletion only if the containers have stopped.",
            )
            .fix(Fix::Run(Command::on("delete", &pod.key(), &["--force"])))
    };
    let faults = fault::all(cluster, snapshot.now);
    faults.filter(|(_, fault)| matches!(fault, Fault::StuckTerminating)).map(finding).collect()
}

fn on_failed_nodes(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let finding = |(pod, fault)| {
        let Fault::OnFailedNode(node) = fault else {
            return None;
        };
        let finding = described(pod, format!("Its node {} is not ready.", node.name()));
        Some(finding.caused_by(node.key()).advice("Repair or remove the node.").fix(Fix::Advice))
    };
    fault::all(cluster, snapshot.now).filter_map(finding).collect()
}

fn failed(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let finding = |pod: &Object| {
        // A controller replaces the pod, and a Job has its own rule.
        let is_replaced = pod.controller().is_some();
        if pod["status"]["reason"] == "Evicted" {
            let since = &condition(pod, condition::READY)?["lastTransitionTime"];
            return (!is_replaced || is_within(since, RECENT, snapshot.now)).then(|| evicted(pod));
        }
        let exit = Container::all(pod).find(|it| count(&it.last_exit()["exitCode"]) != 0);
        let container = exit.filter(|_| !is_replaced)?;
        let name = container.name();
        let code = &container.last_exit()["exitCode"];
        let finding = Finding::new(pod, format!("Container {name} has failed with code {code}."))
            .advice("No controller replaces this pod. Read its log, then delete it.")
            .show(Command::on("logs", &pod.key(), &["-c", name]));
        Some(finding.fix(Fix::Delete))
    };
    let pods =
        cluster.troubled_pods().filter(|it| it["status"]["phase"] == "Failed" && !is_deleted(it));
    pods.filter_map(finding).collect()
}

fn evicted(pod: &Object) -> Finding {
    let message = format!("The kubelet has evicted the pod: {}", explanation(&pod["status"]));
    let finding = described(pod, &message).cause("evicted");
    let node = NODE.key("", text(&pod["spec"]["nodeName"]));
    let finding =
        finding.advice("Set requests and limits that cover the pod's memory and local storage.");
    Finding { caused_by: message.contains("The node ").then_some(node), ..finding }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::fixture::*;

    #[test]
    fn pod_has_ten_minutes_to_start() {
        let pod = waiting("ContainerCreating", "");
        let event = warning(&pod, "FailedAttachVolume", "Multi-Attach error");
        check(
            &STUCK_STARTING,
            &[pod.clone(), event],
            "The pod does not start: Multi-Attach error.",
        );
        check(&STUCK_STARTING, &[conditioned(pod, "PodScheduled=True", 9)], "");
    }

    #[test]
    fn init_container_may_run_for_long() {
        let status = json!({"name": "migrate", "state": {"running": {}}});
        let init = json!({"spec": {"initContainers": [{"name": "migrate"}]},
            "status": {"initContainerStatuses": [status]}});
        check(&STUCK_STARTING, &[with(waiting("PodInitializing", ""), init)], "");
    }

    #[test]
    fn deleted_pod_has_five_minutes_after_its_grace_period() {
        let deleted = |minutes, finalizers: &[&str]| {
            [with(
                pod(),
                json!({"metadata": {"deletionTimestamp": ago(minutes), "finalizers": finalizers}}),
            )]
        };
        check(&STUCK_TERMINATING, &deleted(4, &[]), "");
        check(&STUCK_TERMINATING, &deleted(5, &[]), "The kubelet has not stopped the deleted pod.");
        check(&STUCK_TERMINATING, &deleted(5, &["a/b"]), "Finalizer a/b holds the deleted pod.");
    }

    #[test]
    fn failed_node_is_the_cause_of_other_faults() {
        let want = "Its node node-1 is not ready. <- Node node-1";
        check(&ON_FAILED_NODE, &[crashing("Error", 1), node("Ready=Unknown", 3)], want);
        check(&ON_FAILED_NODE, &[crashing("Error", 1), node("Ready=True", 3)], "");
    }

    #[test]
    fn replaced_pod_is_reported_only_after_a_recent_eviction() {
        let failed = with(crashing("Error", 2), json!({"status": {"phase": "Failed"}}));
        check(&FAILED, std::slice::from_ref(&failed), "");
        let bare = with(failed.clone(), json!({"metadata": {"ownerReferences": []}}));
        check(&FAILED, &[bare], "Container app has failed with code 2.");
        let evicted =
            with(failed, json!({"status": {"reason": "Evicted", "message": "The node was low"}}));
        check(&FAILED, &[conditioned(evicted.clone(), "Ready=False", 61)], "");
        check(
            &FAILED,
            &[evicted],
            "The kubelet has evicted the pod: The node was low. <- Node node-1",
        );
    }

    #[test]
    fn only_a_step_of_the_start_explains_a_delay() {
        let pod = || waiting("ContainerCreating", "");
        let pulling = normal(&pod(), "Pulling", "Pulling image");
        check(&STUCK_STARTING, &[pod(), pulling], "The pod does not start: Pulling image.");
        for reason in ["DNSConfigForming", "FailedToRetrieveImagePullSecret", "Pulled"] {
            let want = "The pod has not started within 10 minutes.";
            check(&STUCK_STARTING, &[pod(), warning(&pod(), reason, "harmless")], want);
        }
    }
}
