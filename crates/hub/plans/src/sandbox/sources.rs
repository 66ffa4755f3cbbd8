//! Fetches the sources of a sandbox, and runs its generators and Kustomizations.

use std::{collections::BTreeMap, io};

use futures::future::join_all;
use kogge_api::condition;
use kogge_engine::runner::Controller as _;
use kogge_flux::{
    GeneratorController, Git, KustomizationController, Obstacle, SOURCE_GROUP, SourceController,
};
use kogge_model::{ObjectKey, object};
use kogge_stages::fleet::flux_context;

use super::Sandbox;

/// Limits the depth of nested Kustomizations, and ends a fight between two of them.
const ROUNDS: usize = 12;

/// A repository that includes another one needs a second fetch.
const FETCHES: usize = 2;

impl Sandbox {
    /// Applies the present revision of each source, with the network and the programs of this
    /// machine. Returns the reason for each source and each Kustomization that fails.
    pub async fn apply_sources(&mut self) -> io::Result<BTreeMap<ObjectKey, String>> {
        let hub = self.state.hub.clone();
        let directory = tempfile::tempdir()?;
        let flux = flux_context(&self.state);
        let git = Git::new(directory.path());
        let sources = SourceController::new(flux.clone(), git.clone());
        let generators = GeneratorController::in_sandbox(flux.clone(), git.clone());
        let controller = KustomizationController::new(flux, git).for_trial();
        let is_active =
            |key: &ObjectKey| hub.cache.value(key).is_some_and(|it| it["spec"]["suspend"] != true);
        let mut failed = BTreeMap::new();
        for _ in 0..FETCHES {
            let keys = self.unfetched();
            // A failed fetch is in the status of its source.
            self.run(join_all(keys.keys().map(|it| sources.reconcile(it)))).await;
        }
        for _ in 0..ROUNDS {
            let revision = hub.server.store().revision();
            failed = self.unfetched();
            for key in generators.generators() {
                if let Some(Obstacle::Waits(why) | Obstacle::Fails(why)) =
                    self.run(Box::pin(generators.build_once(&key))).await
                {
                    failed.insert(key, why);
                }
            }
            for (key, _) in controller.sources().into_iter().filter(|(key, _)| is_active(key)) {
                if let Some(Obstacle::Waits(why) | Obstacle::Fails(why)) =
                    self.run(Box::pin(controller.apply_once(&key))).await
                {
                    failed.insert(key, why);
                }
            }
            self.run(Box::pin(hub.server.finish_deletions())).await;
            self.place().await.map_err(io::Error::other)?;
            if hub.server.store().revision() == revision {
                break;
            }
        }
        self.settle().await.map_err(io::Error::other)?;
        Ok(failed)
    }

    /// Returns the sources without an artifact, each with the reason.
    fn unfetched(&self) -> BTreeMap<ObjectKey, String> {
        let kinds = ["GitRepository", "OCIRepository"];
        let all = kinds.into_iter().flat_map(|it| self.state.hub.cache.all(SOURCE_GROUP, it));
        let all = all.map(|(key, it)| (key, it.value()));
        let unfetched = all.filter(|(_, source)| source["status"]["artifact"].is_null()).map(
            |(key, source)| {
                let why = object::condition(&source, condition::READY)
                    .and_then(|it| it["message"].as_str());
                (key, why.unwrap_or("it is suspended or new, so it was not fetched").to_owned())
            },
        );
        unfetched.collect()
    }
}
