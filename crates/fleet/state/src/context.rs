//! The context that the hub's own controllers share.

use std::{
    collections::BTreeSet,
    ops::Deref,
    sync::{Arc, OnceLock},
};

use kogge_client::Error;
use kogge_engine::Engine;
use kogge_model::{ObjectKey, Resource, well_known::SYSTEM_NAMESPACE};
use kogge_owners::tenancy::Tenants;
use kogge_plan::HubLocations;
use kogge_view::{
    access::{ClusterApi, ClusterApis},
    archive::EventArchive,
};
use serde_json::json;

use crate::{
    connectors::ClusterConnectors,
    departures::Departures,
    health::StoredRules,
    moves::Moves,
    node_history::NodeHistories,
    policies::is_parent_kind,
    rendered::Rendered,
    reports::ReportEvent,
    rollouts::Rollouts,
    works::{Works, written::Written},
};

/// The [`Engine`], with the state of the fleet.
pub struct Context {
    pub engine: Engine,
    pub works: Works,
    pub departures: Departures,
    pub health_rules: StoredRules,
    pub rendered: Rendered,
    pub moves: Moves,
    pub node_histories: NodeHistories,
    pub rollouts: Rollouts,
    pub connectors: ClusterConnectors,
    pub apis: ClusterApis,
    pub archive: Arc<EventArchive>,
    pub written: Written,
    pub tenants: Tenants,
    pub locations: OnceLock<Box<dyn Fn() -> HubLocations + Send + Sync>>,
}

pub type Shared = Arc<Context>;

impl Context {
    /// Whether an object of the hub is an instance for this cluster.
    pub fn has_instance(&self, cluster: &str, key: &ObjectKey) -> bool {
        let stored = self.cache.value(key).filter(|_| kogge_owners::kinds::is_flux(&key.group));
        stored
            .as_ref()
            .and_then(kogge_api::flux::Instance::of)
            .is_some_and(|it| it.cluster == cluster)
    }

    /// The templates that are placed on a cluster, its other works, and its instances.
    pub fn objects_on(&self, cluster: &str) -> BTreeSet<ObjectKey> {
        let owners = self.cache.keys(|(group, kind)| is_parent_kind(group, kind));
        let instances = owners.into_iter().filter(|it| self.has_instance(cluster, it));
        let works = self.works.of_cluster(cluster).into_iter().map(|it| it.key.clone());
        instances.chain(works).chain(self.cache.templates_on(cluster)).collect()
    }

    pub fn api(&self, cluster: &str) -> Result<Arc<ClusterApi>, String> {
        self.apis.get(cluster).ok_or_else(|| format!("cluster {cluster} is not connected"))
    }

    /// The reason why the API of a cluster cannot be reached.
    pub async fn outage(&self, cluster: &str) -> Option<String> {
        match self.api(cluster) {
            Ok(api) => api.connected().await.err().map(|it| it.message),
            Err(why) => Some(why),
        }
    }

    /// The templates and quotas whose status follows from a report. All templates of a namespace desire
    /// it, but only its own status shows it.
    pub fn reported_templates(&self, event: &ReportEvent) -> Vec<ObjectKey> {
        let (ReportEvent::Object { cluster, key } | ReportEvent::Removed { cluster, key }) = event
        else {
            return Vec::new();
        };
        if key.is_namespace() { vec![key.clone()] } else { self.works.templates(cluster, key) }
    }

    /// Creates the namespace of the hub's own objects. A new hub lacks it.
    pub async fn ensure_system_namespace(&self) -> Result<(), Error> {
        let key = ObjectKey::new("", "Namespace", "", SYSTEM_NAMESPACE);
        if self.cache.value(&key).is_some() {
            return Ok(());
        }
        let namespace =
            json!({"apiVersion": "v1", "kind": key.kind, "metadata": {"name": key.name}});
        match self.client.create(&Resource::namespaces(), &namespace).await {
            Err(error) if !error.is_conflict() => Err(error),
            _ => Ok(()),
        }
    }

    pub fn new(
        engine: Engine,
        tenants: Tenants,
        works: Works,
        departures: Departures,
        apis: ClusterApis,
    ) -> Shared {
        Arc::new(Self {
            written: Written::new(engine.server.clone()),
            engine,
            works,
            departures,
            health_rules: StoredRules::default(),
            rendered: Rendered::default(),
            moves: Moves::default(),
            node_histories: NodeHistories::default(),
            rollouts: Rollouts::default(),
            connectors: ClusterConnectors::default(),
            apis,
            archive: Arc::default(),
            tenants,
            locations: OnceLock::new(),
        })
    }
}

impl Deref for Context {
    type Target = Engine;

    fn deref(&self) -> &Engine {
        &self.engine
    }
}
