//! The nodes, pods and exports of a view: their updates by watch events, and their summary.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use jiff::Timestamp;
use kogge_autoscale::{
    fleet::{Outlook, Situation},
    others::Others,
};
use kogge_client::watch::WatchEvent;
use kogge_model::{Node, Phase, Pod, PodSpec, Quantity, ResourceName, Resources, object};
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::{
    faults::{Faults, pod_key},
    link::{ClusterState, ExportedServices},
    metrics::PodTally,
    released::Released,
};

/// Names of exported services in a report. Gossip carries fewer of them.
const MAX_EXPORTS: usize = 200;

#[derive(Default)]
pub(super) struct Contents {
    pub nodes: BTreeMap<String, Arc<Node>>,
    pub pods: BTreeMap<(String, String), Arc<Pod>>,
    specs: BTreeSet<Arc<PodSpec>>,
    pub tally: PodTally,
    pub faults: Faults,
    pub released: watch::Sender<Released>,
    pub nodes_listed: bool,
    pub are_nodes_outdated: bool,
    pods_listed: bool,
    forbids_nodes: bool,
    forbids_pods: bool,
    /// `namespace/name`
    pub exports: BTreeSet<String>,
    /// `None` until the hub has sent the autoscalers, and these have made a plan.
    pub outlook: Option<Outlook>,
    pub others: Arc<Others>,
}

impl Contents {
    pub fn is_listed(&self) -> bool {
        self.nodes_listed && self.pods_listed
    }

    pub fn update_nodes(&mut self, event: WatchEvent) -> bool {
        self.are_nodes_outdated = matches!(event, WatchEvent::Broken(_));
        self.forbids_nodes = is_refusal(&event);
        match event {
            WatchEvent::Reset { items, .. } => {
                self.nodes = items.iter().map(node).map(|it| (it.name.clone(), it)).collect();
                self.nodes_listed = true;
                true
            }
            WatchEvent::Applied(object) => {
                let updated = node(&object);
                // Kubelets update their node every few seconds, mostly without a relevant change.
                self.nodes.insert(updated.name.clone(), updated.clone()).as_ref() != Some(&updated)
            }
            WatchEvent::Deleted(object) => self.nodes.remove(object::name(&object)).is_some(),
            WatchEvent::Broken(_) => false,
        }
    }

    pub fn update_pods(&mut self, event: WatchEvent) -> bool {
        self.forbids_pods = is_refusal(&event);
        self.tally.update(&event);
        let has_new_signs = self.faults.update_pods(&event);
        let has_changed = match event {
            WatchEvent::Reset { items, .. } => {
                self.pods.clear();
                for item in items {
                    self.put_pod(&item);
                }
                self.released.send_if_modified(|it| it.reset(self.pods.values().map(Arc::as_ref)));
                self.pods_listed = true;
                true
            }
            WatchEvent::Applied(object) => {
                let has_changed = self.put_pod(&object);
                self.released.send_if_modified(|released| match self.pods.get(&pod_key(&object)) {
                    Some(pod) => released.update(pod),
                    None => released.remove(object::uid(&object)),
                });
                has_changed
            }
            WatchEvent::Deleted(object) => {
                self.released.send_if_modified(|it| it.remove(object::uid(&object)));
                self.pods.remove(&pod_key(&object)).is_some()
            }
            WatchEvent::Broken(_) => false,
        };
        has_changed || has_new_signs
    }

    pub fn update_exports(&mut self, event: WatchEvent) -> bool {
        let name = |it: &Value| format!("{}/{}", object::namespace(it), object::name(it));
        match event {
            WatchEvent::Reset { items, .. } => {
                let exports = items.iter().filter(|it| is_exported(it)).map(name).collect();
                std::mem::replace(&mut self.exports, exports) != self.exports
            }
            WatchEvent::Applied(object) if is_exported(&object) => {
                self.exports.insert(name(&object))
            }
            WatchEvent::Applied(object) | WatchEvent::Deleted(object) => {
                self.exports.remove(&name(&object))
            }
            WatchEvent::Broken(_) => false,
        }
    }

    /// Returns whether the pod has changed.
    fn put_pod(&mut self, object: &Value) -> bool {
        let key = pod_key(object);
        let mut pod = Pod::read(object);
        if pod.phase == Phase::Finished {
            return self.pods.remove(&key).is_some();
        }
        if let Some(known) = self.specs.get(&pod.spec) {
            pod.spec = known.clone();
        } else {
            if self.pods.len() + 64 < self.specs.len() {
                self.specs.retain(|it| Arc::strong_count(it) > 1);
            }
            self.specs.insert(pod.spec.clone());
        }
        if self.pods.get(&key).is_some_and(|it| **it == pod) {
            return false;
        }
        self.pods.insert(key, Arc::new(pod));
        true
    }

    pub fn summarise(&self, state: &mut ClusterState, now: Timestamp) {
        let services = self.exports.iter().take(MAX_EXPORTS).cloned().collect();
        state.exported = ExportedServices { total: self.exports.len(), services };
        state.cuts.forbids_nodes = self.forbids_nodes;
        state.cuts.forbids_pods = self.forbids_pods;
        if !self.is_listed() {
            return;
        }
        let mut allocated = Resources::default();
        for pod in self.pods.values().filter(|it| it.node.is_some()) {
            allocated.add(&pod.spec.requests);
        }
        let ready = || self.nodes.values().filter(|it| it.ready);
        let mut allocatable = Resources::default();
        for node in ready() {
            allocatable.add(&node.allocatable);
        }
        state.nodes_total = u32::try_from(self.nodes.len()).unwrap_or(u32::MAX);
        state.nodes_ready = u32::try_from(ready().count()).unwrap_or(u32::MAX);
        state.allocatable = quantities(&allocatable);
        state.allocated = quantities(&allocated);
        let situation = Situation {
            now,
            nodes: self.nodes.values().map(Arc::as_ref).collect(),
            pods: self.pods.values().map(Arc::as_ref).collect(),
            outlook: self.outlook.as_ref(),
            others: &self.others,
        };
        state.free_capacity = Some(situation.free_capacity());
        // Without a watch, a pod that seems to wait may be running.
        let is_current = self.tally.is_current();
        state.workloads = Some(situation.workloads(|it| is_current && self.faults.is_owned(it)));
        state.other_autoscalers = self.others.names().into_iter().map(str::to_owned).collect();
    }
}

