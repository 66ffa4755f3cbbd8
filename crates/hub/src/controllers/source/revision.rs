//! Fetches another revision than that of a GitRepository's spec, for a plan.

use kogge_api::flux::GitRepository;
use kogge_client::{ObjectKey, chain};
use kogge_git::{FetchError, Reference};

use super::SourceController;

impl SourceController {
    /// Fetches a branch, a tag, a full reference or a commit, and returns its label. `None` if the
    /// repository or the revision does not exist.
    pub async fn fetch_revision(
        &self,
        key: &ObjectKey,
        name: &str,
    ) -> Result<Option<String>, String> {
        let stored = self.hub.cache.value(key).map(serde_json::from_value::<GitRepository>);
        let Some(Ok(stored)) = stored else { return Ok(None) };
        let remote = self.remote(key, &stored.spec).map_err(|it| it.message)?;
        let (git, key, references) = (self.git.clone(), key.clone(), references(name));
        let fetched = tokio::task::spawn_blocking(move || {
            let repository = git.repository(&key, &remote.url)?;
            let mut tries = references.iter().map(|it| repository.fetch(&remote, it));
            tries.find(|it| !matches!(it, Err(FetchError::ReferenceMissing { .. }))).transpose()
        });
        let found = fetched.await.map_err(|it| it.to_string())?.map_err(|it| chain(&it))?;
        Ok(found.map(|it| it.label))
    }
}

/// The possible meanings of a name. A branch comes before a tag.
fn references(name: &str) -> Vec<Reference> {
    let (given, none) = (Some(name.to_owned()), Reference::default());
    if name.is_empty() {
        Vec::new()
    } else if name.starts_with("refs/") {
        vec![Reference { name: given, ..none }]
    } else if name.len() == 40 && name.bytes().all(|it| it.is_ascii_hexdigit()) {
        vec![Reference { commit: given, ..none }]
    } else {
        vec![Reference::branch(name), Reference { tag: given, ..none }]
    }
}
