//! Compares sources. Several GitRepositories may follow one branch, and each fetches a commit at its own time.

use jiff::Timestamp;
use kogge_api::{flux::Artifact, kind::GIT_REPOSITORY};
use kogge_engine::cache::Cache;
use kogge_model::{ObjectKey, object, sources};
use serde::Deserialize as _;
use serde_json::{Value, json};

/// A source, with the facts of a GitRepository.
pub(super) struct Source {
    key: ObjectKey,
    /// The repository and the ref. `None` for other kinds.
    follows: Option<(String, Value)>,
    artifact: Option<Artifact>,
    /// It is neither suspended nor failing.
    pub will_fetch: bool,
}

impl Source {
    pub fn find(cache: &Cache, key: ObjectKey) -> Self {
        let stored = cache.unmanaged(&key).unwrap_or_default();
        Self {
            follows: followed(&stored).filter(|_| GIT_REPOSITORY.matches(&key)),
            artifact: Artifact::deserialize(&stored["status"]["artifact"]).ok(),
            will_fetch: object::is_ready(&stored) && stored["spec"]["suspend"] != true,
            key,
        }
    }

    /// Whether one commit may reach both sources. `HEAD` may be any branch.
    pub fn shares_commits(&self, other: &Self) -> bool {
        let may_be_one = |own: &Value, theirs: &Value| {
            own == theirs || own["name"] == "HEAD" && theirs["branch"].is_string()
        };
        let both = self.follows.as_ref().zip(other.follows.as_ref());
        self.key == other.key
            || both.is_some_and(|((repository, own), (their_repository, theirs))| {
                repository == their_repository
                    && (may_be_one(own, theirs) || may_be_one(theirs, own))
            })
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

    /// The commit, without the name of its reference.
    fn revision(&self) -> Option<&str> {
        self.artifact.as_ref()?.revision.rsplit('@').next()
    }

    fn fetched_at(&self) -> Option<Timestamp> {
        self.artifact.as_ref()?.last_update_time
    }
}

/// One spelling for the repository and the ref of a GitRepository. `flux bootstrap` writes an SSH address,
/// and people often add a second source with HTTPS.
fn followed(source: &Value) -> Option<(String, Value)> {
    let repository = sources::repository(source["spec"]["url"].as_str()?);
    let reference = &source["spec"]["ref"];
    let branch = object::text(reference, "/name").strip_prefix("refs/heads/");
    let branch = branch.or(reference["branch"].as_str().filter(|it| reference["tag"] == *it));
    Some((repository, branch.map_or_else(|| reference.clone(), |name| json!({"branch": name}))))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(url: &str, reference: &Value) -> Option<(String, Value)> {
        followed(&json!({"spec": {"url": url, "ref": reference}}))
    }

    #[test]
    fn spellings_of_one_branch_are_equal() {
        let main = json!({"branch": "main"});
        let plain = of("https://git.example/team/shop", &main);
        assert_eq!(of("ssh://git@git.example:2222/Team/shop.git", &main), plain);
        assert_eq!(
            of("https://git.example/team/shop/", &json!({"name": "refs/heads/main"})),
            plain
        );
        let either = json!({"branch": "main", "tag": "main"});
        assert_eq!(of("https://git.example/team/shop", &either), plain);
        assert_ne!(of("https://git.example/team/other", &main), plain);
        assert_ne!(of("https://git.example/team/shop", &json!({"branch": "next"})), plain);
        assert_ne!(of("file:///one", &main), of("file:///two", &main));
    }
}
