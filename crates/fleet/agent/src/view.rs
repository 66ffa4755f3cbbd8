//! A compact, current view of the cluster's nodes, pods and exported services.
//!
//! Each kind has a watch. Finished pods are omitted. Pods with equal requests share one spec, so
//! ten thousand replicas cost little more than their names.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use futures::StreamExt as _;
use jiff::Timestamp;
use kogge_autoscale::{
    fleet::{Outlook, Situation},
    others::{Others, node_pools},
};
use kogge_client::{
    Client,
    watch::{Scope, WatchEvent, watch},
};
use kogge_model::{
    Node, ObjectKey, Phase, Pod, PodSpec, Quantity, Resource, ResourceName, Resources, locks,
    object,
};
use kogge_sync::fault::Fault;
use serde_json::{Value, json};
use tokio::sync::watch as channel;

use crate::{
    faults::{Faults, Workloads, pod_key},
    link::{ClusterState, ExportedServices, WorkloadFault},
    metrics::{ClusterSums, PodTally, sum_up},
    quotas::Quotas,
    watches::GroupKind,
};

/// Group and kind of the Multi-Cluster Services API that export a service.
const EXPORT: (&str, &str) = ("multicluster.x-k8s.io", "ServiceExport");

/// Names of exported services in a report. Gossip carries fewer of them.
const MAX_EXPORTS: usize = 200;

/// The interval and the number of requests for the ConfigMaps and Secrets of waiting pods.
const LOOKUP_INTERVAL: Duration = Duration::from_secs(10);
const MAX_LOOKUPS: usize = 50;

/// All nodes and pods.
type Cluster = (Vec<Arc<Node>>, Vec<Arc<Pod>>);

/// The capacity report and the node autoscaler share one view.
#[derive(Clone)]
pub(crate) struct View {
    contents: Arc<Mutex<Contents>>,
    changes: channel::Sender<()>,
    /// ServiceExports, where the cluster serves them.
    exports: channel::Sender<Option<Resource>>,
    node_pools: channel::Sender<bool>,
    pub quotas: Arc<Quotas>,
}

#[derive(Default)]
struct Contents {
    nodes: BTreeMap<String, Arc<Node>>,
    pods: BTreeMap<(String, String), Arc<Pod>>,
    specs: BTreeSet<Arc<PodSpec>>,
    tally: PodTally,
    faults: Faults,
    nodes_listed: bool,
    are_nodes_outdated: bool,
    pods_listed: bool,
    /// `namespace/name`
    exports: BTreeSet<String>,
    /// `None` until the hub has sent the autoscalers, and these have made a plan.
    outlook: Option<Outlook>,
    others: Arc<Others>,
}

impl Default for View {
    fn default() -> Self {
        Self {
            contents: Arc::default(),
            changes: channel::Sender::new(()),
            exports: channel::Sender::new(None),
            node_pools: channel::Sender::new(false),
            quotas: Arc::new(Quotas::new()),
        }
    }
}

impl View {
    /// Notifies of changes. Several changes between two reads count as one.
    pub fn changes(&self) -> channel::Receiver<()> {
        self.changes.subscribe()
    }

    /// Keeps the view up to date. Never returns.
    pub async fn follow(&self, client: &Client, now: fn() -> Timestamp) {
        let nodes = Resource::nodes();
        let pods = Resource::pods();
        tokio::join!(
            self.watch(client, nodes, Contents::update_nodes),
            self.watch(client, pods, Contents::update_pods),
            self.follow_exports(client),
            self.quotas.follow(client, || self.changes.send_replace(())),
            self.find_missing(client, now),
        );
    }

    /// Looks for the ConfigMaps and Secrets of pods that do not start, since only Events name a
    /// missing one. Without such pods it sends no request.
    async fn find_missing(&self, client: &Client, now: fn() -> Timestamp) {
        loop {
            tokio::time::sleep(LOOKUP_INTERVAL).await;
            let awaited = self.lock().faults.awaited(now());
            let mut missing = BTreeSet::new();
            for key in awaited.into_iter().take(MAX_LOOKUPS) {
                let is_secret = key.kind == "Secret";
                let resource =
                    if is_secret { Resource::secrets() } else { Resource::config_maps() };
                let found = client.get_metadata(&resource, &key.namespace, &key.name).await;
                if found.is_err_and(|it| it.is_not_found()) {
                    missing.insert(key);
                }
            }
            self.lock().faults.missing = missing;
        }
    }

    /// Handles an event of the watch of a kind that kogge applies.
    pub fn update_owned(&self, kind: &GroupKind, event: &WatchEvent) {
        if self.lock().faults.update_owned(kind, event) {
            self.changes.send_replace(());
        }
    }

    /// Replaces the workloads of instances, and returns their faults.
    pub fn faults_of_instances(
        &self,
        workloads: Workloads,
        now: Timestamp,
    ) -> BTreeMap<ObjectKey, Fault> {
        let Contents { faults, tally, .. } = &mut *self.lock();
        faults.of_instances = workloads;
        if tally.is_current() { faults.of(&faults.of_instances, now) } else { BTreeMap::new() }
    }

    /// Returns the faults of kogge's workloads. While the watch of pods fails, none is known.
    pub fn faults(&self, now: Timestamp) -> Vec<WorkloadFault> {
        let contents = self.lock();
        if contents.tally.is_current() { contents.faults.report(now) } else { Vec::new() }
    }

