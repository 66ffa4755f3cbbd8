//! HorizontalPodAutoscaler: keeps the replicas of its target within bounds.
//!
//! The metrics of simulated pods do not depend on their number, so it does not scale by them. The
//! condition `ScalingActive` reports that.

use jiff::Timestamp;
use kogge_model::object;
use serde_json::{Value, json};

use super::{
    Effect,
    cache::Cache,
    kind::{Key, Kind},
    pods::{ConditionFields, new_condition, replicas, status_patch},
};
use crate::time::seconds;

const SCALABLE: [Kind; 4] =
    [Kind::Deployment, Kind::ReplicaSet, Kind::ReplicationController, Kind::StatefulSet];

/// Type, status, reason and message of a condition.
type Condition = (&'static str, &'static str, &'static str, String);

pub(super) fn decide(cache: &Cache, key: &Key, now: Timestamp) -> Vec<Effect> {
    let Some(scaler) = cache.get(key).filter(|it| !object::is_deleting(it)) else {
        return Vec::new();
    };
    let reference = &scaler["spec"]["scaleTargetRef"];
    let kind = object::text(reference, "/kind");
    let name = object::text(reference, "/name");
    let target = Kind::named(kind)
        .filter(|it| SCALABLE.contains(it))
        .and_then(|it| cache.get(&Key::new(it, &key.namespace, name)).map(|found| (it, found)));
    let Some((kind, target)) = target else {
        let conditions = [target_not_found(kind, name)];
        let status = with_conditions(scaler, &conditions, now);
        return status_patch(key, scaler, &status).into_iter().collect();
    };
    let current = replicas(target);
    let (desired, conditions) = scale(scaler, current);
    let mut status = with_conditions(scaler, &conditions, now);
    status["currentReplicas"] = object::count(target, "/status/replicas").into();
    status["desiredReplicas"] = desired.into();
    let mut effects = Vec::new();
    if desired != current {
        status["lastScaleTime"] = seconds(now).into();
        let patch = json!({"spec": {"replicas": desired}});
        effects.push(Effect::Patch {
            key: Key::of(kind, target),
            subresource: Some("scale"),
            patch,
        });
    }
    effects.extend(status_patch(key, scaler, &status));
    effects
}

/// Returns the desired replicas and the conditions that explain them.
fn scale(scaler: &Value, current: i64) -> (i64, Vec<Condition>) {
    let min = scaler["spec"]["minReplicas"].as_i64().unwrap_or(1);
    let max = scaler["spec"]["maxReplicas"].as_i64().unwrap_or(i64::MAX).max(min);
    if current == 0 {
        let message = "scaling is disabled since the replica count of the target is zero";
        let able = ("AbleToScale", "True", "SucceededGetScale", got_scale());
        return (0, vec![able, ("ScalingActive", "False", "ScalingDisabled", message.to_owned())]);
    }
    let desired = current.clamp(min, max);
    let mut conditions = Vec::new();
    if desired == current {
        conditions.push(("AbleToScale", "True", "SucceededGetScale", got_scale()));
        conditions.push(("ScalingActive", "False", "FailedGetResourceMetric", no_metrics()));
    } else {
        let message =
            format!("the HPA controller was able to update the target scale to {desired}");
        conditions.push(("AbleToScale", "True", "SucceededRescale", message));
        conditions.push(("ScalingActive", "False", "FailedGetResourceMetric", no_metrics()));
        let limit = if current < min {
            let message = "the desired replica count is less than the minimum replica count";
            ("ScalingLimited", "True", "TooFewReplicas", message.to_owned())
        } else {
            let message = "the desired replica count is more than the maximum replica count";
            ("ScalingLimited", "True", "TooManyReplicas", message.to_owned())
        };
        conditions.push(limit);
    }
    (desired, conditions)
}

fn got_scale() -> String {
    "the HPA controller was able to get the target's current scale".to_owned()
}

fn no_metrics() -> String {
    "the HPA was unable to compute the replica count: a simulated cluster does not scale by \
     metrics"
        .to_owned()
}

fn target_not_found(kind: &str, name: &str) -> Condition {
    let message = format!(
        "the HPA controller was unable to get the target's current scale: {kind} {name:?} not found"
    );
    ("AbleToScale", "False", "FailedGetScale", message)
}

/// Returns a status with these conditions. Conditions of other types stay as they are.
fn with_conditions(scaler: &Value, new: &[Condition], now: Timestamp) -> Value {
    let mut conditions = scaler["status"]["conditions"].as_array().cloned().unwrap_or_default();
    for (kind, value, reason, message) in new {
        let it = new_condition(scaler, ConditionFields { kind, value, reason, message }, now);
        match conditions.iter_mut().find(|known| known["type"] == *kind) {
            Some(known) => *known = it,
            None => conditions.push(it),
        }
    }
    json!({"conditions": conditions, "observedGeneration": scaler["metadata"]["generation"]})
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOON: Timestamp = Timestamp::constant(1_750_000_000, 0);

    #[track_caller]
    fn check(current: i64, want: i64, reasons: &[&str]) {
        let scaler = json!({"spec": {"minReplicas": 2, "maxReplicas": 5}});
        let (desired, conditions) = scale(&scaler, current);
        let got: Vec<&str> = conditions.iter().map(|it| it.2).collect();
        assert_eq!((desired, &got[..]), (want, reasons), "{current}");
    }

    #[test]
    fn replicas_stay_within_bounds_and_conditions_give_the_reason() {
        check(0, 0, &["SucceededGetScale", "ScalingDisabled"]);
        check(1, 2, &["SucceededRescale", "FailedGetResourceMetric", "TooFewReplicas"]);
        check(3, 3, &["SucceededGetScale", "FailedGetResourceMetric"]);
        check(9, 5, &["SucceededRescale", "FailedGetResourceMetric", "TooManyReplicas"]);
    }

    #[test]
    fn a_missing_target_is_named_in_the_condition() {
        let mut cache = Cache::default();
        cache.upsert(
            Kind::HorizontalPodAutoscaler,
            json!({"metadata": {"name": "h", "namespace": "shop", "uid": "h"}, "spec": {
                "maxReplicas": 3, "scaleTargetRef": {"kind": "Deployment", "name": "web"}}}),
        );
        let key = Key::new(Kind::HorizontalPodAutoscaler, "shop", "h");
        let effects = decide(&cache, &key, NOON);
        let [Effect::Patch { patch, .. }] = &effects[..] else { panic!("{effects:?}") };
        let condition = &patch["status"]["conditions"][0];
        assert_eq!(condition["reason"], "FailedGetScale");
        assert!(object::text(condition, "/message").ends_with("Deployment \"web\" not found"));
    }
}
