//! The commits between two artifacts of a GitRepository.

use kogge_api::{flux::Artifact, kind::GIT_REPOSITORY};
use kogge_git::Commit;
use kogge_model::{ObjectKey, object};

use crate::{artifacts::git::Git, context::Context};

const MAX_COMMITS: usize = 20;

pub struct Log {
    pub source: ObjectKey,
    /// Each commit with its hash. The newest is the first.
    pub commits: Vec<(String, Commit)>,
    /// False if the list is too long, or if the hub has never fetched one of the commits.
    pub is_complete: bool,
}

/// Follows the first parents from `newer` back to `older`. `source` is an id of an `InstanceStage`.
/// `None` for other kinds of sources, and if the hub lacks the newer commit. Blocks.
pub fn log(
    hub: &Context,
    git: &Git,
    source: &str,
    older: &Artifact,
    newer: &Artifact,
) -> Option<Log> {
    let path = source.strip_prefix(GIT_REPOSITORY.name)?.strip_prefix('/')?;
    let (namespace, name) = path.split_once('/')?;
    let source = GIT_REPOSITORY.key(namespace, name);
    let stored = hub.cache.value(&source)?;
    let repository = git.stored(&source, object::text(&stored, "/spec/url")).ok()??;
    let end = commit_id(older)?;
    let mut next = commit_id(newer).map(str::to_owned);
    let mut commits = Vec::new();
    while let Some(id) = next.as_deref().filter(|it| *it != end && commits.len() < MAX_COMMITS) {
        let Some(commit) = repository.commit(id) else { break };
        commits.push((id.to_owned(), commit));
        next = repository.parent(id);
    }
    let is_complete = next.as_deref() == Some(end);
    (!commits.is_empty()).then_some(Log { source, commits, is_complete })
}

fn commit_id(artifact: &Artifact) -> Option<&str> {
    artifact.revision.rsplit_once("sha1:").map(|(_, id)| id)
}
