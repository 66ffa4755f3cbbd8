//! Builds the ExternalArtifacts of each ArtifactGenerator when its spec or a source changes.
//!
//! Each artifact is a Git tree in a local copy of its own, which `artifacts/sources` reads like any
//! other source. Reading order: `inputs` finds the sources, `outputs` lists the artifacts, `copy`
//! selects their files, `build` stores them, and [`decide`] computes the statuses. `sandbox` serves
//! plans.

mod build;
mod copy;
mod decide;
mod failure;
mod inputs;
mod outputs;
mod patterns;
mod sandbox;
#[cfg(test)]
mod tests;

use std::sync::Mutex;

use kogge_api::{
    condition,
    flux::{ArtifactGenerator, ExternalArtifact},
    kind::{ARTIFACT_GENERATOR, EXTERNAL_ARTIFACT},
};
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    events::Event,
    links::Links,
    runner::{Controller, Requeue},
};
use kogge_flux_core::{
    artifacts::{external, git::Git, sources::artifact_changed},
    context::Shared,
    stages,
};
use kogge_flux_sources::{
    charts::Charts,
    source::{self, Unsupported},
};
use kogge_model::{ObjectKey, locks, object};
use kogge_owners::{kinds, tenancy};
use serde_json::{Value, json};

use self::{
    decide::{Outcome, decide},
    failure::{Failure, RECONCILIATION_FAILED},
};

pub struct GeneratorController {
    hub: Shared,
    git: Git,
    /// `None` in a sandbox.
    charts: Option<Charts>,
    /// The sources and the artifacts of each generator.
    links: Mutex<Links>,
}

/// Runs a step of a build on a thread that may block.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    let done = tokio::task::spawn_blocking(work).await;
    done.unwrap_or_else(|it| Err(Failure::new(RECONCILIATION_FAILED, it.to_string())))
}

impl GeneratorController {
    pub(crate) fn new(hub: Shared, git: Git, charts: Option<Charts>) -> Self {
        Self { hub, git, charts, links: Mutex::default() }
    }

    fn is_sandbox(&self) -> bool {
        self.charts.is_none()
    }

    /// Sets the objects whose changes start a build. Call it before they are read.
    fn link<'a>(
        &self,
        key: &ObjectKey,
        generator: &ArtifactGenerator,
        artifacts: impl Iterator<Item = &'a String>,
    ) {
        let mut keys = inputs::source_keys(generator);
        keys.extend(artifacts.map(|it| EXTERNAL_ARTIFACT.key(&key.namespace, it)));
        locks::lock(&self.links).set(key, keys);
    }

    /// Builds the artifacts if that is due, and writes the status. `None` if the hub does not run
    /// the generator.
    async fn run(&self, key: &ObjectKey) -> Result<Option<(Outcome, Requeue)>, Error> {
        let is_active = |it: &Value| !object::is_deleting(it) && !self.hub.is_left_to_clusters(key);
        let Some(object) = self.hub.cache.value(key).filter(is_active) else {
            locks::lock(&self.links).set(key, Vec::new());
            return Ok(None);
        };
        let revisions = stages::revisions(&self.hub.cache, &object);
        let (generator, outcome) = match kogge_api::read::<ArtifactGenerator>(&object) {
            Ok(it) => {
                let outcome = self.attempt(key, &it, &object).await;
                (it, outcome.unwrap_or_else(Outcome::Failed))
            }
            Err(it) => (ArtifactGenerator::default(), Outcome::Failed(Failure::invalid(it.cause))),
        };
        let mut plan = decide(&generator, &outcome, (self.hub.now)());
        plan.status.stage = stages::report(
            &mut plan.status.conditions,
            &generator.metadata,
            &revisions,
            (self.hub.now)(),
        );
        let api_version = ARTIFACT_GENERATOR.api_version();
        let status = json!(plan.status);
        if let Some(written) = self.hub.replace_status(&api_version, key, &status).await? {
            // The next run compares the sources with the status in the cache.
            self.hub.revisions.reached(&written).await;
        }
        if let Some((is_warning, reason, message)) = plan.event {
            self.hub.events.record(Event::about(&object, is_warning, reason, message));
        }
        Ok(Some((outcome, Some(plan.next_check))))
    }

    async fn attempt(
        &self,
        key: &ObjectKey,
        generator: &ArtifactGenerator,
        object: &Value,
    ) -> Result<Outcome, Failure> {
        if generator.is_suspended() {
            return Ok(Outcome::Suspended);
        }
        if let Some(message) = Unsupported::of(&key.kind, &object["spec"]).refusal() {
            return Err(Failure::new(condition::UNSUPPORTED, message));
        }
        outputs::validate(&generator.spec).map_err(Failure::invalid)?;
        if self.hub.is_left_to_clusters(&EXTERNAL_ARTIFACT.key("", "")) {
            let advice = kinds::how_to_run(&EXTERNAL_ARTIFACT.qualified_plural());
            let message = format!("the hub makes no ExternalArtifact; {advice}");
            return Err(Failure::new(RECONCILIATION_FAILED, message));
        }
        self.link(key, generator, generator.status.inventory.iter().map(|it| &it.name));
        let inputs = self.inputs(key, generator)?;
        let sources_digest = inputs::digest(&inputs);
        if decide::is_built(generator, &sources_digest) && self.is_intact(generator).await {
            return Ok(Outcome::Unchanged);
        }
        let inventory = self.build(key, generator, &inputs).await?;
        Ok(Outcome::Built { inventory, sources_digest })
    }

    /// Removes the files of a deleted ExternalArtifact, and reports one that no generator made.
    async fn review_artifact(&self, key: &ObjectKey) -> Result<(), Error> {
        let Some(object) = self.hub.cache.value(key) else {
            let git = self.git.clone();
            let cache = self.hub.cache.clone();
            let key = key.clone();
            let remove = move || git.remove(&key, external::URL, || cache.get(&key).is_none());
            drop(tokio::task::spawn_blocking(remove).await);
            return Ok(());
        };
        if external::generator_of(&object).is_some() || self.hub.is_left_to_clusters(key) {
            return Ok(());
        }
        let old = kogge_api::read::<ExternalArtifact>(&object).unwrap_or_default().status;
        if let Some(status) = decide::foreign_status(old, (self.hub.now)()) {
            self.hub.patch_status(source::API_VERSION, key, &json!(status)).await?;
        }
        Ok(())
    }
}

impl Controller for GeneratorController {
    const NAME: &'static str = "artifactgenerator";
    /// Each build has the lists of its sources in memory.
    const CONCURRENCY: usize = 4;
    const TAKES_TURNS: bool = true;

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        let defines = |(_, kind): (&str, &str)| kind == EXTERNAL_ARTIFACT.name;
        if tenancy::is_trust_list(key) || kinds::defined_by(key).is_some_and(defines) {
            return self.generators();
        }
        let mut keys: Vec<ObjectKey> = Vec::new();
        if key.group == source::GROUP {
            keys.extend(locks::lock(&self.links).referrers(key).cloned());
        }
        if !keys.is_empty() && !artifact_changed(change) {
            keys.clear();
        }
        let is_own = ARTIFACT_GENERATOR.matches(key) || EXTERNAL_ARTIFACT.matches(key);
        keys.extend((is_own && change.changes_more_than_status()).then(|| key.clone()));
        keys
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        if EXTERNAL_ARTIFACT.matches(key) {
            return self.review_artifact(key).await.map(|()| None);
        }
        Ok(self.run(key).await?.and_then(|(_, requeue)| requeue))
    }
}
