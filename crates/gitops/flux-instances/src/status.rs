//! The status of a parent. It is ready only if the instance of each cluster is. Pure.

use std::collections::BTreeMap;

use jiff::Timestamp;
use kogge_api::{Condition, ConditionStatus, Message, condition, reason, set_condition};
use kogge_flux_core::{caveats, stages};
use kogge_model::{
    text::{count, list, shorten},
    well_known::REQUESTED_AT,
};
use kogge_owners::owner::{Owner, OwnerStatus};
use kogge_sync::gate::Wait;
use serde_json::{Value, json};

use super::decide::Plan;

pub(super) const BY_POLICY: &str = "ByPolicy";

/// The bytes of an instance's message that its parent quotes.
const MAX_QUOTED: usize = 500;
const MOST_NAMED: usize = 5;
const UNREPORTED: &str = "its instance has not reported yet";

/// By cluster: the instance, or the reason why it could not be written. `None` stands for an instance
/// that a staged rollout holds back.
pub(super) type Instances = BTreeMap<String, Result<Option<Owner>, String>>;

pub(super) fn of(parent: &Owner, plan: &Plan, instances: &Instances, now: Timestamp) -> Value {
    let generation = parent.metadata.generation;
    let mut conditions = parent.status.conditions.clone();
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
    if let Some(request) = parent.status.open_request.as_ref().filter(|_| parent.is_deleting()) {
        status["openRequest"] = json!(request);
    }
    if let Some(request) = parent.annotation(REQUESTED_AT) {
        status["lastHandledReconcileAt"] = request.into();
    }
    if let Some(revision) = common(instances, |status| &status.last_applied_revision) {
        status["lastAppliedRevision"] = revision.into();
    }
    if let Some(revision) = common(instances, |status| &status.last_attempted_revision) {
        status["lastAttemptedRevision"] = revision.into();
    }
    if let Some(approval) = sync_approval(instances) {
        status["sync"] = json!({"approval": approval});
    }
    status
}

/// The approvals of the instances that wait for a sync, or else of all that can make one.
fn sync_approval(instances: &Instances) -> Option<String> {
    let waits = |instance: &Owner| instance.ready_reason() == reason::WAITING_FOR_SYNC;
    let all = || instances.values().filter_map(stored);
    let any_waits = all().any(waits);
    let syncs = all().filter(|it| waits(it) || !any_waits).filter_map(|it| it.status.sync.as_ref());
    let values: Vec<&str> = syncs.map(|it| &*it.approval).filter(|it| !it.is_empty()).collect();
    (!values.is_empty()).then(|| values.join(","))
}

/// The value of a field on which all instances agree.
fn common(instances: &Instances, field: fn(&OwnerStatus) -> &str) -> Option<&str> {
    let mut all = instances.values().map(|instance| Some(field(&stored(instance)?.status)));
    let first = all.next()??;
    (!first.is_empty() && all.all(|other| other == Some(first))).then_some(first)
}

fn stored(instance: &Result<Option<Owner>, String>) -> Option<&Owner> {
    instance.as_ref().ok()?.as_ref()
}

