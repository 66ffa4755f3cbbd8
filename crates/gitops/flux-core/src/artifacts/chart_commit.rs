//! The commit of a chart from Git. A staged rollout stores it with the chart's artifact, so that a
//! hub which lacks the archive can package it again.

use kogge_api::flux::{Artifact, InstanceStage};
use kogge_model::{ObjectKey, object::text};
use serde_json::Value;

/// The metadata with the [id](InstanceStage::id) of the GitRepository.
const SOURCE: &str = "kogge.dev/source";
const REVISION: &str = "kogge.dev/source-revision";
/// The metadata with the revision of the source at the time when the chart was packaged.
pub const BUILT_FROM: &str = "kogge.dev/built-from";
/// The metadata with a digest of the chart that omits the commit in its version.
pub const FILES: &str = "kogge.dev/files";

/// The digest of the files of a chart that gets a new version with each commit.
pub fn files(chart: &Artifact) -> Option<&str> {
    chart.metadata.get(FILES).map(String::as_str)
}

/// The id of the GitRepository, and its revision that has made this version of a [recorded](record) chart.
pub fn built_from(chart: &Artifact) -> Option<(&str, &str)> {
    Some((chart.metadata.get(SOURCE)?, chart.metadata.get(BUILT_FROM)?))
}

/// Does nothing unless `origin`, the source of the HelmChart, is a GitRepository.
pub fn record(artifact: &mut Artifact, chart: &Value, origin: &ObjectKey) {
    let revision = text(chart, "/status/observedSourceArtifactRevision");
    if origin.kind == "GitRepository" && !revision.is_empty() {
        artifact.metadata.insert(SOURCE.to_owned(), InstanceStage::id(origin));
        artifact.metadata.insert(REVISION.to_owned(), revision.to_owned());
    }
}

/// The artifact of `origin` from which a chart was packaged. It has no digest.
pub fn read(chart: &Artifact, origin: &ObjectKey) -> Option<Artifact> {
    chart.metadata.get(SOURCE).filter(|it| **it == InstanceStage::id(origin))?;
    Some(Artifact { revision: chart.metadata.get(REVISION)?.clone(), ..Artifact::default() })
}
