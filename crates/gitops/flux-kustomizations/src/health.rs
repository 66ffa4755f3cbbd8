//! Checks the health of the objects that a Kustomization waits for.

use jiff::Timestamp;
use kogge_api::{condition, flux::Kustomization};
use kogge_flux_core::rules::Observed;
use kogge_health::FleetRules;
use kogge_model::{
    ObjectKey,
    object::{self, group_of},
    text::shorten,
};
use kogge_sync::health::{self, State};
use serde_json::Value;

/// The longest quoted message of an object, in characters. Without a limit, two Kustomizations that
/// wait for each other would quote and trigger each other for ever.
pub(super) const MAX_QUOTED: usize = 1_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Health {
    /// The Kustomization waits for nothing.
    NotChecked,
    Healthy,
    InProgress(String),
    Failed(String),
}

/// `spec.healthChecks`
pub(super) fn listed(kustomization: &Kustomization) -> Vec<ObjectKey> {
    let listed = kustomization.spec.rest.get("healthChecks").and_then(Value::as_array);
    let read = |check: &Value| {
        let text = |field: &str| check[field].as_str().unwrap_or_default();
        let group = match text("apiVersion") {
            // The default of Flux.
            "" => "apps",
            version => group_of(version),
        };
        let namespace = check["namespace"].as_str().filter(|it| !it.is_empty());
        let namespace = namespace.unwrap_or(&kustomization.metadata.namespace);
        ObjectKey::new(group, text("kind"), namespace, text("name"))
    };
    listed.into_iter().flatten().map(read).collect()
}

/// The health of all objects as one. An object that failed counts before those in progress.
pub(super) fn combine(objects: impl IntoIterator<Item = Health>) -> Health {
    let mut checked = false;
    let mut progress = None;
    for health in objects {
        checked = true;
        match health {
            Health::Failed(why) => return Health::Failed(why),
            Health::InProgress(why) => progress = progress.or(Some(why)),
            Health::Healthy | Health::NotChecked => {}
        }
    }
    match progress {
        Some(why) => Health::InProgress(why),
        None if checked => Health::Healthy,
        None => Health::NotChecked,
    }
}

/// The health of an object by the built-in rules.
pub(super) fn of(key: &ObjectKey, live: Option<&Value>, now: Timestamp) -> Health {
    match (
        by_rule(key, live.map(|it| health::health(it, now))),
        live.and_then(|it| unfinished(key, it)),
    ) {
        (Health::Healthy, Some(why)) => Health::InProgress(format!("{key}: {why}")),
        (found, _) => found,
    }
}

/// The health of a custom resource, by the fleet's rules on each of its clusters.
pub(super) fn of_custom(
    key: &ObjectKey,
    seen: Option<&Observed>,
    rules: &FleetRules,
    now: Timestamp,
) -> Health {
    let template = seen.map(|it| &it.template);
    let Some(seen) = seen.filter(|it| !it.copies.is_empty() || rules.covers(key)) else {
        return of(key, template, now);
    };
    let unjudged = || health::Health::new(State::Current, "");
    let found = by_rule(key, Some(seen.worst(|it| rules.judge(it, now).unwrap_or_else(unjudged))));
    // Only the template shows that one cluster reports `Ready`, and another reports nothing.
    if found == Health::Healthy && !rules.covers(key) { of(key, template, now) } else { found }
}

/// Converts the result of a rule. `None` stands for a missing object.
pub(super) fn by_rule(key: &ObjectKey, found: Option<health::Health>) -> Health {
    let Some(found) = found else { return Health::InProgress(format!("{key} does not exist")) };
    let why = format!("{key}: {}", shorten(&found.message, MAX_QUOTED));
    match found.state {
        State::Current | State::Pending => Health::Healthy,
        State::Failed => Health::Failed(why),
        _ => Health::InProgress(why),
    }
}

