//! The commit of a chart from Git. A staged rollout stores it with the chart's artifact, so that a
//! hub which lacks the archive can package it again.

use kogge_api::flux::{Artifact, InstanceStage};
use kogge_model::{ObjectKey, object::text};
use serde_json::Value;

/// The metadata with the [id](InstanceStage::id) of the GitRepository.
const SOURCE: &str = "kogge.dev/source";
const REVISION: &str = "kogge.dev/source-revision";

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
