//! Starts the controllers of Flux's kinds, and is the only one of their crates that the hub uses.
//!
//! Reading order: `flux-core`, then `flux-sources`, `flux-kustomizations`, `flux-releases`, `flux-instances`
//! and `flux-removal`. This crate adds the parts that span them: `generator` combines sources,
//! `notification` has webhooks and alerts, `applications` has those of Argo CD, and `preview` renders for plans. [`Fleet`] is all that they need
//! of policies and clusters.

mod applications;
mod generator;
mod notification;
pub mod preview;

use std::sync::Arc;

use kogge_engine::controllers::Starter;
use kogge_flux_instances::{DepartedController, variants::VariantController};
use kogge_flux_releases::ReleaseController;
use kogge_flux_removal::LeftController;
use kogge_flux_sources::{
    charts::{ChartController, Charts, RepositoryController},
    on_cluster::CopyController,
};

pub use self::{generator::GeneratorController, notification::Webhooks};
pub use kogge_flux_core::destination::inputs::inputs_on;
pub use kogge_flux_core::{
    artifacts::git::Git,
    context::{
        Context, Copies, Delivery, Fleet, InRollout, LaterStage, Placed, Staged, StagedObjects,
        Versions,
    },
    live::LiveController,
    stages,
    upgrade::stop_mark,
};
pub use kogge_flux_instances::{
    ALLOW_NO_CLUSTERS, for_cluster, switch::is_as_requested, variants::is_other_branch,
};
pub use kogge_flux_kustomizations::{
    GROUP as KUSTOMIZATION_GROUP, KustomizationController, Obstacle,
};
pub use kogge_flux_removal::is_back_in_git;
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
    start.add(DepartedController(hub.clone()));
    start.add(LeftController(hub.clone()));
    start.add(VariantController(hub.clone()));
    start.add(CopyController(hub.clone()));
    start.add(applications::ApplicationController(hub.clone()));
    start.add(applications::SetController(hub.clone()));
    start.add(applications::SourcesController::new(hub.clone()));
    start.add(KustomizationController::new(hub, git));
    webhooks
}
