//! Compares sources. Several GitRepositories may follow one branch, and each fetches a commit at its own time.

use jiff::Timestamp;
use kogge_api::{flux::Artifact, kind::GIT_REPOSITORY};
use kogge_engine::cache::Cache;
use kogge_model::{ObjectKey, object};
use serde::Deserialize as _;
use serde_json::Value;

/// A source, with the facts of a GitRepository.
pub(super) struct Source {
    key: ObjectKey,
    /// The URL and `spec.ref`. `None` for other kinds.
    follows: Option<(String, Value)>,
    artifact: Option<Artifact>,
    /// It is neither suspended nor failing.
    pub will_fetch: bool,
}

impl Source {
    pub fn find(cache: &Cache, key: ObjectKey) -> Self {
        let stored = cache.unmanaged(&key).unwrap_or_default();
        let url = object::text(&stored, "/spec/url").trim_end_matches('/').trim_end_matches(".git");
        let is_git = GIT_REPOSITORY.matches(&key) && !url.is_empty();
        Self {
            follows: is_git.then(|| (url.to_owned(), stored["spec"]["ref"].clone())),
            artifact: Artifact::deserialize(&stored["status"]["artifact"]).ok(),
            will_fetch: object::is_ready(&stored) && stored["spec"]["suspend"] != true,
            key,
        }
    }

    /// Whether one commit reaches both sources.
    pub fn shares_commits(&self, other: &Self) -> bool {
        self.key == other.key || self.follows.is_some() && self.follows == other.follows
    }

    /// Whether this source has yet to fetch the commit that `other` has.
    pub fn lacks_commit_of(&self, other: &Self) -> bool {
        self.shares_commits(other)
            && self.revision() != other.revision()
            && self.fetched_at() <= other.fetched_at()
    }

    /// The time at which this source has fetched the commit that `other` has got since `since`.
    pub fn fetched_commit_of(&self, other: &Self, since: Timestamp) -> Option<Timestamp> {
        let is_same = self.shares_commits(other) && self.revision() == other.revision();
        self.fetched_at().filter(|_| is_same && other.fetched_at() >= Some(since))
    }

    fn revision(&self) -> Option<&str> {
        self.artifact.as_ref().map(|artifact| artifact.revision.as_str())
    }

    fn fetched_at(&self) -> Option<Timestamp> {
        self.artifact.as_ref()?.last_update_time
    }
}
