use jiff::{SignedDuration, Timestamp};
use kogge_model::{
    object::{self, condition},
    well_known::DEPLOYMENT_REVISION,
};
use proptest::prelude::*;
use serde_json::{Value, json};

use super::{
    decide,
    rollout::{paused, rolling},
};
use crate::controllers::{
    Effect, Plan,
    cache::Cache,
    kind::{Key, Kind},
};

fn deployment(replicas: i64, surge: i64, unavailable: i64) -> Value {
    json!({"spec": {"replicas": replicas, "strategy": {"type": "RollingUpdate",
        "rollingUpdate": {"maxSurge": surge, "maxUnavailable": unavailable}}}})
}

fn set(replicas: i64, available: i64) -> Value {
    json!({"spec": {"replicas": replicas},
        "status": {"replicas": replicas, "availableReplicas": available}})
}

/// Runs a rollout until nothing changes. All pods are available at once. Returns the replicas of
/// the new and the old set, and the number of steps.
fn settle(deployment: &Value, mut new: i64, mut old: i64) -> (i64, i64, u32) {
    for step in 0..200 {
        let new_set = set(new, new);
        let old_set = set(old, old);
        let plan = rolling(deployment, Some(&new_set), &[&old_set]);
        if plan.new == new && plan.old == [old] {
            return (new, old, step);
        }
        new = plan.new;
        old = plan.old[0];
    }
    (new, old, 200)
}

proptest! {
    #[test]
    fn each_step_of_a_rollout_keeps_its_bounds(
        wanted in 0_i64..20, surge in 0_i64..5, unavailable in 0_i64..5,
        new in 0_i64..20, new_up in 0_i64..20, old in 0_i64..20, old_up in 0_i64..20,
    ) {
        let it = deployment(wanted, surge, unavailable);
        let new_set = set(new, new_up);
        let old_set = set(old, old_up);
        let plan = rolling(&it, Some(&new_set), &[&old_set]);
        let unavailable = if surge == 0 && unavailable == 0 { 1 } else { unavailable };
        let grows = new < plan.new;
        prop_assert!(!grows || plan.new + old <= wanted + surge);
        // The status may be old and count pods that the set is about to delete.
        let lost = old_up.min(old) - plan.old[0].min(old_up);
        let remaining = new_up.min(new) + old_up.min(old) - lost.max(0);
        prop_assert!(lost <= 0 || wanted - unavailable <= remaining);
    }

    #[test]
    fn every_rollout_ends(
        wanted in 0_i64..20, surge in 0_i64..5, unavailable in 0_i64..5, old in 0_i64..20,
    ) {
        let (new, old, steps) = settle(&deployment(wanted, surge, unavailable), 0, old);
        prop_assert_eq!((new, old), (wanted, 0));
        prop_assert!(steps < 200);
    }
}

#[test]
fn a_paused_deployment_scales_its_sets_in_proportion() {
    let a = set(2, 2);
    let b = set(2, 2);
    let empty = set(0, 0);
    assert_eq!(paused(&deployment(5, 1, 0), &[&empty, &a]), [0, 5]);
    assert_eq!(paused(&deployment(3, 1, 0), &[&a, &b]), [2, 2]);
    assert_eq!(paused(&deployment(8, 1, 0), &[&a, &b]), [5, 4]);
    assert_eq!(paused(&deployment(0, 1, 0), &[&a, &b]), [0, 0]);
    assert_eq!(paused(&deployment(2, 1, 0), &[]), [0; 0]);
}

const NOON: Timestamp = Timestamp::constant(1_750_000_000, 0);

fn web(image: &str, more: &Value) -> Value {
    let mut it = json!({"apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": "web", "namespace": "shop", "uid": "web", "generation": 1},
        "spec": {"replicas": 2, "progressDeadlineSeconds": 600, "revisionHistoryLimit": 1,
            "selector": {"matchLabels": {"app": "web"}},
            "template": {"metadata": {"labels": {"app": "web"}},
                "spec": {"containers": [{"image": image}]}}}});
    for (key, value) in more.as_object().into_iter().flatten() {
        it["spec"][key] = value.clone();
    }
    it
}