/// Returns why Flux still waits for an object whose own status is fine.
fn unfinished(key: &ObjectKey, live: &Value) -> Option<&'static str> {
    let has = |kind: &str| {
        let all = object::items(live, "/status/conditions");
        all.iter().any(|it| it["type"] == kind && it["status"] != "False")
    };
    match (key.group.as_str(), key.kind.as_str()) {
        ("batch", "Job") if live["spec"]["suspend"] != true && !has("Complete") => {
            Some("not complete yet")
        }
        // These kinds have no status.
        (_, "Alert" | "Provider") => None,
        (_, "HelmRepository") if live["spec"]["type"] == "oci" => None,
        (group, _) if kogge_owners::kinds::is_flux(group) && !has(condition::READY) => {
            Some("not reconciled yet")
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn assess<const N: usize>(objects: [(ObjectKey, Option<Value>); N], now: Timestamp) -> Health {
        combine(objects.into_iter().map(|(key, live)| of(&key, live.as_ref(), now)))
    }

    #[track_caller]
    fn check(version: &str, kind: &str, spec: &Value, status: &Value, want: &Health) {
        let object = json!({"apiVersion": version, "kind": kind,
            "metadata": {"name": "a", "namespace": "b"}, "spec": spec, "status": status});
        let objects = [(ObjectKey::of(&object), Some(object))];
        assert_eq!(assess(objects, Timestamp::UNIX_EPOCH), *want);
    }

    #[test]
    fn job_is_healthy_when_complete_or_suspended() {
        let check =
            |spec: Value, status: Value, want| check("batch/v1", "Job", &spec, &status, want);
        let condition = |kind: &str| {
            json!({"startTime": "2024-01-01T00:00:00Z",
                "conditions": [{"type": kind, "status": "True", "message": "m"}]})
        };
        check(json!({}), condition("Complete"), &Health::Healthy);
        check(json!({"suspend": true}), json!({"startTime": "t"}), &Health::Healthy);
        let object = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "a"},
            "status": {"startTime": "2024-01-01T00:00:00Z", "active": 1}});
        let running = assess([(ObjectKey::of(&object), Some(object))], Timestamp::UNIX_EPOCH);
        assert!(matches!(running, Health::InProgress(_)), "{running:?}");
        let failed = condition("Failed");
        let object = json!({"apiVersion": "batch/v1", "kind": "Job", "status": failed});
        let failed = assess([(ObjectKey::of(&object), Some(object))], Timestamp::UNIX_EPOCH);
        assert!(matches!(failed, Health::Failed(_)), "{failed:?}");
    }

    #[test]
    fn kustomization_without_status_is_in_progress() {
        let key = "Kustomization";
        let object = json!({"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": key,
            "metadata": {"name": "a"}});
        let found = assess([(ObjectKey::of(&object), Some(object))], Timestamp::UNIX_EPOCH);
        assert!(matches!(found, Health::InProgress(_)), "{found:?}");
        let ready = json!({"conditions": [{"type": "Ready", "status": "True"}]});
        check("kustomize.toolkit.fluxcd.io/v1", key, &json!({}), &ready, &Health::Healthy);
    }

    #[test]
    fn message_that_quotes_itself_settles() {
        let key = ObjectKey::new("", "Kustomization", "b", "a");
        let quote = |message: String| {
            let found = by_rule(&key, Some(health::Health::new(State::InProgress, message)));
            let Health::InProgress(message) = found else { panic!("{found:?}") };
            message
        };
        let settled = (0..100).fold(String::new(), |it, _| quote(it));
        assert_eq!(quote(settled.clone()), settled);
    }

    #[test]
    fn failure_counts_before_progress() {
        let key = |name: &str| ObjectKey::new("batch", "Job", "b", name);
        let failed = json!({"apiVersion": "batch/v1", "kind": "Job",
            "status": {"conditions": [{"type": "Failed", "status": "True", "message": "m"}]}});
        let all = [(key("missing"), None), (key("failed"), Some(failed))];
        assert!(matches!(assess(all, Timestamp::UNIX_EPOCH), Health::Failed(_)));
        assert_eq!(assess([], Timestamp::UNIX_EPOCH), Health::NotChecked);
    }

    #[test]
    fn objects_of_flux_are_healthy_when_ready_unless_they_have_no_status() {
        let check = |group: &str, kind, spec: Value, status: Value, want: Health| {
            let object = json!({"apiVersion": format!("{group}.toolkit.fluxcd.io/v1"),
                "kind": kind, "spec": spec, "status": status});
            let found = of(&ObjectKey::of(&object), Some(&object), Timestamp::UNIX_EPOCH);
            assert_eq!(std::mem::discriminant(&found), std::mem::discriminant(&want), "{found:?}");
        };
        let with = |kind, status| json!({"conditions": [{"type": kind, "status": status}]});
        let waits = || Health::InProgress(String::new());
        check("helm", "HelmRelease", json!({}), json!({}), waits());
        check("helm", "HelmRelease", json!({}), with("Ready", "False"), waits());
        check("helm", "HelmRelease", json!({}), with("Ready", "True"), Health::Healthy);
        check(
            "helm",
            "HelmRelease",
            json!({}),
            with("Stalled", "True"),
            Health::Failed(String::new()),
        );
        check("source", "HelmRepository", json!({}), json!({}), waits());
        check("source", "HelmRepository", json!({"type": "oci"}), json!({}), Health::Healthy);
        check("notification", "Receiver", json!({}), json!({}), waits());
        check("notification", "Alert", json!({}), json!({}), Health::Healthy);
    }
}
