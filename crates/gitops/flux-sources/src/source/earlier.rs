//! Keeps the earlier artifacts of a source that staged rollouts run, or need for an undo.
//!
//! A new replica and a restored hub have only the newest artifact, so they fetch the others by commit
//! or digest. A reader finds a tree by the digest in its revision, so other files never pass for it.

use kogge_api::flux::Artifact;
use kogge_engine::events::Event;
use kogge_flux_core::artifacts::sources::SourceFiles;
use kogge_model::{ObjectKey, object};
use serde::Deserialize as _;
use serde_json::Value;
use tokio::task::spawn_blocking;

use super::{Fetch, GIT, GitFetch, OciFetch, Source, SourceController, URL};

const EARLIER_REVISION_LOST: &str = "EarlierRevisionLost";

const OTHER_FILES: &str =
    "it gives other files now, since an include or a setting of the source has changed";

impl SourceController {
    /// Returns whether the hub has all of them now.
    pub(super) async fn keep_earlier(&self, key: &ObjectKey, source: &Value) -> bool {
        let mut has_all = true;
        for artifact in self.hub.fleet.staged_artifacts(key) {
            if self.pin(key, source, &artifact).await {
                continue;
            }
            let fetched = match key.kind.as_str() {
                GIT => self.fetch_earlier::<GitFetch>(key, source, &artifact).await,
                _ => self.fetch_earlier::<OciFetch>(key, source, &artifact).await,
            };
            if let Err(why) = fetched {
                has_all = false;
                let message = format!(
                    "could not fetch {}, which a staged rollout needs: {why}",
                    artifact.revision
                );
                self.hub.events.record(Event::about(source, true, EARLIER_REVISION_LOST, message));
            }
        }
        has_all
    }

    /// Returns whether the source's copy has the artifact. The copy then keeps it.
    async fn pin(&self, key: &ObjectKey, source: &Value, artifact: &Artifact) -> bool {
        let files = SourceFiles::earlier(key, object::text(source, URL), artifact.clone());
        let git = self.git.clone();
        spawn_blocking(move || files.tree(&git, "").is_ok()).await.unwrap_or(false)
    }

    async fn fetch_earlier<F: Fetch>(
        &self,
        key: &ObjectKey,
        source: &Value,
        artifact: &Artifact,
    ) -> Result<(), String> {
        let typed = Source::<F>::deserialize(source).map_err(|it| it.to_string())?;
        let (mut fetch, _) =
            self.prepare::<F>(key, source, &typed).await.map_err(|it| it.message)?;
        fetch.go_back_to(&artifact.revision);
        let (fetched, _) =
            self.start(key, source, fetch, None).await.map_err(|it| it.to_string())?;
        fetched.map_err(|it| it.message)?;
        if self.pin(key, source, artifact).await { Ok(()) } else { Err(OTHER_FILES.to_owned()) }
    }
}
