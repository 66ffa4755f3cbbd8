//! The commits between two artifacts of a GitRepository.

use std::iter::successors;

use kogge_api::{flux::Artifact, kind::GIT_REPOSITORY};
use kogge_flux_core::{artifacts::git::Git, context::Context};
use kogge_git::Commit;
use kogge_model::{ObjectKey, object};

const MAX_COMMITS: usize = 20;

pub struct Log {
    pub source: ObjectKey,
    /// Each commit with its hash. The newest is the first.
    pub commits: Vec<(String, Commit)>,
    /// Whether a cluster has these commits now, and loses them.
    pub is_taken_back: bool,
    /// False if the list is too long, or if the hub has never fetched one of the commits.
    pub is_complete: bool,
}

/// The commits that a cluster gains and loses from one artifact to the next. After a force push it does
/// both. `source` is an id of an `InstanceStage`. `None` for other kinds of sources, and if the hub lacks
/// the commits. Blocks.
pub fn logs(
    hub: &Context,
    git: &Git,
    source: &str,
    artifacts: [&Artifact; 2],
    is_undo: bool,
) -> Option<Vec<Log>> {
    let path = source.strip_prefix(GIT_REPOSITORY.name)?.strip_prefix('/')?;
    let (namespace, name) = path.split_once('/')?;
    let source = GIT_REPOSITORY.key(namespace, name);
    let stored = hub.cache.value(&source)?;
    let repository = git.stored(&source, object::text(&stored, "/spec/url")).ok()??;
    let ancestors = |artifact: &Artifact| -> Vec<String> {
        let first = commit_id(artifact).map(str::to_owned);
        successors(first, |it| repository.parent(it)).take(MAX_COMMITS + 1).collect()
    };
    let [present, planned] = artifacts.map(ancestors);
    let base = planned.iter().find(|it| present.contains(it));
    let log = |ids: &[String], is_taken_back| {
        let own = ids.iter().take_while(|it| Some(*it) != base).take(MAX_COMMITS);
        let commits = own.map_while(|it| Some((it.clone(), repository.commit(it)?))).collect();
        Log { source: source.clone(), commits, is_taken_back, is_complete: base.is_some() }
    };
    let mut all = vec![log(&planned, false), log(&present, true)];
    // Without a common commit, only the request shows which one is newer.
    all.retain(|it| !it.commits.is_empty() && (base.is_some() || it.is_taken_back == is_undo));
    (!all.is_empty()).then_some(all)
}

fn commit_id(artifact: &Artifact) -> Option<&str> {
    artifact.revision.rsplit_once("sha1:").map(|(_, id)| id)
}