/// A cluster whose ReplicaSets scale at once.
struct TestCluster {
    cache: Cache,
    version: u64,
    now: Timestamp,
    /// Whether new pods become available.
    is_healthy: bool,
    /// Every run is interrupted after this many effects.
    max_effects: usize,
}

impl TestCluster {
    fn new() -> Self {
        Self {
            cache: Cache::default(),
            version: 0,
            now: NOON,
            is_healthy: true,
            max_effects: usize::MAX,
        }
    }

    fn key() -> Key {
        Key::new(Kind::Deployment, "shop", "web")
    }

    fn put(&mut self, kind: Kind, mut it: Value) {
        self.version += 1;
        it["metadata"]["resourceVersion"] = self.version.to_string().into();
        self.cache.upsert(kind, it);
    }

    /// Applies a new spec as a user would, keeping status and annotations.
    fn apply(&mut self, mut it: Value) {
        if let Some(known) = self.cache.get(&Self::key()) {
            it["status"] = known["status"].clone();
            it["metadata"]["annotations"] = known["metadata"]["annotations"].clone();
        }
        self.put(Kind::Deployment, it);
    }

    fn settle(&mut self) {
        for _ in 0..60 {
            let Plan { effects, .. } = decide(&self.cache, &Self::key(), self.now);
            if effects.is_empty() {
                return;
            }
            for effect in effects.into_iter().take(self.max_effects) {
                self.apply_effect(effect);
            }
        }
        panic!("it does not settle: {:?}", decide(&self.cache, &Self::key(), self.now));
    }

    fn apply_effect(&mut self, effect: Effect) {
        match effect {
            Effect::Create { kind, object: mut it } => {
                it["metadata"]["uid"] = it["metadata"]["name"].clone();
                self.put(kind, self.with_status(it));
            }
            Effect::Patch { key, patch, .. } => {
                let mut it = self.cache.get(&key).unwrap().clone();
                merge(&mut it, &patch);
                if key.kind == Kind::ReplicaSet {
                    it = self.with_status(it);
                }
                self.put(key.kind, it);
            }
            Effect::RecordWarning { message, .. } => panic!("{message}"),
            Effect::ConfirmOwner => {}
            Effect::Delete(key) | Effect::DeleteNow(key) => {
                let it = self.cache.get(&key).unwrap().clone();
                self.cache.remove(key.kind, &it);
            }
        }
    }

    fn with_status(&self, mut set: Value) -> Value {
        let count = set["spec"]["replicas"].clone();
        let up = if self.is_healthy { count.clone() } else { json!(0) };
        set["status"] = json!({"replicas": count, "readyReplicas": up, "availableReplicas": up});
        set
    }

    fn deployment(&self) -> &Value {
        self.cache.get(&Self::key()).unwrap()
    }

    fn progressing(&self) -> (String, String) {
        let it = condition(self.deployment(), "Progressing").unwrap();
        let text = |field: &str| it[field].as_str().unwrap_or_default().to_owned();
        (text("status"), text("reason"))
    }

    /// Returns the revision and the replicas of each set.
    fn sets(&self) -> Vec<(String, i64)> {
        let sets = self.cache.all(Kind::ReplicaSet);
        let mut sets: Vec<_> = sets
            .map(|it| {
                let revision =
                    object::annotation(it, DEPLOYMENT_REVISION).unwrap_or_default().to_owned();
                (revision, it["spec"]["replicas"].as_i64().unwrap_or(-1))
            })
            .collect();
        sets.sort();
        sets
    }
}

fn merge(it: &mut Value, patch: &Value) {
    let Some(fields) = patch.as_object() else {
        *it = patch.clone();
        return;
    };
    for (key, value) in fields {
        merge(&mut it[key], value);
    }
}

