//! Renders the Applications and ApplicationSets of a hub in memory, for the plan of `kogge adopt argocd`.
//!
//! The hub's own controllers write the Kustomizations and the sources, and fetch them.

use std::collections::BTreeMap;

use kogge_api::{
    Kind,
    argo::{APPLICATION, APPLICATION_SET, runs_either},
    flux::{Instance, Kustomization},
    kind::{GIT_REPOSITORY, HELM_CHART, HELM_REPOSITORY, KUSTOMIZATION, OCI_REPOSITORY},
};
use kogge_argo::{
    convert::to_application,
    set::convert::{kustomization_name, to_set},
};
use kogge_client::Error;
use kogge_engine::{cache::Changed, runner::Controller};
use kogge_flux_core::{
    artifacts::git::Git,
    context::{Shared, Versions},
};
use kogge_flux_instances::Parents;
pub use kogge_flux_kustomizations::{FirstWrite, Tried};
use kogge_flux_kustomizations::{KustomizationController, Obstacle};
use kogge_flux_sources::{
    charts::{ChartController, Charts, RepositoryController},
    source::SourceController,
};
use kogge_model::{ObjectKey, object};
use kogge_owners::kinds;
use serde::Deserialize as _;
use serde_json::Value;

use crate::applications::{ApplicationController, SetController, SourcesController, failed_source};

/// The result of an Application or a set.
#[derive(Default)]
pub struct Trial {
    /// The render for each cluster, without the objects that stay on the hub.
    pub renders: BTreeMap<String, Tried>,
    /// The Applications and sets in the result, as a user would write them.
    pub children: Vec<Value>,
    /// The objects of Flux's kinds in the result, which the hub would run.
    pub of_flux: Vec<ObjectKey>,
}

/// The cache must have the writes of each step before the next one.
#[derive(Clone, Copy)]
pub enum Step {
    Kustomizations,
    Sources,
    Repositories,
    Charts,
}

impl Step {
    pub const ALL: [Self; 4] =
        [Self::Kustomizations, Self::Sources, Self::Repositories, Self::Charts];

    /// A failed fetch is no error, since the status of its source has it.
    pub async fn run(self, hub: &Shared, git: &Git) -> Result<(), Error> {
        let charts = Charts::new(hub.clone(), git.clone(), git.charts.clone());
        match self {
            Self::Kustomizations => {
                run_all(&ApplicationController(hub.clone()), keys(hub, APPLICATION)).await?;
                run_all(&SetController(hub.clone()), keys(hub, APPLICATION_SET)).await
            }
            Self::Sources => {
                let controller = SourcesController::new(hub.clone());
                let readers = hub.cache.all(KUSTOMIZATION.group, KUSTOMIZATION.name).into_iter();
                let changes = readers.map(|(key, it)| Changed::new(key, Some(it), None));
                let mut sources: Vec<_> = changes.flat_map(|it| controller.index(&it)).collect();
                sources.sort();
                sources.dedup();
                run_all(&controller, sources).await
            }
            Self::Repositories => {
                let sources = [GIT_REPOSITORY, OCI_REPOSITORY].map(|it| unfetched(hub, it));
                run_all(&SourceController::new(hub.clone(), git.clone()), sources.concat()).await?;
                run_all(&RepositoryController(charts), unfetched(hub, HELM_REPOSITORY)).await
            }
            Self::Charts => run_all(&ChartController(charts), unfetched(hub, HELM_CHART)).await,
        }
    }
}

/// Renders an Application or a set, after all [steps](Step). The error is the reason why the hub cannot run it.
pub async fn render(hub: &Shared, git: &Git, key: &ObjectKey) -> Result<Trial, String> {
    let controller = KustomizationController::new(hub.clone(), git.clone());
    let is_set = APPLICATION_SET.matches(key);
    let name = if is_set { kustomization_name(&key.name) } else { key.name.clone() };
    let Some(stored) = hub.cache.value(&KUSTOMIZATION.key(&key.namespace, &name)) else {
        let own = hub.cache.value(key).unwrap_or_default();
        return Err(object::text(&own, "/status/conditions/0/message").to_owned());
    };
    if let Some(why) = failed_source(&hub.cache, &stored) {
        return Err(why);
    }
    let read = |stored: &Value| Kustomization::deserialize(stored).map_err(|it| it.to_string());
    let mut trial = Trial::default();
    if is_set {
        let objects = controller.preview(&read(&stored)?, &|_| None).await;
        let objects = objects.map_err(|(Obstacle::Waits(why) | Obstacle::Fails(why))| why)?;
        trial.children.extend(objects.iter().filter_map(as_written));
        return Ok(trial);
    }
    let previewed = Parents::new(hub.clone(), KUSTOMIZATION).preview(&stored, Versions::Newest);
    for (cluster, manifest) in previewed.instances {
        let mut tried = controller.try_application(&read(&manifest?)?).await?;
        let stays = |it: &mut Value| kinds::runs_on_hub(&hub.cache, &ObjectKey::of(it));
        for it in tried.objects.extract_if(.., stays) {
            let key = ObjectKey::of(&it);
            trial.children.extend(as_written(&it));
            trial.of_flux.extend((!runs_either(&it) && !kinds::is_argos(&key)).then_some(key));
        }
        trial.renders.insert(cluster, tried);
    }
    if trial.renders.is_empty() {
        return Err(previewed.message);
    }
    Ok(trial)
}

/// The Application or the set of a Kustomization in a result.
fn as_written(kustomization: &Value) -> Option<Value> {
    let mut written = to_application(kustomization).or_else(|| to_set(kustomization))?;
    if let Some(instance) = Instance::of(kustomization) {
        written["metadata"]["name"] = instance.name.into();
    }
    Some(written)
}

fn keys(hub: &Shared, kind: Kind) -> Vec<ObjectKey> {
    hub.cache.all(kind.group, kind.name).into_iter().map(|(key, _)| key).collect()
}

/// Each source is fetched once, so a parent and its children have the same commit.
fn unfetched(hub: &Shared, kind: Kind) -> Vec<ObjectKey> {
    let mut all = keys(hub, kind);
    let is_new = |source: Value| object::items(&source, "/status/conditions").is_empty();
    all.retain(|key| hub.cache.value(key).is_some_and(is_new));
    all
}

async fn run_all(controller: &impl Controller, keys: Vec<ObjectKey>) -> Result<(), Error> {
    for key in &keys {
        Box::pin(controller.reconcile(key)).await?;
    }
    Ok(())
}
