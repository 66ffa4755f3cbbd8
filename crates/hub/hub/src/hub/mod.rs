//! Starts the API server and the controllers, and connects them.

mod backups;
mod binding_names;
mod controllers;
mod dispatch;
mod follower;
mod in_process;
mod kinds;
mod roles;
mod sets;
mod upgrade;

use std::{path::PathBuf, sync::Arc, time::Duration};

use jiff::Timestamp;
use kogge_admission::{HubAdmission, Started, consent};
use kogge_agent::link::ClusterState;
use kogge_api::fleet::{Cluster, SyncMode};
use kogge_apiserver::{
    ApiServer, Authorization, Config, User, audit::Audit, pki::CurrentAuthority, serve::Extensions,
};
use kogge_archive::Bounds;
use kogge_backup_controllers::{Backups, FilesRoute, Host};
use kogge_client::Client;
use kogge_controllers::placement::upgrade::record_spread;
use kogge_engine::{
    Engine, HUB_USER,
    cache::Cache,
    events,
    recovery::{Recovering, Recovery},
};
use kogge_flux::Webhooks;
use kogge_members::{
    gossip::{FleetGossip, GossipCell, GossipError, GossipOptions},
    pull::{self, AgentCertificates},
};
use kogge_metrics::Registration;
use kogge_model::well_known::KUBE_SYSTEM;
use kogge_owners::tenancy::{Tenancy, Tenants};
use kogge_placement::{tenants::Limits, trust::Requester};
use kogge_plan::HubLocations;
use kogge_plans::sandbox::Sandbox;
use kogge_serving::{
    metrics::{self, SERIES_LIMIT, Sources, Summaries},
    records::Records,
    routes,
};
use kogge_state::{
    HubState,
    context::{Context, Shared},
    departures::Departures,
    kinds::cluster_key,
    policies::Policies,
    reports::{
        ReportEvents, Reports, peer_health::FleetHealth, placement_status::PlacementStatuses,
    },
    works::Works,
};
use kogge_store::{Embedded, Store, replica::Replica};
use kogge_view::{
    access::{ClusterApis, proxy},
    archive::{Inputs, replicas::Others},
    view::FleetView,
};
use tokio::task::JoinSet;

use self::{
    controllers::{Controllers, Parts},
    dispatch::Dispatch,
};
pub use self::{
    follower::{Follower, SourceCopies},
    in_process::{InProcess, Tunnel},
};

/// The version that `/version` returns. The hub's API is that of Kubernetes 1.37.
const KUBERNETES_VERSION: &str = "v1.37.0+kogge";
const EVENT_TTL: Duration = Duration::from_hours(1);

pub struct Options {
    pub store: Arc<dyn Store>,
    pub now: fn() -> Timestamp,
    /// The directory of the recovery mark and of data that can be fetched again, such as copies of
    /// Git repositories. It is created if it does not exist.
    pub data_dir: PathBuf,
    /// The rights of Kustomizations and GitRepositories.
    pub tenancy: Tenancy,
    pub audit: Option<Arc<Audit>>,
    /// The most series about single objects, in each group of the metrics.
    pub series_limit: usize,
    /// The identity and the addresses of the hub, for its backups.
    pub host: Host,
    pub copies: SourceCopies,
}