    /// Watches ServiceExports while the cluster serves them. Their CRD may come and go.
    async fn follow_exports(&self, client: &Client) {
        let mut served = self.exports.subscribe();
        loop {
            let resource = served.borrow_and_update().clone();
            let watching = async {
                match resource {
                    Some(it) => self.watch(client, it, Contents::update_exports).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                () = watching => {}
                _ = served.changed() => {}
            }
        }
    }

    /// Looks for ServiceExports and NodePools among all kinds that the cluster serves.
    pub fn set_served(&self, all: &[Resource]) {
        let is_export = |it: &&Resource| (it.group.as_str(), it.kind.as_str()) == EXPORT;
        let found = all.iter().find(is_export).cloned();
        let has_pools = all.contains(&node_pools());
        self.node_pools.send_if_modified(|it| std::mem::replace(it, has_pools) != has_pools);
        self.exports.send_if_modified(|known| {
            let changed = *known != found;
            if changed && found.is_none() {
                self.lock().exports.clear();
                self.changes.send_replace(());
            }
            *known = found;
            changed
        });
    }

    /// `update` returns whether the event changed the contents.
    async fn watch(
        &self,
        client: &Client,
        resource: Resource,
        update: fn(&mut Contents, WatchEvent) -> bool,
    ) {
        let mut events = std::pin::pin!(watch(client.clone(), resource, Scope::default()));
        while let Some(event) = events.next().await {
            if update(&mut self.lock(), event) {
                self.changes.send_replace(());
            }
        }
    }

    /// Returns all nodes and pods. `None` while a list is missing or outdated.
    pub fn cluster(&self) -> Option<Cluster> {
        let contents = self.lock();
        (contents.is_listed() && contents.tally.is_current() && !contents.are_nodes_outdated).then(
            || {
                (
                    contents.nodes.values().cloned().collect(),
                    contents.pods.values().cloned().collect(),
                )
            },
        )
    }

    /// Sets the nodes that kogge's autoscalers add, and the pods for which they add none.
    pub fn set_outlook(&self, outlook: Outlook) {
        let mut contents = self.lock();
        if contents.outlook.as_ref() != Some(&outlook) {
            contents.outlook = Some(outlook);
            self.changes.send_replace(());
        }
    }

    pub fn others(&self) -> Arc<Others> {
        self.lock().others.clone()
    }

    pub fn set_others(&self, others: Others) {
        let mut contents = self.lock();
        if *contents.others != others {
            contents.others = others.into();
            self.changes.send_replace(());
        }
    }

    /// Returns whether the cluster serves Karpenter's NodePools, and the changes of that.
    pub fn serves_node_pools(&self) -> channel::Receiver<bool> {
        self.node_pools.subscribe()
    }

    /// `None` until the nodes have been listed.
    pub fn nodes(&self) -> Option<Vec<Arc<Node>>> {
        let contents = self.lock();
        contents.nodes_listed.then(|| contents.nodes.values().cloned().collect())
    }

    /// Fills in the fields that depend on nodes, pods and exports.
    pub fn summarise(&self, state: &mut ClusterState, now: Timestamp) {
        self.lock().summarise(state, now);
        state.quotas = self.quotas.report();
    }

    /// Returns the sums for the metrics. `None` until nodes and pods have been listed, and while
    /// the watch of pods fails.
    pub fn sums(&self) -> Option<ClusterSums> {
        let contents = self.lock();
        let pods = contents.pods.values().map(Arc::as_ref);
        let is_current = contents.is_listed() && contents.tally.is_current();
        is_current.then(|| sum_up(contents.nodes.values().map(Arc::as_ref), pods, &contents.tally))
    }

    fn lock(&self) -> MutexGuard<'_, Contents> {
        locks::lock(&self.contents)
    }
}

impl Contents {
    fn is_listed(&self) -> bool {
        self.nodes_listed && self.pods_listed
    }

    fn update_nodes(&mut self, event: WatchEvent) -> bool {
        self.are_nodes_outdated = matches!(event, WatchEvent::Broken(_));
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

    fn update_pods(&mut self, event: WatchEvent) -> bool {
        self.tally.update(&event);
        let has_new_signs = self.faults.update_pods(&event);
        let has_changed = match event {
            WatchEvent::Reset { items, .. } => {
                self.pods.clear();
                for item in items {
                    self.put_pod(&item);
                }
                self.pods_listed = true;
                true
            }
            WatchEvent::Applied(object) => self.put_pod(&object),
            WatchEvent::Deleted(object) => self.pods.remove(&pod_key(&object)).is_some(),
            WatchEvent::Broken(_) => false,
        };
        has_changed || has_new_signs
    }

    fn update_exports(&mut self, event: WatchEvent) -> bool {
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

    fn summarise(&self, state: &mut ClusterState, now: Timestamp) {
        let services = self.exports.iter().take(MAX_EXPORTS).cloned().collect();
        state.exported = ExportedServices { total: self.exports.len(), services };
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

/// Whether the export is valid, as far as the multi-cluster services controller has reported.
fn is_exported(export: &Value) -> bool {
    let conditions = export.pointer("/status/conditions").and_then(Value::as_array);
    let refused = |it: &Value| it["type"] == "Valid" && it["status"] == "False";
    !conditions.is_some_and(|it| it.iter().any(refused))
}

/// Reads a node. One that cannot be read still counts, but is neither ready nor schedulable.
fn node(object: &Value) -> Arc<Node> {
    Arc::new(Node::from_value(object).unwrap_or_else(|error| {
        tracing::debug!(error = error.to_string(), "could not parse a node");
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
