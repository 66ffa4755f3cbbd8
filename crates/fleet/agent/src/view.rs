//! A compact, current view of the cluster's nodes, pods and exported services.
//!
//! Each kind has a watch. Finished pods are omitted. Pods with equal requests share one spec, so
//! ten thousand replicas cost little more than their names.

mod contents;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use futures::StreamExt as _;
use jiff::Timestamp;
use kogge_autoscale::{
    fleet::Outlook,
    others::{Others, node_pools},
};
use kogge_client::{
    Client,
    watch::{Scope, WatchEvent, watch},
};
use kogge_model::{Node, ObjectKey, Pod, Resource, locks};
use kogge_sync::fault::Fault;
use tokio::sync::watch as channel;

use self::contents::Contents;
use crate::{
    entrances::Entrances,
    faults::Workloads,
    link::{ClusterState, WorkloadFault},
    metrics::{ClusterSums, sum_up},
    quotas::Quotas,
    released::Released,
    watches::GroupKind,
};

/// Group and kind of the Multi-Cluster Services API that export a service.
const EXPORT: (&str, &str) = ("multicluster.x-k8s.io", "ServiceExport");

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
    pub entrances: Arc<Entrances>,
}

impl Default for View {
    fn default() -> Self {
        Self {
            contents: Arc::default(),
            changes: channel::Sender::new(()),
            exports: channel::Sender::new(None),
            node_pools: channel::Sender::new(false),
            quotas: Arc::new(Quotas::new()),
            entrances: Arc::default(),
        }
    }
}

impl View {
    /// Notifies of changes. Several changes between two reads count as one.
    pub fn changes(&self) -> channel::Receiver<()> {
        self.changes.subscribe()
    }

    /// Returns the pods that serve although their Deployments do not count them, and their changes.
    pub fn released(&self) -> channel::Receiver<Released> {
        self.lock().released.subscribe()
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
        self.entrances.notice(event);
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
        self.entrances.set_served(all);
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
