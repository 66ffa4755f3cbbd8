//! The fleet view: pods, nodes and other objects of all clusters, served by the hub as `NAME.CLUSTER`.
//!
//! Lists and watches read a mirror in memory, which exists only while it is in use. Everything about
//! one object goes to its cluster. See docs/internals/fleet-view.md.
//!
//! Reading order: `names` (pure), `reads`, `mirrors` and the `feed` of each cluster, `metrics`;
//! `actions` and the `changes` that they allow (pure). `responses` parses the clusters' answers,
//! and `budget` limits their memory. `instances` and `instance_reads` add the workloads of instances,
//! `hints` leads users to their names, and `claims` relates pods to their PVCs.

mod actions;
mod budget;
mod changes;
mod claims;
mod feed;
mod hints;
mod instance_reads;
mod instances;
mod metrics;
mod mirrors;
mod names;
mod reads;
pub mod responses;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use jiff::Timestamp;
use kogge_agent::remote_link::VIEWED;
use kogge_apiserver::{ApiServer, Registry, RequestInfo, Resource};
use kogge_engine::cache::Cache;
use kogge_store::Store;

use self::mirrors::Mirrors;
pub use self::{
    budget::Budget,
    feed::{Feed, Progress, Sink},
};
use crate::access::{ClusterApi, ClusterApis};

/// The bytes of all mirrors: about 1,600,000 pods.
const MIRRORED_BYTES: usize = 8 << 30;

/// The bytes of all lists of metrics that are being read.
const METRICS_BYTES: usize = 2 << 30;

pub struct FleetView {
    apis: ClusterApis,
    cache: Cache,
    store: Arc<dyn Store>,
    /// The view has only built-in kinds, so the table from the start stays valid.
    registry: Arc<Registry>,
    mirrors: Mirrors,
    metrics: Budget,
}

/// An object on a cluster.
struct Located {
    api: Arc<ClusterApi>,
    resource: Arc<Resource>,
    /// The name on the cluster.
    name: String,
    /// The URL path on the cluster.
    path: String,
}

impl FleetView {
    pub fn new(
        server: &ApiServer,
        apis: ClusterApis,
        cache: Cache,
        now: fn() -> Timestamp,
    ) -> Arc<Self> {
        let store = server.store().clone();
        let budget = Budget::new("objects in the fleet view", MIRRORED_BYTES);
        let mirrors = Mirrors::new(apis.clone(), store.clone(), cache.clone(), budget, now);
        let metrics = Budget::new("metrics", METRICS_BYTES);
        Arc::new(Self { apis, cache, store, registry: server.registry(), mirrors, metrics })
    }

    /// Drops mirrors that are no longer used. Never returns.
    pub async fn expire_mirrors(self: Arc<Self>) {
        self.mirrors.expire().await;
    }

    /// Finds the cluster of a request for `NAME.CLUSTER`. `None` for other names, and if the hub
    /// itself stores an object with that name.
    fn locate(&self, info: &RequestInfo) -> Option<Located> {
        let (name, cluster) = names::split(info.name.as_deref()?)?;
        // The subresource `proxy` takes `NAME:PORT`.
        let port = cluster.find(':').filter(|_| info.subresource == "proxy");
        let (cluster, port) = cluster.split_at(port.unwrap_or(cluster.len()));
        self.locate_on(cluster, &format!("{name}{port}"), info).filter(|_| !self.is_stored(info))
    }

    fn locate_on(&self, cluster: &str, name: &str, info: &RequestInfo) -> Option<Located> {
        let api = self.apis.get(cluster)?;
        let resource = self.resource(info)?.clone();
        let namespace = info.namespace.as_deref();
        // RBAC has checked the namespace of the path, so it must be the object's.
        let is_in_scope = resource.is_namespaced() == namespace.is_some();
        let path = resource.path(namespace, name);
        (is_in_scope && namespace.is_none_or(names::is_segment)).then(|| Located {
            api,
            resource,
            name: name.to_owned(),
            path,
        })
    }

    fn is_stored(&self, info: &RequestInfo) -> bool {
        let name = info.name.as_deref().unwrap_or_default();
        let key = self.resource(info).map(|it| it.key(info.namespace.as_deref(), name));
        key.is_some_and(|it| self.store.get(&it).is_some())
    }

    fn resource(&self, info: &RequestInfo) -> Option<&Arc<Resource>> {
        self.registry.find(&info.group, &info.version, &info.resource)
    }
}

/// Whether the view may serve a read, depending on the clusters that the fleet has.
pub fn may_serve(info: &RequestInfo) -> bool {
    is_viewed(info)
        || reads::is_reference(info) && info.name.as_deref().and_then(names::split).is_some()
}

/// Whether a read may need the objects of instances, which only the leader can get.
pub fn may_read_instances(cache: &Cache, info: &RequestInfo) -> bool {
    let has_instances = || match instances::kind_of(info) {
        Some(kind) => {
            !instances::clusters_with_kind(cache, &info.group, kind).is_empty()
                || !instances::clusters_with_unlisted(cache, kind, info.namespace.as_deref())
                    .is_empty()
        }
        None => {
            !instances::clusters_with_namespace(cache, info.name.as_deref().unwrap_or_default())
                .is_empty()
        }
    };
    instance_reads::may_include(info) && has_instances()
}

/// Whether a user's request is for a kind of the view. The hub's controllers see only stored objects.
fn is_viewed(info: &RequestInfo) -> bool {
    !info.is_local && VIEWED.contains(&(&info.group, &info.resource))
}