impl Options {
    /// Options with the default tenancy of `kogge hub`, and without an audit log.
    pub fn new(store: Arc<dyn Store>, now: fn() -> Timestamp, data_dir: PathBuf) -> Self {
        let (tenancy, host, copies) = Default::default();
        Self {
            store,
            now,
            data_dir,
            tenancy,
            audit: None,
            series_limit: SERIES_LIMIT,
            host,
            copies,
        }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("could not start the hub's API server")]
    ApiServer(#[from] kogge_apiserver::StartError),
    #[error("could not read the mark of a recovery, or the list of removed clusters")]
    Recovery(#[source] std::io::Error),
    #[error("could not write the hub's own objects")]
    Grant(#[from] kogge_client::Error),
    #[error("could not record which namespaces have admin rights")]
    Tenancy(#[source] kogge_client::Error),
    #[error("could not start a hub in memory")]
    Sandbox(#[source] std::io::Error),
}

/// A running hub. Stops when it is dropped.
pub struct Hub {
    server: ApiServer,
    context: Shared,
    reports: Reports,
    fleet_health: FleetHealth,
    gossip: GossipCell,
    extensions: Extensions,
    dispatch: Arc<Dispatch>,
    _metrics: [Registration; 2],
    tasks: JoinSet<()>,
}

impl Hub {
    /// Starts a hub that dials its clusters. Agents cannot dial it.
    pub async fn start(options: Options) -> Result<Self, StartError> {
        Self::start_with(options, None).await
    }

    /// Starts a hub. With `certificates`, agents can dial it.
    pub async fn start_with(
        options: Options,
        certificates: Option<AgentCertificates>,
    ) -> Result<Self, StartError> {
        let recovery = Recovery::open(&options.data_dir, options.store.revision(), (options.now)());
        let recovery = recovery.map_err(StartError::Recovery)?;
        let policies = Policies::new(options.tenancy.policies.clone());
        let cache = Cache::default();
        let started = Started::default();
        let admission = HubAdmission::new(policies.clone(), cache.clone(), started.clone());
        let config = config(admission, options.now, options.audit);
        let id = options.store.id().to_string();
        let is_new = options.store.get(&format!("/core/namespaces/{KUBE_SYSTEM}")).is_none();
        let server = ApiServer::start(options.store, config).await?;
        let works = Works::new(id, recovery.is_active());
        let (engine, recorded) = Engine::new(server.clone(), cache, recovery, options.now);
        let exempt = exempt_client(&server);
        write_own_objects(&engine, &options.tenancy, is_new).await?;
        let tenants = Tenants::start(options.tenancy, &engine, &exempt).await;
        let departures = Departures::open(&options.data_dir).map_err(StartError::Recovery)?;
        let tenants = tenants.map_err(StartError::Tenancy)?;
        let apis = cluster_apis(policies.clone());
        let hub = Context::new(engine, tenants, works, departures, apis);
        let mut tasks = JoinSet::new();
        started.set(&hub);
        authorize_reads(&hub);
        pull::grant(&exempt).await?;
        tasks.spawn(events::write(exempt, recorded, options.now));
        let (reports, report_events) = Reports::new();
        let backups = Backups::new(
            hub.engine.clone(),
            Arc::new(backups::BackupSources { hub: hub.clone() }),
            options.host,
            &options.data_dir,
        );
        tasks.spawn(serve_views(&server, &hub, &reports, backups.clone()).expire_mirrors());
        let fleet_health = FleetHealth::new(reports.clone());
        let placement_statuses = PlacementStatuses::default();
        let gossip = GossipCell::default();
        let git = options.copies.open(&options.data_dir);
        let extensions = certificates.as_ref().map_or_else(Extensions::default, |it| {
            routes::extensions(&hub, &policies, &reports, &gossip, &git, it)
        });
        let parts = Parts {
            hub: hub.clone(),
            policies: policies.clone(),
            fleet_health: fleet_health.clone(),
            placement_statuses,
            git,
            backups,
        };
        let controllers = Controllers::start(parts, certificates, &mut tasks);
        let dispatch = Dispatch::new(hub.clone(), policies, controllers);
        let fleet = Summaries::new(options.series_limit);
        let sources =
            Sources { hub: hub.clone(), reports: reports.clone(), gossip: gossip.clone(), fleet };
        Ok(Self {
            dispatch: start_dispatch(dispatch, &server, report_events, &mut tasks),
            _metrics: metrics::register(server.metrics(), sources),
            server,
            context: hub,
            reports,
            fleet_health,
            gossip,
            extensions,
            tasks,
        })
    }

    /// Returns a sandbox with only the objects of a new hub.
    pub async fn empty_sandbox(now: fn() -> Timestamp) -> Result<Sandbox, StartError> {
        let directory = tempfile::tempdir().map_err(StartError::Sandbox)?;
        let store = Arc::new(Embedded::in_memory());
        let new = Self::start(Options::new(store, now, directory.path().to_owned())).await?;
        let sandbox = Sandbox::copy(&new.state()).await;
        sandbox.map_err(|error| StartError::Sandbox(std::io::Error::other(error)))
    }

    fn state(&self) -> HubState {
        HubState {
            hub: self.context.clone(),
            policies: self.dispatch.policies.clone(),
            reports: self.reports.clone(),
        }
    }

    /// The hub for agents and tests in the same process.
    pub fn in_process(&self) -> InProcess {
        InProcess::new(self.state())
    }

    /// Returns when the controllers and the admission have read the stored objects.
    pub async fn listed(&self) {
        self.context.revisions.reached_revision(1).await;
    }

    /// Begins no further run of Helm and no backup, and returns when the running ones have ended.
    pub async fn finish_long_tasks(&self) {
        self.context.long_tasks.finish().await;
    }

    pub fn server(&self) -> &ApiServer {
        &self.server
    }

    /// The routes and the authentication for agents, for the server of the hub's API.
    pub fn extensions(&self) -> Extensions {
        Extensions { alias: Some(proxy::expand), ..self.extensions.clone() }
    }

    /// The webhooks of Receivers, for a listener without authentication.
    pub fn webhooks(&self) -> Webhooks {
        self.dispatch.controllers.webhooks.clone()
    }

    /// Keeps the Events of the clusters and of the hub in a directory, until this hub stops.
    pub fn archive_events(&mut self, dir: PathBuf, bounds: Bounds) {
        let events = self.server.registry().find("", "v1", "events").cloned();
        let events = events.expect("Events are a built-in kind");
        let Context { engine: Engine { server, now, .. }, apis, archive, .. } = &*self.context;
        let inputs =
            Inputs { client: exempt_client(server), apis: apis.clone(), events, now: *now };
        self.tasks.spawn(archive.clone().start(inputs, dir, bounds));
    }

    /// Gives the predictions of losses the present places of the hub's replicas and of its etcd.
    pub fn locate(&self, locations: impl Fn() -> HubLocations + Send + Sync + 'static) {
        self.context.locations.get_or_init(|| Box::new(locations));
    }

    /// Makes each search of Events ask the other replicas too.
    pub fn search_replicas(&self, store: Arc<Replica>, authority: CurrentAuthority) {
        let now = self.context.now;
        self.context.archive.others.get_or_init(|| Others { store, authority, now });
    }

    /// Joins the fleet's gossip, until this hub stops.
    ///
    /// # Errors
    /// If the fleet's key cannot be read or created, or the address is not available.
    pub async fn gossip(&self, options: GossipOptions) -> Result<Arc<FleetGossip>, GossipError> {
        let started = FleetGossip::start(&self.context, options, self.fleet_health.clone()).await?;
        Ok(self.gossip.get_or_init(|| Arc::new(started)).clone())
    }

    /// The state of a cluster whose agent runs in this process. Other agents publish their state
    /// themselves.
    pub fn pushed_state(&self, name: &str) -> Option<ClusterState> {
        let cluster: Cluster = self.context.cache.read(&cluster_key(name))?;
        self.reports.cluster(name).filter(|_| cluster.spec.sync_mode == SyncMode::Push)
    }

    /// The recovery that is under way, if any.
    pub fn recovering(&self) -> Option<Recovering> {
        self.context.recovery.get()
    }

    /// The health of clusters as other members observe it.
    pub fn fleet_health(&self) -> &FleetHealth {
        &self.fleet_health
    }
}

fn start_dispatch(
    dispatch: Dispatch,
    server: &ApiServer,
    reports: ReportEvents,
    tasks: &mut JoinSet<()>,
) -> Arc<Dispatch> {
    let dispatch = Arc::new(dispatch);
    tasks.spawn(dispatch.clone().follow_reports(reports));
    tasks.spawn(dispatch.clone().follow_capacity());
    tasks.spawn(dispatch.clone().follow_recoveries());
    tasks.spawn(dispatch.clone().follow_changes(server.clone()));
    dispatch
}

fn cluster_apis(policies: Policies) -> ClusterApis {
    ClusterApis::new(Arc::new(move |cluster, namespace| {
        let all = policies.all_clusters();
        let found = all.binary_search_by_key(&cluster, |it| &it.name).map(|at| &all[at]);
        let unknown = kogge_placement::Cluster::default();
        policies.exclusion(
            found.unwrap_or(&unknown),
            Requester::Namespace(namespace),
            &Limits::default(),
        )
    }))
}

/// The reference is weak, since the API server holds the clusters' APIs.
fn authorize_reads(hub: &Shared) {
    let weak = Arc::downgrade(hub);
    hub.apis.authorize_by(Box::new(move |user, request| {
        weak.upgrade().is_some_and(|hub| hub.server.allows(user, request))
    }));
}

/// Serves the objects that the hub does not store: works, those of the clusters, and backups.
fn serve_views(
    server: &ApiServer,
    hub: &Shared,
    reports: &Reports,
    backups: Arc<Backups>,
) -> Arc<FleetView> {
    let fleet = FleetView::new(server, hub.apis.clone(), hub.cache.clone(), hub.now);
    let records = Records::new(hub, reports.clone(), fleet.clone());
    server.serve_views(vec![Arc::new(records), fleet.clone()]);
    server.delegate_to(Arc::new(FilesRoute { backups, next: fleet.clone() }));
    fleet
}

/// A client that no rule of admission checks, for the hub's own roles, Events and marks. It never
/// reaches a controller.
fn exempt_client(server: &ApiServer) -> Client {
    kogge_client::from_service(server.local(User::system(HUB_USER))).of_own_server()
}

async fn write_own_objects(
    engine: &Engine,
    tenancy: &Tenancy,
    is_new: bool,
) -> Result<(), StartError> {
    let client = exempt_client(&engine.server);
    if is_new {
        // An upgrade must refuse nothing, so only a new hub enforces Pod Security by itself.
        kogge_engine::upgrades::mark_done(&client, consent::ENFORCE).await?;
    }
    // Placement has its own line.
    engine.server.log_requests(|it| it.is_local && it.group == "work.karmada.io");
    upgrade::record(&client, &tenancy.policies.reserved).await?;
    record_spread(&client).await?;
    kogge_controllers::placement::parted::record(&client).await?;
    Ok(roles::create(&client).await?)
}

fn config(admission: HubAdmission, now: fn() -> Timestamp, audit: Option<Arc<Audit>>) -> Config {
    Config {
        kinds: kinds::rows(),
        admission: vec![Arc::new(admission)],
        authorization: Authorization::Rbac,
        now,
        audit,
        git_version: KUBERNETES_VERSION.to_owned(),
        event_ttl: EVENT_TTL,
    }
}
