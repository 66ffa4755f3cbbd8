//! Finds the targets of an instance's references, and the parents and instances that a change
//! affects.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{
    Condition, Kind, condition, find_condition,
    fleet::Cluster,
    flux::{INSTANCE_HOME, INSTANCE_OF, Instance},
    kind::{CLUSTER, CLUSTER_ROLLOUT, HELM_CHART, POLICY, ROLLOUT},
};
use kogge_engine::cache::{Changed, Object};
use kogge_flux_core::{
    artifacts::sources::artifact_changed,
    bootstrap::BOOTSTRAP_HELD,
    context::Context,
    parents::{is_asked, is_parent},
};
use kogge_model::{ObjectKey, locks};
use kogge_owners::{
    kinds,
    lineage::{self, key_on},
};

/// Decides for one writer whether a reference means the cluster's own instance of its target.
pub(super) struct Targets<'a> {
    hub: &'a Context,
    /// The plain keys of the objects that the writer makes now. `None` for a parent.
    made: Option<BTreeSet<ObjectKey>>,
    /// Whether each plain target is a parent. `None` if it does not exist.
    plain: BTreeMap<ObjectKey, Option<bool>>,
    own: BTreeSet<ObjectKey>,
}

impl<'a> Targets<'a> {
    pub fn of_parent(hub: &'a Context) -> Self {
        Self { hub, made: None, plain: BTreeMap::new(), own: BTreeSet::new() }
    }

    pub fn of_children(hub: &'a Context, made: BTreeSet<ObjectKey>) -> Self {
        Self { made: Some(made), ..Self::of_parent(hub) }
    }

    /// A target that does not exist yet comes from where its referrer came: from a user, or from Git.
    pub fn is_own(&mut self, target: &ObjectKey, cluster: &str) -> bool {
        let hub = self.hub;
        let own = key_on(cluster, target);
        let read = |key: &ObjectKey| hub.cache.value(key).map(|it| is_parent(hub, &it));
        let plain = *self.plain.entry(target.clone()).or_insert_with_key(read);
        let exists = hub.cache.get(&own).is_some();
        self.own.insert(own);
        exists
            || self.made.as_ref().is_some_and(|it| it.contains(target))
            || plain.unwrap_or(self.made.is_some())
    }

    /// Lets a change of the targets trigger the writer.
    pub fn record(self, writer: &ObjectKey) {
        let keys = self.plain.into_keys().chain(self.own).collect();
        locks::lock(&self.hub.references).set(writer, keys);
    }
}

/// The objects of `kind` that a change affects because they are parents or instances, without the
/// [`affected_parent`]. `known` has those that have asked for instances.
pub(super) fn affected_keys(
    hub: &Context,
    kind: Kind,
    known: &BTreeSet<ObjectKey>,
    change: &Changed,
) -> Vec<ObjectKey> {
    let key = &change.key;
    let versions = || change.object.iter().chain(&change.previous);
    if CLUSTER.matches(key) {
        return of_cluster(hub, kind, known, change);
    }
    if ROLLOUT.matches(key) || CLUSTER_ROLLOUT.matches(key) {
        return known.iter().cloned().collect();
    }
    if key.group == POLICY.group {
        return of_policy(hub, kind, known, change);
    }
    if !kinds::is_served(&key.group, &key.kind) {
        return Vec::new();
    }
    let marker = format!("\"type\":\"{}\"", condition::INSTANCES);
    let [now, before] = [&change.object, &change.previous]
        .map(|version| version.as_ref().map(|it| it.mentions(&marker)));
    let references = locks::lock(&hub.references);
    let referrers = references.referrers(key).filter(|it| now != before && kind.matches(it));
    // The instances of a frozen cluster do not run, so only the source shows that a commit waits.
    let has_rollouts = || !hub.cache.all(CLUSTER_ROLLOUT.group, CLUSTER_ROLLOUT.name).is_empty();
    let may_wait = key.group == HELM_CHART.group
        && !versions().any(|it| it.mentions(INSTANCE_HOME))
        && has_rollouts()
        && artifact_changed(change);
    let others = referrers.chain(known.iter().filter(|_| may_wait)).cloned();
    others.chain(confirmed_roots(hub, kind, change)).collect()
}

/// The instances of a parent whose list of held roots may have changed.
fn confirmed_roots(hub: &Context, kind: Kind, change: &Changed) -> Vec<ObjectKey> {
    let has_list =
        || change.object.iter().chain(&change.previous).any(|it| it.mentions(BOOTSTRAP_HELD));
    if !kind.matches(&change.key) || change.is_status_only() || !has_list() {
        return Vec::new();
    }
    lineage::instances(&hub.cache, &change.key).iter().map(ObjectKey::of).collect()
}

/// The parent of a changed instance of `kind`.
pub(super) fn affected_parent(kind: Kind, change: &Changed) -> Option<ObjectKey> {
    let last = change.object.as_ref().or(change.previous.as_ref())?;
    if !kind.matches(&change.key) || !last.mentions(INSTANCE_OF) {
        return None;
    }
    lineage::parent_of(change.last_value()?)
}

fn of_cluster(
    hub: &Context,
    kind: Kind,
    known: &BTreeSet<ObjectKey>,
    change: &Changed,
) -> Vec<ObjectKey> {
    let state = |version: &Option<Object>| {
        let cluster = version.as_ref()?.shared::<Cluster>()?;
        let holds =
            |it| find_condition(&cluster.status.conditions, it).is_some_and(Condition::is_true);
        Some([condition::READY, condition::FROZEN].map(holds))
    };
    let suffix = Instance::name_on_hub("", &change.key.name);
    let mut keys = Vec::new();
    if !change.is_status_only() || state(&change.object) != state(&change.previous) {
        if change.previous.is_some() {
            keys = hub
                .cache
                .select(kind.group, kind.name, |_, name| name.ends_with(&suffix))
                .into_iter()
                .map(|(key, _)| key)
                .collect();
        }
        keys.extend(known.iter().cloned());
    }
    keys
}

fn of_policy(
    hub: &Context,
    kind: Kind,
    known: &BTreeSet<ObjectKey>,
    change: &Changed,
) -> Vec<ObjectKey> {
    let select = |wanted: &dyn Fn(&Object) -> bool| {
        let all = hub.cache.all(kind.group, kind.name).into_iter();
        all.filter(|(_, object)| wanted(object))
            .map(|(key, _)| key)
            .chain(known.iter().cloned())
            .collect()
    };
    let names_kind =
        || change.object.iter().chain(&change.previous).any(|it| it.mentions(kind.name));
    if change.key.kind.ends_with("OverridePolicy") {
        // Overrides also apply to the instances in an instance's inventory.
        select(&|it| it.mentions(INSTANCE_HOME) && it.mentions(".fluxcd.io_"))
    } else if change.key.kind.ends_with("PropagationPolicy") && names_kind() {
        select(&|it| !it.mentions(INSTANCE_HOME) && is_asked(hub, &it.value()))
    } else {
        Vec::new()
    }
}
