//! Runs generators in a hub in memory, for a plan or for a takeover.

use kogge_api::{
    flux::ArtifactGenerator,
    kind::{ARTIFACT_GENERATOR, GIT_REPOSITORY},
};
use kogge_engine::cache::Changed;
use kogge_flux_core::{
    artifacts::{git::Git, sources::artifact_changed},
    context::Shared,
};
use kogge_flux_kustomizations::Obstacle;
use kogge_flux_sources::source;
use kogge_model::ObjectKey;

use super::{
    GeneratorController,
    decide::Outcome,
    failure::{Failure, SOURCE_FETCH_FAILED},
    inputs::{ancestors, source_keys},
};

impl GeneratorController {
    /// The controller writes into no copy that `git` shares with a hub, and reads no HelmChart.
    pub fn in_sandbox(hub: Shared, git: Git) -> Self {
        Self::new(hub, git, None)
    }

    pub fn generators(&self) -> Vec<ObjectKey> {
        let all = self.hub.cache.all(ARTIFACT_GENERATOR.group, ARTIFACT_GENERATOR.name);
        all.into_iter().map(|(key, _)| key).collect()
    }

    /// The GitRepositories that an ExternalArtifact is made from. A source without any stands for
    /// itself.
    pub fn origins(&self, source: ObjectKey) -> Vec<ObjectKey> {
        let all = ancestors(&self.hub.cache, vec![source.clone()]).into_iter();
        let found: Vec<ObjectKey> = all.filter(|it| GIT_REPOSITORY.matches(it)).collect();
        if found.is_empty() { vec![source] } else { found }
    }

    /// The generators whose spec or sources are among the changes.
    pub fn affected_by(&self, changes: &[Changed]) -> Vec<ObjectKey> {
        let matters = |change: &&Changed| {
            (change.key.group == source::GROUP && artifact_changed(change))
                || (ARTIFACT_GENERATOR.matches(&change.key) && change.changes_more_than_status())
        };
        let changed: Vec<&ObjectKey> = changes.iter().filter(matters).map(|it| &it.key).collect();
        let reads_one = |generator: ArtifactGenerator| {
            source_keys(&generator).iter().any(|it| changed.contains(&it))
        };
        let mut all = if changed.is_empty() { Vec::new() } else { self.generators() };
        all.retain(|it| changed.contains(&it) || self.hub.cache.read(it).is_some_and(reads_one));
        all
    }

    /// Builds the artifacts of a generator, unless they are up to date.
    pub async fn build_once(&self, key: &ObjectKey) -> Option<Obstacle> {
        let outcome = match self.run(key).await {
            Ok(ran) => ran?.0,
            Err(error) => Outcome::Failed(error.into()),
        };
        match outcome {
            Outcome::Unchanged | Outcome::Built { .. } => None,
            Outcome::Suspended => {
                Some(Obstacle::Waits("it is suspended, so it builds nothing".to_owned()))
            }
            Outcome::Failed(Failure { reason: SOURCE_FETCH_FAILED, message }) => {
                Some(Obstacle::Waits(message.text))
            }
            Outcome::Failed(failure) => Some(Obstacle::Fails(failure.message.text)),
        }
    }
}
