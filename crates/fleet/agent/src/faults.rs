//! The faults of the pods of kogge's workloads, from the view's watch of pods. No IO.
//!
//! A healthy pod takes no memory here. Pods of one workload share their texts.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use kogge_client::watch::WatchEvent;
use kogge_model::{ObjectKey, object};
use kogge_sync::fault::{self, Availability, Fault, Sign};
use serde_json::Value;

use crate::{link::WorkloadFault, watches::GroupKind};

pub(crate) type Workloads = BTreeMap<ObjectKey, Availability>;

#[derive(Default)]
pub(crate) struct Faults {
    /// The pods with signs, by namespace and name. A workload may become kogge's later.
    pods: BTreeMap<(String, String), Signs>,
    /// The workloads that kogge owns.
    owned: Workloads,
    /// The workloads of instances.
    pub of_instances: Workloads,
    /// The ConfigMaps and Secrets that waiting pods need, and that the cluster lacks.
    pub missing: BTreeSet<ObjectKey>,
}

#[derive(PartialEq)]
struct Signs {
    workload: ObjectKey,
    all: Vec<Sign>,
}

impl Faults {
    /// Handles an event of the watch of a kind that kogge applies. Returns whether a workload has lost
    /// its last ready pod, or has one again.
    pub fn update_owned(&mut self, (group, kind): &GroupKind, event: &WatchEvent) -> bool {
        if object::workload_group(kind) != Some(group.as_str()) {
            return false;
        }
        match event {
            WatchEvent::Reset { items, .. } => {
                let listed: BTreeSet<_> = items.iter().map(ObjectKey::of).collect();
                self.owned.retain(|it, _| it.kind != *kind || listed.contains(it));
                items.iter().fold(false, |has_changed, it| self.upsert_owned(it) | has_changed)
            }
            WatchEvent::Applied(it) => self.upsert_owned(it),
            WatchEvent::Deleted(it) => {
                self.owned.remove(&ObjectKey::of(it)) == Some(Availability::Down)
            }
            WatchEvent::Broken(_) => false,
        }
    }

    fn upsert_owned(&mut self, workload: &Value) -> bool {
        let state = self.owned.entry(ObjectKey::of(workload)).or_default();
        let lacks_pods = |it| matches!(it, Availability::Down | Availability::Replacing);
        let before = std::mem::replace(state, state.after(workload));
        lacks_pods(before) != lacks_pods(*state)
    }

    pub fn is_owned(&self, workload: &ObjectKey) -> bool {
        self.owned.contains_key(workload)
    }

    /// Handles an event of the watch of all pods. Returns whether a sign may have changed.
    pub fn update_pods(&mut self, event: &WatchEvent) -> bool {
        match event {
            WatchEvent::Reset { items, .. } => {
                let before = std::mem::take(&mut self.pods);
                for pod in items {
                    self.put(pod, before.get(&pod_key(pod)));
                }
                true
            }
            WatchEvent::Applied(pod) => {
                let key = pod_key(pod);
                let before = self.pods.remove(&key);
                self.put(pod, before.as_ref());
                self.pods.get(&key) != before.as_ref()
            }
            WatchEvent::Deleted(pod) => self.pods.remove(&pod_key(pod)).is_some(),
            WatchEvent::Broken(_) => false,
        }
    }

    fn put(&mut self, pod: &Value, before: Option<&Signs>) {
        let mut all = Sign::all(pod, before.map_or(&[], |it| &it.all));
        if all.is_empty() {
            return;
        }
        let Some(workload) = workload(pod) else { return };
        // The pods of a workload have similar names, so they are neighbours.
        let key = pod_key(pod);
        let neighbours = [self.pods.range(..&key).next_back(), self.pods.range(&key..).next()];
        for sign in &mut all {
            let mut known = neighbours.iter().flatten().flat_map(|(_, signs)| &signs.all);
            if let Some(same) = known.find(|it| it.cause == sign.cause) {
                sign.cause = same.cause.clone();
            }
        }
        self.pods.insert(key, Signs { workload, all });
    }

