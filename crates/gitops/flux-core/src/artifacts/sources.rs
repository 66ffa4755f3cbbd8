//! The files of a source. Kustomizations, charts and includes read every kind of source this way.
//!
//! The artifact of a GitRepository, an OCIRepository or an ExternalArtifact is a Git tree in the
//! source's local copy. `status.artifact.digest` is its id. `source` and `generator` write the trees.

use kogge_api::{
    Awaited, Message, ObjectMeta,
    flux::{Artifact, InstanceStage, Verification, VerificationMode},
    kind::EXTERNAL_ARTIFACT,
};
use kogge_cosign::Proof;
use kogge_engine::cache::{Cache, Changed, Object};
use kogge_git::{Commit, Tree};
use kogge_model::{ObjectKey, chain};
use kogge_owners::kinds;
use serde_json::Value;

use super::{external, git::Git};

/// The annotation of an OCI artifact that names the commit that it was built from.
pub const ORIGIN_REVISION: &str = "org.opencontainers.image.revision";

/// The metadata of a generated artifact that lists the other namespaces of its files.
pub const SOURCE_NAMESPACES: &str = "kogge.dev/source-namespaces";

/// The files of a source at its current artifact. Nothing is read until a method needs it.
#[derive(Clone, Debug, PartialEq)]
pub struct SourceFiles {
    pub key: ObjectKey,
    url: String,
    pub artifact: Artifact,
    /// The patterns of files that are not part of the source.
    pub ignore: Option<String>,
    /// If true, the files may change while the revision stays the same.
    pub has_includes: bool,
    /// A staged rollout has chosen the artifact.
    is_pinned: bool,
    /// The other sources of an Application. The reader adds them.
    pub further: Vec<SourceFiles>,
}

/// The reason why the files of a source cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unavailable {
    #[error("{0}")]
    NoSource(String),
    /// A fetch has to succeed first.
    #[error("{0}")]
    NoArtifact(String),
    #[error("{0}")]
    Unreadable(String),
}

impl Unavailable {
    pub fn message(&self) -> Message {
        match self {
            Self::NoArtifact(why) => Message::from(why).awaiting(Awaited::Artifact),
            Self::NoSource(why) | Self::Unreadable(why) => why.into(),
        }
    }
}

impl SourceFiles {
    pub fn of(cache: &Cache, key: &ObjectKey) -> Result<Self, Unavailable> {
        let missing = || format!("{} {}/{} does not exist", key.kind, key.namespace, key.name);
        let source = cache.unmanaged(key).filter(|_| !kinds::is_left_to_clusters(cache, key));
        Self::read(key, &source.ok_or_else(|| Unavailable::NoSource(missing()))?)
    }

    /// Like [`SourceFiles::of`], but with the artifact of the reader's stage.
    pub fn for_reader(
        cache: &Cache,
        key: &ObjectKey,
        reader: &ObjectMeta,
    ) -> Result<Self, Unavailable> {
        let newest = Self::of(cache, key)?;
        let Some(artifact) = pinned(key, reader) else { return Ok(newest) };
        Ok(Self { artifact, is_pinned: true, ..newest })
    }

    /// The same source at another artifact of a staged rollout.
    #[must_use]
    pub fn at(&self, artifact: Artifact) -> Self {
        Self { artifact, is_pinned: true, ..self.clone() }
    }

    /// The later files from which a reader gets its unstaged Secrets and ConfigMaps, if its stage has any.
    pub fn for_unstaged(&self, reader: &ObjectMeta) -> Option<Self> {
        let unstaged = InstanceStage::of_metadata(reader)?.unstaged;
        let later = |it: &Self| Some(it.at(unstaged.get(&InstanceStage::id(&it.key))?.clone()));
        self.all().find_map(later)?;
        let or_same = |it: &Self| later(it).unwrap_or_else(|| it.clone());
        Some(Self { further: self.further.iter().map(or_same).collect(), ..or_same(self) })
    }

    /// This source, and then the further ones.
    pub fn all(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(&self.further)
    }

    /// The revision of a run with all these sources.
    pub fn revisions(&self) -> String {
        self.all().map(|it| it.artifact.revision.as_str()).collect::<Vec<_>>().join(", ")
    }

    /// An artifact that a source had before. Without a digest, the files are those of its commit.
    pub fn earlier(key: &ObjectKey, url: &str, artifact: Artifact) -> Self {
        Self {
            key: key.clone(),
            url: url.to_owned(),
            artifact,
            ignore: None,
            has_includes: false,
            is_pinned: true,
            further: Vec::new(),
        }
    }

    pub fn read(key: &ObjectKey, source: &Value) -> Result<Self, Unavailable> {
        let spec = &source["spec"];
        let status = &source["status"];
        let waits = |message: &str| Unavailable::NoArtifact(message.to_owned());
        let is_external = EXTERNAL_ARTIFACT.matches(key);
        if is_external && external::generator_of(source).is_none() {
            return Err(waits(external::NOT_GENERATED));
        }
        let artifact = serde_json::from_value(status["artifact"].clone());
        let artifact = artifact.map_err(|_| waits("the source has no artifact yet"))?;
        if !is_verified(&key.kind, source) {
            return Err(waits("the source has no artifact with a verified signature"));
        }
        let is_copy = spec["layerSelector"]["operation"] == "copy";
        Ok(Self {
            key: key.clone(),
            url: spec["url"].as_str().unwrap_or_default().to_owned(),
            artifact,
            ignore: spec["ignore"].as_str().filter(|_| !is_copy).map(str::to_owned),
            has_includes: is_external || !spec["include"][0].is_null(),
            is_pinned: false,
            further: Vec::new(),
        })
    }

