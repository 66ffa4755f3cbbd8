//! One more object beside many applications. The fleet has no agents, so only the hub works.

use std::time::Duration;

use kogge_model::{ObjectKey, Resource, object};
use kogge_rig::{Cost, Repository, Rig, instances};
use serde_json::{Value, json};

use crate::check;

const POLICIES: &str = "policy.karmada.io/v1alpha1";
const SETTLE: Duration = Duration::from_secs(10);

fn settings(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "shop"}})
}

fn policy_for(name: &str) -> Value {
    json!({"apiVersion": POLICIES, "kind": "PropagationPolicy",
        "metadata": {"name": name, "namespace": "shop"},
        "spec": {"resourceSelectors": [{"apiVersion": "v1", "kind": "ConfigMap", "name": name}],
            "placement": {}}})
}

fn create(rig: &Rig, plural: &str, object: &Value) {
    let key = ObjectKey::of(object);
    let version = object::text(object, "/apiVersion").rsplit('/').next().unwrap();
    rig.create(&Resource::new(&key.group, version, &key.kind, plural, true), object);
}

/// Each application is one object with a policy of its own, as in the README.
fn add_applications(rig: &Rig, count: usize) {
    for name in (0..count).map(|number| format!("app-{number}")) {
        create(rig, "propagationpolicies", &policy_for(&name));
        create(rig, "configmaps", &settings(&name));
    }
}

fn applications(count: usize) -> Rig {
    let rig = Rig::without_clusters();
    rig.stored().apply(instances::namespace("shop") + &instances::namespace("kogge-system"));
    add_applications(&rig, count);
    rig.pass_seconds(30);
    rig
}

fn cost_of(rig: &mut Rig, plural: &str, object: &Value) -> Cost {
    rig.cost(SETTLE, |rig| create(rig, plural, object))
}

fn new_policy(count: usize) -> Cost {
    cost_of(&mut applications(count), "propagationpolicies", &policy_for("new"))
}

#[test]
fn policy_beside_applications() {
    check("new-policy", [60, 240], new_policy);
}

#[test]
fn large_fleet_takes_a_policy_like_a_small_one() {
    check("new-policy", [240, 2_400], new_policy);
}

/// All work of the hub while it gets the applications.
#[test]
fn large_fleet_loads_in_linear_work() {
    check("load", [500, 5_000], |count| {
        let mut rig = applications(0);
        rig.cost_with_rest(Duration::from_mins(10), |rig| add_applications(rig, count))
    });
}

#[test]
fn override_beside_applications() {
    let new_override = |count| {
        let selector = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "app-0"});
        let manifest = json!({"apiVersion": POLICIES, "kind": "OverridePolicy",
            "metadata": {"name": "new", "namespace": "shop"},
            "spec": {"resourceSelectors": [selector], "overrideRules": []}});
        cost_of(&mut applications(count), "overridepolicies", &manifest)
    };
    check("new-override", [60, 240], new_override);
}

/// The rollout has none of the applications, and the source is none of its inputs.
#[test]
fn new_source_beside_a_rollout_and_applications() {
    check("source-with-rollout", [60, 240], |count| {
        let mut rig = applications(count);
        rig.stored().apply(
            "{apiVersion: kogge.dev/v1alpha1, kind: StagedRollout, \
             metadata: {name: other, namespace: default}, spec: {stages: [{name: all}]}}",
        );
        rig.pass(SETTLE);
        let repository = Repository::with(&[("README", "none")]);
        let source = repository.source("kogge-system", "apps", "24h");
        rig.cost(SETTLE, |rig| rig.stored().apply(source))
    });
}
