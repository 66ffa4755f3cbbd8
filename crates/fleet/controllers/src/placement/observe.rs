//! Reads the input of a decision from the hub's cache and the agents' reports.

use std::{collections::BTreeMap, sync::Arc};

use kogge_api::{
    nodes::FreeCapacity,
    work::{Component, ResourceBinding},
};
use kogge_model::{ObjectKey, Resources, object};
use kogge_placement::{Cluster, changes, spill::Pods, trust::Exclusion};
use kogge_state::{
    context::Shared, interpreters, policies::Policies, reports::Reports, templates::recorded_policy,
};
use kogge_sync::health::State;
use kogge_view::SMALL_FLEET;
use serde_json::Value;

use super::{binding, closed, follow, lazy, place, size, unproven};
use crate::{
    autoscaled,
    placement::{
        observed::{Moving, Observed, Replicas},
        requirements::{Custom, Size},
    },
};

/// Reads the input of a decision about a template.
pub fn observe(hub: &Shared, policies: &Policies, reports: &Reports, key: &ObjectKey) -> Observed {
    observe_with(hub, policies, reports, key, hub.cache.value(key))
}

/// Like [`observe`], but in a large fleet only with the clusters that can affect the decision.
pub fn observe_selected(
    hub: &Shared,
    policies: &Policies,
    reports: &Reports,
    key: &ObjectKey,
) -> Observed {
    read(hub, policies, reports, key, hub.cache.value(key), true)
}

/// Like [`observe`], with `template` in place of the stored one.
pub fn observe_with(
    hub: &Shared,
    policies: &Policies,
    reports: &Reports,
    key: &ObjectKey,
    template: Option<Value>,
) -> Observed {
    read(hub, policies, reports, key, template, false)
}

fn read(
    hub: &Shared,
    policies: &Policies,
    reports: &Reports,
    key: &ObjectKey,
    template: Option<Value>,
    narrows: bool,
) -> Observed {
    let binding = binding::read(&hub.cache, key);
    let (policy, passed_over) = match &template {
        Some(it) => {
            policies.follow(it, binding.as_ref().and_then(|binding| recorded_policy(binding, it)))
        }
        None => (None, None),
    };
    let quota = policies.quotas().capacity(&hub.cache, key);
    let sole_policy = place::sole_policy(policy.as_ref(), binding.as_ref(), quota.is_some());
    let mut clusters = policies.all_clusters();
    let fleet = clusters.len();
    if let Some(policy) = sole_policy.filter(|_| narrows && fleet > SMALL_FLEET)
        && let Some(used) = used_clusters(binding.as_ref())
    {
        clusters = policies.selections.narrow(clusters, policy, used);
    }
    let is_by_cluster_policy = policy.as_ref().is_some_and(|it| it.namespace.is_none());
    let is_reserving =
        |it: &Cluster| matches!(it.exclusion(Some(&key.namespace)), Some(Exclusion::Reserved(_)));
    if is_by_cluster_policy && clusters.iter().any(is_reserving) {
        let open = |it: &Cluster| Cluster { trust: it.trust.without_reservations(), ..it.clone() };
        clusters = Arc::new(clusters.iter().map(open).collect());
    }
    if let Some(template) = &template {
        clusters = hub.tenants.limits_of(template).mark(clusters);
    }
    let needs_capacity = sole_policy.is_none_or(|it| changes::needs_capacity(&it.spec.placement));
    let is_divided = sole_policy.is_none_or(|it| it.spec.placement.is_divided());
    let mut seen = Observed {
        template,
        policy,
        quota,
        passed_over,
        is_narrowed: clusters.len() < fleet,
        clusters,
        available_replicas: BTreeMap::new(),
        replicas: Replicas { now: (hub.now)(), ..Replicas::default() },
        binding,
        peers: policies.peers.of(&key.namespace),
        closed: BTreeMap::new(),
        moving: Moving::default(),
    };
    seen.closed = closed::observe(hub, &seen);
    if let Some(template) =
        seen.template.as_ref().filter(|_| seen.policy.is_some() || seen.binding.is_some())
    {
        seen.replicas.custom = custom(hub, template, seen.binding.as_ref());
        seen.replicas.is_older_than_policy = is_older_than_policy(hub, &seen, template);
        if needs_capacity {
            count_capacity(reports, &mut seen);
        }
    }
    follow::observe(hub, policies, &mut seen);
    seen.moving.unproven = unproven::observe(hub, key, &seen);
    if is_divided {
        count_pods(reports, key, &mut seen);
        let binding = seen.binding.as_ref();
        seen.replicas.autoscaled = binding.and_then(|it| autoscaled::running(hub, reports, it));
    }
    seen
}

fn custom(hub: &Shared, template: &Value, binding: Option<&ResourceBinding>) -> Custom {
    let scripts = interpreters::scripts(hub, template);
    let scale = interpreters::scale(hub, template);
    // Only its author can end the wait of a running object, and not a new default of its definition.
    let waits =
        binding.is_some_and(|it| binding::annotation(it, binding::AWAITS_REPLICAS).is_some());
    let written = waits.then(|| hub.written.of(template));
    Custom {
        scripted: scripts.and_then(|it| Size::by_scripts(&it, template)),
        has_scale: scale.is_some(),
        scale: scale.and_then(|it| {
            interpreters::number_at(written.as_ref().unwrap_or(template), &it.spec_replicas)
        }),
        most: None,
    }
}

