//! Finds the HelmReleases that a change affects.

use std::collections::BTreeSet;

use kogge_api::{
    condition, find_condition,
    flux::{DriftMode, HelmRelease},
    kind::{HELM_CHART, HELM_RELEASE},
    placing::origin,
    reason,
};
use kogge_engine::{
    bindings,
    cache::{Cache, Changed, Object},
    links::Links,
};
use kogge_flux_sources::source;
use kogge_model::{ObjectKey, object, well_known::SHARE_WITH_CLUSTERS};
use kogge_owners::{lineage::release_of, tenancy};
use kogge_release::GROUP;
use serde_json::Value;

use super::{KIND, chart, hooks::RAN_ON, inputs::dependencies, key_of};

/// The label of a ConfigMap or Secret whose changes are released at once, as in Flux. Others wait
/// for the interval, since a commit may change them together with the HelmRelease.
const WATCH: &str = "reconcile.fluxcd.io/watch";

/// The references of all HelmReleases, so that a change needs no search through them.
#[derive(Default)]
pub(super) struct Index {
    /// The chart, the dependencies and the objects with values.
    references: Links,
    /// The HelmReleases that wait for a dependency.
    waiting: BTreeSet<ObjectKey>,
}

impl Index {
    pub fn record(&mut self, change: &Changed) {
        let Changed { key, object, .. } = change;
        if !HELM_RELEASE.matches(key) {
            return;
        }
        if object.as_ref().is_some_and(|it| it.mentions(reason::DEPENDENCY_NOT_READY)) {
            self.waiting.insert(key.clone());
        } else {
            self.waiting.remove(key);
        }
        if !change.is_status_only() {
            let release = object.as_ref().and_then(|it| serde_json::from_slice(&it.bytes).ok());
            self.references.set(key, release.as_ref().map(references).unwrap_or_default());
        }
    }

    pub fn affected_keys(&self, cache: &Cache, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        let all = || cache.all(GROUP, KIND).into_iter().map(|(_, stored)| stored).collect();
        let referrers = self.references.referrers(key);
        let mut keys = drifted(cache, change);
        keys.extend(with_new_clusters(cache, change));
        keys.extend(kogge_flux_core::system_objects::affected_keys(cache, HELM_RELEASE, change));
        if tenancy::is_trust_list(key) {
            keys.extend(find(all(), "", |_| true));
        } else if key.group == source::GROUP {
            keys.extend(referrers.cloned());
            if HELM_CHART.matches(key) && change.is_status_only() {
                // An upgrade may wait for the chart of a dependency.
                keys.extend(self.waiting.iter().cloned());
            }
        } else if key.group == GROUP {
            keys.extend(referrers.cloned());
            keys.extend(change.changes_more_than_status().then(|| key.clone()));
        } else if key.group.is_empty() && ["ConfigMap", "Secret"].contains(&key.kind.as_str()) {
            let readers = referrers.filter_map(|it| cache.get(it)).collect();
            keys.extend(find(readers, &key.name, |it| awaits_values(it, change)));
            if change.object.as_ref().is_some_and(|it| it.mentions(SHARE_WITH_CLUSTERS)) {
                keys.extend(find(all(), SHARE_WITH_CLUSTERS, |it| awaits_values(it, change)));
            }
        }
        keys
    }
}

fn references(release: &HelmRelease) -> Vec<ObjectKey> {
    let values = release.spec.values_from.iter();
    let values =
        values.map(|it| ObjectKey::new("", &it.kind, &release.metadata.namespace, &it.name));
    dependencies(release)
        .map(|(key, _)| key)
        .chain(chart::source_of(release))
        .chain(values)
        .collect()
}

/// The HelmReleases that are `wanted`. Only those that contain the text `name` are parsed.
fn find(all: Vec<Object>, name: &str, wanted: impl Fn(&HelmRelease) -> bool) -> Vec<ObjectKey> {
    let named = all.into_iter().filter(|it| it.mentions(name));
    let parsed = named.filter_map(|it| serde_json::from_slice::<HelmRelease>(&it.bytes).ok());
    parsed.filter(wanted).map(|it| key_of(&it.metadata.namespace, &it.metadata.name)).collect()
}

/// Whether a change of a ConfigMap or a Secret should reach its readers at once.
pub(super) fn is_watched(input: &Value) -> bool {
    object::label(input, WATCH) == Some("Enabled")
}

fn awaits_values(release: &HelmRelease, change: &Changed) -> bool {
    let key = &change.key;
    let ready = find_condition(&release.status.conditions, condition::READY);
    release.spec.values_from.iter().any(|it| it.kind == key.kind && it.name == key.name)
        && (ready.is_none_or(|it| !it.is_true()) || change.value().is_some_and(is_watched))
}

/// The HelmRelease of a changed binding's template, if it has install hooks.
fn with_new_clusters(cache: &Cache, change: &Changed) -> Option<ObjectKey> {
    if !bindings::is_binding(&change.key) || change.is_status_only() {
        return None;
    }
    let template = cache.get(change.templates().first()?).filter(|it| it.mentions(GROUP))?;
    release_of(&template.value())
        .filter(|release| cache.get(release).is_some_and(|it| it.mentions(RAN_ON)))
}

/// The HelmRelease of a changed object, if it detects drift.
fn drifted(cache: &Cache, change: &Changed) -> Vec<ObjectKey> {
    let Some(before) = change.previous.as_ref().filter(|it| it.mentions(GROUP)) else {
        return Vec::new();
    };
    if change.is_status_only() {
        return Vec::new();
    }
    let owner = origin(&before.unmanaged())
        .and_then(|(namespace, name)| cache.get(&key_of(namespace, name)));
    let detects = |it: &HelmRelease| it.spec.drift_detection.mode != DriftMode::Disabled;
    find(owner.into_iter().collect(), "driftDetection", detects)
}
