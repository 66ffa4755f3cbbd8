//! Fetches the artifacts of GitRepositories and OCIRepositories on a replica that does not lead. So
//! it has their files at a takeover, even if their servers are down then. It writes no object.

use std::time::Duration;

use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_flux_core::artifacts::sources::{SourceFiles, artifact_changed};
use kogge_model::{ObjectKey, object};
use serde_json::{Value, json};
use tokio::task::spawn_blocking;

use super::{DIGEST, Fetch, GIT, GROUP, GitFetch, OCI, OciFetch, Source, SourceController};

const RETRY: Duration = Duration::from_mins(1);

pub struct StandbyController(pub SourceController);

impl StandbyController {
    /// `None` if it has failed. The leader reports the faults of a source.
    async fn fetch<F: Fetch>(&self, key: &ObjectKey, object: &Value) -> Option<()> {
        let source = serde_json::from_value::<Source<F>>(object.clone()).ok()?;
        let (fetch, identity) = self.0.prepare::<F>(key, object, &source).await.ok()?;
        // The result of a twin's earlier fetch does not have a new artifact.
        let identity = identity.map(|it| json!([it, object::text(object, DIGEST)]));
        self.0.start(key, object, fetch, identity).await.ok()?.0.ok().map(drop)
    }
}

impl Controller for StandbyController {
    const NAME: &'static str = SourceController::NAME;
    const TAKES_TURNS: bool = true;

    fn index(&self, change: &Changed) -> Vec<ObjectKey> {
        self.0.index(change)
    }

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        let is_source = key.group == GROUP && [GIT, OCI].contains(&key.kind.as_str());
        Vec::from_iter((is_source && artifact_changed(change)).then(|| key.clone()))
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let Self(sources) = self;
        let Some(object) = sources.hub.cache.value(key) else {
            return sources.reconcile(key).await;
        };
        let Ok(files) = SourceFiles::of(&sources.hub.cache, key) else { return Ok(None) };
        let git = sources.git.clone();
        let has_files = spawn_blocking(move || files.tree(&git, "").is_ok()).await.unwrap_or(false);
        if has_files || object["spec"]["suspend"] == true {
            return Ok(None);
        }
        sources.references.forget(key);
        sources.sweep(key).await;
        let fetched = match key.kind.as_str() {
            GIT => self.fetch::<GitFetch>(key, &object).await,
            _ => self.fetch::<OciFetch>(key, &object).await,
        };
        sources.git.keep(key, object::text(&object, DIGEST));
        Ok(fetched.is_none().then_some(RETRY))
    }
}
