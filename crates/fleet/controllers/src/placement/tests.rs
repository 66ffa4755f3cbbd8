//! Follows one template through changes of policies and clusters. Each run decides from the binding
//! that the previous one wrote.

mod quota;
mod rebalance;
mod spill;

use std::{collections::BTreeMap, sync::Arc};

use kogge_api::work::ResourceBinding;
use kogge_placement::{Cluster, Policy, PolicyIndex};
use kogge_state::{policies, quotas::usage::Capacity, templates::recorded_policy};
use proptest::prelude::*;
use serde_json::{Value, json};

use super::{
    decide::decide,
    observed::{Observed, Replicas},
    plan::Effect,
    preview,
};

struct Life {
    policies: Vec<Policy>,
    clusters: Vec<&'static str>,
    template: Value,
    binding: Option<Value>,
    quota: Option<Capacity>,
    replicas: Replicas,
}

fn policy(namespace: &str, name: &str, spec: &Value) -> Policy {
    let mut all = json!({"resourceSelectors": [{"apiVersion": "apps/v1", "kind": "Deployment"}]});
    all.as_object_mut().unwrap().extend(spec.as_object().unwrap().clone());
    Policy {
        namespace: Some(namespace.to_owned()).filter(|it| !it.is_empty()),
        name: name.to_owned(),
        spec: serde_json::from_value(all).unwrap(),
    }
}

#[test]
fn star_waits_before_it_places_data_that_kubectl_has_just_created() {
    let wait = |selected: &str, kind: &str, manager: &str, second| {
        let version = if selected == "*" { "*" } else { "v1" };
        let selectors = json!({"resourceSelectors": [{"apiVersion": version, "kind": selected}]});
        let mut life = Life::new(1, [policy("shop", "all", &selectors)]);
        life.template = json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": "a",
            "namespace": "shop", "creationTimestamp": "1970-01-01T00:00:10Z",
            "managedFields": [{"manager": manager}]}});
        let now = jiff::Timestamp::from_second(second).unwrap();
        super::wait_for_policy(&life.observe(), now).map(|it| it.as_secs())
    };
    let claim = "PersistentVolumeClaim";
    assert_eq!(wait("*", claim, "kubectl-create", 11), Some(1));
    assert_eq!(wait("*", claim, "kubectl-create", 13), None);
    assert_eq!(wait("*", claim, "kogge-apply", 11), None);
    assert_eq!(wait("*", "ConfigMap", "kubectl-create", 11), None);
    assert_eq!(wait(claim, claim, "kubectl-create", 11), None);
}

fn on(clusters: &[&str]) -> Value {
    json!({"placement": {"clusterAffinity": {"clusterNames": clusters}}})
}

fn even() -> Value {
    json!({"placement": {"replicaScheduling": {"replicaSchedulingType": "Divided"}}})
}

fn with(mut spec: Value, more: &Value) -> Value {
    spec.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    spec
}

impl Life {
    /// `shop/web` with so many replicas, and three clusters.
    fn new(replicas: u32, policies: impl Into<Vec<Policy>>) -> Self {
        let template = json!({"apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": "web", "namespace": "shop", "uid": "u"}, "spec": {"replicas": replicas}});
        let clusters = vec!["eu", "us", "cn"];
        let policies = policies.into();
        let replicas = Replicas::default();
        Self { policies, clusters, template, binding: None, quota: None, replicas }
    }

    fn observe(&self) -> Observed {
        let index = PolicyIndex::new(self.policies.clone());
        let binding: Option<ResourceBinding> =
            self.binding.as_ref().map(|it| kogge_api::read(it).unwrap());
        let held = binding.as_ref().and_then(|it| recorded_policy(it, &self.template));
        let (policy, passed_over) = policies::follow(&index, &self.template, held);
        let cluster = |it: &&str| Cluster {
            name: (*it).into(),
            region: (*it).into(),
            ready: true,
            ..Cluster::default()
        };
        Observed {
            is_narrowed: false,
            template: Some(self.template.clone()),
            policy,
            quota: self.quota.clone(),
            passed_over,
            clusters: Arc::new(self.clusters.iter().map(cluster).collect()),
            available_replicas: BTreeMap::new(),
            replicas: self.replicas.clone(),
            binding,
            peers: Arc::default(),
            closed: BTreeMap::new(),
            moving: super::observed::Moving::default(),
        }
    }

    /// Decides and stores the binding. Returns the number of writes, and the message.
    fn run(&mut self) -> (usize, String) {
        let plan = decide(&self.observe());
        let mut writes = 0;
        for effect in plan.effects {
            let (Effect::CreateBinding { annotations, spec }
            | Effect::UpdateBinding { annotations, spec }) = effect
            else {
                continue;
            };
            self.binding = Some(json!({"metadata": {"annotations": annotations}, "spec": spec}));
            writes += 1;
        }
        (writes, plan.decision.map(|it| it.message).unwrap_or_default())
    }

    fn places(&self) -> Vec<String> {
        let clusters =
            self.binding.as_ref().and_then(|it| it.pointer("/spec/clusters")?.as_array());
        let place = |it: &Value| format!("{}={}", it["name"].as_str().unwrap(), it["replicas"]);
        clusters.into_iter().flatten().map(place).collect()
    }

    /// Checks the clusters after a run, and its preview. A second run must change nothing.
    #[track_caller]
    fn check(&mut self, want: &str) -> String {
        let previewed = json!(preview(&self.observe()));
        let (_, message) = self.run();
        let placed = self.binding.as_ref().and_then(|it| it["spec"].get("clusters"));
        assert_eq!(&previewed["clusters"], placed.unwrap_or(&json!([])));
        assert_eq!(self.places().join(" "), want, "{message}");
        assert_eq!(self.run().0, 0, "a second run writes nothing");
        message
    }
}

