//! Fetches another revision than that of a GitRepository's spec, for a plan.

use kogge_api::flux::{Artifact, GitObserved, GitRepository};
use kogge_flux_core::artifacts::git::Git;
use kogge_git::{Access, Credentials, FetchError, Reference};
use kogge_model::ObjectKey;
use serde_json::{Value, json};

use super::{GIT, SourceController, decide::Fetched, failure::Failure, git::GitFetch};

impl SourceController {
    /// Fetches a branch, a tag, a full reference or a commit. Returns its label, and the fields of
    /// the status that make it the artifact. `None` if the repository or the revision does not exist.
    ///
    /// The revision names its own submodules. Unless `is_trusted`, they are fetched without
    /// credentials and with the limits of a tenant.
    pub async fn fetch_revision(
        &self,
        key: &ObjectKey,
        name: &str,
        is_trusted: bool,
    ) -> Result<Option<(String, Value)>, String> {
        let Some(object) = self.hub.cache.value(key).filter(|_| key.kind == GIT) else {
            return Ok(None);
        };
        let Ok(it) = serde_json::from_value::<GitRepository>(object.clone()) else {
            return Ok(None);
        };
        let prepared = self.prepare::<GitFetch>(key, &object, &it).await;
        let (mut fetch, _) = prepared.map_err(|it| it.message)?;
        if let Some(remote) = fetch.submodules.as_mut().filter(|_| !is_trusted) {
            remote.credentials = Credentials::default();
            remote.access = Access::Network;
        }
        let access = if is_trusted { fetch.remote.access } else { Access::Network };
        let account = self.git.disk.account(key, self.hub.tenants.storage_for(access));
        fetch.charge_to(&account);
        self.git.hold(account);
        let git = self.git.clone();
        let key = key.clone();
        let references = Reference::meanings(name);
        let fetched = tokio::task::spawn_blocking(move || first(&git, &key, fetch, references));
        let fetched = fetched.await.map_err(|it| it.to_string())?.map_err(|it| it.message)?;
        Ok(fetched.map(|Fetched { artifact, verified, .. }| {
            let mode = verified.and_then(|(mode, _)| mode);
            // With the time of the last real commit, all that has happened since would count as part of the plan.
            let artifact = Artifact { last_update_time: Some((self.hub.now)()), ..artifact };
            let status = json!({"artifact": artifact, "sourceVerificationMode": mode});
            (artifact.revision, status)
        }))
    }
}

/// Fetches the first of the references that exists.
fn first(
    git: &Git,
    key: &ObjectKey,
    mut fetch: GitFetch,
    references: Vec<Reference>,
) -> Result<Option<Fetched<GitObserved>>, Failure> {
    let repository = git.repository(key, &fetch.remote.url)?;
    for reference in references {
        fetch.reference = reference;
        match repository.fetch(&fetch.remote, &fetch.reference) {
            Err(FetchError::ReferenceMissing { .. }) => {}
            found => return fetch.finish(git, &repository, &found?).map(Some),
        }
    }
    Ok(None)
}
