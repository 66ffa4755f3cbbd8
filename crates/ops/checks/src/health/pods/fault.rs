//! The fault of a pod. Rules for workloads and Services use it to find their cause.

use jiff::{SignedDuration, Timestamp};
use kogge_api::condition;
pub use kogge_model::object::is_ready;
use kogge_model::{
    ObjectKey,
    json::{items, text},
    object::condition,
};
pub use kogge_sync::fault::{Container, has_ended};
use kogge_sync::fault::{Kind, symptoms};
use serde_json::Value;

use crate::health::status::{
    PROVISION, SETTLE, START, has_lasted, has_passed, is_deleted, is_settled,
};
use crate::kinds::{DEPLOYMENT, NODE};
use crate::{Cluster, Object};

#[derive(Clone, Copy)]
pub enum Fault<'a> {
    OnFailedNode(&'a Object),
    StuckTerminating,
    /// No node fits the pod. The value is its condition `PodScheduled`.
    Unschedulable(&'a Value),
    ImagePull(Container<'a>),
    CannotStart(Container<'a>),
    CrashLoop(Container<'a>),
    StuckStarting,
    NotReady,
}

/// Returns the faulty pods of a cluster.
pub fn all(cluster: &Cluster, now: Timestamp) -> impl Iterator<Item = (&Object, Fault<'_>)> {
    cluster.troubled_pods().filter_map(move |pod| Some((pod, of(cluster, pod, now)?)))
}

pub fn of<'a>(cluster: &'a Cluster, pod: &'a Object, now: Timestamp) -> Option<Fault<'a>> {
    let is_deleted = is_deleted(pod);
    if !is_deleted && (has_ended(pod) || is_ready(pod)) {
        return None;
    }
    let node = cluster.get(NODE, "", text(&pod["spec"]["nodeName"]));
    if let Some(node) = node.filter(|it| node_failure(it, now).is_some()) {
        return Some(Fault::OnFailedNode(node));
    }
    if is_deleted {
        // The timestamp is the end of the grace period.
        let is_late = has_passed(&pod["metadata"]["deletionTimestamp"], PROVISION, now);
        return is_late.then_some(Fault::StuckTerminating);
    }
    symptoms(pod).into_iter().find_map(|symptom| {
        let (fault, patience) = match symptom.kind {
            Kind::Unschedulable(it) => (Fault::Unschedulable(it), PROVISION),
            Kind::ImagePull(it) => (Fault::ImagePull(it), SETTLE),
            Kind::CannotStart(it) => (Fault::CannotStart(it), SETTLE),
            Kind::CrashLoop(it) if it.status["ready"] == true => return None,
            Kind::CrashLoop(it) => (Fault::CrashLoop(it), SignedDuration::ZERO),
            Kind::StuckStarting => (Fault::StuckStarting, START),
            Kind::NotReady => (Fault::NotReady, START),
        };
        symptom.holds(patience, now).then_some(fault)
    })
}

/// Returns the condition `Ready` of a node that has failed, and is neither new nor being removed.
pub fn node_failure(node: &Object, now: Timestamp) -> Option<&Value> {
    let ready = condition(node, condition::READY).filter(|it| it["status"] != "True")?;
    let taints = items(&node["spec"]["taints"]);
    let is_leaving = taints.iter().any(|it| it["key"] == "ToBeDeletedByClusterAutoscaler");
    (has_lasted(ready, SETTLE, now) && is_settled(node, PROVISION, now) && !is_leaving)
        .then_some(ready)
}

/// Returns a pod's controller, or the Deployment of its ReplicaSet. The ReplicaSet is not read.
pub fn workload(pod: &Object) -> Option<ObjectKey> {
    let owner = pod.controller()?;
    let (kind, name) = kogge_sync::fault::workload(pod)?;
    Some(if kind == owner.kind { owner } else { DEPLOYMENT.key(pod.namespace(), name) })
}