#[test]
fn second_policy_takes_over_only_by_preemption() {
    let mut life = Life::new(1, [policy("", "platform", &on(&["eu", "us", "cn"]))]);
    life.check("cn=1 eu=1 us=1");
    life.policies.push(policy("shop", "team", &with(on(&["eu"]), &json!({"priority": 9}))));
    let message = life.check("cn=1 eu=1 us=1");
    assert!(message.contains("PropagationPolicy shop/team also selects it"), "{message}");
    let named = json!({"preemption": "Always", "resourceSelectors":
        [{"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}]});
    life.policies[1] = policy("shop", "team", &with(on(&["eu"]), &named));
    life.check("eu=1");
    // The policy that took it over keeps it.
    life.policies[1].spec.preemption = kogge_api::policy::Preemption::Never;
    life.check("eu=1");
    life.policies.remove(1);
    life.check("cn=1 eu=1 us=1");
}

/// Releases up to 0.1 record the policy in the same annotations, and no hash of the template.
#[test]
fn stored_binding_keeps_its_recorded_policy() {
    let better = policy("shop", "team", &on(&["eu"]));
    let mut life = Life::new(1, [policy("", "all", &on(&["us"])), better]);
    life.binding = Some(json!({
        "metadata": {"annotations": {"clusterpropagationpolicy.karmada.io/name": "all"}},
        "spec": {"resource": {"uid": "u"}, "placement": {"clusterAffinity": {"clusterNames": ["us"]}},
            "clusters": [{"name": "us", "replicas": 1}]}}));
    life.check("us=1");
    // The object was deleted and created again, so it counts as new.
    life.template["metadata"]["uid"] = "v".into();
    life.check("eu=1");
}

#[test]
fn policy_with_unknown_clusters_moves_nothing() {
    let mut life = Life::new(2, [policy("shop", "team", &on(&["eu", "us"]))]);
    life.check("eu=2 us=2");
    life.policies[0] = policy("shop", "team", &on(&["cm"]));
    let message = life.check("eu=2 us=2");
    assert!(message.contains("0/3 clusters are available"), "{message}");
    assert!(message.contains("stays on eu, although it is not one of the policy's clusterNames"));
    // Its changes arrive meanwhile.
    life.template["spec"]["replicas"] = 3.into();
    life.check("eu=3 us=3");
    life.policies[0] = policy("shop", "team", &on(&["cn"]));
    life.check("cn=3");
    // Divided replicas also stay, and do not count as divided by the new policy.
    life.policies[0] = policy("shop", "team", &even());
    life.check("cn=1 eu=1 us=1");
    let mut wide = even();
    wide["placement"]["clusterAffinity"] = json!({"labelSelector": {"matchLabels": {"no": "x"}}});
    life.policies[0] = policy("shop", "team", &wide);
    life.check("cn=1 eu=1 us=1");
    life.policies[0] = policy("shop", "team", &on(&["nope"]));
    life.check("cn=1 eu=1 us=1");
    let mut new = Life::new(2, [policy("shop", "team", &on(&["cm"]))]);
    new.check("");
}

#[test]
fn lazy_policy_waits_for_a_change_of_the_object() {
    let lazy = |clusters: &[&str]| {
        policy("shop", "many", &with(on(clusters), &json!({"activationPreference": "Lazy"})))
    };
    let mut life = Life::new(1, [lazy(&["eu"])]);
    life.check("eu=1");
    life.policies[0] = lazy(&["us"]);
    let message = life.check("eu=1");
    assert!(message.contains("applies when this object changes next"), "{message}");
    // A status and the bookkeeping of the API server are no change by the user.
    life.template["status"] = json!({"replicas": 1});
    life.template["metadata"]["resourceVersion"] = "9".into();
    life.check("eu=1");
    life.template["spec"]["template"] = json!({"x": 1});
    let message = life.check("us=1");
    assert!(!message.contains("Lazy"), "{message}");
    // The new placement fails. The change of the object still counts for the next attempt.
    life.policies[0] = lazy(&["de"]);
    life.template["spec"]["template"] = json!({"x": 2});
    life.check("us=1");
    life.clusters.push("de");
    life.check("de=1");
    // A lazy policy that takes over from a deleted one waits too.
    life.policies =
        vec![policy("shop", "next", &with(on(&["fr"]), &json!({"activationPreference": "Lazy"})))];
    life.clusters.push("fr");
    life.check("de=1");
    life.template["spec"]["template"] = json!({"x": 3});
    life.check("fr=1");
    // A policy that becomes lazy together with another change also defers that change.
    let mut life = Life::new(1, [policy("shop", "many", &on(&["eu"]))]);
    life.check("eu=1");
    life.policies[0] = lazy(&["us"]);
    life.check("eu=1");
    life.policies[0] = policy("shop", "many", &on(&["us"]));
    life.check("us=1");
}

#[test]
fn new_cluster_gets_its_share_when_the_replicas_change() {
    let mut life = Life::new(9, [policy("shop", "even", &even())]);
    life.clusters.truncate(2);
    life.check("eu=5 us=4");
    life.clusters.push("cn");
    life.check("eu=5 us=4");
    life.template["spec"]["replicas"] = 12.into();
    life.check("cn=4 eu=4 us=4");
}

#[test]
fn object_without_its_policy_stays_and_can_be_scaled() {
    let mut life = Life::new(4, [policy("shop", "even", &even())]);
    life.clusters.truncate(2);
    life.check("eu=2 us=2");
    life.policies.clear();
    life.clusters.push("cn");
    life.check("eu=2 us=2");
    life.template["spec"]["replicas"] = 6.into();
    life.check("eu=3 us=3");
    let mut everywhere = Life::new(1, [policy("shop", "all", &on(&["eu", "us"]))]);
    everywhere.check("eu=1 us=1");
    everywhere.policies.clear();
    everywhere.template["spec"]["replicas"] = 2.into();
    everywhere.check("eu=2 us=2");
}

/// A change by a user between two runs.
#[derive(Clone, Debug)]
enum Step {
    SetPolicy(usize, Value),
    DropPolicy(usize),
    Scale(u32),
    Cluster(usize),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let names = prop::collection::vec(prop::sample::select(vec!["eu", "us", "cn", "typo"]), 0..3);
    let spec = (names, any::<bool>(), any::<bool>(), 0..3_i32).prop_map(
        |(names, divided, lazy, priority)| {
            let mut spec = if divided { even() } else { json!({"placement": {}}) };
            spec["placement"]["clusterAffinity"] = json!({ "clusterNames": names });
            spec["priority"] = priority.into();
            if lazy {
                spec["activationPreference"] = "Lazy".into();
            }
            spec
        },
    );
    let step = prop_oneof![
        4 => (0..2_usize, spec).prop_map(|(i, spec)| Step::SetPolicy(i, spec)),
        1 => (0..2_usize).prop_map(Step::DropPolicy),
        1 => (0..9_u32).prop_map(Step::Scale),
        1 => (0..3_usize).prop_map(Step::Cluster),
    ];
    prop::collection::vec(step, 1..12)
}

proptest! {
    /// After any changes, one run suffices, and the template keeps running somewhere as long as one
    /// of its clusters is in the fleet.
    #[test]
    fn every_run_settles_and_keeps_the_last_copy(steps in steps()) {
        let mut life = Life::new(3, Vec::<Policy>::new());
        for step in steps {
            match step {
                Step::SetPolicy(i, spec) => {
                    let name = ["a", "b"][i];
                    life.policies.retain(|it| it.name != name);
                    life.policies.push(policy("shop", name, &spec));
                }
                Step::DropPolicy(i) => life.policies.retain(|it| it.name != ["a", "b"][i]),
                Step::Scale(replicas) => life.template["spec"]["replicas"] = replicas.into(),
                Step::Cluster(i) => {
                    let name = ["eu", "us", "cn"][i];
                    if life.clusters.contains(&name) {
                        life.clusters.retain(|it| *it != name);
                    } else {
                        life.clusters.push(name);
                    }
                }
            }
            let names = |life: &Life| -> Vec<String> {
                life.places().iter().map(|it| it.split('=').next().unwrap().to_owned()).collect()
            };
            let ran = names(&life).iter().any(|it| life.clusters.contains(&it.as_str()));
            let (_, message) = life.run();
            prop_assert!(!ran || !life.places().is_empty(), "{}", message);
            prop_assert_eq!(life.run().0, 0);
        }
    }
}
