//! The marks and the local copy of an ExternalArtifact that a generator of the hub has made.

use kogge_api::kind::ARTIFACT_GENERATOR;
use kogge_model::{ObjectKey, object};
use serde_json::Value;

use super::git::Git;

/// Flux's label with the uid of the generator.
pub const GENERATOR_LABEL: &str = "source.extensions.fluxcd.io/generator";

/// Local copies are named by their source and its URL, and an ExternalArtifact has none.
pub const URL: &str = "";

pub const NOT_GENERATED: &str = "no ArtifactGenerator of this hub made the \
    ExternalArtifact, and the hub downloads no artifacts of other controllers; make it with an \
    ArtifactGenerator, or push its files to a registry and use an OCIRepository";

/// The generator that made an ExternalArtifact. It may no longer exist.
pub fn generator_of(artifact: &Value) -> Option<ObjectKey> {
    let field = |name: &str| artifact["spec"]["sourceRef"][name].as_str();
    object::label(artifact, GENERATOR_LABEL)?;
    let name = field("name").filter(|_| field("kind") == Some(ARTIFACT_GENERATOR.name))?;
    Some(ARTIFACT_GENERATOR.key(object::namespace(artifact), name))
}

/// Whether the copy of an ExternalArtifact has a tree. Blocks.
pub fn is_stored(git: &Git, key: &ObjectKey, digest: &str) -> bool {
    git.stored(key, URL).ok().flatten().is_some_and(|it| it.root(digest, "").is_some())
}
