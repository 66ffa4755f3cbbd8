//! Starts the hub's controllers, and enqueues the keys that a change affects.

use std::{path::PathBuf, sync::Arc};

use kogge_model::ObjectKey;
use tokio::task::JoinSet;

use crate::{
    controllers::{
        autoscaler::AutoscalerController,
        backups::{
            BackupController, Backups, EraseController, ExpiryController, LocationController,
            RestoreController, RunController, ScheduleController,
        },
        charts::{ChartController, Charts, RepositoryController},
        cluster::ClusterController,
        deletions::DeletionsController,
        failover::FailoverController,
        federation::FederationController,
        history::HistoryController,
        kustomization::KustomizationController,
        notification::{self, NotificationStatusController, Outbox, ReceiverController, Webhooks},
        placement::PlacementController,
        quota::QuotaController,
        rebalancer::RebalancerController,
        release::ReleaseController,
        rollout::RolloutController,
        scaling::CronController,
        scaling::HpaController,
        services::{DefinitionsController, ServicesController},
        signing::SigningController,
        source::SourceController,
        status::StatusController,
        works::WorksController,
    },
    engine::{
        context::Shared,
        git::Git,
        runner::{self, Controller, Handle},
    },
    pull::AgentCertificates,
    reports::{
        failover_status::FailoverStatuses, peer_health::FleetHealth,
        placement_status::PlacementStatuses,
    },
    state::{cache::Changed, policies::Policies},
};

/// The state that the controllers share beside the hub's context.
pub(super) struct Parts {
    pub hub: Shared,
    pub policies: Policies,
    pub fleet_health: FleetHealth,
    pub placement_statuses: PlacementStatuses,
    pub git: Git,
    /// The directory for indexes and archives of Helm charts.
    pub charts: PathBuf,
    pub backups: Arc<Backups>,
}

/// The queues of the running controllers.
pub(super) struct Controllers {
    pub autoscaler: Handle,
    pub cluster: Handle,
    pub deletions: Handle,
    pub failover: Handle,
    pub placement: Handle,
    pub quota: Handle,
    pub services: Handle,
    pub status: Handle,
    pub works: Handle,
    pub webhooks: Webhooks,
    /// Every controller, also those without a field.
    all: Vec<Running>,
}

/// Updates a controller's indexes with a change, and returns the keys that the change affects.
type Observe = dyn Fn(&Changed) -> Vec<ObjectKey> + Send + Sync;

struct Running {
    observe: Box<Observe>,
    handle: Handle,
}

impl Controllers {
    /// `certificates` is set if agents can dial this hub.
    pub fn start(
        parts: Parts,
        certificates: Option<AgentCertificates>,
        runs: fn(&str) -> bool,
        tasks: &mut JoinSet<()>,
    ) -> Self {
        let Parts { hub, policies, fleet_health, placement_statuses, git, charts, backups } = parts;
        let (failover_statuses, reports) =
            (FailoverStatuses::default(), fleet_health.reports().clone());
        let (hub, policies, reports) = (|| hub.clone(), || policies.clone(), || reports.clone());
        let mut start = Start { hub: hub(), runs, tasks, all: Vec::new() };
        let webhooks = start.add_notifications();
        let cluster = start.add(ClusterController::new(hub(), reports()));
        start.add(FederationController::new(hub(), fleet_health.clone()));
        let autoscaler = start.add(AutoscalerController::new(hub(), policies(), reports()));
        let placement = start.add(PlacementController::new(
            hub(),
            policies(),
            reports(),
            placement_statuses.clone(),
        ));
        let works = start.add(WorksController::new(hub(), policies(), reports()));
        let deletions = start.add(DeletionsController::new(hub()));
        let quota = start.add(QuotaController::new(hub(), policies(), reports()));
        let status = StatusController::new(
            hub(),
            policies(),
            reports(),
            placement_statuses,
            failover_statuses.clone(),
        );
        let status = start.add(status);
        let failover =
            FailoverController::new(hub(), policies(), reports(), fleet_health, failover_statuses);
        let failover = start.add(failover);
        start.add(RolloutController::new(hub(), policies(), reports()));
        start.add(HistoryController::new(hub(), policies()));
        start.add(RebalancerController::new(hub()));
        start.add(HpaController::new(hub()));
        start.add(CronController::new(hub()));
        let services = start.add(ServicesController::new(hub(), reports()));
        start.add(DefinitionsController(hub()));
        let charts = Charts::new(hub(), git.clone(), charts);
        start.add(RepositoryController(charts.clone()));
        start.add(ChartController(charts.clone()));
        let queue = Arc::default();
        let releases = ReleaseController::new(
            hub(),
            git.clone(),
            charts,
            (policies(), reports()),
            Arc::clone(&queue),
        );
        queue.get_or_init(|| start.add(releases));
        start.add(SourceController::new(hub(), git.clone()));
        start.add(KustomizationController::new(hub(), git, policies(), reports()));
        start.add_backups(backups);
        if let Some(certificates) = certificates {
            start.add(SigningController::new(hub(), certificates));
        }
        Self {
            autoscaler,
            cluster,
            deletions,
            failover,
            placement,
            quota,
            services,
            status,
            works,
            webhooks,
            all: start.all,
        }
    }

    pub fn enqueue_affected(&self, change: &Changed) {
        for controller in &self.all {
            for key in (controller.observe)(change) {
                controller.handle.enqueue(key);
            }
        }
    }
}

struct Start<'a> {
    hub: Shared,
    /// Whether the controller with this name runs.
    runs: fn(&str) -> bool,
    tasks: &'a mut JoinSet<()>,
    all: Vec<Running>,
}

impl Start<'_> {
    fn add_notifications(&mut self) -> Webhooks {
        let (hub, outbox) = (self.hub.clone(), Outbox::default());
        let webhooks = Webhooks::new(hub.clone());
        self.add(ReceiverController(webhooks.clone()));
        let status =
            self.add(NotificationStatusController { hub: hub.clone(), outbox: outbox.clone() });
        if (self.runs)(NotificationStatusController::NAME) {
            let events = hub.events.for_alerts();
            self.tasks.spawn(notification::route(hub, events, outbox, status));
        }
        webhooks
    }

    fn add_backups(&mut self, backups: Arc<Backups>) {
        self.add(LocationController::new(backups.clone()));
        self.add(ScheduleController(backups.clone()));
        self.add(BackupController(backups.clone()));
        self.add(RunController(backups.clone()));
        self.add(RestoreController(backups.clone()));
        self.add(ExpiryController(backups.clone()));
        self.add(EraseController(backups));
    }

    fn add<C: Controller>(&mut self, controller: C) -> Handle {
        if !(self.runs)(C::NAME) {
            return Handle::stopped();
        }
        let controller = Arc::new(controller);
        let (recovering, server) = (self.hub.recovery.subscribe(), self.hub.written.server());
        let handle = runner::start(controller.clone(), recovering, server.metrics(), self.tasks);
        let observe = Box::new(move |change: &Changed| {
            let mut keys = controller.index(change);
            keys.extend(controller.affected_keys(change));
            keys
        });
        self.all.push(Running { observe, handle: handle.clone() });
        handle
    }
}
