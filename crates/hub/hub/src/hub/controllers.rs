//! Starts the hub's controllers, and enqueues the keys that a change affects.

use std::sync::Arc;

use kogge_backup_controllers::Backups;
use kogge_controllers::{
    autoscaler::AutoscalerController,
    deletions::DeletionsController,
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
    runner::Handle,
};
use kogge_flux::{Git, LiveController, Webhooks};
use kogge_members::{
    cluster::ClusterController, federation::FederationController, pull::AgentCertificates,
    signing::SigningController,
};
use kogge_stages::{fleet::flux_context, rollout::RolloutController};
use kogge_state::{
    HubState,
    context::Shared,
    policies::Policies,
    reports::{
        failover_status::FailoverStatuses, peer_health::FleetHealth,
        placement_status::PlacementStatuses,
    },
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
    pub autoscaler: Handle,
    pub cluster: Handle,
    pub deletions: Handle,
    pub failover: Handle,
    pub live: Handle,
    pub placement: Handle,
    pub quota: Handle,
    pub services: Handle,
    pub status: Handle,
    pub works: Handle,
    pub webhooks: Webhooks,
    /// Every controller, also those without a field.
    pub all: Queues,
}

impl Controllers {
    /// `certificates` is set if agents can dial this hub.
    pub fn start(
        parts: Parts,
        certificates: Option<AgentCertificates>,
        tasks: &mut JoinSet<()>,
    ) -> Self {
        let Parts { hub, policies, fleet_health, placement_statuses, git, backups } = parts;
        let (failover_statuses, reports) =
            (FailoverStatuses::default(), fleet_health.reports().clone());
        let state =
            HubState { hub: hub.clone(), policies: policies.clone(), reports: reports.clone() };
        let mut start = Starter { engine: &hub.engine, tasks, queues: Queues::default() };
        let (hub, policies, reports) = (|| hub.clone(), || policies.clone(), || reports.clone());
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
        start.add(InterpretersController(hub()));
        start.add(LearntController::new(hub()));
        start.add(TenantsController { hub: hub(), policies: state.policies.clone() });
        let flux = flux_context(&state);
        let live = start.add(LiveController(flux.clone()));
        let webhooks = kogge_flux::start(flux, git, &mut start);
        backups.start(&mut start);
        if let Some(certificates) = certificates {
            start.add(SigningController::new(hub(), certificates));
        }
        Self {
            autoscaler,
            cluster,
            deletions,
            failover,
            live,
            placement,
            quota,
            services,
            status,
            works,
            webhooks,
            all: start.queues,
        }
    }
}
