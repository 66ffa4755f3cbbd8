//! Decides on the replicas of each ReplicaSet of a Deployment. Pure.

use kogge_model::{IntOrPercent, object};
use serde_json::Value;

use crate::controllers::pods::replicas;

/// The replicas of the new set and of each old one.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Rollout {
    pub new: i64,
    pub old: Vec<i64>,
}

/// Returns one step of a rolling update. It never creates more than `replicas + maxSurge` pods, and
/// never deletes an available pod if fewer than `replicas - maxUnavailable` would remain.
pub(super) fn rolling(deployment: &Value, new: Option<&Value>, old: &[&Value]) -> Rollout {
    let desired = replicas(deployment);
    let new_size = new.map_or(0, replicas);
    let (surge, unavailable) = bounds(deployment, desired);
    // Pods that a set has not deleted yet still count.
    let existing = |it: &Value| replicas(it).max(object::count(it, "/status/replicas"));
    let total: i64 = old.iter().chain(&new).map(|it| existing(it)).sum();
    let growth = (desired + surge - total).max(0);
    let new_target = if new_size < desired { desired.min(new_size + growth) } else { desired };
    // A status may still count pods that the set is about to delete.
    let available = |it: &Value| object::count(it, "/status/availableReplicas").min(replicas(it));
    let all_available: i64 = old.iter().chain(&new).map(|it| available(it)).sum();
    let mut surplus = (all_available - (desired - unavailable)).max(0);
    let old = old
        .iter()
        .map(|old_set| {
            // Deleting unavailable pods does not reduce availability.
            let unavailable = (replicas(old_set) - available(old_set)).max(0);
            let deleted = (replicas(old_set) - unavailable).min(surplus);
            surplus -= deleted;
            replicas(old_set) - unavailable - deleted
        })
        .collect();
    Rollout { new: new_target, old }
}

/// Scales the old sets to zero. The new set grows only when no old pod remains (`old_gone`).
pub(super) fn recreate(
    deployment: &Value,
    new: Option<&Value>,
    old: &[&Value],
    old_gone: bool,
) -> Rollout {
    let desired = replicas(deployment);
    let current = new.map_or(0, replicas);
    let new = if old_gone { desired } else { current.min(desired) };
    Rollout { new, old: vec![0; old.len()] }
}

/// Returns the replicas of each set of a paused Deployment. `sets` starts with the newest one. A
/// single active set gets all replicas. Several share them in proportion to their size.
pub(super) fn paused(deployment: &Value, sets: &[&Value]) -> Vec<i64> {
    let desired = replicas(deployment);
    let sizes: Vec<i64> = sets.iter().map(|it| replicas(it)).collect();
    let active = sizes.iter().filter(|it| **it > 0).count();
    if active <= 1 {
        let only = sizes.iter().position(|it| *it > 0).unwrap_or(0);
        let resized = |(at, size): (usize, &i64)| if at == only { desired } else { *size };
        return sizes.iter().enumerate().map(resized).collect();
    }
    let (surge, _) = bounds(deployment, desired);
    let total = if desired == 0 { 0 } else { desired + surge };
    proportional(&sizes, total)
}

/// Divides `total` in proportion to the sizes. The first set with pods gets the remainder.
fn proportional(sizes: &[i64], total: i64) -> Vec<i64> {
    let all: i64 = sizes.iter().sum();
    let mut shares: Vec<i64> = sizes.iter().map(|it| it * total / all.max(1)).collect();
    let remaining = total - shares.iter().sum::<i64>();
    if let Some(first) = sizes.iter().position(|it| *it > 0) {
        shares[first] += remaining;
    }
    shares
}

/// Returns `maxSurge` and `maxUnavailable` as numbers of pods. They are never both zero, since the
/// rollout could not proceed then.
pub(super) fn bounds(deployment: &Value, desired: i64) -> (i64, i64) {
    if is_recreate(deployment) {
        return (0, desired);
    }
    let pods = |name: &str, up: bool| {
        let value = &deployment["spec"]["strategy"]["rollingUpdate"][name];
        IntOrPercent::from_value(value)
            .map_or_else(|_| IntOrPercent::Percent(25).of(desired, up), |it| it.of(desired, up))
    };
    match (pods("maxSurge", true), pods("maxUnavailable", false)) {
        (0, 0) => (0, 1),
        bounds => bounds,
    }
}

pub(super) fn is_recreate(deployment: &Value) -> bool {
    deployment.pointer("/spec/strategy/type").is_some_and(|it| it == "Recreate")
}
