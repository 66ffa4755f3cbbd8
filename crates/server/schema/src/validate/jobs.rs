//! Jobs and CronJobs.

use kogge_model::{
    object::{items, text},
    well_known::{JOB_NAME_LABEL, JOB_UID_LABEL},
};
use serde_json::{Value, json};

use super::{
    causes::{Causes, has},
    labels,
    pods::{self, PodContext},
    schedule, texts,
};
use crate::path::Path;

/// The limit for the parallel and the failed indexes of a Job.
const MOST_INDEXES: i64 = 100_000;
const MOST_RULES: usize = 20;

pub fn job(object: &Value, causes: &mut Causes) {
    let given = &object["spec"];
    let path = Path::Root.field("spec");
    let selector = &given["selector"];
    let at = path.field("template");
    if given["manualSelector"] != true {
        let is_own = !labels::is_empty(selector) && !is_generated(object);
        causes.refuse(is_own, given, &path, "selector", "`selector` not auto-generated");
        // The name becomes a label of the pods.
        causes.check(text(object, "/metadata/name"), &at.field("labels"), texts::label_value);
    } else if !is_generated(object) {
        causes.present(given, &path, &["selector"]);
        labels::selector(selector, &path.field("selector"), causes);
        let meta = &given["template"]["metadata"];
        let why = "`selector` does not match template `labels`";
        causes.refuse(
            !labels::matches(selector, &meta["labels"]),
            meta,
            &at.field("metadata"),
            "labels",
            why,
        );
    }
    spec(given, &path, causes);
}

/// Whether a server has made the selector from the Job's uid or name.
fn is_generated(job: &Value) -> bool {
    let [uid, name] = ["uid", "name"].map(|it| &job["metadata"][it]);
    let labels =
        [(JOB_UID_LABEL, uid), ("controller-uid", uid), (JOB_NAME_LABEL, name), ("job-name", name)];
    labels
        .iter()
        .any(|(key, value)| job["spec"]["selector"] == json!({"matchLabels": {*key: value}}))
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
    if has(spec, "maxFailedIndexes") && !has(spec, "backoffLimitPerIndex") {
        causes.required(&path.field("backoffLimitPerIndex"), "when maxFailedIndexes is specified");
    }
    if spec["completionMode"] == "Indexed" {
        if !has(spec, "completions") {
            causes.required(&path.field("completions"), "when completion mode is Indexed");
        }
        indexed(spec, path, causes);
    } else {
        for field in ["backoffLimitPerIndex", "maxFailedIndexes", "successPolicy"] {
            if has(spec, field) {
                let why = "requires indexed completion mode";
                causes.invalid(&path.field(field), &spec[field], why);
            }
        }
    }
    causes.text(spec, path, "managedBy", texts::domain_path);
    causes.at_most(spec, path, "managedBy", 63);
    replacement(spec, path, causes);
    let template = path.field("template");
    pods::template(&spec["template"], &PodContext::default(), &template, causes);
    let pod = &spec["template"]["spec"];
    let at = template.field("spec");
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

fn indexed(spec: &Value, path: &Path, causes: &mut Causes) {
    let completions = spec["completions"].as_i64().unwrap_or(i64::MAX);
    causes.within(spec, path, "parallelism", i64::MIN, MOST_INDEXES);
    causes.within(spec, path, "maxFailedIndexes", i64::MIN, completions.min(MOST_INDEXES));
    if completions > MOST_INDEXES && has(spec, "backoffLimitPerIndex") {
        causes.present(spec, path, &["maxFailedIndexes"]);
    }
    let (Some(policy), at) = (spec.get("successPolicy"), path.field("successPolicy")) else {
        return;
    };
    causes.present(policy, &at, &["rules"]);
    causes.each(policy, &at, "rules", |rule, path, causes| {
        if !has(rule, "succeededCount") && !has(rule, "succeededIndexes") {
            causes.required(
                path,
                "at least one of succeededCount or succeededIndexes must be specified",
            );
        }
        let count = rule["succeededIndexes"].as_str().map(|it| count_indexes(it, completions));
        let why = "must be ascending indexes below completions, such as 0,2-4";
        causes.refuse(count == Some(None), rule, path, "succeededIndexes", why);
        causes.within(rule, path, "succeededCount", 0, count.flatten().unwrap_or(completions));
    });
}

/// Counts the indexes of a list such as `0,2-4`. `None` unless they ascend and are below `end`.
fn count_indexes(list: &str, end: i64) -> Option<i64> {
    let mut count = 0;
    let mut next = 0;
    for part in list.split(',').filter(|_| !list.is_empty()) {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        let first = first.parse::<i64>().ok()?;
        let last = last.parse::<i64>().ok()?;
        if first < next || last < first || end <= last {
            return None;
        }
        count = count + last - first + 1;
        next = last + 1;
    }
    Some(count)
}

fn failure_rule(rule: &Value, job: &Value, path: &Path, causes: &mut Causes) {
    causes.required_one_of(rule, path, "action", &["Count", "FailIndex", "FailJob", "Ignore"]);
    let is_idle = rule["action"] == "FailIndex" && !has(job, "backoffLimitPerIndex");
    causes.refuse(is_idle, rule, path, "action", "requires the backoffLimitPerIndex to be set");
    if has(rule, "onExitCodes") != items(rule, "onPodConditions").is_empty() {
        causes.invalid(path, &"".into(), "must specify one of onExitCodes and onPodConditions");
    }
    causes.each(rule, path, "onPodConditions", |it, path, causes| {
        causes.required_text(it, path, "type", texts::label_key);
        causes.one_of(it, path, "status", &["False", "True", "Unknown"]);
    });
    let (Some(codes), path) = (rule.get("onExitCodes"), path.field("onExitCodes")) else { return };
    causes.required_one_of(codes, &path, "operator", &["In", "NotIn"]);
    let mut all =
        ["containers", "initContainers"].iter().flat_map(|it| items(&job["template"]["spec"], it));
    let is_unknown =
        has(codes, "containerName") && !all.any(|it| it["name"] == codes["containerName"]);
    let why = "must be one of the container or initContainer names in the pod template";
    causes.refuse(is_unknown, codes, &path, "containerName", why);
    let values = items(codes, "values");
    let is_valid = (1..=255).contains(&values.len())
        && values.is_sorted_by(|a, b| a.as_i64() < b.as_i64())
        && (codes["operator"] != "In" || values.iter().all(|it| it != 0));
    let why = "must be 1 to 255 ascending codes, without 0 for the operator In";
    causes.refuse(!is_valid, codes, &path, "values", why);
}

/// The replacement policy and the failure policy of pods.
fn replacement(spec: &Value, path: &Path, causes: &mut Causes) {
    let policy = &spec["podFailurePolicy"];
    let at = path.field("podFailurePolicy");
    if items(policy, "rules").len() > MOST_RULES {
        causes.invalid(
            &at.field("rules"),
            &"".into(),
            format!("must have at most {MOST_RULES} items"),
        );
    } else {
        causes.each(policy, &at, "rules", |rule, path, causes| {
            failure_rule(rule, spec, path, causes);
        });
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
    let job = &spec["jobTemplate"]["spec"];
    let at = template.field("spec");
    self::spec(job, &at, causes);
    causes.refuse(has(job, "selector"), job, &at, "selector", "`selector` will be auto-generated");
    if job["manualSelector"] == true {
        causes.unsupported(&at.field("manualSelector"), &true.into(), &["nil", "false"]);
    }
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
