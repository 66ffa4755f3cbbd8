//! Sums of a cluster's nodes and pods. No IO.

use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hash as _, Hasher as _},
};

use kogge_client::watch::WatchEvent;
use kogge_model::{Node, Pod, Resources, object};
use serde_json::Value;

use super::sample::ClusterSums;

pub(super) const PHASES: [&str; 5] = ["Pending", "Running", "Succeeded", "Failed", "Unknown"];

/// The reasons of waiting containers that need a user's action.
pub(super) const WAITING: [&str; 4] =
    ["CrashLoopBackOff", "ImagePullBackOff", "ErrImagePull", "CreateContainerConfigError"];

/// The states of all pods, finished ones included. A pod takes 20 bytes, since a hash stands for
/// its name.
#[derive(Default)]
pub(crate) struct PodTally {
    pods: BTreeMap<u64, PodState>,
    /// Restarts since the first list. Unlike a sum of the pods' counts, it never falls.
    restarts: u64,
    is_listed: bool,
    /// The watch has failed, and no list has followed.
    is_outdated: bool,
}

#[derive(Clone, Copy)]
struct PodState {
    restarts: u32,
    /// The numbers of containers, in the order of [`WAITING`].
    waiting: [u8; WAITING.len()],
    /// An index of [`PHASES`].
    phase: u8,
    is_unschedulable: bool,
}

impl PodTally {
    pub fn update(&mut self, event: &WatchEvent) {
        match event {
            WatchEvent::Reset { items, .. } => self.reset(items),
            WatchEvent::Applied(pod) => self.put(pod),
            WatchEvent::Deleted(pod) => self.remove(pod),
            WatchEvent::Broken(_) => self.is_outdated = true,
        }
    }

    pub fn is_current(&self) -> bool {
        self.is_listed && !self.is_outdated
    }

    /// Replaces all pods with those of a list.
    pub(super) fn reset(&mut self, pods: &[Value]) {
        let before = std::mem::take(&mut self.pods);
        for pod in pods {
            let key = key(pod);
            self.pods.extend(before.get(&key).map(|it| (key, *it)));
            self.put(pod);
        }
        self.is_listed = true;
        self.is_outdated = false;
    }

    pub(super) fn put(&mut self, pod: &Value) {
        let state = PodState::of(pod);
        let before = self.pods.insert(key(pod), state).map_or(0, |it| it.restarts);
        // Restarts in the first list happened before the agent started.
        if self.is_listed {
            self.restarts += u64::from(state.restarts.saturating_sub(before));
        }
    }

    pub(super) fn remove(&mut self, pod: &Value) {
        self.pods.remove(&key(pod));
    }
}

impl PodState {
    fn of(pod: &Value) -> Self {
        let status = &pod["status"];
        let items = |field: &str| status[field].as_array().into_iter().flatten();
        let waiting = |reason: &str| {
            let waits = |it: &&Value| it["state"]["waiting"]["reason"] == reason;
            u8::try_from(items("containerStatuses").filter(waits).count()).unwrap_or(u8::MAX)
        };
        let restarts = items("containerStatuses")
            .filter_map(|it| u32::try_from(it["restartCount"].as_u64()?).ok());
        let phase = (0..).zip(PHASES).find(|(_, name)| status["phase"] == *name);
        Self {
            restarts: restarts.fold(0, u32::saturating_add),
            waiting: WAITING.map(waiting),
            phase: phase.map_or(0, |(index, _)| index),
            is_unschedulable: items("conditions")
                .any(|it| it["type"] == "PodScheduled" && it["reason"] == "Unschedulable"),
        }
    }
}

fn key(pod: &Value) -> u64 {
    let mut hasher = DefaultHasher::new();
    (object::namespace(pod), object::name(pod)).hash(&mut hasher);
    hasher.finish()
}

/// `unfinished` has the pods whose requests count.
pub(crate) fn sum_up<'a>(
    nodes: impl Iterator<Item = &'a Node>,
    unfinished: impl Iterator<Item = &'a Pod>,
    tally: &PodTally,
) -> ClusterSums {
    let mut sums = ClusterSums { restarts: tally.restarts, ..ClusterSums::default() };
    let mut allocatable = Resources::default();
    let mut requested = Resources::default();
    for node in nodes {
        let [ready, unready, unknown] = &mut sums.nodes;
        *ready += u64::from(node.ready);
        *unready += u64::from(!node.ready && !node.lost);
        *unknown += u64::from(node.lost);
        sums.cordoned += u64::from(node.unschedulable);
        allocatable.add(&node.allocatable);
    }
    for pod in unfinished.filter(|it| it.node.is_some()) {
        requested.add(&pod.spec.requests);
    }
    for pod in tally.pods.values() {
        sums.phases[usize::from(pod.phase)] += 1;
        sums.unschedulable += u64::from(pod.is_unschedulable);
        for (sum, containers) in sums.waiting.iter_mut().zip(pod.waiting) {
            *sum += u64::from(containers);
        }
    }
    sums.allocatable = amounts(&allocatable);
    // An unused resource has the request 0, so that its ratio exists.
    sums.requested = sums.allocatable.keys().map(|it| (it.clone(), 0)).collect();
    sums.requested.extend(amounts(&requested));
    sums
}

fn amounts(resources: &Resources) -> BTreeMap<String, u64> {
    let amounts = resources.iter();
    amounts.map(|(name, it)| (name.as_str().to_owned(), it.try_into().unwrap_or(0))).collect()
}
