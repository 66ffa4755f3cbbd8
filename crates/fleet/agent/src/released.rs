//! Counts the pods that the node autoscaler has released as replicas of their Deployments. No IO.
//!
//! Kubernetes does not count such a pod, although it serves. Each status of a Deployment passes
//! [`Released::correct`] before the agent judges or reports it, so that the hub sees no outage.

use std::collections::BTreeMap;

use kogge_api::condition::PROGRESSING;
use kogge_client::watch::WatchEvent;
use kogge_model::{ObjectKey, Pod, json::count, object};
use serde_json::{Value, json};

use crate::watches::GroupKind;

const DEPLOYMENT: &str = "Deployment";

/// The ready pods that are released or have been, by their uids.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Released(BTreeMap<String, Serving>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Serving {
    deployment: ObjectKey,
    /// The pod has its ReplicaSet again, which the status of the Deployment shows only later.
    has_returned: bool,
}

impl Released {
    /// Records the newest version of a pod. Returns whether that may change a status.
    pub fn update(&mut self, pod: &Pod) -> bool {
        let has_returned = pod.released_at.is_none();
        if !pod.ready || pod.deleting() || (has_returned && !self.0.contains_key(&pod.uid)) {
            return self.remove(&pod.uid);
        }
        let (_, name) = pod.workload();
        let deployment = ObjectKey::new("apps", DEPLOYMENT, &pod.namespace, name);
        let serving = Serving { deployment, has_returned };
        self.0.insert(pod.uid.clone(), serving.clone()) != Some(serving)
    }

    pub fn remove(&mut self, uid: &str) -> bool {
        self.0.remove(uid).is_some()
    }

    /// Replaces all pods with those of a list. Returns whether that may change a status.
    pub fn reset<'a>(&mut self, pods: impl Iterator<Item = &'a Pod>) -> bool {
        let before = std::mem::take(self);
        for pod in pods {
            self.update(pod);
        }
        *self != before
    }

    pub fn has(&self, key: &ObjectKey) -> bool {
        self.0.values().any(|it| it.deployment == *key)
    }

    /// Adds the serving pod to the status of a Deployment that counts no available one.
    pub fn correct(&self, key: &ObjectKey, status: &mut Value) {
        let pods = self.0.values().filter(|it| it.deployment == *key);
        let Some(pod) = pods.min_by_key(|it| it.has_returned) else { return };
        let is_rolled_out = object::condition_in(status, PROGRESSING)
            .is_some_and(|it| it["reason"] == "NewReplicaSetAvailable");
        if !is_unavailable(status) || (pod.has_returned && !is_rolled_out) {
            return;
        }
        status["availableReplicas"] = 1.into();
        let mut missing = count(&status["unavailableReplicas"]);
        if is_rolled_out {
            // The pod stands in for its successor.
            for field in ["replicas", "updatedReplicas", "readyReplicas"] {
                status[field] = count(&status[field]).max(1).into();
            }
            missing = (missing - 1).max(0);
            status["unavailableReplicas"] = missing.into();
        } else {
            // The pod may be an old one, which must not complete the rollout of a broken version.
            for field in ["replicas", "readyReplicas"] {
                status[field] = (count(&status[field]) + 1).into();
            }
        }
        let conditions = status.get_mut("conditions").and_then(Value::as_array_mut);
        let available = conditions.into_iter().flatten().find(|it| it["type"] == "Available");
        if let Some(condition) = available.filter(|_| missing <= i64::from(!is_rolled_out)) {
            condition["status"] = json!("True");
            condition["reason"] = json!("MinimumReplicasAvailable");
            condition["message"] = json!("A pod serves until its successor is available.");
        }
    }

    /// Like [`Self::correct`], for a whole object.
    pub fn correct_object(&self, live: &mut Value) {
        let key = ObjectKey::of(live);
        if let Some(status) = live.get_mut("status") {
            self.correct(&key, status);
        }
    }
}

