use jiff::{SignedDuration, Timestamp};
use kogge_api::scaling::{API_VERSION, CronFederatedHpa, HPA_KIND};
use proptest::prelude::*;
use serde_json::json;

use super::decide::decide;

/// A day of July and a time in UTC. Berlin is two hours ahead.
fn time(text: &str) -> Timestamp {
    format!("2026-07-{text}:00Z").parse().unwrap()
}

/// Two rules, planned at midnight of the first day.
fn office() -> CronFederatedHpa {
    let rule = |name: &str, schedule: &str, replicas: u32| {
        json!({"name": name, "schedule": schedule, "targetReplicas": replicas,
            "timeZone": "Europe/Berlin", "successfulHistoryLimit": 2, "failedHistoryLimit": 1})
    };
    let spec = json!({"scaleTargetRef": {"kind": "Deployment"},
        "rules": [rule("day", "0 8 * * *", 9), rule("night", "0 20 * * *", 0)]});
    let mut cron = serde_json::from_value(json!({"spec": spec})).unwrap();
    check(&mut cron, "01T00:00", "");
    cron
}

#[track_caller]
fn check(cron: &mut CronFederatedHpa, now: &str, want: &str) {
    let plan = decide(cron, time(now));
    assert_eq!(plan.change().map(|it| it.message).unwrap_or_default(), want);
    cron.status = plan.status(None);
}

#[test]
fn rules_run_in_their_time_zone_and_keep_a_limited_history() {
    let mut cron = office();
    for day in 1..=3 {
        check(&mut cron, &format!("0{day}T05:59"), "");
        check(&mut cron, &format!("0{day}T06:00"), "rule day set replicas to 9");
        check(&mut cron, &format!("0{day}T18:00"), "rule night set replicas to 0");
    }
    let kept = cron.status.execution_histories[0].successful_executions.iter();
    let kept: Vec<_> = kept.map(|it| (it.schedule_time, it.applied_replicas)).collect();
    assert_eq!(kept, [(time("03T06:00"), Some(9)), (time("02T06:00"), Some(9))]);
}

#[test]
fn latest_missed_rule_wins() {
    check(&mut office(), "09T12:00", "rule day set replicas to 9");
    check(&mut office(), "09T03:00", "rule night set replicas to 0");
}

#[test]
fn missed_rules_for_different_bounds_all_apply() {
    let mut cron = office();
    cron.spec.scale_target_ref.api_version = API_VERSION.into();
    cron.spec.scale_target_ref.kind = HPA_KIND.into();
    cron.spec.rules[0].target_min_replicas = Some(3);
    cron.spec.rules[1].target_max_replicas = Some(7);
    check(&mut cron, "09T12:00", "rule day set minReplicas to 3; rule night set maxReplicas to 7");
}

#[test]
fn resumed_rule_waits_for_its_next_time() {
    let mut cron = office();
    cron.spec.rules[0].suspend = true;
    check(&mut cron, "01T06:00", "");
    assert_eq!(cron.status.execution_histories[0].next_execution_time, None);
    cron.spec.rules[0].suspend = false;
    check(&mut cron, "01T07:00", "");
}

#[test]
fn changed_schedule_replaces_the_planned_time() {
    let mut cron = office();
    cron.spec.rules[0].schedule = "0 9 * * *".into();
    check(&mut cron, "01T06:00", "");
    check(&mut cron, "01T07:00", "rule day set replicas to 9");
}

#[test]
fn failure_is_recorded_and_not_repeated() {
    let mut cron = office();
    cron.status = decide(&cron, time("01T06:00")).status(Some("no target"));
    check(&mut cron, "01T06:01", "");
    assert_eq!(cron.status.execution_histories[0].failed_executions[0].message, "no target");
}

proptest! {
    #[test]
    fn plan_settles_in_one_round(
        schedule in prop::sample::select(vec!["*/20 9 * * *", "@weekly", "@every 7m"]),
        millis in 0..900_000_000_i64,
    ) {
        let mut cron = office();
        cron.spec.rules[0].schedule = schedule.into();
        check(&mut cron, "01T00:00", "");
        let now = time("01T00:00") + SignedDuration::from_millis(millis);
        cron.status = decide(&cron, now).status(None);
        let again = decide(&cron, now);
        prop_assert!(again.change().is_none());
        prop_assert_eq!(&again.status(None), &cron.status);
    }
}