fn is_refusal(event: &WatchEvent) -> bool {
    matches!(event, WatchEvent::Broken(error) if error.is_forbidden())
}

/// Whether the export is valid, as far as the multi-cluster services controller has reported.
fn is_exported(export: &Value) -> bool {
    let conditions = export.pointer("/status/conditions").and_then(Value::as_array);
    let refused = |it: &Value| it["type"] == "Valid" && it["status"] == "False";
    !conditions.is_some_and(|it| it.iter().any(refused))
}

/// Reads a node. One that cannot be read still counts, but is neither ready nor schedulable.
fn node(object: &Value) -> Arc<Node> {
    Arc::new(Node::from_value(object).unwrap_or_else(|error| {
        tracing::debug!(
            target: "kogge_agent::view", error = error.to_string(),
            "could not parse a node"
        );
        let known = json!({"metadata": object["metadata"],
            "spec": {"providerID": object["spec"]["providerID"], "unschedulable": true}});
        Node::from_value(&known).unwrap_or_default()
    }))
}

fn quantities(resources: &Resources) -> BTreeMap<String, String> {
    let quantity = |name: &ResourceName, amount| match name {
        ResourceName::Cpu => Quantity::from_milli(amount),
        ResourceName::Memory | ResourceName::EphemeralStorage => Quantity::from_bytes(amount),
        ResourceName::Pods | ResourceName::Other(_) => Quantity::from_units(amount),
    };
    let text = |(name, amount): (ResourceName, i64)| {
        (name.as_str().to_owned(), quantity(&name, amount).to_string())
    };
    resources.iter().map(text).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str) -> Value {
        json!({"metadata": {"name": name}, "status": {
            "allocatable": {"cpu": "2", "memory": "4Gi", "pods": "110"},
            "conditions": [{"type": "Ready", "status": "True"}]}})
    }

    fn pod(name: &str, node: &str, phase: &str) -> Value {
        json!({"metadata": {"name": name, "namespace": "shop"}, "status": {"phase": phase},
            "spec": {"nodeName": node, "containers": [
                {"resources": {"requests": {"cpu": "500m", "memory": "1Gi"}}}]}})
    }

    fn reset(items: Vec<Value>) -> WatchEvent {
        WatchEvent::Reset { items, version: "1".into() }
    }

    #[test]
    fn free_capacity_is_the_rest_of_ready_nodes() {
        let mut contents = Contents::default();
        let mut state = ClusterState::default();
        contents.update_nodes(reset(vec![node("a"), node("b"), node("c")]));
        contents.summarise(&mut state, Timestamp::UNIX_EPOCH);
        assert_eq!(state.free_capacity, None);
        contents.update_pods(reset(vec![
            pod("p", "a", "Running"),
            pod("q", "b", "Pending"),
            pod("over", "c", "Succeeded"),
        ]));
        assert_eq!(contents.specs.len(), 1);
        contents.summarise(&mut state, Timestamp::UNIX_EPOCH);
        let capacity: Vec<(i64, u32)> = state
            .free_capacity
            .iter()
            .flatten()
            .map(|it| (it.free.milli_cpu(), it.nodes))
            .collect();
        assert_eq!(capacity, [(1500, 2), (2000, 1)]);
        assert_eq!((state.nodes_total, state.nodes_ready), (3, 3));
        assert_eq!(state.allocatable["memory"], "12Gi");
        assert_eq!(state.allocated["cpu"], "1");
    }

    #[test]
    fn exports_are_reported_unless_they_are_invalid() {
        let export = |name: &str, valid: &str| {
            json!({"metadata": {"name": name, "namespace": "shop"},
                "status": {"conditions": [{"type": "Valid", "status": valid}]}})
        };
        let mut contents = Contents::default();
        assert!(
            contents.update_exports(reset(vec![export("web", "True"), export("api", "False")]))
        );
        assert!(!contents.update_exports(WatchEvent::Applied(export("web", "Unknown"))));
        assert!(contents.update_exports(WatchEvent::Applied(export("api", "True"))));
        assert!(contents.update_exports(WatchEvent::Deleted(export("web", "True"))));
        let mut state = ClusterState::default();
        contents.summarise(&mut state, Timestamp::UNIX_EPOCH);
        assert_eq!(
            state.exported,
            ExportedServices { total: 1, services: vec!["shop/api".into()] }
        );
    }

    #[test]
    fn events_without_a_relevant_change_are_ignored() {
        let mut contents = Contents::default();
        assert!(contents.update_nodes(WatchEvent::Applied(node("a"))));
        assert!(!contents.update_nodes(WatchEvent::Applied(node("a"))));
        assert!(contents.update_pods(WatchEvent::Applied(pod("p", "a", "Running"))));
        assert!(!contents.update_pods(WatchEvent::Applied(pod("p", "a", "Running"))));
        assert!(contents.update_pods(WatchEvent::Applied(pod("p", "a", "Failed"))));
        assert!(!contents.update_pods(WatchEvent::Deleted(pod("p", "a", "Failed"))));
    }
}
