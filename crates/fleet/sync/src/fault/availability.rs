//! Notices a workload that had ready pods, and now has none.
//!
//! An update may replace the only pod, so after a change of the spec it takes a fault to be down.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use kogge_model::object::{self, count};
use serde_json::Value;

/// The ready and the desired pods of a workload that keeps running. Without a spec, the status
/// gives both.
pub fn pods(workload: &Value) -> Option<(u32, u32)> {
    let number = |path| u32::try_from(count(workload, path)).unwrap_or(0);
    match (object::group(workload), object::text(workload, "/kind")) {
        ("apps", "DaemonSet") => {
            Some((number("/status/numberReady"), number("/status/desiredNumberScheduled")))
        }
        ("apps", "Deployment" | "StatefulSet" | "ReplicaSet") => {
            let desired = match object::number(workload, "/spec/replicas") {
                Some(_) => number("/spec/replicas"),
                None => number("/status/replicas").max(number("/status/unavailableReplicas")),
            };
            Some((number("/status/readyReplicas"), desired))
        }
        _ => None,
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Availability {
    #[default]
    Starting,
    /// All pods were ready with the uid and the generation of this hash.
    Served(u64),
    /// It has served with an earlier spec, and has ready pods.
    Changing,
    /// It has served with an earlier spec, and has no ready pod.
    Replacing,
    Down,
}

impl Availability {
    /// The state after the next version of the workload.
    #[must_use]
    pub fn after(self, workload: &Value) -> Self {
        let Some((ready, desired)) = pods(workload).filter(|(_, desired)| *desired > 0) else {
            return Self::Starting;
        };
        let generation = count(workload, "/metadata/generation");
        let mut hasher = DefaultHasher::new();
        (object::uid(workload), generation).hash(&mut hasher);
        let served = Self::Served(hasher.finish());
        let updated = count(workload, "/status/updatedReplicas")
            .max(count(workload, "/status/updatedNumberScheduled"));
        let is_complete = count(workload, "/status/observedGeneration") == generation
            && ready >= desired
            && updated >= desired.into();
        match (ready, self) {
            (0, Self::Down) => Self::Down,
            (0, _) if self == served => Self::Down,
            // Its pods are returning, so it is down again when they fail again.
            (1.., Self::Down) => served,
            _ if is_complete || self == served => served,
            (_, Self::Starting) => Self::Starting,
            (0, _) => Self::Replacing,
            _ => Self::Changing,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Each version is its generation, and its desired, ready and updated pods.
    fn after(versions: &[[u32; 4]]) -> Availability {
        versions.iter().fold(Availability::default(), |state, version| {
            let [generation, replicas, ready, updated] = version;
            state.after(&json!({"apiVersion": "apps/v1", "kind": "StatefulSet",
                "metadata": {"generation": generation}, "spec": {"replicas": replicas},
                "status": {"observedGeneration": generation, "readyReplicas": ready,
                    "updatedReplicas": updated}}))
        })
    }

    #[track_caller]
    fn check(versions: &[[u32; 4]], is_down: bool) {
        assert_eq!(after(versions) == Availability::Down, is_down);
    }

    #[test]
    fn workload_is_down_from_its_last_ready_pod_until_its_next() {
        check(&[[1, 2, 2, 2], [1, 2, 1, 2]], false);
        check(&[[1, 2, 2, 2], [1, 2, 1, 2], [1, 2, 0, 2]], true);
        check(&[[1, 2, 2, 2], [1, 2, 0, 2], [2, 2, 0, 0]], true);
        check(&[[1, 2, 2, 2], [1, 2, 0, 2], [1, 2, 1, 2]], false);
        check(&[[1, 2, 2, 2], [1, 2, 0, 2], [2, 0, 0, 0]], false);
    }

    #[test]
    fn start_and_update_of_a_single_pod_are_no_outage() {
        check(&[[1, 1, 0, 1]], false);
        assert_eq!(after(&[[1, 1, 1, 1], [2, 1, 1, 0], [2, 1, 0, 1]]), Availability::Replacing);
        check(&[[1, 1, 1, 1], [2, 0, 1, 1], [2, 0, 0, 0], [3, 1, 0, 1]], false);
    }
}
