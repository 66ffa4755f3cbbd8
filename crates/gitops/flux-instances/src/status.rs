//! The status of a parent. It is ready only if the instance of each cluster is. Pure.

use std::collections::BTreeMap;

use jiff::Timestamp;
use kogge_api::{Condition, ConditionStatus, Message, condition, reason, set_condition};
use kogge_flux_core::{caveats, stages};
use kogge_model::{
    object,
    text::{count, cut, list},
    well_known::REQUESTED_AT,
};
use kogge_sync::gate::Wait;
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::decide::Plan;

const BY_POLICY: &str = "ByPolicy";

/// The characters of an instance's message that its parent quotes.
const MAX_QUOTED: usize = 500;
const MOST_NAMED: usize = 5;
/// The fields that a parent has if all its instances agree on them.
const REVISIONS: [&str; 2] = ["lastAppliedRevision", "lastAttemptedRevision"];

/// By cluster: the instance, or the reason why it could not be written. Null stands for an instance
/// that a staged rollout holds back.
pub(super) type Instances = BTreeMap<String, Result<Value, String>>;

pub(super) fn of(parent: &Value, plan: &Plan, instances: &Instances, now: Timestamp) -> Value {
    let generation = object::count(parent, "/metadata/generation");
    let mut conditions = conditions(parent);
    let (holds, why, mut message) = ready(plan, instances);
    message.text.extend(plan.later.iter().map(|it| format!("; {it}")));
    let found: Vec<_> = condition::CAVEATS.iter().filter_map(|it| caveat(it, instances)).collect();
    message.text.push_str(&caveats::hint(&found));
    let mut new = vec![
        Condition::new(condition::INSTANCES, true, BY_POLICY, &plan.message),
        Condition::new(condition::READY, holds, why, &message),
    ];
    if holds != ConditionStatus::True {
        new.push(Condition::new(condition::RECONCILING, true, reason::PROGRESSING, message));
    }
    new.extend(found);
    conditions.retain(|old| new.iter().any(|it| it.kind == old.kind));
    for it in new {
        set_condition(&mut conditions, it.observed(generation), now);
    }
    let mut status = json!({"observedGeneration": generation, "conditions": conditions});
    if let Some(request) = object::annotation(parent, REQUESTED_AT) {
        status["lastHandledReconcileAt"] = request.into();
    }
    for field in REVISIONS {
        let mut all = instances.values().map(|it| it.as_ref().ok()?["status"][field].as_str());
        if let Some(first) = all.next().flatten().filter(|first| all.all(|it| it == Some(*first))) {
            status[field] = first.into();
        }
    }
    status
}

/// The condition of the first instance in which it is false.
fn caveat(kind: &str, instances: &Instances) -> Option<Condition> {
    let mut all = instances.iter().filter_map(|(cluster, instance)| {
        let found = object::condition(instance.as_ref().ok()?, kind)?;
        (found["status"] == "False").then_some((cluster, found))
    });
    let (cluster, first) = all.next()?;
    let clusters = list([cluster].into_iter().chain(all.map(|(other, _)| other)), MOST_NAMED);
    let others = if clusters == *cluster { String::new() } else { format!("{clusters}; on ") };
    let message = format!("{others}{cluster}: {}", object::text(first, "/message"));
    Some(Condition::new(kind, false, object::text(first, "/reason"), message))
}

pub(super) fn conditions(object: &Value) -> Vec<Condition> {
    Vec::deserialize(&object["status"]["conditions"]).unwrap_or_default()
}

fn ready<'a>(plan: &Plan, instances: &'a Instances) -> (ConditionStatus, &'a str, Message) {
    let state = |cluster: &String, instance| {
        let own = fault(instance);
        let behind = plan.behind.get(cluster);
        let has_failed = own.as_ref().is_some_and(|(has_failed, _)| *has_failed);
        let start = if plan.without_instance.contains(cluster) { "no instance yet; " } else { "" };
        behind.filter(|_| !has_failed).map(|wait| (false, wait.message().after(start))).or(own)
    };
    let mut unready: Vec<_> = instances
        .iter()
        .filter_map(|(cluster, instance)| Some((cluster, state(cluster, instance)?)))
        .collect();
    unready.sort_by_key(|(cluster, (has_failed, _))| (!has_failed, instances[*cluster].is_ok()));
    let sum =
        format!("{} of {}", instances.len() - unready.len(), count(instances.len(), "cluster"));
    let failed =
        |why, message: Message| (ConditionStatus::False, why, message.after(&format!("{sum}; ")));
    if let Some(message) = &plan.refusal {
        return failed(reason::NOT_ACTED_ON, message.into());
    }
    if let Some(message) = &plan.held {
        let failure = unready.first().filter(|(_, (has_failed, _))| *has_failed);
        let start = failure
            .map(|(cluster, (_, why))| format!("{cluster}: {}; ", cut(why, MAX_QUOTED, "...")));
        return failed(condition::PRUNE_HELD, message.clone().after(&start.unwrap_or_default()));
    }
    let Some(((cluster, (has_failed, message)), others)) = unready.split_first() else {
        if instances.is_empty() && !plan.is_idle {
            return failed(reason::NO_POLICY, (&plan.message).into());
        }
        return (ConditionStatus::True, reason::RECONCILIATION_SUCCEEDED, sum.into());
    };
    let mut message =
        message.clone().reworded(|text| format!("{cluster}: {}", cut(text, MAX_QUOTED, "...")));
    if !others.is_empty() {
        let names = list(others.iter().map(|(name, _)| name), MOST_NAMED);
        message.text.push_str(&format!("; also not ready: {names}"));
    }
    if instances[*cluster].is_err() {
        failed(reason::INSTANCE_NOT_WRITTEN, message)
    } else if *has_failed {
        failed(reason::INSTANCE_FAILED, message)
    } else {
        let own = instances[*cluster].as_ref().ok().and_then(reason_at_gate);
        let why = plan.behind.get(*cluster).map(Wait::reason).or(own);
        (
            ConditionStatus::Unknown,
            why.unwrap_or(reason::PROGRESSING),
            message.after(&format!("{sum}; ")),
        )
    }
}

