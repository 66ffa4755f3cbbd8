//! Sorts the pods without a node into queues of equal pods.

use std::{cmp::Reverse, collections::BTreeMap};

use kogge_model::{Pod, text};
use kogge_scheduling::ClassId;

use crate::{
    pack::Demand,
    round::{LOWEST_PRIORITY, Round},
};

pub(super) struct Queue {
    pub class: ClassId,
    /// The pods that no autoscaler has served yet, the oldest last.
    pub pods: Vec<usize>,
    /// The pods may ask for nodes.
    pub is_plannable: bool,
    /// The number of pods that the last autoscaler has left out for its `maxPods`.
    pub past_limit: usize,
    pub refusal: Option<Refusal>,
}

/// The reason why the pods of a queue get no node.
pub(super) struct Refusal {
    /// The autoscaler that reports it.
    pub owner: usize,
    /// That autoscaler has a group that suits the pods.
    pub is_close: bool,
    pub cause: String,
}

/// Returns the pods for which the scheduler has found no node, the highest priority first, and the
/// pods that it has not tried yet.
pub(super) fn sort(round: &Round<'_>) -> (Vec<Queue>, Vec<Queue>) {
    let mut all: BTreeMap<_, Vec<usize>> = BTreeMap::new();
    let mut unreadable = Vec::new();
    for (number, pod) in round.observed.pods.iter().enumerate().rev() {
        if !pod.pending() || pod.gated || pod.nominated.is_some() || pod.daemon() {
            continue;
        }
        let other = round.observed.others.serving(pod, round.now);
        let key = (pod.unschedulable, round.classes[number], other);
        match pod.unreadable {
            None => all.entry(key).or_default().push(number),
            Some(_) => unreadable.push((key, vec![number])),
        }
    }
    let mut waiting = Vec::new();
    let mut others = Vec::new();
    for ((is_waiting, class, other), mut pods) in all.into_iter().chain(unreadable) {
        pods.sort_by_cached_key(|number| Reverse(round.pod(*number).created));
        let left = other.filter(|_| is_waiting).map(|it| format!("{it} is expected to add one"));
        let cause = obstacle(round, round.pod(pods[0]), class).or(left);
        let refusal = cause.map(|cause| Refusal { owner: 0, is_close: true, cause });
        let queue = Queue { class, pods, is_plannable: refusal.is_none(), past_limit: 0, refusal };
        if is_waiting {
            waiting.push(queue);
        } else if queue.is_plannable {
            others.push(queue);
        }
    }
    waiting.sort_by_cached_key(|queue| {
        let oldest = queue.pods.last().map(|number| round.pod(*number));
        oldest.map(|pod| (Reverse(pod.priority), pod.created))
    });
    (waiting, others)
}

/// Returns why no node of any group would help the pod.
fn obstacle(round: &Round<'_>, pod: &Pod, class: ClassId) -> Option<String> {
    if let Some(error) = &pod.unreadable {
        return Some(format!("kogge cannot read the pod: {error}"));
    }
    if pod.priority < LOWEST_PRIORITY {
        return Some(format!("the pod has a priority below {LOWEST_PRIORITY}"));
    }
    if pod.spec.claims_devices {
        return Some(
            "the pod has resourceClaims, and kogge cannot predict the devices of a node".to_owned(),
        );
    }
    round.snapshot.obstacle(class).map(str::to_owned)
}

pub(super) fn demand_of<'a>(queues: impl Iterator<Item = &'a Queue>) -> Vec<Demand> {
    queues.map(|it| Demand { class: it.class, pods: signed(it.pods.len()) }).collect()
}

pub(super) fn signed(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

/// Returns the kind and the name of the pod's controller, or of the pod if it has none.
pub(super) fn workload(pod: &Pod) -> (&str, &str) {
    pod.owner.as_ref().map_or(("Pod", &pod.name), |it| (&it.kind, &it.name))
}

/// Names pods by their controller: `3 pods of ReplicaSet shop/web-5d9c7`. Without a number the text
/// stays the same while pods come and go.
pub(super) fn describe(pod: &Pod, count: Option<i64>) -> String {
    let pods = count.map_or("pods".to_owned(), |it| text::count(it, "pod"));
    match &pod.owner {
        Some(owner) => format!("{pods} of {} {}/{}", owner.kind, pod.namespace, owner.name),
        None if count.is_some_and(|it| it > 1) => {
            format!("{pods} like {}/{}", pod.namespace, pod.name)
        }
        None => format!("pod {}/{}", pod.namespace, pod.name),
    }
}
