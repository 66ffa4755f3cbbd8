//! Finds out whether a HelmRelease has yet to run a change that the hub already has.

use kogge_api::{
    condition,
    flux::{HelmRelease, InstanceStage},
    kind::{GIT_REPOSITORY, HELM_CHART},
};
use kogge_engine::cache::Cache;
use kogge_flux_core::artifacts::sources::pinned;
use kogge_model::{ObjectKey, object};
use kogge_owners::lineage;
use serde::Deserialize as _;
use serde_json::Value;

/// Whether a release is behind its spec, its parent or its chart, or is running Helm.
pub(super) fn is_behind(cache: &Cache, stored: &Value) -> bool {
    let Ok(release) = HelmRelease::deserialize(stored) else { return false };
    let is_running =
        object::condition(stored, condition::READY).is_some_and(|it| it["status"] == "Unknown");
    let is_kept = InstanceStage::kept_release(&release.metadata).is_some();
    let chart = chart_of(&release).filter(|_| !is_kept);
    let has_new_chart = chart.as_ref().is_some_and(|key| {
        let newest =
            || Some(cache.value(key)?["status"]["artifact"]["revision"].as_str()?.to_owned());
        let wanted = pinned(key, &release.metadata).map(|it| it.revision).or_else(newest);
        wanted.is_some_and(|it| it != release.status.last_attempted_revision)
    });
    release.metadata.generation != release.status.observed_generation
        || !is_passed_on(cache, stored)
        || is_running
        || has_new_chart
        || chart
            .and_then(|it| repository_of(cache, &it, &release))
            .is_some_and(|(_, is_built)| !is_built)
}

fn chart_of(release: &HelmRelease) -> Option<ObjectKey> {
    let own = release.status.helm_chart.split_once('/');
    let named = release.spec.chart_ref.as_ref().filter(|it| it.kind == HELM_CHART.name);
    let named = named
        .map(|it| (&**it.namespace.as_ref().unwrap_or(&release.metadata.namespace), &*it.name));
    own.or(named).map(|(namespace, name)| HELM_CHART.key(namespace, name))
}

/// Whether the parent of an instance has written its last change.
pub fn is_passed_on(cache: &Cache, instance: &Value) -> bool {
    let parent = lineage::parent_of(instance).and_then(|it| cache.value(&it));
    parent.is_none_or(|it| it["metadata"]["generation"] == it["status"]["observedGeneration"])
}

/// The source of a HelmChart, if that is a GitRepository.
pub fn git_source(chart: &Value) -> Option<ObjectKey> {
    let source =
        Some(&chart["spec"]["sourceRef"]).filter(|it| it["kind"] == GIT_REPOSITORY.name)?;
    Some(GIT_REPOSITORY.key(object::namespace(chart), source["name"].as_str()?))
}

/// The GitRepository of a release's HelmChart, and whether that has read its newest revision. `None`
/// if a staged rollout chooses the chart.
pub fn repository_of(
    cache: &Cache,
    chart: &ObjectKey,
    release: &HelmRelease,
) -> Option<(ObjectKey, bool)> {
    build_of(cache, chart).filter(|_| pinned(chart, &release.metadata).is_none())
}

/// Whether the HelmChart of a release has yet to read the newest commit.
pub(super) fn awaits_build(cache: &Cache, stored: &Value) -> bool {
    let release = HelmRelease::deserialize(stored).ok();
    let build = release.and_then(|release| build_of(cache, &chart_of(&release)?));
    build.is_some_and(|(_, is_built)| !is_built)
}

fn build_of(cache: &Cache, chart: &ObjectKey) -> Option<(ObjectKey, bool)> {
    let stored = cache.value(chart)?;
    let key = git_source(&stored)?;
    let newest = &cache.value(&key)?["status"]["artifact"]["revision"];
    let is_built = stored["status"]["observedSourceArtifactRevision"] == *newest;
    Some((key, is_built))
}
