//! Deployments, ReplicaSets, DaemonSets, StatefulSets, Jobs and CronJobs.

use kogge_model::object::{items, text};
use serde_json::{Value, json};

use super::{
    causes::{Causes, has},
    jobs, labels,
    pods::{self, PodContext},
    storage,
};
use crate::{names::NameRule, path::Path};

pub fn validate(kind: &str, object: &Value, causes: &mut Causes) {
    let spec = &object["spec"];
    let path = Path::Root.field("spec");
    match kind {
        "Deployment" => {
            // A ReplicaSet owns the pods, so Kubernetes names that kind in errors about them.
            selected(kind, "ReplicaSet", spec, &path, causes);
            deployment(spec, &path, causes);
        }
        "ReplicaSet" => selected("Deployment", kind, spec, &path, causes),
        "DaemonSet" => {
            selected(kind, kind, spec, &path, causes);
            daemon_strategy(spec, &path, causes);
        }
        "StatefulSet" => stateful_set(spec, &path, causes),
        "Job" => jobs::job(object, causes),
        "CronJob" => {
            // The name of each Job has eleven more characters.
            let is_long = text(object, "/metadata/name").len() > 52;
            let metadata = &object["metadata"];
            let at = Path::Root.field("metadata");
            causes.refuse(is_long, metadata, &at, "name", "must be no more than 52 characters");
            jobs::cron_job(spec, &path, causes);
        }
        _ => {}
    }
}

/// Replica counts, selector and pod template of a workload that keeps pods running.
fn selected(kind: &str, pod_owner: &str, spec: &Value, path: &Path, causes: &mut Causes) {
    for field in ["replicas", "minReadySeconds"] {
        causes.not_negative(spec, path, field);
    }
    // A StatefulSet with a negative limit keeps all its revisions.
    if kind != "StatefulSet" {
        causes.not_negative(spec, path, "revisionHistoryLimit");
    }
    let at = path.field("selector");
    let selector = &spec["selector"];
    if !has(spec, "selector") {
        // For a DaemonSet, Kubernetes only reports that the selector does not match the labels.
        if kind != "DaemonSet" {
            causes.required(&at, "");
        }
    } else if labels::is_empty(selector) {
        let why = format!("empty selector is invalid for {}", kind.to_lowercase());
        causes.invalid(&at, selector, why);
    }
    let before = causes.len();
    labels::selector(selector, &at, causes);
    let template = path.field("template");
    let picked = &spec["template"]["metadata"]["labels"];
    // An empty selector has been reported above.
    let is_comparable = !has(spec, "selector") || !labels::is_empty(selector);
    if before < causes.len() {
        // Kubernetes names no second cause for a DaemonSet.
        causes.refuse(kind != "DaemonSet", spec, path, "selector", "invalid label selector");
    } else if is_comparable && (!has(spec, "selector") || !labels::matches(selector, picked)) {
        let none = json!({});
        let shown = if picked.is_null() { &none } else { picked };
        let why = "`selector` does not match template `labels`";
        causes.invalid(&template.field("metadata").field("labels"), shown, why);
    }
    let claims = items(spec, "volumeClaimTemplates").iter().map(|it| text(&it["metadata"], "name"));
    let around =
        PodContext { is_pod: false, claims: claims.collect(), names_hosts: kind == "StatefulSet" };
    pods::kept_running(pod_owner, &spec["template"], &around, &template, causes);
}

fn deployment(spec: &Value, path: &Path, causes: &mut Causes) {
    let strategy = &spec["strategy"];
    let at = path.field("strategy");
    let rolling = &strategy["rollingUpdate"];
    match text(strategy, "type") {
        "Recreate" if has(strategy, "rollingUpdate") => {
            let why = "may not be specified when strategy `type` is 'Recreate'";
            causes.forbidden(&at.field("rollingUpdate"), why);
        }
        "RollingUpdate" => {
            let at = at.field("rollingUpdate");
            for field in ["maxUnavailable", "maxSurge"] {
                causes.count_or_percent(rolling, &at, field);
            }
            if is_zero(&rolling["maxSurge"]) && is_zero(&rolling["maxUnavailable"]) {
                let value = &rolling["maxUnavailable"];
                let why = "may not be 0 when `maxSurge` is 0";
                causes.invalid(&at.field("maxUnavailable"), value, why);
            }
            causes.at_most_100_percent(rolling, &at, "maxUnavailable");
        }
        "Recreate" => {}
        other => {
            let shown = json!({"Type": other, "RollingUpdate": rolling});
            causes.unsupported(&at, &shown, &["Recreate", "RollingUpdate"]);
        }
    }
    let deadline = &spec["progressDeadlineSeconds"];
    let ready = spec["minReadySeconds"].as_i64().unwrap_or(0);
    if deadline.as_i64().is_some_and(|it| it <= ready) {
        let at = path.field("progressDeadlineSeconds");
        causes.invalid(&at, deadline, "must be greater than minReadySeconds");
    }
}