fn pair(revision: &str, replicas: i64) -> (String, i64) {
    (revision.to_owned(), replicas)
}

#[test]
fn a_restored_template_reuses_its_old_set_with_a_new_revision() {
    let mut cluster = TestCluster::new();
    for image in ["a", "b", "a"] {
        cluster.apply(web(image, &json!({})));
        cluster.settle();
        assert_eq!(cluster.progressing(), ("True".into(), "NewReplicaSetAvailable".into()));
    }
    assert_eq!(cluster.sets(), [pair("2", 0), pair("3", 2)]);
    assert_eq!(object::annotation(cluster.deployment(), DEPLOYMENT_REVISION), Some("3"));
    let newest =
        cluster.cache.all(Kind::ReplicaSet).find(|it| it["spec"]["replicas"] == 2).unwrap();
    let annotation =
        |key: &str| object::annotation(newest, &format!("deployment.kubernetes.io/{key}"));
    assert_eq!(annotation("revision-history"), Some("1"));
    assert_eq!(
        (annotation("desired-replicas"), annotation("max-replicas")),
        (Some("2"), Some("3"))
    );
}

#[test]
fn the_oldest_sets_beyond_the_history_limit_are_deleted() {
    let mut cluster = TestCluster::new();
    for image in ["a", "b", "c"] {
        cluster.apply(web(image, &json!({})));
        cluster.settle();
        // A set is deleted only after its status reports that it is empty.
        for it in cluster.cache.all(Kind::ReplicaSet).cloned().collect::<Vec<_>>() {
            cluster.put(Kind::ReplicaSet, it);
        }
        cluster.settle();
    }
    assert_eq!(cluster.sets(), [pair("2", 0), pair("3", 2)]);
}

#[test]
fn a_stalled_rollout_exceeds_its_deadline() {
    let mut cluster = TestCluster::new();
    cluster.is_healthy = false;
    cluster.apply(web("a", &json!({})));
    cluster.settle();
    let late = |cluster: &TestCluster| {
        decide(&cluster.cache, &TestCluster::key(), cluster.now).recheck_after
    };
    assert_eq!(cluster.progressing().0, "True");
    assert_eq!(late(&cluster), Some(SignedDuration::from_secs(600)));
    cluster.now += SignedDuration::from_secs(601);
    cluster.settle();
    assert_eq!(cluster.progressing(), ("False".into(), "ProgressDeadlineExceeded".into()));
    assert_eq!(late(&cluster), None);
}

#[test]
fn a_paused_deployment_rolls_only_after_it_is_resumed() {
    let mut cluster = TestCluster::new();
    cluster.apply(web("a", &json!({})));
    cluster.settle();
    cluster.apply(web("b", &json!({"paused": true, "replicas": 3})));
    cluster.settle();
    assert_eq!(cluster.sets(), [pair("1", 3)]);
    assert_eq!(cluster.progressing(), ("Unknown".into(), "DeploymentPaused".into()));
    cluster.apply(web("b", &json!({"replicas": 3})));
    cluster.settle();
    assert_eq!(cluster.sets(), [pair("1", 0), pair("2", 3)]);
    assert_eq!(cluster.progressing(), ("True".into(), "NewReplicaSetAvailable".into()));
}

#[test]
fn the_next_run_finishes_an_interrupted_one() {
    let mut cluster = TestCluster { max_effects: 1, ..TestCluster::new() };
    for image in ["a", "b", "a"] {
        cluster.apply(web(image, &json!({})));
        cluster.settle();
    }
    assert_eq!(cluster.sets(), [pair("2", 0), pair("3", 2)]);
    assert_eq!(object::annotation(cluster.deployment(), DEPLOYMENT_REVISION), Some("3"));
    assert_eq!(cluster.progressing(), ("True".into(), "NewReplicaSetAvailable".into()));
}