fn is_older_than_policy(hub: &Shared, seen: &Observed, template: &Value) -> bool {
    let policy = seen.policy.as_ref().filter(|it| seen.binding.is_none() && place::is_lazy(it));
    let key = policy.map(|it| kogge_api::policy::key(it.namespace.as_deref(), &it.name));
    key.and_then(|it| hub.cache.value(&it)).is_some_and(|it| lazy::is_older(template, &it))
}

/// The clusters that a binding names. `None` while a move or a handover may refer to others.
fn used_clusters(binding: Option<&ResourceBinding>) -> Option<impl Iterator<Item = &str>> {
    let is_plain = binding.is_none_or(|it| it.spec.capacity_move.is_none())
        && super::handover::earlier_clusters(binding).is_none();
    let names = binding.into_iter().flat_map(|ResourceBinding { spec, .. }| {
        let tasks = spec.graceful_eviction_tasks.iter().map(|it| it.from_cluster.as_str());
        spec.clusters.iter().chain(&spec.surplus).map(|it| it.name.as_str()).chain(tasks)
    });
    is_plain.then_some(names)
}

/// Sets the number of further replicas that fit on each cluster.
pub(super) fn count_capacity(reports: &Reports, seen: &mut Observed) {
    let one = size::requests(seen);
    let now = seen.replicas.now;
    seen.replicas.claims = reports.claims_made();
    if let Some(template) = &seen.template {
        let demand = || size::demand(seen, template);
        seen.replicas.admitted =
            reports.admitted_by_quotas(object::namespace(template), demand, now);
    }
    count_capacity_in(seen, &one, |it| reports.free_capacity(it, now));
}

/// Like [`count_capacity`], for replicas with the requests `one`, and with any free capacity.
pub fn count_capacity_in(
    seen: &mut Observed,
    one: &Resources,
    free: impl Fn(&str) -> Option<Arc<Vec<FreeCapacity>>>,
) {
    for Cluster { name, .. } in seen.clusters.iter() {
        let Some(free) = free(name) else { continue };
        let [all, paid] = match seen.replicas.custom.components() {
            [] => [FreeCapacity::count(free.iter(), one), FreeCapacity::count_paid(&free, one)],
            components => [count_sets(&free, components); 2],
        };
        let admitted = seen.replicas.admitted.get(name).map_or(u32::MAX, |(count, _)| *count);
        seen.available_replicas.insert(name.clone(), all.min(admitted));
        seen.replicas.paid.insert(name.clone(), paid.min(admitted));
    }
}

/// Returns 0 unless all components fit together. A larger number only ranks the clusters.
fn count_sets(free: &[FreeCapacity], components: &[Component]) -> u32 {
    let mut pods: Vec<_> = components.iter().map(|it| (it.requests(), it.replicas)).collect();
    pods.sort();
    let mut left = free.to_vec();
    let mut sets = u32::MAX;
    for (one, replicas) in pods.iter().rev().filter(|(_, replicas)| *replicas > 0) {
        sets = sets.min(FreeCapacity::count(&left, one) / replicas);
        FreeCapacity::occupy(&mut left, one, *replicas);
    }
    sets
}

/// Sets the waiting replicas of each cluster of the binding, and the ready ones if a move needs them.
fn count_pods(reports: &Reports, key: &ObjectKey, seen: &mut Observed) {
    let Some(ResourceBinding { spec, status, .. }) = &seen.binding else { return };
    // A cluster that is unreachable, or that a staged rollout holds back, runs an older version.
    let is_newest = |name: &str| {
        let mut items = status.aggregated_status.iter();
        items.any(|it| it.cluster_name == name && it.applied && it.state == State::Current.as_str())
    };
    let has_rules = seen.policy.as_ref().is_some_and(|it| it.spec.placement.capacity.is_some());
    let names = spec.clusters.iter().filter(|it| it.replicas.is_some()).map(|it| &it.name);
    let all: Vec<_> = names.map(|name| (name, reports.waiting_pods(key, name))).collect();
    if !has_rules
        && spec.capacity_move.is_none()
        && all.iter().all(|(_, waiting)| waiting.is_none())
    {
        return;
    }
    let mut is_rolling = false;
    let mut is_complete = false;
    for (name, waiting) in all {
        let report = reports.object_on(key, name);
        seen.replicas.is_unreported |= report.is_none() && waiting.is_some();
        let report = report.unwrap_or_default();
        seen.replicas.is_scaled |= report.scaled;
        let status = report.status.unwrap_or_default();
        let [pods, updated, ready] = ["/replicas", "/updatedReplicas", "/availableReplicas"]
            .map(|it| object::count(&status, it));
        is_complete |= ready > 0 && pods == updated && is_newest(name);
        is_rolling |= waiting.as_ref().is_some_and(|it| it.rolling);
        let mut pods = Pods { ready: u32::try_from(ready).unwrap_or(0), ..Pods::default() };
        if let Some(it) = waiting {
            pods.waiting = it.waiting;
            pods.placed = it.pods.saturating_sub(it.waiting);
            pods.cause = it.cause;
        }
        seen.replicas.pods.insert(name.clone(), pods);
    }
    seen.replicas.is_unproven = is_rolling && !is_complete;
}