    /// The revision of the commit that an OCI artifact was built from, or `""`.
    pub fn origin_revision(&self) -> &str {
        self.artifact.metadata.get(ORIGIN_REVISION).map_or("", String::as_str)
    }

    /// The namespaces whose users choose the files. The first is that of the source.
    pub fn namespaces(&self) -> impl Iterator<Item = &str> {
        let listed = self.artifact.metadata.get(SOURCE_NAMESPACES);
        let others = listed.filter(|_| EXTERNAL_ARTIFACT.matches(&self.key));
        let others = others.into_iter().flat_map(|it| it.split(','));
        std::iter::once(self.key.namespace.as_str()).chain(others)
    }

    /// The directory `path` of the artifact. Blocks.
    pub fn tree(&self, git: &Git, path: &str) -> Result<Tree, Unavailable> {
        let repository = git.stored(&self.key, &self.url);
        let repository = repository.map_err(|it| Unavailable::NoArtifact(chain(&it)))?;
        let Artifact { revision, digest, .. } = &self.artifact;
        if let Some(repository) = repository.as_ref().filter(|_| self.is_pinned) {
            repository.pin(digest);
        }
        let root = repository.and_then(|repository| match self.commit_id() {
            // An earlier release stored no digest.
            Some(commit) if digest.is_empty() => repository.tree(commit, "").ok(),
            Some(commit) => repository.root(digest, &format!("commit {commit}")),
            None => repository.root(digest, &format!("revision {revision}")),
        });
        let lost = || {
            if self.is_pinned {
                format!(
                    "the hub has no copy of {revision} yet; if that lasts, the Events of {} have the reason",
                    self.key
                )
            } else {
                format!("the hub has no copy of {revision} until the source is fetched again")
            }
        };
        let root = root.ok_or_else(|| Unavailable::NoArtifact(lost()))?;
        root.at(path).map_err(|it| Unavailable::Unreadable(chain(&it)))
    }

    /// All files of the artifact as a `.tar.gz`. Equal files give equal bytes. Blocks.
    pub fn archive(&self, git: &Git) -> Result<Vec<u8>, Unavailable> {
        let files = self.tree(git, "")?.list(self.ignore.as_deref());
        Ok(kogge_fetch::archive::write(&files.map_err(|it| Unavailable::Unreadable(chain(&it)))?))
    }

    /// Describes the commit of a GitRepository's artifact. Blocks.
    pub fn commit(&self, git: &Git) -> Option<Commit> {
        let id = self.commit_id()?;
        git.stored(&self.key, &self.url).ok()??.commit(id)
    }

    fn commit_id(&self) -> Option<&str> {
        self.artifact.revision.rsplit_once("sha1:").map(|(_, commit)| commit)
    }
}

/// The artifact that a staged rollout gives the reader of a source.
pub fn pinned(source: &ObjectKey, reader: &ObjectMeta) -> Option<Artifact> {
    InstanceStage::of_metadata(reader)?.sources.remove(&InstanceStage::id(source))
}

/// Whether the artifact has passed the checks of `spec.verify`. It may be older than that field.
pub fn is_verified(kind: &str, source: &Value) -> bool {
    let spec = &source["spec"];
    let status = &source["status"];
    if spec["verify"].is_null() {
        return true;
    } else if kind != "GitRepository" {
        let artifact: Artifact =
            serde_json::from_value(status["artifact"].clone()).unwrap_or_default();
        // The metadata of an OCI artifact are its annotations, which cannot contain its digest.
        let is_own = |it: Proof| {
            kind == "HelmChart" || artifact.revision.rsplit('@').next() == Some(it.digest.as_str())
        };
        return Proof::of(&artifact.metadata).is_some_and(is_own);
    }
    let wanted = serde_json::from_value::<Verification>(spec["verify"].clone());
    let done = serde_json::from_value::<VerificationMode>(status["sourceVerificationMode"].clone());
    wanted.ok().zip(done.ok()).is_some_and(|(wanted, done)| done.covers(wanted.mode))
}

/// Whether the change of a source may change its files. The result of its last fetch does not
/// matter.
pub fn artifact_changed(change: &Changed) -> bool {
    let artifact = |source: &Option<Object>| {
        let mut status = source.as_ref().map(Object::value)?.get_mut("status")?.take();
        let mut take = |field: &str| status.get_mut(field).map(Value::take);
        Some((take("artifact")?, take("sourceVerificationMode")))
    };
    artifact(&change.object) != artifact(&change.previous) || change.changes_more_than_status()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(verify: &Value, done: &Value, is_usable: bool) {
        let status = json!({"artifact": {"revision": "v1"}, "sourceVerificationMode": done});
        let source = json!({"spec": {"verify": verify}, "status": status});
        let found = SourceFiles::read(&ObjectKey::new("", "GitRepository", "a", "b"), &source);
        assert_eq!(found.is_ok(), is_usable, "{found:?}");
    }

    #[test]
    fn artifact_is_usable_only_after_the_checks_that_the_spec_requests() {
        check(&Value::Null, &Value::Null, true);
        check(&json!({"mode": "HEAD"}), &Value::Null, false);
        check(&json!({"mode": "head"}), &json!("HEAD"), true);
        check(&json!({"mode": "Tag"}), &json!("HEAD"), false);
        check(&json!({"mode": "Tag"}), &json!("TagAndHEAD"), true);
        check(&json!({"mode": "TagAndHEAD"}), &json!("Tag"), false);
        check(&json!({"provider": "cosign"}), &Value::Null, false);
    }
}
