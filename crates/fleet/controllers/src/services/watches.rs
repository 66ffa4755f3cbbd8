//! One watch of EndpointSlices for each cluster that a service needs. It ends with its last user.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
};

use kogge_apiserver::Resource;
use kogge_model::{ObjectKey, locks};
use kogge_state::{context::Context, reports::Reports};
use kogge_view::{
    access::ClusterApis,
    view::{Budget, Feed},
};
use tokio::task::JoinSet;

use super::index::SliceIndex;

/// The bytes of the slices of all clusters: about ten million endpoints.
const MAX_BYTES: usize = 2 << 30;

pub(super) struct Watches {
    budget: Budget,
    apis: ClusterApis,
    resource: Arc<Resource>,
    reports: Reports,
    running: Mutex<BTreeMap<String, Running>>,
}

struct Running {
    index: SliceIndex,
    _task: JoinSet<()>,
}

impl Watches {
    pub fn new(hub: &Context, reports: Reports) -> Self {
        let registry = hub.server.registry();
        let resource = registry.find("discovery.k8s.io", "v1", "endpointslices");
        let resource = resource.expect("EndpointSlice is a built-in kind").clone();
        let budget = Budget::new("EndpointSlices", MAX_BYTES);
        Self { budget, apis: hub.apis.clone(), resource, reports, running: Mutex::default() }
    }

    pub fn get(&self, cluster: &str) -> Option<SliceIndex> {
        locks::lock(&self.running).get(cluster).map(|it| it.index.clone())
    }

    /// Replaces the clusters that are watched for a service.
    pub fn set(&self, service: &ObjectKey, clusters: &BTreeSet<String>) {
        let mut running = locks::lock(&self.running);
        running.retain(|name, it| clusters.contains(name) || it.index.unsubscribe(service));
        for name in clusters {
            let it = running.entry(name.clone()).or_insert_with(|| self.start(name));
            it.index.subscribe(service);
        }
    }

    fn start(&self, cluster: &str) -> Running {
        let index = SliceIndex::new(self.reports.clone(), self.budget.of_one_cluster());
        let task = follow(
            self.apis.clone(),
            cluster.into(),
            self.resource.clone(),
            index.clone(),
            self.budget.clone(),
        );
        Running { index, _task: JoinSet::from_iter([task]) }
    }
}

/// Feeds the index, also after the cluster has left and joined again.
async fn follow(
    apis: ClusterApis,
    cluster: String,
    resource: Arc<Resource>,
    index: SliceIndex,
    budget: Budget,
) {
    let mut clusters = apis.subscribe();
    while clusters.wait_for(|all| all.contains_key(&cluster)).await.is_ok() {
        let Some(api) = apis.get(&cluster) else { continue };
        let feed = Feed::new(api, resource.clone(), index.clone(), Some(&budget));
        let left =
            clusters.wait_for(|all| all.get(&cluster).is_none_or(|it| !Arc::ptr_eq(it, &feed.api)));
        tokio::select! {
            () = feed.run() => {}
            _ = left => {}
        }
    }
}