fn is_zero(amount: &Value) -> bool {
    matches!(amount, it if it.is_null() || *it == 0 || *it == "0%")
}

fn daemon_strategy(spec: &Value, path: &Path, causes: &mut Causes) {
    let strategy = &spec["updateStrategy"];
    let at = path.field("updateStrategy");
    match text(strategy, "type") {
        "OnDelete" => {}
        "RollingUpdate" => {
            let rolling = &strategy["rollingUpdate"];
            let at = at.field("rollingUpdate");
            for field in ["maxUnavailable", "maxSurge"] {
                causes.count_or_percent(rolling, &at, field);
                causes.at_most_100_percent(rolling, &at, field);
            }
            match (is_zero(&rolling["maxUnavailable"]), is_zero(&rolling["maxSurge"])) {
                (false, false) => {
                    let why = "may not be set when maxUnavailable is non-zero";
                    causes.invalid(&at.field("maxSurge"), &rolling["maxSurge"], why);
                }
                (true, true) => {
                    causes.required(&at.field("maxUnavailable"), "cannot be 0 when maxSurge is 0");
                }
                _ => {}
            }
        }
        _ => causes.unsupported(&at, strategy, &["RollingUpdate", "OnDelete"]),
    }
}

fn stateful_set(spec: &Value, path: &Path, causes: &mut Causes) {
    let policy = text(spec, "podManagementPolicy");
    if !matches!(policy, "OrderedReady" | "Parallel") {
        let why = "must be 'OrderedReady' or 'Parallel'";
        causes.invalid(&path.field("podManagementPolicy"), &policy.into(), why);
    }
    let strategy = &spec["updateStrategy"];
    let at = path.field("updateStrategy");
    let rolling = &strategy["rollingUpdate"];
    let rolls = at.field("rollingUpdate");
    match text(strategy, "type") {
        "RollingUpdate" => {
            causes.not_negative(rolling, &rolls, "partition");
            causes.count_or_percent(rolling, &rolls, "maxUnavailable");
            if has(rolling, "maxUnavailable") && is_zero(&rolling["maxUnavailable"]) {
                let value = &rolling["maxUnavailable"];
                causes.invalid(&rolls.field("maxUnavailable"), value, "cannot be 0");
            }
            causes.at_most_100_percent(rolling, &rolls, "maxUnavailable");
        }
        "OnDelete" if has(strategy, "rollingUpdate") => {
            causes.invalid(&rolls, rolling, "only allowed for updateStrategy 'RollingUpdate'");
        }
        "OnDelete" => {}
        _ => causes.invalid(&at, strategy, "must be 'RollingUpdate' or 'OnDelete'"),
    }
    let kept = &spec["persistentVolumeClaimRetentionPolicy"];
    let at = path.field("persistentVolumeClaimRetentionPolicy");
    for field in ["whenDeleted", "whenScaled"] {
        causes.one_of(kept, &at, field, &["Retain", "Delete"]);
    }
    let claims = path.field("volumeClaimTemplates");
    for (index, claim) in items(spec, "volumeClaimTemplates").iter().enumerate() {
        storage::claim(&claim["spec"], &claims.index(index).field("spec"), causes);
    }
    causes.not_negative(&spec["ordinals"], &path.field("ordinals"), "start");
    let service = text(spec, "serviceName");
    if !service.is_empty()
        && let Some(why) = NameRule::Label.check(service)
    {
        causes.invalid(&path.field("serviceName"), &service.into(), why);
    }
    selected("StatefulSet", "StatefulSet", spec, path, causes);
}
