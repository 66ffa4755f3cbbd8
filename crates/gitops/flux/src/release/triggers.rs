//! Finds the HelmReleases that a change affects.

use kogge_api::{
    condition, find_condition,
    flux::{DriftMode, HelmRelease},
    kind::HELM_CHART,
    placing::origin,
    reason,
};
use kogge_engine::{
    bindings,
    cache::{Cache, Changed, Object},
};
use kogge_model::{ObjectKey, object, well_known::SHARE_WITH_CLUSTERS};
use kogge_owners::tenancy;
use kogge_release::GROUP;

use super::{KIND, chart, hooks::RAN_ON, inputs::dependencies, key_of};
use crate::{rules::ownership::release_of, source};

/// The label of a ConfigMap or Secret whose changes are released at once, as in Flux. Others wait
/// for the interval, since a commit may change them together with the HelmRelease.
const WATCH: &str = "reconcile.fluxcd.io/watch";

pub(super) fn affected_keys(cache: &Cache, change: &Changed) -> Vec<ObjectKey> {
    let key = &change.key;
    let all = || cache.all(GROUP, KIND).into_iter().map(|it| it.1).collect();
    let mut keys = drifted(cache, change);
    keys.extend(with_new_clusters(cache, change));
    keys.extend(crate::system_objects::affected_keys(cache, kogge_api::kind::HELM_RELEASE, change));
    if tenancy::is_trust_list(key) {
        keys.extend(find(all(), "", |_| true));
    } else if key.group == source::GROUP {
        keys.extend(find(all(), &key.name, |it| chart::source_of(it).as_ref() == Some(key)));
        if HELM_CHART.matches(key) && change.is_status_only() {
            // An upgrade may wait for the chart of a dependency.
            keys.extend(find(all(), reason::DEPENDENCY_NOT_READY, |_| true));
        }
    } else if key.group == GROUP {
        keys.extend(find(all(), &key.name, |release| dependencies(release).any(|it| it.0 == *key)));
        keys.extend(change.changes_more_than_status().then(|| key.clone()));
    } else if key.group.is_empty() && ["ConfigMap", "Secret"].contains(&key.kind.as_str()) {
        let neighbours = cache.with_prefix(&key_of(&key.namespace, ""), |_| true);
        keys.extend(find(neighbours, &key.name, |it| awaits_values(it, change)));
        if change.object.as_ref().is_some_and(|it| mentions(it, SHARE_WITH_CLUSTERS)) {
            keys.extend(find(all(), SHARE_WITH_CLUSTERS, |it| awaits_values(it, change)));
        }
    }
    keys
}

/// The HelmReleases that are `wanted`. Only those that contain the text `name` are parsed.
fn find(all: Vec<Object>, name: &str, wanted: impl Fn(&HelmRelease) -> bool) -> Vec<ObjectKey> {
    let named = all.into_iter().filter(|it| mentions(it, name));
    let parsed = named.filter_map(|it| serde_json::from_slice::<HelmRelease>(&it.bytes).ok());
    parsed.filter(wanted).map(|it| key_of(&it.metadata.namespace, &it.metadata.name)).collect()
}

pub(super) fn mentions(object: &Object, text: &str) -> bool {
    str::from_utf8(&object.bytes).is_ok_and(|it| it.contains(text))
}

fn awaits_values(release: &HelmRelease, change: &Changed) -> bool {
    let key = &change.key;
    let is_watched = |it: &Object| object::label(&it.value(), WATCH) == Some("Enabled");
    let ready = find_condition(&release.status.conditions, condition::READY);
    release.spec.values_from.iter().any(|it| it.kind == key.kind && it.name == key.name)
        && (ready.is_none_or(|it| !it.is_true()) || change.object.as_ref().is_some_and(is_watched))
}

/// The HelmRelease of a changed binding's template, if it has install hooks.
fn with_new_clusters(cache: &Cache, change: &Changed) -> Option<ObjectKey> {
    if !bindings::is_binding(&change.key) || change.is_status_only() {
        return None;
    }
    let template = cache.get(change.templates().first()?).filter(|it| mentions(it, GROUP))?;
    release_of(&template.value())
        .filter(|release| cache.get(release).is_some_and(|it| mentions(&it, RAN_ON)))
}

/// The HelmRelease of a changed object, if it detects drift.
fn drifted(cache: &Cache, change: &Changed) -> Vec<ObjectKey> {
    let Some(before) = change.previous.as_ref().filter(|it| mentions(it, GROUP)) else {
        return Vec::new();
    };
    if change.is_status_only() {
        return Vec::new();
    }
    let owner = origin(&before.value()).and_then(|it| cache.get(&key_of(it.0, it.1)));
    let detects = |it: &HelmRelease| it.spec.drift_detection.mode != DriftMode::Disabled;
    find(owner.into_iter().collect(), "driftDetection", detects)
}
