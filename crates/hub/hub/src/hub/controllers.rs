//! Starts the hub's controllers, and enqueues the keys that a change affects.

use std::sync::Arc;

use kogge_backup_controllers::Backups;
use kogge_controllers::{
    autoscaler::AutoscalerController,
    deletions::DeletionsController,
    dns::DnsController,
    failover::FailoverController,
    history::HistoryController,
    interpreters::InterpretersController,
    learnt::LearntController,
    placement::PlacementController,
    quota::QuotaController,
    rebalancer::RebalancerController,
    scaling::{CronController, HpaController},
    services::{DefinitionsController, ServicesController},
    status::StatusController,
    tenants::TenantsController,
    works::WorksController,
};
use kogge_engine::{
    controllers::{Queues, Starter},
    runner::{Controller, Handle},
};
use kogge_flux::{Git, LiveController, Webhooks};
use kogge_members::{
    cluster::ClusterController, federation::FederationController, pull::AgentCertificates,
    signing::SigningController,
};
use kogge_model::ObjectKey;
use kogge_stages::{fleet::flux_context, rollout::RolloutController};
use kogge_state::{
    HubState,
    context::Shared,
    policies::Policies,
    reports::{
        ReportEvent, failover_status::FailoverStatuses, peer_health::FleetHealth,
        placement_status::PlacementStatuses,
    },
    signals::{Signal, Wakes},
};
use tokio::task::JoinSet;

/// The state that the controllers share beside the hub's context.
pub(super) struct Parts {
    pub hub: Shared,
    pub policies: Policies,
    pub fleet_health: FleetHealth,
    pub placement_statuses: PlacementStatuses,
    pub git: Git,
    pub backups: Arc<Backups>,
}

/// The queues of the running controllers.
pub(super) struct Controllers {
    /// The controllers that turn templates into works, in the order of that way.
    pub renderers: [Handle; 3],
    /// The controller whose works follow from the rendered ones.
    pub deriver: Handle,
    pub webhooks: Webhooks,
    pub all: Queues,
    pub listeners: Listeners,
}

/// The controllers that signals wake, with their queues.
#[derive(Default)]
pub(super) struct Listeners(Vec<(Arc<dyn Wakes>, Handle)>);

impl Listeners {
    fn add(&mut self, start: &mut Starter<'_>, controller: impl Controller + Wakes) -> Handle {
        let controller = Arc::new(controller);
        let queue = start.add_shared(controller.clone());
        self.0.push((controller, queue.clone()));
        queue
    }

    pub fn send(&self, signal: Signal<'_>) {
        for (controller, queue) in &self.0 {
            for key in controller.woken_by(signal) {
                queue.enqueue(key);
            }
        }
    }
}

/// Stands in for Flux's [`LiveController`], since that crate does not know the hub's reports.
struct InstanceReports;

impl Wakes for InstanceReports {
    fn woken_by(&self, signal: Signal<'_>) -> Vec<ObjectKey> {
        match signal {
            Signal::Report(ReportEvent::Instance(key)) => vec![key.clone()],
            _ => Vec::new(),
        }
    }
}

impl Controllers {
    /// `certificates` is set if agents can dial this hub.
    pub fn start(
        parts: Parts,
        certificates: Option<AgentCertificates>,
        tasks: &mut JoinSet<()>,
    ) -> Self {
        let Parts { hub, policies, fleet_health, placement_statuses, git, backups } = parts;
        let failover_statuses = FailoverStatuses::default();
        let reports = fleet_health.reports().clone();
        let state =
            HubState { hub: hub.clone(), policies: policies.clone(), reports: reports.clone() };
        let mut start = Starter { engine: &hub.engine, tasks, queues: Queues::default() };
        let hub = || hub.clone();
        let policies = || policies.clone();
        let reports = || reports.clone();
        let mut listeners = Listeners::default();
        listeners.add(&mut start, ClusterController::new(hub(), reports()));
        start.add(FederationController::new(hub(), fleet_health.clone()));
        listeners.add(&mut start, AutoscalerController::new(hub(), policies(), reports()));
        let placement = listeners.add(
            &mut start,
            PlacementController::new(hub(), policies(), reports(), placement_statuses.clone()),
        );
        let works = listeners.add(&mut start, WorksController::new(hub(), policies(), reports()));
        listeners.add(&mut start, DeletionsController::new(hub()));
        let quota = listeners.add(&mut start, QuotaController::new(hub(), policies(), reports()));
        let status = StatusController::new(
            hub(),
            policies(),
            reports(),
            placement_statuses,
            failover_statuses.clone(),
        );
        listeners.add(&mut start, status);
        let failover =
            FailoverController::new(hub(), policies(), reports(), fleet_health, failover_statuses);
        listeners.add(&mut start, failover);
        start.add(RolloutController::new(hub(), policies(), reports()).with_sources(git.clone()));
        listeners.add(&mut start, DnsController::new(hub(), policies(), reports()));
        start.add(HistoryController::new(hub(), policies()));
        start.add(RebalancerController::new(hub()));
        start.add(HpaController::new(hub()));
        start.add(CronController::new(hub()));
        let services =
            listeners.add(&mut start, ServicesController::new(hub(), policies(), reports()));
        start.add(DefinitionsController(hub()));
        start.add(InterpretersController(hub()));
        start.add(LearntController::new(hub()));
        start.add(TenantsController { hub: hub(), policies: state.policies.clone() });
        let flux = flux_context(&state);
        listeners.0.push((Arc::new(InstanceReports), start.add(LiveController(flux.clone()))));
        let webhooks = kogge_flux::start(flux, git, &mut start);
        backups.start(&mut start);
        if let Some(certificates) = certificates {
            start.add(SigningController::new(hub(), certificates));
        }
        Self {
            renderers: [quota, placement, works],
            deriver: services,
            webhooks,
            all: start.queues,
            listeners,
        }
    }
}
