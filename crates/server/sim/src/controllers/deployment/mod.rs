//! Deployment: keeps a ReplicaSet for each template and rolls out the newest one.
//!
//! Reading order: [`rollout`] (the replicas of each set), `sets` (their annotations and revisions),
//! `status` (the Deployment's status), this file.

mod rollout;
mod sets;
mod status;
#[cfg(test)]
mod tests;

use jiff::Timestamp;
use kogge_model::object;
use serde_json::Value;

use super::{
    Effect, Plan,
    cache::Cache,
    claim::claim,
    kind::{Key, Kind},
    pods::{is_finished, replicas, status_patch},
};

pub(super) fn decide(cache: &Cache, key: &Key, now: Timestamp) -> Plan {
    let Some(deployment) = cache.get(key).filter(|it| !object::is_deleting(it)) else {
        return Plan::default();
    };
    let claimed = claim(cache, Kind::ReplicaSet, deployment, |_| true);
    if !claimed.effects.is_empty() {
        // The next run counts adopted and released sets.
        return claimed.effects.into();
    }
    let sets: Vec<&Value> =
        claimed.objects.into_iter().filter(|it| !object::is_deleting(it)).collect();
    // If two sets have the current template, the older one is the new set.
    let created = |it: &&Value| object::text(it, "/metadata/creationTimestamp").to_owned();
    let current = sets.iter().filter(|it| sets::has_template(it, deployment));
    let new = current.copied().min_by_key(created);
    let others = sets.iter().filter(|it| new.is_none_or(|new| object::uid(new) != object::uid(it)));
    let old: Vec<&Value> = others.copied().collect();

    let name = status::name_of(deployment, new);
    let summary = status::summary(deployment, new, &sets, &name, now);
    let mut plan = Plan { effects: Vec::new(), recheck_after: summary.recheck_after };
    if deployment["spec"]["paused"] == true {
        plan.effects = resize_paused(deployment, new, &old);
    } else {
        plan.effects = roll(cache, deployment, new, &old);
    }
    if summary.complete {
        plan.effects.extend(sets::trim(deployment, &old));
    }
    plan.effects.extend(status_patch(key, deployment, &summary.status));
    plan
}

fn roll(cache: &Cache, deployment: &Value, new: Option<&Value>, old: &[&Value]) -> Vec<Effect> {
    let revision = sets::next_revision(new, old);
    let plan = if rollout::is_recreate(deployment) {
        let has_pods = |set: &&Value| cache.owned(Kind::Pod, set).any(|it| !is_finished(it));
        let old_gone = old.iter().all(|it| replicas(it) == 0 && !has_pods(it));
        rollout::recreate(deployment, new, old, old_gone)
    } else {
        rollout::rolling(deployment, new, old)
    };
    let mut effects = Vec::new();
    match new {
        None => effects.push(Effect::Create {
            kind: Kind::ReplicaSet,
            object: sets::new_set(deployment, plan.new, revision),
        }),
        Some(set) => effects.extend(sets::update(deployment, set, plan.new, Some(revision))),
    }
    let resized = old.iter().zip(&plan.old);
    effects.extend(resized.filter_map(|(set, count)| sets::update(deployment, set, *count, None)));
    effects.extend(sets::record_revision(deployment, revision));
    effects
}

/// Applies a change of `replicas` to a paused Deployment, without a rollout.
fn resize_paused(deployment: &Value, new: Option<&Value>, old: &[&Value]) -> Vec<Effect> {
    let mut sets: Vec<&Value> = old.iter().copied().chain(new).collect();
    sets.sort_by_key(|it| std::cmp::Reverse(sets::revision(it)));
    let sizes = rollout::paused(deployment, &sets);
    sets.iter()
        .zip(sizes)
        .filter_map(|(set, count)| sets::update(deployment, set, count, None))
        .collect()
}
