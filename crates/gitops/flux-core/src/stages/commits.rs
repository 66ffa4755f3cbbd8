//! The commits behind the objects of a revision.

use kogge_api::{
    flux::{Artifact, InstanceStage},
    kind::{GIT_REPOSITORY, HELM_CHART},
};
use kogge_engine::cache::Cache;
use kogge_model::ObjectKey;
use kogge_owners::owner::Owner;
use serde::Deserialize as _;

use super::source_keys;
use crate::artifacts::{chart_commit, git::Git, sources::SourceFiles};

/// A revision of a GitRepository, such as `main@sha1:<commit>`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceRevision {
    pub source: ObjectKey,
    revision: String,
}

impl SourceRevision {
    /// `id` is that of the artifact's source. `None` unless it is a repository of Git, or a chart from one.
    pub fn of_artifact(id: &str, artifact: &Artifact) -> Option<Self> {
        let (id, revision) = chart_commit::built_from(artifact).unwrap_or((id, &artifact.revision));
        let path = id.strip_prefix(GIT_REPOSITORY.name)?.strip_prefix('/')?;
        let (namespace, name) = path.split_once('/')?;
        Some(Self { source: GIT_REPOSITORY.key(namespace, name), revision: revision.to_owned() })
    }

    /// The commit with which an owner has last written templates.
    pub fn of_owner(cache: &Cache, owner: &Owner) -> Option<Self> {
        let source = source_keys(&owner.stored).into_iter().next()?;
        let revision = owner.status.last_attempted_revision.clone();
        if !HELM_CHART.matches(&source) {
            let artifact = Artifact { revision, ..Artifact::default() };
            return Self::of_artifact(&InstanceStage::id(&source), &artifact);
        }
        let chart = cache.unmanaged(&source)?;
        let mut artifact = Artifact::deserialize(&chart["status"]["artifact"]).ok()?;
        chart_commit::record(&mut artifact, &chart, source_keys(&chart).first()?);
        Self::of_artifact("", &artifact).filter(|_| artifact.revision == revision)
    }

    pub fn commit_id(&self) -> Option<&str> {
        self.revision.rsplit_once("sha1:").map(|(_, id)| id)
    }

    /// The first line of the commit's message. Blocks.
    pub fn title(&self, cache: &Cache, git: &Git) -> Option<String> {
        let artifact = Artifact { revision: self.revision.clone(), ..Artifact::default() };
        Some(SourceFiles::of(cache, &self.source).ok()?.at(artifact).commit(git)?.subject)
    }
}

/// Whether a Kustomization may be in the middle of a commit: its status is about an earlier one.
pub fn is_applying(cache: &Cache, owner: &Owner) -> bool {
    let wanted = super::revisions(cache, &owner.stored);
    !owner.is_release()
        && !owner.spec.suspend
        && !owner.is_deleting()
        && !wanted.is_empty()
        && wanted != owner.status.last_attempted_revision
}
