use jiff::{SignedDuration, Timestamp};
use kogge_model::object;
use serde_json::{Value, json};

use super::decide;
use crate::controllers::{
    Effect, Plan,
    cache::Cache,
    kind::{Key, Kind},
};

fn at(time: &str) -> Timestamp {
    format!("2026-11-27T{time}Z").parse().unwrap()
}

fn key() -> Key {
    Key::new(Kind::CronJob, "shop", "c")
}

/// Returns a cache with a CronJob that runs every ten minutes and was created at noon. `more` adds
/// fields to its spec.
fn cache(more: &Value, jobs: &[Value]) -> Cache {
    let mut cron = json!({"apiVersion": "batch/v1", "kind": "CronJob",
        "metadata": {"name": "c", "namespace": "shop", "uid": "c",
            "creationTimestamp": "2026-11-27T12:00:00Z"},
        "spec": {"schedule": "*/10 * * * *", "jobTemplate": {
            "metadata": {"labels": {"app": "c"}}, "spec": {"completions": 1}}}});
    for (field, value) in more.as_object().unwrap() {
        cron["spec"][field] = value.clone();
    }
    let mut cache = Cache::default();
    cache.upsert(Kind::CronJob, cron);
    for job in jobs {
        cache.upsert(Kind::Job, job.clone());
    }
    cache
}

fn job(name: &str, ended: Option<&str>) -> Value {
    let mut it = json!({"metadata": {"name": name, "namespace": "shop", "uid": name,
            "ownerReferences": [{"kind": "CronJob", "name": "c", "uid": "c", "controller": true}]},
        "status": {"startTime": format!("2026-11-27T11:0{}:00Z", &name[name.len() - 1..])}});
    if let Some(kind) = ended {
        it["status"]["conditions"] = json!([{"type": kind, "status": "True",
            "lastTransitionTime": "2026-11-27T11:30:00Z"}]);
    }
    it
}

fn created(plan: &Plan) -> Vec<&str> {
    let created = plan.effects.iter().filter_map(|it| match it {
        Effect::Create { object, .. } => Some(object::name(object)),
        _ => None,
    });
    created.collect()
}

fn deleted(plan: &Plan) -> Vec<&str> {
    let deleted = plan.effects.iter().filter_map(|it| match it {
        Effect::Delete(key) => Some(key.name.as_str()),
        _ => None,
    });
    deleted.collect()
}

fn name(time: &str) -> String {
    format!("c-{}", at(time).as_second() / 60)
}

#[test]
fn a_job_is_created_at_its_time() {
    let cache = cache(&json!({}), &[]);
    let early = decide(&cache, &key(), at("12:09:30"));
    assert_eq!(created(&early), [""; 0]);
    assert_eq!(early.recheck_after, Some(SignedDuration::from_secs(30)));
    let due = decide(&cache, &key(), at("12:10:00"));
    assert_eq!(created(&due), [name("12:10:00")]);
    let Some(Effect::Create { object, .. }) = due.effects.first() else { panic!("{due:?}") };
    assert_eq!(object::label(object, "app"), Some("c"));
    let status = due.effects.last().unwrap();
    let Effect::Patch { patch, .. } = status else { panic!("{status:?}") };
    assert_eq!(patch["status"]["lastScheduleTime"], "2026-11-27T12:10:00Z");
}

#[test]
fn only_the_last_missed_time_counts_within_the_deadline() {
    let late = decide(&cache(&json!({}), &[]), &key(), at("12:35:00"));
    assert_eq!(created(&late), [name("12:30:00")]);
    let strict = cache(&json!({"startingDeadlineSeconds": 60}), &[]);
    assert_eq!(created(&decide(&strict, &key(), at("12:35:00"))), [""; 0]);
    let after_years =
        decide(&cache(&json!({}), &[]), &key(), at("12:00:00") + SignedDuration::from_hours(9999));
    assert_eq!(created(&after_years).len(), 1);
}

#[test]
fn a_suspended_cron_job_creates_no_jobs() {
    let plan = decide(&cache(&json!({"suspend": true}), &[]), &key(), at("12:10:00"));
    assert_eq!(created(&plan), [""; 0]);
}

#[test]
fn the_concurrency_policy_decides_about_a_running_job() {
    let running = [job("c-1", None)];
    let plan = |policy: &str| {
        decide(&cache(&json!({"concurrencyPolicy": policy}), &running), &key(), at("12:10:00"))
    };
    assert_eq!(created(&plan("Allow")).len(), 1);
    assert_eq!(created(&plan("Forbid")).len(), 0);
    assert_eq!((created(&plan("Replace")).len(), deleted(&plan("Replace"))), (1, vec!["c-1"]));
}

#[test]
fn finished_jobs_beyond_the_limits_are_deleted() {
    let jobs: Vec<Value> = ["c-1", "c-2", "c-3"]
        .into_iter()
        .map(|it| job(it, Some("Complete")))
        .chain(["c-4", "c-5"].map(|it| job(it, Some("Failed"))))
        .collect();
    let limits = json!({"successfulJobsHistoryLimit": 1, "failedJobsHistoryLimit": 0});
    let plan = decide(&cache(&limits, &jobs), &key(), at("12:01:00"));
    assert_eq!(deleted(&plan), ["c-1", "c-2", "c-4", "c-5"]);
}

#[test]
fn schedules_follow_their_time_zone() {
    let zoned = cache(&json!({"schedule": "0 14 * * *", "timeZone": "Europe/Berlin"}), &[]);
    assert_eq!(created(&decide(&zoned, &key(), at("13:00:00"))), [name("13:00:00")]);
}

#[test]
fn an_invalid_schedule_records_a_warning() {
    let faults = [
        (json!({"timeZone": "Mars/Base"}), "UnknownTimeZone"),
        (json!({"schedule": "* * *"}), "UnparseableSchedule"),
    ];
    for (spec, want) in faults {
        let plan = decide(&cache(&spec, &[]), &key(), at("13:00:00"));
        let [Effect::RecordWarning { reason, .. }] = &plan.effects[..] else { panic!("{plan:?}") };
        assert_eq!((*reason, plan.recheck_after), (want, None));
    }
}
