//! StatefulSet: creates numbered pods with their claims, one after the other.
//!
//! Reading order: `pod` (builds pods and claims), `step` (decides on the next pods), this file.

mod pod;
mod step;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use jiff::Timestamp;
use kogge_model::object::{self, is_ready};
use serde_json::{Value, json};

use self::step::{Change, Observed, ObservedPod};
use super::{
    Effect, Plan,
    cache::Cache,
    claim::claim,
    kind::{Key, Kind},
    pods::{count, is_active, is_available, is_finished, next_available, replicas, status_patch},
    revision::{self, Revisions},
};

pub(super) fn decide(cache: &Cache, key: &Key, now: Timestamp) -> Plan {
    let Some(set) = cache.get(key) else { return Plan::default() };
    let can_adopt = |it: &Value| pod::ordinal_of(set, object::name(it)).is_some() && is_active(it);
    let claimed = claim(cache, Kind::Pod, set, can_adopt);
    if !claimed.effects.is_empty() {
        return claimed.effects.into();
    }
    if object::is_deleting(set) {
        return Plan::default();
    }
    let adoptions = claim(cache, Kind::ControllerRevision, set, |_| true).effects;
    if !adoptions.is_empty() {
        return adoptions.into();
    }
    let revisions = revision::of(cache, set);
    let pods = claimed.objects;
    let current = current_revision(set, &revisions);
    let mut plan = Plan::from(revisions.effects.clone());
    plan.recheck(next_available(pods.iter().copied(), set, now));
    let observed = observe(set, &pods, &revisions.name, now);
    for change in step::decide(&observed) {
        match change {
            Change::Create { ordinal, old } => {
                let revision = if old { &current } else { &revisions.name };
                plan.effects.extend(pod::missing_claims(cache, set, ordinal));
                let template = revisions.template(revision);
                let (template, revision) = match &template {
                    Some(it) => (it, revision),
                    None => (&set["spec"]["template"], &revisions.name),
                };
                let object = pod::pod(set, template, ordinal, revision);
                plan.effects.push(Effect::Create { kind: Kind::Pod, object });
            }
            Change::Delete(name) => {
                plan.effects.extend(pod::surplus_claims(cache, set, &name));
                plan.effects.push(Effect::Delete(Key::new(Kind::Pod, &key.namespace, &name)));
            }
        }
    }
    for ending in pods.iter().filter(|it| object::is_deleting(it)) {
        plan.effects.extend(pod::surplus_claims(cache, set, object::name(ending)));
    }
    let mut live: BTreeSet<String> = pods
        .iter()
        .filter_map(|it| object::label(it, revision::LABEL).map(str::to_owned))
        .collect();
    live.insert(current.clone());
    plan.effects.extend(revisions.trim(set, &live));
    let status = status(set, &pods, &revisions.name, &current, now);
    plan.effects.extend(status_patch(key, set, &status));
    plan
}

/// Returns the revision that the last rollout completed, or the newest one if there is none.
fn current_revision(set: &Value, revisions: &Revisions<'_>) -> String {
    let known = object::text(set, "/status/currentRevision");
    let known = Some(known).filter(|it| revisions.template(it).is_some());
    known.unwrap_or(&revisions.name).to_owned()
}

fn observe<'a>(set: &Value, pods: &[&'a Value], newest: &str, now: Timestamp) -> Observed<'a> {
    let strategy = &set["spec"]["updateStrategy"];
    let start = object::count(set, "/spec/ordinals/start");
    let pods = pods.iter().filter_map(|owned| {
        let name = object::name(owned);
        let pod = ObservedPod {
            name,
            updated: object::label(owned, revision::LABEL) == Some(newest),
            healthy: is_active(owned) && is_ready(owned),
            available: is_active(owned) && is_available(owned, set, now),
            terminating: object::is_deleting(owned),
            finished: is_finished(owned),
        };
        Some((pod::ordinal_of(set, name)?, pod))
    });
    Observed {
        desired: (start..start + replicas(set)).collect(),
        pods: pods.collect(),
        ordered: set["spec"]["podManagementPolicy"] != "Parallel",
        partition: start + object::count(strategy, "/rollingUpdate/partition"),
        rolling: strategy["type"] != "OnDelete",
    }
}

fn status(set: &Value, pods: &[&Value], newest: &str, current: &str, now: Timestamp) -> Value {
    let desired = replicas(set);
    let all = || pods.iter().copied().filter(|it| !is_finished(it));
    let active = || pods.iter().copied().filter(|it| is_active(it));
    let count_of = |revision: &str| {
        count(active().filter(|it| object::label(it, revision::LABEL) == Some(revision)))
    };
    let ready = count(active().filter(|it| is_ready(it)));
    let updated = count_of(newest);
    let rolling = set["spec"]["updateStrategy"]["type"] != "OnDelete";
    let is_complete = rolling && updated == desired && ready == desired && count(all()) == desired;
    let current = if is_complete { newest } else { current };
    json!({
        "replicas": count(all()), "readyReplicas": ready,
        "availableReplicas": count(active().filter(|it| is_available(it, set, now))),
        "currentReplicas": count_of(current), "updatedReplicas": updated,
        "updateRevision": newest, "currentRevision": current,
        "observedGeneration": set["metadata"]["generation"],
    })
}
