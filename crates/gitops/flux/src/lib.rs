//! The controllers of Flux's kinds. They write to the hub's own API, and the hub places the result.
//! `instances` and `spec.kubeConfig` write to a cluster instead, which `destination` hides.
//!
//! Reading order: `source` and `charts` fetch into `artifacts`, and `generator` combines these.
//! `kustomization` and `release` apply them, with the rights of `tenancy` and the `rules` that both
//! share. `removal` decides what they delete, and `live` has the health of instances. `notification` has webhooks
//! and alerts, and `preview` renders for plans. [`Fleet`] is all that they need of policies and clusters.
//! `bootstrap` with `variants`, `programs` and `on_cluster` handle Flux's own objects in a repository, and
//! report with `caveats`.
//!
//! Log lines have a target in `kogge_hub`, since users select the hub's lines by that name.

mod generator;
mod notification;
pub mod preview;

use std::sync::Arc;

use kogge_engine::controllers::Starter;

pub use self::{generator::GeneratorController, notification::Webhooks};
pub use kogge_flux_core::stages;
pub use kogge_flux_core::{
    artifacts::git::Git,
    context::{Context, Copies, Fleet, Staged, Versions},
    live::LiveController,
    upgrade::stop_mark,
};
pub use kogge_flux_instances::{ALLOW_NO_CLUSTERS, for_cluster, variants::is_other_branch};
pub use kogge_flux_kustomizations::{
    GROUP as KUSTOMIZATION_GROUP, KustomizationController, Obstacle,
};
use kogge_flux_releases::ReleaseController;
use kogge_flux_sources::charts::{ChartController, Charts, RepositoryController};
pub use kogge_flux_sources::source::{
    API_VERSION as SOURCE_API_VERSION, GROUP as SOURCE_GROUP, SourceController, StandbyController,
    Unsupported,
};

/// Starts all controllers. `charts` is the directory for indexes and archives of Helm charts.
pub fn start(hub: Arc<Context>, git: Git, start: &mut Starter<'_>) -> Webhooks {
    let charts = git.charts.clone();
    let webhooks = notification::start(&hub, start);
    let charts = Charts::new(hub.clone(), git.clone(), charts);
    start.add(RepositoryController(charts.clone()));
    start.add(ChartController(charts.clone()));
    start.add(GeneratorController::new(hub.clone(), git.clone(), Some(charts.clone())));
    let queue = Arc::default();
    let releases = ReleaseController::new(hub.clone(), git.clone(), charts, Arc::clone(&queue));
    queue.get_or_init(|| start.add(releases));
    start.add(SourceController::new(hub.clone(), git.clone()));
    start.add(kogge_flux_instances::DepartedController(hub.clone()));
    start.add(kogge_flux_removal::LeftController(hub.clone()));
    start.add(kogge_flux_instances::variants::VariantController(hub.clone()));
    start.add(kogge_flux_sources::on_cluster::CopyController(hub.clone()));
    start.add(KustomizationController::new(hub, git));
    webhooks
}
