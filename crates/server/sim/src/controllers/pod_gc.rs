//! Deletes the pods of nodes that no longer exist. There is no grace period, since no kubelet is
//! left to stop them.

use jiff::{SignedDuration, Timestamp};
use kogge_model::object::{self, condition};
use serde_json::Value;

use super::{
    Effect, Plan,
    cache::Cache,
    kind::{Key, Kind},
};

/// A pod must be bound for this long before its node counts as gone. The watch may report a new
/// node later than its first pod.
const QUARANTINE: SignedDuration = SignedDuration::from_secs(10);

pub(super) fn decide(cache: &Cache, key: &Key, now: Timestamp) -> Plan {
    let mut plan = Plan::default();
    if cache.get(key).is_some() {
        return plan;
    }
    let is_on_node = |it: &&Value| object::text(it, "/spec/nodeName") == key.name;
    for pod in cache.all(Kind::Pod).filter(is_on_node) {
        let bound =
            condition(pod, "PodScheduled").map_or("", |it| object::text(it, "/lastTransitionTime"));
        let bound =
            bound.parse().or_else(|_| object::text(pod, "/metadata/creationTimestamp").parse());
        let remaining = QUARANTINE - now.duration_since(bound.unwrap_or(Timestamp::MIN));
        if remaining.is_positive() {
            plan.recheck(Some(remaining));
        } else {
            plan.effects.push(Effect::DeleteNow(Key::of(Kind::Pod, pod)));
        }
    }
    plan
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn pods_without_a_node_are_deleted_after_the_quarantine() {
        let now: Timestamp = "2026-01-01T00:01:00Z".parse().unwrap();
        let mut cache = Cache::default();
        for (name, second) in [("old", 0), ("young", 55)] {
            cache.upsert(
                Kind::Pod,
                json!({"metadata": {"name": name, "namespace": "shop", "uid": name,
                "creationTimestamp": format!("2026-01-01T00:00:{second:02}Z")},
                "spec": {"nodeName": "n"}}),
            );
        }
        let key = Key::new(Kind::Node, "", "n");
        let plan = decide(&cache, &key, now);
        assert_eq!(plan.effects, [Effect::DeleteNow(Key::new(Kind::Pod, "shop", "old"))]);
        assert_eq!(plan.recheck_after, Some(SignedDuration::from_secs(5)));
        cache.upsert(Kind::Node, json!({"metadata": {"name": "n"}}));
        assert_eq!(decide(&cache, &key, now), Plan::default());
    }
}
