//! A pod of the fleet view.

use kogge_api::condition;
use kogge_model::{
    ObjectKey,
    object::{self, condition, items, text},
    well_known::CLUSTER_LABEL,
};
use serde_json::Value;

use super::{Status, Tone, workload::images};
use crate::data::Row;

#[derive(Debug, PartialEq)]
pub struct Pod {
    /// With the name on the fleet, `NAME.CLUSTER`.
    pub key: ObjectKey,
    pub cluster: String,
    /// The kind of the pod's controller, and its name on the cluster.
    pub owner: (String, String),
    pub node: String,
    pub containers: Vec<String>,
    pub images: Vec<String>,
    pub status: Status,
    /// The cause of a status that is not good, if the pod reports one.
    pub message: String,
    pub has_ended: bool,
    pub restarts: i64,
    pub created: String,
}

impl Pod {
    /// The name on the cluster.
    pub fn name(&self) -> &str {
        without_cluster(&self.key.name)
    }

    /// Whether the pod is part of a workload.
    pub fn belongs_to(&self, workload: &ObjectKey) -> bool {
        let (kind, name) = &self.owner;
        let (kind, name) = match (kind.as_str(), name.as_str()) {
            ("", _) => ("Pod", self.name()),
            owner => owner,
        };
        self.key.namespace == workload.namespace
            && kogge_why::nodes::is_part_of(kind, name, workload)
    }
}

pub(super) fn without_cluster(name: &str) -> &str {
    name.rsplit_once('.').map_or(name, |(plain, _)| plain)
}

impl Row for Pod {
    fn of(pod: &Value) -> Self {
        let mut owners = items(pod, "/metadata/ownerReferences").iter();
        let owner = owners.find(|it| it["controller"] == true).unwrap_or(&Value::Null);
        let containers = ["/spec/containers", "/spec/initContainers"].map(|it| items(pod, it));
        let (tone, reason, message) = state(pod);
        Self {
            key: ObjectKey::of(pod),
            cluster: object::label(pod, CLUSTER_LABEL).unwrap_or_default().to_owned(),
            owner: (text(owner, "/kind").into(), without_cluster(text(owner, "/name")).into()),
            node: without_cluster(text(pod, "/spec/nodeName")).to_owned(),
            containers: containers
                .into_iter()
                .flatten()
                .map(|it| text(it, "/name").into())
                .collect(),
            images: images(pod),
            status: Status::new(tone, reason),
            message: crate::text::shorten(message, 200),
            has_ended: matches!(text(pod, "/status/phase"), "Succeeded" | "Failed"),
            restarts: statuses(pod).filter_map(|it| it["restartCount"].as_i64()).sum(),
            created: text(pod, "/metadata/creationTimestamp").to_owned(),
        }
    }
}

fn statuses(pod: &Value) -> impl Iterator<Item = &Value> {
    items(pod, "/status/initContainerStatuses")
        .iter()
        .chain(items(pod, "/status/containerStatuses"))
}

/// Returns the tone, the reason as kubectl shows it, and the message.
fn state(pod: &Value) -> (Tone, &str, &str) {
    let described = |tone, it| (tone, text(it, "/reason"), text(it, "/message"));
    let failure = statuses(pod).find_map(failure);
    let unscheduled = condition(pod, "PodScheduled").filter(|it| it["status"] == "False");
    let is_ready = condition(pod, condition::READY).is_some_and(|it| it["status"] == "True");
    match (text(pod, "/status/phase"), failure, unscheduled) {
        _ if object::is_deleting(pod) => (Tone::Idle, "Terminating", ""),
        ("Succeeded", ..) => (Tone::Good, "Completed", ""),
        ("Failed", ..) if pod["status"]["reason"].is_string() => {
            described(Tone::Bad, &pod["status"])
        }
        (_, Some(it), _) => described(Tone::Bad, it),
        ("Failed", ..) => (Tone::Bad, "Failed", ""),
        (_, _, Some(it)) => described(Tone::Warn, it),
        ("Running", ..) if is_ready => (Tone::Good, "Running", ""),
        ("Running", ..) => (Tone::Busy, "NotReady", ""),
        _ => (Tone::Busy, "Pending", ""),
    }
}

/// Returns the state of a container that has failed or cannot start.
fn failure(container: &Value) -> Option<&Value> {
    const STARTING: [&str; 3] = ["", "ContainerCreating", "PodInitializing"];
    let waiting = container.pointer("/state/waiting");
    let ended = container.pointer("/state/terminated").filter(|it| it["exitCode"] != 0);
    waiting.or(ended).filter(|it| !STARTING.contains(&text(it, "/reason")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(status: &Value, tone: Tone, text: &str) {
        assert_eq!(Pod::of(&json!({"status": status})).status, Status::new(tone, text));
    }

    #[test]
    fn status_names_the_cause() {
        let waiting =
            |reason| json!({"initContainerStatuses": [{"state": {"waiting": {"reason": reason}}}]});
        check(&waiting("CrashLoopBackOff"), Tone::Bad, "CrashLoopBackOff");
        check(&waiting("PodInitializing"), Tone::Busy, "Pending");
        check(&json!({"phase": "Failed", "reason": "Evicted"}), Tone::Bad, "Evicted");
        check(&json!({"phase": "Running"}), Tone::Busy, "NotReady");
    }

    #[test]
    fn pod_belongs_only_to_its_own_workload() {
        let pod = Pod::of(&json!({"metadata": {"namespace": "shop", "ownerReferences": [
            {"controller": true, "kind": "ReplicaSet", "name": "web-api-5d9c7.eu"}]}}));
        let belongs =
            |kind, namespace, name| pod.belongs_to(&ObjectKey::new("apps", kind, namespace, name));
        assert!(belongs("Deployment", "shop", "web-api"));
        assert!(!belongs("Deployment", "shop", "web"));
        assert!(!belongs("Deployment", "other", "web-api"));
        assert!(!belongs("StatefulSet", "shop", "web-api"));
    }
}