/// The condition of the first instance in which it is false.
fn caveat(kind: &str, instances: &Instances) -> Option<Condition> {
    let mut all = instances.iter().filter_map(|(cluster, instance)| {
        let found = stored(instance)?.condition(kind)?;
        (found.status == ConditionStatus::False).then_some((cluster, found))
    });
    let (cluster, first) = all.next()?;
    let clusters = list([cluster].into_iter().chain(all.map(|(other, _)| other)), MOST_NAMED);
    let others = if clusters == *cluster { String::new() } else { format!("{clusters}; on ") };
    let message = format!("{others}{cluster}: {}", first.message);
    Some(Condition::new(kind, false, &first.reason, message))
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
    // The message quotes one cluster, and may end with its command. So the others come first.
    let start = if unready.len() > 1 {
        let names = list(unready.iter().map(|(name, _)| name), MOST_NAMED);
        format!("up to date on {sum}, not on {names}; ")
    } else {
        format!("up to date on {sum}; ")
    };
    let failed = |why, message: Message| (ConditionStatus::False, why, message.after(&start));
    if let Some(message) = &plan.refusal {
        return failed(reason::NOT_ACTED_ON, message.into());
    }
    if let Some(message) = &plan.held {
        let failure = unready.first().filter(|(_, (has_failed, _))| *has_failed);
        let start =
            failure.map(|(cluster, (_, why))| format!("{cluster}: {}; ", shorten(why, MAX_QUOTED)));
        return failed(condition::PRUNE_HELD, message.clone().after(&start.unwrap_or_default()));
    }
    let Some((cluster, (has_failed, message))) = unready.first() else {
        if instances.is_empty() && !plan.is_idle {
            return failed(reason::NO_POLICY, (&plan.message).into());
        }
        return (ConditionStatus::True, reason::RECONCILIATION_SUCCEEDED, sum.into());
    };
    let message =
        message.clone().reworded(|text| format!("{cluster}: {}", shorten(text, MAX_QUOTED)));
    if instances[*cluster].is_err() {
        failed(reason::INSTANCE_NOT_WRITTEN, message)
    } else if *has_failed {
        failed(reason::INSTANCE_FAILED, message)
    } else {
        let own = stored(&instances[*cluster]).and_then(reason_at_gate);
        let why = plan.behind.get(*cluster).map(Wait::reason).or(own);
        (ConditionStatus::Unknown, why.unwrap_or(reason::PROGRESSING), message.after(&start))
    }
}

fn reason_at_gate(instance: &Owner) -> Option<&str> {
    Some(instance.ready_reason()).filter(|why| reason::is_at_gate(why))
}

/// Returns whether an instance that is not ready has failed, and its message.
fn fault(instance: &Result<Option<Owner>, String>) -> Option<(bool, Message)> {
    match instance {
        Ok(Some(instance)) => fault_of_stored(instance),
        Ok(None) => Some((false, UNREPORTED.into())),
        Err(why) => Some((true, why.into())),
    }
}

pub(super) fn counts_as_ready(instance: &Owner) -> bool {
    fault_of_stored(instance).is_none()
}

fn fault_of_stored(instance: &Owner) -> Option<(bool, Message)> {
    let is_current = instance.metadata.generation == instance.status.observed_generation
        && instance.new_run_request().is_none();
    let waits = |why: &str| Some((false, why.into()));
    match instance.condition(condition::READY) {
        Some(ready) if instance.is_deleting() && reason_at_gate(instance).is_some() => {
            Some((false, ready.to_message()))
        }
        _ if instance.is_deleting() => waits("its instance is being deleted"),
        _ if instance.spec.suspend => waits("its instance is suspended"),
        Some(ready) if is_current && ready.is_true() && stages::is_handled(&instance.stored) => {
            None
        }
        Some(ready) if !ready.is_true() => {
            let is_wait =
                reason::is_wait(&ready.reason) || ready.reason == reason::SOURCE_NOT_READY;
            let has_failed = is_current && ready.status == ConditionStatus::False && !is_wait;
            Some((has_failed, ready.to_message()))
        }
        _ => waits(UNREPORTED),
    }
}

#[cfg(test)]
mod tests {
    use kogge_model::object;

    use super::*;

    fn instance(status: &str, why: &str, observed: i64) -> Value {
        let ready = json!({"type": "Ready", "status": status, "reason": why, "message": why});
        json!({"metadata": {"generation": 2}, "status": {"observedGeneration": observed,
            "conditions": [ready], "lastAppliedRevision": format!("v{observed}")}})
    }

    #[track_caller]
    fn check(other: Result<Value, String>, want: &str) {
        let typed = |instance| Some(Owner::of(instance));
        let instances =
            [("a".into(), Ok(typed(instance("True", "", 2)))), ("b".into(), other.map(typed))]
                .into();
        let parent = Owner::of(json!({}));
        let status =
            json!({"status": of(&parent, &Plan::default(), &instances, Timestamp::UNIX_EPOCH)});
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
            "Unknown [] up to date on 1 of 2 clusters; b: its instance has not reported yet",
        );
        check(
            Ok(instance("False", "InstallFailed", 2)),
            "False [v2] up to date on 1 of 2 clusters; b: InstallFailed",
        );
        check(
            Ok(instance("False", reason::DEPENDENCY_NOT_READY, 2)),
            "Unknown [v2] up to date on 1 of 2 clusters; b: DependencyNotReady",
        );
        check(Err("no label".into()), "False [] up to date on 1 of 2 clusters; b: no label");
    }
}
