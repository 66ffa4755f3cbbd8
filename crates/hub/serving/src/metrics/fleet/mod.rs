//! The metrics of the objects that the hub stores.
//!
//! A scrape parses only the objects that have changed since the last one, and keeps a summary of
//! each. Sums are always complete. Series about single objects have a limit.
//!
//! Reading order: [`collect`], `series`, then the summaries: `clusters`, `placement` with
//! `workloads`, `objects` with `flux`, and `backups`.

mod backups;
mod clusters;
mod flux;
mod objects;
mod placement;
mod series;
#[cfg(test)]
mod tests;
mod workloads;

use std::{collections::BTreeMap, fmt, sync::Mutex};

use kogge_api::{kind::CLUSTER, velero, work::TargetCluster};
use kogge_engine::{
    bindings,
    cache::{Cache, Object},
};
use kogge_metrics::{DescriptorEncoder, Encode as _};
use kogge_model::{ObjectKey, locks, well_known};
use kogge_owners::kinds;
use serde_json::Value;

use self::{
    backups::BackupSummary,
    clusters::ClusterSummary,
    objects::ObjectSummary,
    placement::BindingSummary,
    series::{Family, Series},
};
use super::Sources;

/// The default for the number of series about single objects, in each of four groups.
pub const SERIES_LIMIT: usize = 10_000;

const UNSELECTED: Family = ("kogge_workloads_unselected", "Workloads that no policy selects.");
const WORKLOADS: [(&str, &str); 5] = [
    ("apps", "DaemonSet"),
    ("apps", "Deployment"),
    ("apps", "StatefulSet"),
    ("batch", "CronJob"),
    ("batch", "Job"),
];

pub(super) fn collect(sources: &Sources, out: &mut DescriptorEncoder<'_>) -> fmt::Result {
    let desired = |template: &ObjectKey, target: &TargetCluster| desired(sources, template, target);
    sources.fleet.series(&sources.hub.cache, desired).encode(out)?;
    let moves = sources.hub.moves.by_cause().map(|(cause, count)| ([("cause", cause)], count));
    out.counters("kogge_failover_moves", "Moves of templates off a cluster.", moves)
}

/// A workload's replicas on a cluster after overrides. `None` if the cluster sets the number.
fn desired(sources: &Sources, template: &ObjectKey, target: &TargetCluster) -> Option<u32> {
    let works = &sources.hub.works;
    let cluster = &target.name;
    let is_scaled = sources.reports.object_on(template, cluster).is_some_and(|it| it.scaled);
    if is_scaled || works.is_autoscaled(cluster, template) {
        return None;
    }
    let overridden = works.overridden(cluster, template);
    let own = overridden.iter().find(|it| it.work.key == *template);
    let manifest = own.and_then(|it| serde_json::from_slice::<Value>(&it.work.manifest).ok());
    manifest.and_then(|it| it["spec"]["replicas"].as_u64()?.try_into().ok()).or(target.replicas)
}

/// The summaries of the last scrape.
pub struct Summaries {
    limit: usize,
    kinds: Mutex<Kinds>,
}

#[derive(Default)]
struct Kinds {
    clusters: Parsed<ClusterSummary>,
    bindings: Parsed<BindingSummary>,
    objects: Parsed<ObjectSummary>,
    backups: Parsed<BackupSummary>,
}

impl Summaries {
    pub fn new(limit: usize) -> Self {
        Self { limit, kinds: Mutex::default() }
    }

