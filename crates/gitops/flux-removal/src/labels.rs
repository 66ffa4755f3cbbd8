//! Notices that a cluster's labels may change what an instance renders.
//!
//! A label reaches an instance in many ways: by overrides, by its writer, by a source, or by a ConfigMap
//! that it reads at its next interval. The hub cannot trace that. So it blames the labels for the next
//! change of the instance's objects, whenever that comes, and leaves the data that this change removes.
//! The same holds for a nested instance that has got another parent.

use kogge_api::{
    argo::{SetDefinition, runs_set},
    condition::whole_seconds,
    flux::{Applied, ClusterLabels, INSTANCE_STAGE, Instance},
    kind::HELM_CHART,
    policy::VARIABLE_PREFIX,
};
use kogge_argo::set;
use kogge_flux_core::{context::Context, destination::sharing::values_of, set_clusters, stages};
use kogge_model::ObjectKey;
use kogge_owners::{lineage, owner::Owner};
use kogge_sync::canonical;
use serde_json::{Value, json};

use super::request::upwards;

const DIGITS: usize = 16;

/// The record for the status of an instance or an ApplicationSet at the start of a run. `None` for other
/// objects.
pub fn observe(hub: &Context, owner: &Owner) -> Option<ClusterLabels> {
    if let Some(set) = SetDefinition::of(&owner.stored) {
        return Some(of_set(hub, owner, &set));
    }
    let name = owner.instance()?.cluster;
    let before = owner.status.cluster_labels.as_ref();
    let clusters = hub.fleet.clusters();
    let Some(cluster) = clusters.iter().find(|it| it.name == name) else { return before.cloned() };
    let hash = canonical::hash(&canonical::bytes(&json!(cluster.labels)))[..DIGITS].to_owned();
    let root = lineage::writers(&hub.cache, &owner.stored).last();
    let root = root.map(|key| format!("{}/{}", key.namespace, key.name)).unwrap_or_default();
    let changed_at = before.and_then(|before| {
        let has_other_root = !before.root.is_empty() && before.root != root;
        let is_changed = has_other_root || before.hash != hash && can_see_labels(hub, owner);
        if is_changed { Some(whole_seconds((hub.now)())) } else { before.changed_at }
    });
    Some(ClusterLabels { hash, root, changed_at })
}

/// The entries of a set follow from its selectors, and from the names and labels of all clusters.
fn of_set(hub: &Context, owner: &Owner, set: &SetDefinition) -> ClusterLabels {
    let clusters = set::uses_clusters(&set.spec)
        .then(|| set_clusters::known_to(hub, &owner.key.namespace, &set.stored_on));
    let inputs = json!([clusters, set::selectors(&set.spec)]);
    let hash = canonical::hash(&canonical::bytes(&inputs))[..DIGITS].to_owned();
    let changed_at = owner.status.cluster_labels.as_ref().and_then(|before| {
        if before.hash == hash { before.changed_at } else { Some(whole_seconds((hub.now)())) }
    });
    ClusterLabels { hash, root: String::new(), changed_at }
}

/// The record after a run. A change of the objects was the effect of the labels, if they had any.
pub fn after_run(
    hub: &Context,
    before: &Owner,
    applied: Option<&Applied>,
) -> Option<ClusterLabels> {
    let mut labels = before.status.cluster_labels.clone()?;
    let last = before.status.applied.as_ref();
    let change = applied.filter(|now| last.is_some_and(|last| last.digest != now.digest));
    let is_last = |change: &Applied| !may_change_again(hub, before, &labels, change);
    // A set reads the labels itself, so its next run has their whole effect.
    let has_followed = applied.is_some() && runs_set(&before.stored);
    if labels.changed_at.is_some() && (has_followed || change.is_some_and(is_last)) {
        labels.changed_at = None;
    }
    Some(labels)
}

/// A label may change an instance's spec at once, and later a ConfigMap or a source that it reads. That is
/// over when all other instances of the cluster had followed the labels before this change began.
fn may_change_again(
    hub: &Context,
    owner: &Owner,
    labels: &ClusterLabels,
    change: &Applied,
) -> bool {
    let is_late = |other: &Owner| {
        let status = &other.status;
        let has_seen = status.cluster_labels.as_ref().is_some_and(|seen| seen.hash == labels.hash);
        let changed = status.applied.as_ref().and_then(|last| last.change_time);
        !has_seen || other.has_new_spec() || changed > change.request_time
    };
    let reads_others = !values_of(&owner.stored).is_empty() || has_own_source(hub, &owner.stored);
    let may_write = |other: &&Owner| {
        other.key != owner.key && !other.spec.suspend && can_see_labels(hub, other)
    };
    reads_others && Owner::all_at(&hub.cache, &owner.place).iter().filter(may_write).any(is_late)
}

/// Whether an instance, or an owner above it, has any way to depend on its cluster's labels.
fn can_see_labels(hub: &Context, instance: &Owner) -> bool {
    let has_overrides = |object: &Value| {
        let mut key = ObjectKey::of(object);
        if let Some(own) = Instance::of(object) {
            own.name.clone_into(&mut key.name);
        }
        !hub.fleet.overrides(&key).is_empty()
    };
    let depends = |owner: &Owner| {
        let stored = &owner.stored;
        has_overrides(stored)
            || has_own_source(hub, stored)
            || !values_of(stored).is_empty()
            || SetDefinition::of(stored).is_some_and(|it| set::uses_clusters(&it.spec))
            || stored["spec"].to_string().contains(VARIABLE_PREFIX)
            // Labels also choose the stage, and so the revision.
            || owner.metadata.annotations.contains_key(INSTANCE_STAGE)
    };
    upwards(hub, instance).any(|owner| depends(&owner))
}

/// Whether an instance reads a source of its cluster, whose writer may depend on labels.
fn has_own_source(hub: &Context, reader: &Value) -> bool {
    // The hub makes a HelmChart for each instance of a release, so the chart's source counts instead.
    let origins = |source: Value| {
        let of_chart = HELM_CHART.matches(&ObjectKey::of(&source));
        if of_chart { stages::unpinned_sources(&hub.cache, &source) } else { vec![source] }
    };
    let mut all = stages::unpinned_sources(&hub.cache, reader).into_iter().flat_map(origins);
    all.any(|source| Instance::of(&source).is_some())
}