    fn signs<'a>(&'a self, of: &'a Workloads) -> impl Iterator<Item = (&'a ObjectKey, &'a Sign)> {
        let pods = self.pods.values().filter(|it| of.contains_key(&it.workload));
        pods.flat_map(|it| it.all.iter().map(|sign| (&it.workload, sign)))
    }

    /// Returns the ConfigMaps and Secrets whose absence would explain a waiting pod.
    pub fn awaited(&self, now: Timestamp) -> BTreeSet<ObjectKey> {
        let all = self.signs(&self.owned).chain(self.signs(&self.of_instances));
        let shown = all.filter(|(_, sign)| sign.is_shown(now));
        shown.filter_map(|(workload, sign)| needed(workload, sign)).collect()
    }

    /// Returns one fault for each of these workloads that has any.
    pub fn of(&self, workloads: &Workloads, now: Timestamp) -> BTreeMap<ObjectKey, Fault> {
        let down = workloads.iter().filter(|(_, state)| **state == Availability::Down);
        let mut signs: BTreeMap<&ObjectKey, Vec<&Sign>> =
            down.map(|(key, _)| (key, Vec::new())).collect();
        for (workload, sign) in self.signs(workloads) {
            if needed(workload, sign).is_none_or(|it| self.missing.contains(&it)) {
                signs.entry(workload).or_default().push(sign);
            }
        }
        let faults = signs.into_iter().filter_map(|(key, signs)| {
            let fault = match workloads[key] {
                Availability::Down => Sign::outage(signs.into_iter(), now),
                Availability::Replacing if signs.iter().any(|it| it.is_certain()) => {
                    Sign::outage(signs.into_iter(), now)
                }
                _ => Sign::fault(signs.into_iter(), now)?,
            };
            Some((key.clone(), fault))
        });
        faults.collect()
    }

    /// Returns the faults of the workloads that kogge owns, the lasting ones first.
    pub fn report(&self, now: Timestamp) -> Vec<WorkloadFault> {
        let faults = self.of(&self.owned, now).into_iter();
        let mut faults: Vec<_> = faults.map(|(key, fault)| WorkloadFault { key, fault }).collect();
        faults.sort_by_key(|it| !it.fault.is_lasting);
        faults
    }
}

fn needed(workload: &ObjectKey, sign: &Sign) -> Option<ObjectKey> {
    let (kind, name) = sign.cause.unless_exists.as_ref()?;
    Some(ObjectKey::new("", kind, &workload.namespace, name))
}

/// A pod without a controller is its own workload.
fn workload(pod: &Value) -> Option<ObjectKey> {
    let (kind, name) = fault::workload(pod).unwrap_or(("Pod", object::name(pod)));
    Some(ObjectKey::new(object::workload_group(kind)?, kind, object::namespace(pod), name))
}

pub(crate) fn pod_key(pod: &Value) -> (String, String) {
    (object::namespace(pod).to_owned(), object::name(pod).to_owned())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn now() -> Timestamp {
        "2026-01-01T00:01:00Z".parse().unwrap()
    }

    /// Returns a pod of a Deployment whose container waits.
    fn pod(deployment: &str, suffix: &str, reason: &str) -> Value {
        let set = format!("{deployment}-7d4");
        json!({"metadata": {"namespace": "shop", "name": format!("{set}-{suffix}"),
                "creationTimestamp": "2026-01-01T00:00:00Z", "labels": {"pod-template-hash": "7d4"},
                "ownerReferences": [{"kind": "ReplicaSet", "name": set, "controller": true}]},
            "spec": {"containers": [{"name": "app", "image": "X"}],
                "volumes": [{"configMap": {"name": "settings"}}]},
            "status": {"phase": "Pending", "containerStatuses": [
                {"name": "app", "state": {"waiting": {"reason": reason}}}]}})
    }

    fn observing(pods: Vec<Value>) -> Faults {
        let mut faults = Faults::default();
        let web = json!({"apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"namespace": "shop", "name": "web"}});
        faults.update_owned(&("apps".into(), "Deployment".into()), &WatchEvent::Applied(web));
        faults.update_pods(&WatchEvent::Reset { items: pods, version: "1".into() });
        faults
    }

    fn reported(faults: &Faults) -> Vec<String> {
        let all = faults.report(now());
        all.iter().map(|it| format!("{}: {}", it.key.name, it.fault.message)).collect()
    }

    #[test]
    fn each_owned_workload_has_one_fault_until_its_last_faulty_pod_is_gone() {
        let [a, b, other] = [("web", "a"), ("web", "b"), ("other", "a")]
            .map(|it| pod(it.0, it.1, "InvalidImageName"));
        let mut faults = observing(vec![a.clone(), b.clone(), other]);
        let want = "web: container app cannot pull image X: the image has an invalid name \
            (InvalidImageName)";
        assert_eq!(reported(&faults), [want]);
        assert!(!faults.update_pods(&WatchEvent::Applied(a.clone())));
        faults.update_pods(&WatchEvent::Deleted(a));
        assert_eq!(reported(&faults), [want]);
        faults.update_pods(&WatchEvent::Deleted(b));
        assert_eq!(reported(&faults), [""; 0]);
    }

    #[test]
    fn waiting_pod_is_reported_only_if_its_config_map_is_missing() {
        let mut faults = observing(vec![pod("web", "a", "ContainerCreating")]);
        assert_eq!(reported(&faults), [""; 0]);
        faults.missing = faults.awaited(now());
        let want = "web: a pod cannot start: ConfigMap settings does not exist (ContainerCreating)";
        assert_eq!(reported(&faults), [want]);
    }

    #[test]
    fn healthy_pod_takes_no_memory() {
        let mut pod = pod("web", "a", "InvalidImageName");
        let mut faults = observing(vec![pod.clone()]);
        pod["status"] = json!({"phase": "Running"});
        assert!(faults.update_pods(&WatchEvent::Applied(pod)));
        assert!(faults.pods.is_empty());
    }
}
