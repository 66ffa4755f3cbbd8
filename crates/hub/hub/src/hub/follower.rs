//! A replica that does not lead. It answers only from the store, and keeps its files ready: the
//! copies of sources, and the Events that it archived as the leader.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
};

use futures::StreamExt as _;
use kogge_admission::{HubAdmission, Started, agents::is_agent};
use kogge_apiserver::{
    ApiServer, Change, RequestInfo, User,
    serve::{Extensions, Replication},
};
use kogge_archive::Bounds;
use kogge_engine::{
    Engine, bindings,
    cache::{Cache, Changed, cached},
    controllers::{Queues, Starter},
    recovery::Recovery,
};
use kogge_flux::{Git, SourceController, StandbyController};
use kogge_owners::tenancy::Tenants;
use kogge_serving::routes::events::OwnEvents;
use kogge_stages::fleet::flux_context;
use kogge_state::{
    HubState,
    context::{Context, Shared},
    departures::Departures,
    policies::Policies,
    reports::Reports,
    works::Works,
};
use kogge_store::replica::Replica;
use kogge_view::{archive::replicas, view};
use tokio::task::JoinSet;

use super::{Options, StartError, cluster_apis, config};

/// The copies of sources in one process. A follower's fetch may still run after its promotion.
#[derive(Clone, Default)]
pub struct SourceCopies(Arc<OnceLock<Git>>);

impl SourceCopies {
    pub(super) fn open(&self, data_dir: &Path) -> Git {
        self.0.get_or_init(|| Git::new(data_dir)).clone()
    }
}

/// Its tasks stop when it is dropped.
pub struct Follower {
    hub: Shared,
    store: Arc<Replica>,
    tasks: JoinSet<()>,
}

impl Follower {
    /// `store` is `options.store`. It needs a runtime.
    pub fn start(options: Options, store: Arc<Replica>) -> Result<Self, StartError> {
        let Options { now, data_dir, tenancy, .. } = options;
        let policies = Policies::new(tenancy.policies.clone());
        let admission = HubAdmission::new(policies.clone(), Cache::default(), Started::default());
        let server = ApiServer::follower(options.store, config(admission, now, options.audit));
        server.log_requests(|_| false);
        let recovery = Recovery::open(&data_dir, 0, now()).map_err(StartError::Recovery)?;
        let (engine, _) = Engine::new(server, Cache::default(), recovery, now);
        let tenants = Tenants::new(tenancy, &engine);
        let works = Works::new(String::new(), false);
        let apis = cluster_apis(policies.clone());
        let hub = Context::new(engine, tenants, works, Departures::default(), apis);
        let flux =
            flux_context(&HubState { hub: hub.clone(), policies, reports: Reports::new().0 });
        let mut tasks = JoinSet::new();
        let mut start =
            Starter { engine: &hub.engine, tasks: &mut tasks, queues: Queues::default() };
        start.add(StandbyController(SourceController::new(flux, options.copies.open(&data_dir))));
        let queues = start.queues;
        tasks.spawn(follow(hub.clone(), queues));
        Ok(Self { hub, store, tasks })
    }

    pub fn server(&self) -> &ApiServer {
        &self.hub.server
    }

    /// The rules and the routes for its listener.
    pub fn extensions(&self) -> Extensions {
        let store = self.store.clone();
        let archive = self.hub.archive.clone();
        let cache = self.hub.cache.clone();
        let reads_store = Arc::new(move |info: &RequestInfo| {
            reads_store(info) && !view::may_read_instances(&cache, info)
        });
        Extensions {
            replication: Some(Replication { store, reads_store, is_plain_user, skips_barrier }),
            extra_routes: Some(Arc::new(OwnEvents { archive, now: self.hub.now })),
            ..Extensions::default()
        }
    }

    /// Lets the leader search the Events in a directory, if it exists.
    pub fn archive_events(&mut self, dir: PathBuf, bounds: Bounds) {
        if dir.exists() {
            let Engine { client, now, .. } = &self.hub.engine;
            self.tasks.spawn(self.hub.archive.clone().keep(
                client.checked().clone(),
                *now,
                dir,
                bounds,
            ));
        }
    }
}

/// Feeds the cache and the queues. It lists all objects again after a gap in the changes.
async fn follow(hub: Shared, queues: Queues) {
    while let Ok(mut changes) = hub.server.changes(None) {
        let mut gone = BTreeSet::from_iter(hub.cache.keys(|_| true));
        // The controller needs a complete cache.
        let mut waiting = Vec::new();
        let mut is_listed = false;
        while let Some(change) = changes.next().await {
            let updates = match change {
                Change::Object(it) => {
                    Vec::from_iter(cached(it).inspect(|(key, _)| _ = gone.remove(key)))
                }
                Change::Synced(_) => {
                    is_listed = true;
                    std::mem::take(&mut gone).into_iter().map(|it| (it, None)).collect()
                }
            };
            for (key, object) in updates.into_iter().filter(|(key, _)| !bindings::is_binding(key)) {
                let previous = hub.cache.update(&key, object.clone());
                waiting.push(Changed::new(key, object, previous));
            }
            if is_listed {
                for change in std::mem::take(&mut waiting) {
                    queues.enqueue_affected(&change);
                }
            }
        }
    }
}

fn reads_store(info: &RequestInfo) -> bool {
    if !info.is_resource {
        return info.path == replicas::PATH
            || matches!(info.path.split('/').nth(1), Some("api" | "apis" | "openapi"));
    }
    info.subresource.is_empty()
        && !kogge_serving::records::may_serve(info)
        && !view::may_serve(info)
}

/// Only the leader has the state for the admission of agents.
fn is_plain_user(user: &User) -> bool {
    !is_agent(user)
}

/// Reports change only the leader's memory. Without them, a short outage of etcd would make all
/// clusters look silent.
fn skips_barrier(path: &str) -> bool {
    path.strip_prefix("/kogge/v1/clusters/").is_some_and(|it| it.ends_with("/reports"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn follower_reads_only_stored_objects_and_discovery() {
        let reads = |path| reads_store(&RequestInfo::parse(&http::Method::GET, path, false));
        let web = "/apis/apps/v1/namespaces/a/deployments/web";
        for path in
            ["/apis", "/openapi/v3", "/api/v1/secrets", "/api/v1/namespaces/a/configmaps/b.c", web]
        {
            assert!(reads(path), "{path}");
        }
        let copy = format!("{web}.eu");
        let scale = format!("{web}/scale");
        let works = "/apis/work.karmada.io/v1alpha1/works";
        for path in [
            "/ui",
            "/clusters/eu/api",
            "/kogge/v1/events",
            "/api/v1/pods",
            "/api/v1/events",
            works,
            &copy,
            &scale,
        ] {
            assert!(!reads(path), "{path}");
        }
    }
}
