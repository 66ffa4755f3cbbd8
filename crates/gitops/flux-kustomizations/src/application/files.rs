//! Reads the artifact of each source of an Application.
//!
//! A plan fetches a chart that the hub lacks, since a new version of a chart is a new HelmChart. It
//! must not send the credentials of a source to a place that the change has chosen.

use kogge_api::{
    argo::Source,
    flux::{Artifact, Kustomization},
    kind::HELM_CHART,
    reason,
};
use kogge_argo::sources::{self, SourceObject};
use kogge_argo_render::{Content, Fetched};
use kogge_flux_core::artifacts::sources::{SourceFiles, Unavailable};
use kogge_flux_sources::charts::Charts;
use kogge_model::{ObjectKey, object};
use serde_json::{Value, json};
use tokio::task::spawn_blocking;

use super::{further_sources, is_application};
use crate::{
    KustomizationController,
    build::{Failure, without_tree},
    source_of,
};

impl KustomizationController {
    /// Like `files`, but a chart of an Application needs no artifact.
    pub(crate) fn planned_files(&self, reader: &Kustomization) -> Result<SourceFiles, Unavailable> {
        if !is_application(reader) {
            return self.files(reader);
        }
        let read = |key| match SourceFiles::for_reader(&self.hub.cache, &key, &reader.metadata) {
            Err(_) if HELM_CHART.matches(&key) => {
                Ok(SourceFiles::earlier(&key, "", Artifact::default()))
            }
            found => found,
        };
        let mut files = read(source_of(reader))?;
        files.further = further_sources(reader).into_iter().map(read).collect::<Result<_, _>>()?;
        Ok(files)
    }

    pub(super) async fn fetched(
        &self,
        charts: &Charts,
        files: &SourceFiles,
    ) -> Result<Fetched, Failure> {
        let content = if HELM_CHART.matches(&files.key) {
            let archive = charts.archive(&files.key, &files.artifact).await;
            Content::Chart(archive.map_err(|it| Failure::new(reason::ARTIFACT_FAILED, it))?)
        } else {
            let git = self.git.clone();
            let files = files.clone();
            let tree = spawn_blocking(move || files.tree(&git, "")).await;
            Content::Tree(Box::new(
                tree.map_err(|it| Failure::of_task(&it))?.map_err(without_tree)?,
            ))
        };
        Ok(Fetched { key: files.key.clone(), revision: files.artifact.revision.clone(), content })
    }

    /// The chart of `source` for a plan. `files` is its HelmChart.
    pub(super) async fn planned_chart(
        &self,
        charts: &Charts,
        files: &SourceFiles,
        source: &Source,
        project: &str,
    ) -> Result<Fetched, Failure> {
        let SourceFiles { key, artifact, .. } = files.clone();
        let stored = charts.clone();
        let chart = files.clone();
        let read = spawn_blocking(move || stored.read_archive(&chart.key, &chart.artifact)).await;
        if let Ok(Some(archive)) = read {
            let content = Content::Chart(archive);
            return Ok(Fetched { key, revision: artifact.revision, content });
        }
        let unplanned = |why: String| {
            Failure::new(reason::ARTIFACT_FAILED, format!("not planned: {key}: {why}"))
        };
        let manifest = |source: &SourceObject| {
            json!({"apiVersion": source.kind.api_version(), "kind": source.kind.name,
                "metadata": {"name": source.name, "namespace": key.namespace}, "spec": source.spec})
        };
        let objects: Vec<Value> = sources::objects(source, project).iter().map(manifest).collect();
        let Ok([repository, chart]) = <[Value; 2]>::try_from(objects) else {
            return Err(unplanned("its source names no chart".to_owned()));
        };
        let public = Some(repository).filter(|it| !self.is_unchanged(it));
        let built = charts.preview(chart, public).await.map_err(unplanned)?;
        Ok(Fetched { key, revision: built.version, content: Content::Chart(built.archive) })
    }

    /// Whether the hub has fetched a HelmRepository with its present spec. A plan writes no status.
    fn is_unchanged(&self, repository: &Value) -> bool {
        self.hub.cache.unmanaged(&ObjectKey::of(repository)).is_some_and(|stored| {
            let generation = |path| object::number(&stored, path);
            stored["spec"]["url"] == repository["spec"]["url"]
                && generation("/status/observedGeneration").is_some()
                && generation("/status/observedGeneration") == generation("/metadata/generation")
        })
    }
}