fn reason_at_gate(instance: &Value) -> Option<&str> {
    let why = object::text(object::condition(instance, condition::READY)?, "/reason");
    reason::is_at_gate(why).then_some(why)
}

/// Returns whether an instance that is not ready has failed, and its message.
fn fault(instance: &Result<Value, String>) -> Option<(bool, Message)> {
    instance.as_ref().map_or_else(|why| Some((true, why.into())), fault_of_stored)
}

pub(super) fn counts_as_ready(instance: &Value) -> bool {
    fault_of_stored(instance).is_none()
}

fn fault_of_stored(instance: &Value) -> Option<(bool, Message)> {
    let status = &instance["status"];
    let is_current = instance["metadata"]["generation"] == status["observedGeneration"]
        && object::annotation(instance, REQUESTED_AT)
            .is_none_or(|it| status["lastHandledReconcileAt"] == it);
    let waits = |why: &str| Some((false, why.into()));
    let quoted =
        |ready: &Value| Condition::deserialize(ready).map(|it| it.to_message()).unwrap_or_default();
    match object::condition(instance, condition::READY) {
        Some(ready) if object::is_deleting(instance) && reason_at_gate(instance).is_some() => {
            Some((false, quoted(ready)))
        }
        _ if object::is_deleting(instance) => waits("its instance is being deleted"),
        _ if instance["spec"]["suspend"] == true => waits("its instance is suspended"),
        Some(ready) if is_current && ready["status"] == "True" && stages::is_handled(instance) => {
            None
        }
        Some(ready) if ready["status"] != "True" => {
            let why = object::text(ready, "/reason");
            let is_wait = reason::is_wait(why) || why == reason::SOURCE_NOT_READY;
            let has_failed = is_current && ready["status"] == "False" && !is_wait;
            Some((has_failed, quoted(ready)))
        }
        _ => waits("its instance has not reported yet"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn instance(status: &str, why: &str, observed: i64) -> Value {
        let ready = json!({"type": "Ready", "status": status, "reason": why, "message": why});
        json!({"metadata": {"generation": 2}, "status": {"observedGeneration": observed,
            "conditions": [ready], "lastAppliedRevision": format!("v{observed}")}})
    }

    #[track_caller]
    fn check(other: Result<Value, String>, want: &str) {
        let instances = [("a".into(), Ok(instance("True", "", 2))), ("b".into(), other)].into();
        let status =
            json!({"status": of(&json!({}), &Plan::default(), &instances, Timestamp::UNIX_EPOCH)});
        let ready = object::condition(&status, condition::READY).unwrap();
        let [holds, message] = ["/status", "/message"].map(|it| object::text(ready, it));
        let revision = object::text(&status, "/status/lastAppliedRevision");
        assert_eq!(format!("{holds} [{revision}] {message}"), want);
    }

    #[test]
    fn a_parent_is_never_greener_than_its_worst_instance() {
        check(Ok(instance("True", "", 2)), "True [v2] 2 of 2 clusters");
        check(
            Ok(instance("True", "", 1)),
            "Unknown [] 1 of 2 clusters; b: its instance has not reported yet",
        );
        check(
            Ok(instance("False", "InstallFailed", 2)),
            "False [v2] 1 of 2 clusters; b: InstallFailed",
        );
        check(
            Ok(instance("False", reason::DEPENDENCY_NOT_READY, 2)),
            "Unknown [v2] 1 of 2 clusters; b: DependencyNotReady",
        );
        check(Err("no label".into()), "False [] 1 of 2 clusters; b: no label");
    }
}