fn is_unavailable(status: &Value) -> bool {
    status.is_object() && object::count(status, "/availableReplicas") == 0
}

/// The Deployments of a watch that count no available pod, as the cluster has them. A released pod
/// can fail without any event of its Deployment.
#[derive(Default)]
pub(crate) struct Unavailable(BTreeMap<ObjectKey, Value>);

impl Unavailable {
    pub fn kind() -> GroupKind {
        ("apps".to_owned(), DEPLOYMENT.to_owned())
    }

    /// Records an event of the watch of a kind, and corrects the Deployments in it.
    pub fn correct(&mut self, (group, kind): &GroupKind, event: &mut WatchEvent, by: &Released) {
        if group != "apps" || kind != DEPLOYMENT {
            return;
        }
        let objects = match event {
            WatchEvent::Reset { items, .. } => {
                self.0.clear();
                items.as_mut_slice()
            }
            WatchEvent::Applied(live) => std::slice::from_mut(live),
            WatchEvent::Deleted(last) => {
                self.0.remove(&ObjectKey::of(last));
                return;
            }
            WatchEvent::Broken(_) => return,
        };
        for live in objects {
            if is_unavailable(&live["status"]) {
                self.0.insert(ObjectKey::of(live), live.clone());
                by.correct_object(live);
            } else {
                self.0.remove(&ObjectKey::of(live));
            }
        }
    }

    /// Repeats the last event of each Deployment, for a change of the released pods.
    pub fn events(&self, released: &Released) -> Vec<WatchEvent> {
        let event = |mut live: Value| {
            released.correct_object(&mut live);
            WatchEvent::Applied(live)
        };
        self.0.values().cloned().map(event).collect()
    }
}

#[cfg(test)]
mod tests {
    use kogge_model::well_known::RELEASED_AT;
    use kogge_sync::health::{self, State};

    use super::*;

    fn pod(kind: &str, name: &str) -> Pod {
        Pod::read(&json!({"metadata": {"namespace": "shop", "uid": "old",
            "annotations": {RELEASED_AT: "2027-01-01T00:00:00Z"},
            "labels": {"pod-template-hash": "7d4"},
            "ownerReferences": [{"kind": kind, "name": name, "controller": true}]},
            "status": {"conditions": [{"type": "Ready", "status": "True"}]}}))
    }

    /// Returns the health of a Deployment whose only pod is not ready, and whether it serves.
    fn judged(released: &Released, progress: &str) -> (State, bool) {
        let mut live = json!({"apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"namespace": "shop", "name": "web"},
            "status": {"observedGeneration": 0, "replicas": 1, "updatedReplicas": 1,
                "unavailableReplicas": 1, "conditions": [{"type": "Available", "status": "False"},
                    {"type": "Progressing", "status": "True", "reason": progress}]}});
        released.correct_object(&mut live);
        (health::health(&live, jiff::Timestamp::UNIX_EPOCH).state, health::is_serving(&live))
    }

    #[test]
    fn released_pod_serves_but_completes_no_rollout() {
        let mut released = Released::default();
        released.update(&pod(DEPLOYMENT, "web"));
        assert_eq!(judged(&released, "NewReplicaSetAvailable"), (State::Current, true));
        assert_eq!(judged(&released, "ReplicaSetUpdated"), (State::InProgress, true));
    }

    #[test]
    fn returned_pod_counts_while_it_is_ready() {
        let returned = pod("ReplicaSet", "web-7d4");
        let mut released = Released::default();
        assert!(!released.update(&returned));
        released.update(&pod(DEPLOYMENT, "web"));
        released.update(&returned);
        assert_eq!(judged(&released, "NewReplicaSetAvailable"), (State::Current, true));
        released.update(&Pod { ready: false, ..returned });
        assert_eq!(judged(&released, "NewReplicaSetAvailable"), (State::InProgress, false));
    }
}
