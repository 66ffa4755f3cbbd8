//! PodDisruptionBudget: counts its pods and reports how many may be evicted, as Kubernetes does.
//!
//! The Eviction API takes `desiredHealthy` and `expectedPods` from this status.

use std::collections::BTreeMap;

use jiff::Timestamp;
use kogge_api::{Condition, set_condition};
use kogge_model::{IntOrPercent, Selector, labels_of, object};
use serde_json::{Value, json};

use super::{
    Effect,
    cache::{Cache, controller_of},
    kind::{Key, Kind},
    pods::{count, is_active, replicas, status_patch},
};

pub(super) fn decide(cache: &Cache, key: &Key, now: Timestamp) -> Vec<Effect> {
    let Some(budget) = cache.get(key) else { return Vec::new() };
    let pods = selected(cache, budget);
    let healthy = count(pods.iter().copied().filter(|it| is_active(it) && object::is_ready(it)));
    let demand = demand(cache, budget, &pods);
    let (expected, desired) = demand.clone().unwrap_or_default();
    let allowed = if expected == 0 { 0 } else { (healthy - desired).max(0) };
    let (reason, message) = match demand {
        Err(message) => ("SyncFailed", message),
        Ok(_) if allowed == 0 => ("InsufficientPods", String::new()),
        Ok(_) => ("SufficientPods", String::new()),
    };
    let generation = object::count(budget, "/metadata/generation");
    let mut condition = Condition::new("DisruptionAllowed", allowed > 0, reason, message);
    condition.observed_generation = Some(generation);
    let mut conditions: Vec<Condition> =
        serde_json::from_value(budget["status"]["conditions"].clone()).unwrap_or_default();
    set_condition(&mut conditions, condition, now);
    let status = json!({
        "observedGeneration": generation, "expectedPods": expected, "desiredHealthy": desired,
        "currentHealthy": healthy, "disruptionsAllowed": allowed, "conditions": conditions,
    });
    status_patch(key, budget, &status).into_iter().collect()
}

fn selected<'a>(cache: &'a Cache, budget: &'a Value) -> Vec<&'a Value> {
    let selector = Some(&budget["spec"]["selector"]).filter(|it| it.is_object());
    let Some(selector) = selector.and_then(|it| Selector::from_value(it).ok()) else {
        return Vec::new();
    };
    let pods = cache.in_namespace(Kind::Pod, object::namespace(budget));
    pods.filter(|it| selector.matches(&labels_of(&it["metadata"]["labels"]))).collect()
}

/// Returns the number of expected pods, and how many of them must be healthy.
fn demand(cache: &Cache, budget: &Value, pods: &[&Value]) -> Result<(i64, i64), String> {
    let amount = |field: &str| IntOrPercent::from_value(&budget["spec"][field]).ok();
    match (amount("maxUnavailable"), amount("minAvailable")) {
        (Some(most), _) => scale(cache, pods).map(|all| (all, (all - most.of(all, true)).max(0))),
        (None, Some(IntOrPercent::Int(least))) => Ok((count(pods.iter().copied()), least)),
        (None, Some(share)) => scale(cache, pods).map(|all| (all, share.of(all, true))),
        (None, None) => Ok((0, 0)),
    }
}

/// Returns the sum of the replicas of the pods' workloads. A pod without a controller adds nothing.
fn scale(cache: &Cache, pods: &[&Value]) -> Result<i64, String> {
    let mut workloads = BTreeMap::new();
    for pod in pods.iter().filter(|it| controller_of(it).is_some()) {
        let owner = scalable_owner(cache, pod)
            .ok_or_else(|| format!("found no controllers for pod {:?}", object::name(pod)))?;
        let deployment = scalable_owner(cache, owner).filter(|it| it["kind"] == "Deployment");
        let workload = deployment.unwrap_or(owner);
        workloads.insert(object::uid(workload), replicas(workload));
    }
    Ok(workloads.values().sum())
}

fn scalable_owner<'a>(cache: &'a Cache, owned: &Value) -> Option<&'a Value> {
    let by = controller_of(owned)?;
    let scalable =
        [Kind::Deployment, Kind::ReplicaSet, Kind::ReplicationController, Kind::StatefulSet];
    let kind = Kind::named(by["kind"].as_str()?).filter(|it| scalable.contains(it))?;
    cache.get(&Key::new(kind, object::namespace(owned), object::text(by, "/name")))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two ready pods and an unready one belong to an owner with four replicas. `want` has the
    /// expected pods, the desired ones and the allowed disruptions.
    #[track_caller]
    fn check(owner: Kind, mut spec: Value, want: [i64; 3]) {
        let meta = |name: &str| json!({"name": name, "namespace": "shop", "uid": name});
        let mut cache = Cache::default();
        cache.upsert(owner, json!({"metadata": meta("web"), "spec": {"replicas": 4}}));
        for (name, ready) in [("a", "True"), ("b", "True"), ("c", "False")] {
            let mut pod = json!({"metadata": meta(name),
                "status": {"conditions": [{"type": "Ready", "status": ready}]}});
            pod["metadata"]["ownerReferences"] =
                json!([{"kind": owner.resource().kind, "name": "web", "controller": true}]);
            cache.upsert(Kind::Pod, pod);
        }
        spec["selector"] = json!({});
        cache.upsert(Kind::PodDisruptionBudget, json!({"metadata": meta("all"), "spec": spec}));
        let key = Key::new(Kind::PodDisruptionBudget, "shop", "all");
        let effects = decide(&cache, &key, Timestamp::UNIX_EPOCH);
        let [Effect::Patch { patch, .. }] = &effects[..] else { panic!("{effects:?}") };
        let fields = ["expectedPods", "desiredHealthy", "disruptionsAllowed"];
        assert_eq!(fields.map(|it| patch["status"][it].as_i64().unwrap()), want);
    }

    #[test]
    fn shares_and_unavailable_pods_refer_to_the_replicas_of_the_owner() {
        check(Kind::ReplicaSet, json!({"minAvailable": 1}), [3, 1, 1]);
        check(Kind::ReplicaSet, json!({"minAvailable": "30%"}), [4, 2, 0]);
        check(Kind::StatefulSet, json!({"maxUnavailable": 1}), [4, 3, 0]);
        check(Kind::StatefulSet, json!({"maxUnavailable": "60%"}), [4, 1, 1]);
        check(Kind::DaemonSet, json!({"maxUnavailable": 3}), [0, 0, 0]);
        check(Kind::ReplicaSet, json!({}), [0, 0, 0]);
    }
}
