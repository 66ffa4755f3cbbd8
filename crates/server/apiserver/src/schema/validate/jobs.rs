//! Jobs and CronJobs.

use kogge_model::{
    object::{items, text},
    well_known::{JOB_NAME_LABEL, JOB_UID_LABEL},
};
use serde_json::{Value, json};

use super::{
    causes::{Causes, has},
    pods::{self, PodContext},
    schedule,
};
use crate::schema::path::Path;

pub fn job(object: &Value, causes: &mut Causes) {
    own_selector(object, causes);
    spec(&object["spec"], &Path::Root.field("spec"), causes);
}

/// Rejects a selector that the user wrote without `manualSelector`. Usually the server generates it
/// from the Job's uid or name.
fn own_selector(job: &Value, causes: &mut Causes) {
    let selector = &job["spec"]["selector"];
    let uid = &job["metadata"]["uid"];
    let own = json!({"matchLabels": {JOB_UID_LABEL: uid}});
    let old = json!({"matchLabels": {"controller-uid": uid}});
    let named = json!({"matchLabels": {JOB_NAME_LABEL: job["metadata"]["name"]}});
    let is_made = selector.is_null() || [own, old, named].contains(selector);
    if !is_made && job["spec"]["manualSelector"] != true {
        let spec = Path::Root.field("spec");
        causes.invalid(&spec.field("selector"), selector, "`selector` not auto-generated");
    }
}

fn spec(spec: &Value, path: &Path, causes: &mut Causes) {
    for field in [
        "parallelism",
        "completions",
        "activeDeadlineSeconds",
        "backoffLimit",
        "ttlSecondsAfterFinished",
        "backoffLimitPerIndex",
        "maxFailedIndexes",
    ] {
        causes.not_negative(spec, path, field);
    }
    causes.one_of(spec, path, "completionMode", &["NonIndexed", "Indexed"]);
    if spec["completionMode"] == "Indexed" {
        if !has(spec, "completions") {
            causes.required(&path.field("completions"), "when completion mode is Indexed");
        }
    } else {
        if has(spec, "maxFailedIndexes") && !has(spec, "backoffLimitPerIndex") {
            let why = "when maxFailedIndexes is specified";
            causes.required(&path.field("backoffLimitPerIndex"), why);
        }
        for field in ["backoffLimitPerIndex", "maxFailedIndexes", "successPolicy"] {
            if has(spec, field) {
                let why = "requires indexed completion mode";
                causes.invalid(&path.field(field), &spec[field], why);
            }
        }
    }
    replacement(spec, path, causes);
    let template = path.field("template");
    pods::template(&spec["template"], &PodContext::default(), &template, causes);
    let (pod, at) = (&spec["template"]["spec"], template.field("spec"));
    match text(pod, "restartPolicy") {
        "OnFailure" if has(spec, "podFailurePolicy") => {
            let why = "only \"Never\" is supported when podFailurePolicy is specified";
            causes.invalid(&at.field("restartPolicy"), &"OnFailure".into(), why);
        }
        "Never" | "OnFailure" => {}
        "Always" | "" => {
            let why = "valid values: \"OnFailure\", \"Never\"";
            causes.required(&at.field("restartPolicy"), why);
        }
        _ => causes.one_of(pod, &at, "restartPolicy", &["OnFailure", "Never"]),
    }
}

/// The replacement policy and the failure policy of pods.
fn replacement(spec: &Value, path: &Path, causes: &mut Causes) {
    let (policy, at) = (&spec["podFailurePolicy"], path.field("podFailurePolicy"));
    let rules = at.field("rules");
    for (index, rule) in items(policy, "rules").iter().enumerate() {
        let actions = ["Count", "FailIndex", "FailJob", "Ignore"];
        causes.one_of(rule, &rules.index(index), "action", &actions);
    }
    let allowed = ["Failed", "TerminatingOrFailed"];
    let count = if has(spec, "podFailurePolicy") { 1 } else { allowed.len() };
    causes.one_of(spec, path, "podReplacementPolicy", &allowed[..count]);
}

pub fn cron_job(spec: &Value, path: &Path, causes: &mut Causes) {
    let schedule = text(spec, "schedule");
    let at = path.field("schedule");
    if schedule.is_empty() {
        causes.required(&at, "");
    } else if schedule.contains("TZ") {
        let why = "cannot use TZ or CRON_TZ in schedule, use timeZone field instead";
        causes.invalid(&at, &schedule.into(), why);
    } else if let Err(why) = schedule::check(schedule) {
        causes.invalid(&at, &schedule.into(), why);
    }
    causes.not_negative(spec, path, "startingDeadlineSeconds");
    time_zone(spec, path, causes);
    causes.one_of(spec, path, "concurrencyPolicy", &["Allow", "Forbid", "Replace"]);
    let template = path.field("jobTemplate");
    self::spec(&spec["jobTemplate"]["spec"], &template.field("spec"), causes);
    for field in ["successfulJobsHistoryLimit", "failedJobsHistoryLimit"] {
        causes.not_negative(spec, path, field);
    }
}

fn time_zone(spec: &Value, path: &Path, causes: &mut Causes) {
    let Some(zone) = spec["timeZone"].as_str() else { return };
    let why = match zone {
        "" => "timeZone must be nil or non-empty string".to_owned(),
        it if it.eq_ignore_ascii_case("local") => {
            "timeZone must be an explicit time zone as defined in \
             https://www.iana.org/time-zones"
                .to_owned()
        }
        it if jiff::tz::TimeZone::get(it).is_err() => format!("unknown time zone {it}"),
        _ => return,
    };
    causes.invalid(&path.field("timeZone"), &zone.into(), why);
}