    fn series(
        &self,
        cache: &Cache,
        desired: impl Fn(&ObjectKey, &TargetCluster) -> Option<u32>,
    ) -> Series {
        let mut kinds = locks::lock(&self.kinds);
        kinds.refresh(cache, desired);
        let mut series = Series::default();
        kinds.clusters.iter().for_each(|(_, it)| series.merge(&it.series));
        let bindings: Vec<_> = kinds.bindings.iter().map(|(_, summary)| summary).collect();
        let clusters = kinds.clusters.iter().map(|(key, it)| (key.name.as_str(), it.is_dead));
        placement::add_conditions(&mut series, &bindings, self.limit);
        placement::add_shares(&mut series, &bindings, clusters, self.limit);
        let objects: Vec<_> = kinds.objects.iter().map(|(_, summary)| summary).collect();
        for object in &objects {
            series.merge(&object.sums);
        }
        series.add_limited("objects", objects, self.limit);
        let names: Vec<&str> = kinds.clusters.iter().map(|(key, _)| key.name.as_str()).collect();
        let backups: Vec<_> = kinds.backups.iter().map(|(_, summary)| summary).collect();
        backups::add(&mut series, &backups, &names, self.limit);
        for (group, kind) in WORKLOADS {
            let keys = cache.keys(|(own_group, own_kind)| *own_group == group && *own_kind == kind);
            let templates = keys.iter().filter(|it| bindings::may_be_template(it));
            let count = templates.filter(|it| !kinds.bindings.has(&cache.binding_key(it))).count();
            series.add(UNSELECTED, &[("kind", kind)], u32::try_from(count).unwrap_or(u32::MAX));
        }
        series
    }
}

impl Kinds {
    fn refresh(
        &mut self,
        cache: &Cache,
        desired: impl Fn(&ObjectKey, &TargetCluster) -> Option<u32>,
    ) {
        self.clusters.refresh(cache.all(CLUSTER.group, CLUSTER.name), |_, it| {
            Some(ClusterSummary::of(&serde_json::from_slice(&it.bytes).ok()?))
        });
        let kinds = ["ClusterResourceBinding", "ResourceBinding"];
        let all = kinds.into_iter().flat_map(|kind| cache.all(bindings::GROUP, kind));
        self.bindings.refresh(all, |_, it| {
            Some(BindingSummary::of(serde_json::from_slice(&it.bytes).ok()?, &desired))
        });
        let kinds = objects::KINDS.iter().flat_map(|(group, kinds)| {
            kinds.iter().map(move |kind| ObjectKey::new(group, kind, "", ""))
        });
        let run_here = kinds.filter(|it| !kinds::is_left_to_clusters(cache, it));
        let all = run_here.flat_map(|it| cache.all(&it.group, &it.kind));
        self.objects.refresh(all, |key, it| Some(ObjectSummary::of(key, &it.value())));
        let all = backups::KINDS.into_iter().flat_map(|kind| cache.all(velero::GROUP, kind));
        let own = all.filter(|(key, _)| key.namespace == well_known::SYSTEM_NAMESPACE);
        self.backups.refresh(own, |key, it| Some(BackupSummary::of(key, &it.value())));
    }
}

/// A summary of each object, with the revision that it describes.
struct Parsed<T>(BTreeMap<ObjectKey, (u64, T)>);

impl<T> Default for Parsed<T> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<T> Parsed<T> {
    /// Parses the objects that are new or have changed, and forgets those that are gone.
    fn refresh(
        &mut self,
        objects: impl IntoIterator<Item = (ObjectKey, Object)>,
        parse: impl Fn(&ObjectKey, &Object) -> Option<T>,
    ) {
        let mut before = std::mem::take(&mut self.0);
        let summarize = |(key, object): (ObjectKey, Object)| {
            let known = before.remove(&key).filter(|(revision, _)| *revision == object.revision);
            let summary = known.map(|(_, summary)| summary).or_else(|| parse(&key, &object))?;
            Some((key, (object.revision, summary)))
        };
        self.0 = objects.into_iter().filter_map(summarize).collect();
    }

    fn iter(&self) -> impl Iterator<Item = (&ObjectKey, &T)> {
        self.0.iter().map(|(key, (_, summary))| (key, summary))
    }

    fn has(&self, key: &ObjectKey) -> bool {
        self.0.contains_key(key)
    }
}
