//! CronJob: creates a Job at each time of a schedule.

#[cfg(test)]
mod tests;

use jiff::{SignedDuration, Timestamp, tz::TimeZone};
use kogge_api::Schedule;
use kogge_model::object::{self, condition};
use serde_json::{Value, json};

use super::{
    Effect, Plan,
    cache::Cache,
    job::finished_at,
    kind::{Key, Kind},
    pods::{controller_ref, status_patch},
};
use crate::time::seconds;

/// Annotation of a Job: the time of the schedule for which it was created.
const SCHEDULED: &str = "batch.kubernetes.io/cronjob-scheduled-timestamp";
/// The number of missed times that are counted one by one.
const MAX_MISSED: usize = 1_000;

pub(super) fn decide(cache: &Cache, key: &Key, now: Timestamp) -> Plan {
    let Some(cron) = cache.get(key).filter(|it| !object::is_deleting(it)) else {
        return Plan::default();
    };
    let jobs: Vec<&Value> =
        cache.owned(Kind::Job, cron).filter(|it| !object::is_deleting(it)).collect();
    let mut plan = Plan::from(trim_history(cron, &jobs));
    let active: Vec<&Value> = jobs.iter().copied().filter(|it| finished_at(it).is_none()).collect();
    let mut status = status(cron, &jobs, &active);
    match due(cron, now) {
        Ok(due) => {
            plan.recheck(due.next.map(|it| it.duration_since(now)));
            let missed = due.missed.filter(|_| cron["spec"]["suspend"] != true);
            if let Some(at) = missed {
                let effects = start(cron, &active, at);
                // A Job's name contains its time, so that no Job is created twice.
                let creates_job = effects.iter().any(|it| matches!(it, Effect::Create { .. }));
                if creates_job {
                    status["lastScheduleTime"] = seconds(at).into();
                }
                plan.effects.extend(effects);
            }
        }
        Err((reason, message)) => {
            plan.effects.push(Effect::RecordWarning { key: key.clone(), reason, message });
        }
    }
    plan.effects.extend(status_patch(key, cron, &status));
    plan
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Due {
    /// The last time that has passed without a Job.
    missed: Option<Timestamp>,
    next: Option<Timestamp>,
}

/// The reason and the message of an event about an invalid schedule.
type InvalidSchedule = (&'static str, String);

fn due(cron: &Value, now: Timestamp) -> Result<Due, InvalidSchedule> {
    let text = object::text(cron, "/spec/schedule");
    let schedule = Schedule::parse(text)
        .map_err(|it| ("UnparseableSchedule", format!("unparseable schedule {text:?}: {it}")))?;
    let zone = match cron["spec"]["timeZone"].as_str() {
        Some(name) => TimeZone::get(name)
            .map_err(|_| ("UnknownTimeZone", format!("invalid timeZone: {name:?}: unknown")))?,
        None => TimeZone::UTC,
    };
    let time = |path: &str| object::text(cron, path).parse::<Timestamp>().ok();
    let last = time("/status/lastScheduleTime").or_else(|| time("/metadata/creationTimestamp"));
    let mut from = last.unwrap_or(now);
    if let Some(limit) = cron["spec"]["startingDeadlineSeconds"].as_i64() {
        from = from.max(now - SignedDuration::from_secs(limit));
    }
    let mut due = Due::default();
    for _ in 0..MAX_MISSED {
        due.next = schedule.next(due.missed.unwrap_or(from), &zone);
        match due.next {
            Some(at) if at <= now => due.missed = Some(at),
            _ => return Ok(due),
        }
    }
    // After a long pause only the last day is searched. Earlier missed times are skipped.
    let day = now - SignedDuration::from_hours(24);
    due.missed = std::iter::successors(schedule.next(day, &zone), |at| schedule.next(*at, &zone))
        .take_while(|at| *at <= now)
        .last();
    due.next = schedule.next(now, &zone);
    Ok(due)
}

fn start(cron: &Value, active: &[&Value], at: Timestamp) -> Vec<Effect> {
    let mut effects = Vec::new();
    match cron["spec"]["concurrencyPolicy"].as_str() {
        Some("Forbid") if !active.is_empty() => return effects,
        Some("Replace") => {
            effects.extend(active.iter().map(|it| Effect::Delete(Key::of(Kind::Job, it))));
        }
        _ => {}
    }
    let template = &cron["spec"]["jobTemplate"];
    let mut annotations =
        template["metadata"]["annotations"].as_object().cloned().unwrap_or_default();
    annotations.insert(SCHEDULED.to_owned(), seconds(at).into());
    let object = json!({
        "apiVersion": "batch/v1", "kind": "Job",
        "metadata": {
            "name": format!("{}-{}", object::name(cron), at.as_second() / 60),
            "namespace": object::namespace(cron),
            "labels": template["metadata"]["labels"], "annotations": annotations,
            "ownerReferences": [controller_ref(cron)],
        },
        "spec": template["spec"],
    });
    effects.push(Effect::Create { kind: Kind::Job, object });
    effects
}

fn status(cron: &Value, jobs: &[&Value], active: &[&Value]) -> Value {
    let active: Vec<Value> = active
        .iter()
        .map(|job| {
            json!({"apiVersion": "batch/v1", "kind": "Job", "name": object::name(job),
                "namespace": object::namespace(job), "uid": object::uid(job),
                "resourceVersion": object::resource_version(job)})
        })
        .collect();
    let completed = jobs.iter().filter_map(|it| it["status"]["completionTime"].as_str());
    let known = cron["status"]["lastSuccessfulTime"].as_str();
    let mut status = json!({"active": active_references(cron, active)});
    if let Some(last) = completed.chain(known).max() {
        status["lastSuccessfulTime"] = last.into();
    }
    status
}

/// Returns the references to active Jobs. Keeps those of the current status if the Jobs are the
/// same, because the resource versions differ after every change of a Job.
fn active_references(cron: &Value, active: Vec<Value>) -> Value {
    let known = &cron["status"]["active"];
    let uids = |jobs: &[Value]| -> Vec<String> {
        jobs.iter().map(|it| it["uid"].as_str().unwrap_or_default().to_owned()).collect()
    };
    if known.as_array().is_some_and(|known| uids(known) == uids(&active)) {
        return known.clone();
    }
    if active.is_empty() { Value::Null } else { active.into() }
}

/// Deletes the oldest finished Jobs beyond the limits of the history.
fn trim_history(cron: &Value, jobs: &[&Value]) -> Vec<Effect> {
    let mut effects = Vec::new();
    for (kind, field, default) in
        [("Complete", "successfulJobsHistoryLimit", 3), ("Failed", "failedJobsHistoryLimit", 1)]
    {
        let has_ended =
            |job: &&&Value| condition(job, kind).is_some_and(|it| it["status"] == "True");
        let mut ended: Vec<&&Value> = jobs.iter().filter(has_ended).collect();
        ended.sort_by_key(|it| object::text(it, "/status/startTime").to_owned());
        let limit = cron["spec"][field].as_u64().unwrap_or(default);
        let surplus = ended.len().saturating_sub(usize::try_from(limit).unwrap_or(usize::MAX));
        effects.extend(ended.iter().take(surplus).map(|it| Effect::Delete(Key::of(Kind::Job, it))));
    }
    effects
}
