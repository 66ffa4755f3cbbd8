//! Cordons, drains and freezes of simulated clusters, in virtual time.

use kogge_api::{
    fleet::Cluster,
    kind::{BINDING, CLUSTER_ROLLOUT, POLICY, ROLLOUT},
    read,
    rollout::FOR_WINDOWS,
};
use kogge_model::{
    ObjectKey, object,
    well_known::{DEAD_AFTER, OPEN_UNTIL},
};
use kogge_plan::{Impact, Request, maintenance::Step};
use kogge_rig::Rig;
use serde_json::{Value, json};

use crate::{
    capacity::{condition, deployment, ready, start},
    objects::{CLUSTERS, NAMESPACE, claim, cluster_key, plain, with_spec},
};

pub const DRAIN: Step = Step::Drain { is_forced: false };

fn change(rig: &Rig, cluster: &str, patch: &Value) {
    rig.hub().merge(&cluster_key(cluster), None, patch).unwrap();
}

pub fn take(rig: &Rig, cluster: &str, step: Step) {
    let stored: Cluster = read(&rig.hub().find(&cluster_key(cluster)).unwrap()).unwrap();
    change(rig, cluster, &json!({"spec": {"taints": step.taints(stored.spec.taints)}}));
}

pub fn maintenance(rig: &Rig, cluster: &str) -> String {
    condition(rig, &cluster_key(cluster), "Maintenance")
}

/// Lets time pass, during which `web` always has this many ready replicas.
pub fn keeps(rig: &Rig, replicas: i64, time: u64) {
    for second in 0..time {
        rig.pass_seconds(1);
        let ready = ready(rig, "web");
        assert!(replicas <= ready.iter().sum(), "after {second} s: {ready:?}");
    }
}

/// Starts six replicas of `web`, two on each cluster.
fn divided() -> Rig {
    let rig =
        start(Value::Null, json!({"replicaScheduling": {"replicaDivisionPreference": "Weighted"}}));
    rig.hub().apply(deployment("web", 6));
    rig.pass_seconds(10);
    assert_eq!(ready(&rig, "web"), [2, 2, 2]);
    rig
}

pub fn with_image(image: &str, replicas: u32) -> Value {
    let mut web = deployment("web", replicas);
    web["spec"]["template"]["spec"]["containers"][0]["image"] = image.into();
    web
}

fn images(rig: &Rig) -> Vec<String> {
    let mut all = Vec::new();
    for cluster in CLUSTERS {
        let found =
            rig.cluster(cluster).find(&ObjectKey::of(&deployment("web", 0))).unwrap_or_default();
        all.push(object::text(&found, "/spec/template/spec/containers/0/image").to_owned());
    }
    all
}

#[test]
fn drain_and_its_undoing_lose_no_replica_whenever_the_hub_restarts() {
    for moment in [0, 2, 6, 12] {
        let mut rig = divided();
        for (step, after) in [(DRAIN, [3, 0, 3]), (Step::Uncordon, [2, 2, 2])] {
            take(&rig, "eu", step);
            keeps(&rig, 6, moment);
            rig.restart_hub();
            keeps(&rig, 6, 45);
            assert_eq!(ready(&rig, "web"), after, "{step:?} with a restart at {moment} s");
        }
    }
}

#[test]
fn drain_without_capacity_waits_and_can_be_undone_or_forced() {
    let rig = divided();
    rig.hub().apply(deployment("web", 9));
    rig.pass_seconds(10);
    let plan = rig.predict(&Request::Drain(vec!["eu".into()]));
    assert_eq!(plan.count(Impact::Reduced), 1, "{plan:?}");
    take(&rig, "eu", DRAIN);
    keeps(&rig, 9, 900);
    assert!(maintenance(&rig, "eu").contains("waiting for the new copies of 1 object"));
    take(&rig, "eu", Step::Uncordon);
    keeps(&rig, 9, 20);
    assert_eq!(ready(&rig, "web"), [3, 3, 3]);
    take(&rig, "eu", Step::Drain { is_forced: true });
    rig.pass_seconds(20);
    assert_eq!(ready(&rig, "web"), [4, 0, 4]);
    assert!(maintenance(&rig, "eu").contains("1 object moved"));
}

#[test]
fn drain_leaves_a_workload_that_may_run_nowhere_else() {
    let rig = start(Value::Null, json!({"clusterAffinity": {"clusterNames": ["eu"]}}));
    rig.hub().apply(deployment("web", 2));
    rig.pass_seconds(10);
    assert_eq!(rig.predict(&Request::Drain(vec!["eu".into()])).count(Impact::Down), 1);
    take(&rig, "eu", DRAIN);
    keeps(&rig, 2, 30);
    assert!(maintenance(&rig, "eu").contains("0 objects moved"));
    rig.hub().apply(with_image("next", 2));
    rig.pass_seconds(5);
    assert_eq!(images(&rig), ["", "next", ""]);
}

/// Places all objects of these kinds.
fn place(rig: &Rig, kinds: &[(&str, &str)], placement: &Value) {
    let selectors: Vec<_> =
        kinds.iter().map(|it| json!({"apiVersion": it.0, "kind": it.1})).collect();
    let policy = plain(&POLICY.api_version(), POLICY.name, NAMESPACE, &kinds[0].1.to_lowercase());
    rig.hub()
        .apply(with_spec(policy, json!({"resourceSelectors": selectors, "placement": placement})));
}

pub fn eu_then_us() -> Value {
    json!({"clusterAffinities": [{"affinityName": "eu", "clusterNames": ["eu"]}, {"affinityName": "us", "clusterNames": ["us"]}]})
}

#[test]
fn drain_keeps_the_objects_that_a_staying_workload_may_need() {
    let rig = start(Value::Null, eu_then_us());
    let export = ("multicluster.x-k8s.io/v1alpha1", "ServiceExport");
    // In a policy with a workload, they would follow that one.
    place(&rig, &[("v1", "ConfigMap"), export], &eu_then_us());
    place(&rig, &[("apps/v1", "StatefulSet")], &eu_then_us());
    let mut database = deployment("db", 1);
    let settings = plain("v1", "ConfigMap", NAMESPACE, "db");
    database["kind"] = "StatefulSet".into();
    database["spec"]["volumeClaimTemplates"] =
        json!([{"metadata": {"name": "a"}, "spec": claim("a")["spec"]}]);
    for it in
        [&database, &settings, &deployment("web", 2), &plain(export.0, export.1, NAMESPACE, "web")]
    {
        rig.hub().apply(it);
    }
    rig.pass_seconds(10);
    let has_settings = |cluster| rig.cluster(cluster).find(&ObjectKey::of(&settings)).is_some();
    take(&rig, "eu", DRAIN);
    keeps(&rig, 2, 30);
    assert!(maintenance(&rig, "eu").contains("3 objects moved"));
    assert_eq!(
        (ready(&rig, "web"), has_settings("eu"), has_settings("us")),
        (vec![0, 0, 2], true, true)
    );
    take(&rig, "eu", Step::Uncordon);
    for _ in 0..160 {
        rig.pass(std::time::Duration::from_millis(250));
        let key = ObjectKey::of(&plain(export.0, export.1, NAMESPACE, "web"));
        let binding = rig.hub().find(&kogge_engine::bindings::key_for(&key)).unwrap();
        let exporter = usize::from(binding["spec"]["clusters"][0]["name"] == "us") + 1;
        assert_eq!(ready(&rig, "web")[exporter], 2, "the export is where the pods are");
    }
    assert_eq!((ready(&rig, "web"), has_settings("eu")), (vec![0, 2, 0], true));
}

#[test]
fn frozen_cluster_takes_newer_objects_from_one_that_fails_or_is_drained() {
    let both = json!({"clusterAffinity": {"clusterNames": ["eu", "us"]}});
    let mut shared = both.clone();
    shared["replicaScheduling"] = json!({"replicaDivisionPreference": "Weighted"});
    for (placement, is_drain) in
        [(both.clone(), false), (shared.clone(), false), (eu_then_us(), false), (shared, true)]
    {
        let mut rig = start(Value::Null, placement.clone());
        place(&rig, &[("v1", "ConfigMap")], &both);
        change(&rig, "us", &json!({"spec": {"changes": {"freezes": [{}]}}}));
        change(&rig, "eu", &json!({"metadata": {"annotations": {DEAD_AFTER: "10s"}}}));
        rig.pass_seconds(3);
        let settings = plain("v1", "ConfigMap", NAMESPACE, "web");
        rig.hub().apply(&settings);
        rig.hub().apply(deployment("web", 4));
        rig.pass_seconds(10);
        let on_us = |rig: &Rig| {
            (ready(rig, "web")[2], rig.cluster("us").find(&ObjectKey::of(&settings)).is_some())
        };
        assert_eq!(on_us(&rig), (0, false));
        if is_drain {
            take(&rig, "eu", DRAIN);
        } else {
            rig.kill_agent("eu");
        }
        rig.pass_seconds(60);
        assert_eq!(on_us(&rig), (4, true), "{placement}");
        if !is_drain {
            rig.start_agent("eu");
            rig.pass_seconds(400);
            assert_eq!(on_us(&rig), (4, true), "after the return, with {placement}");
        }
    }
}

#[test]
fn cordon_keeps_replicas_and_lets_no_further_ones_in() {
    let rig = divided();
    take(&rig, "eu", Step::Cordon);
    keeps(&rig, 6, 20);
    rig.hub().apply(deployment("web", 8));
    rig.hub().apply(deployment("new", 2));
    rig.pass_seconds(10);
    assert_eq!((ready(&rig, "web"), ready(&rig, "new")), (vec![3, 2, 3], vec![1, 0, 1]));
    assert!(maintenance(&rig, "eu").contains("no further pods"));
}

#[test]
fn frozen_cluster_keeps_its_version_through_restart_repair_and_failover() {
    let mut rig = divided();
    change(&rig, "eu", &json!({"spec": {"changes": {"freezes": [{"reason": "sale"}]}}}));
    rig.pass_seconds(3);
    let windows = CLUSTER_ROLLOUT.key("", FOR_WINDOWS);
    assert!(
        rig.hub().find(&windows).is_some() && rig.hub().remove(&windows, "Background").is_err()
    );
    assert!(condition(&rig, &cluster_key("eu"), "Frozen").contains("sale"));
    rig.hub().apply(with_image("next", 6));
    rig.pass_seconds(20);
    rig.restart_hub();
    rig.pass_seconds(10);
    assert_eq!(images(&rig), ["next", "i", "next"]);

    let key = ObjectKey::of(&deployment("web", 0));
    rig.cluster("eu").remove(&key, "Background").unwrap();
    rig.pass_seconds(20);
    assert_eq!((images(&rig)[1].as_str(), ready(&rig, "web")), ("i", vec![2, 2, 2]));

    change(&rig, "us", &json!({"metadata": {"annotations": {DEAD_AFTER: "10s"}}}));
    rig.kill_agent("us");
    rig.pass_seconds(90);
    assert_eq!((images(&rig)[1].as_str(), &ready(&rig, "web")[..2]), ("i", &[3, 3][..]));

    let until = rig.now() + std::time::Duration::from_mins(1);
    change(&rig, "eu", &json!({"metadata": {"annotations": {OPEN_UNTIL: until}}}));
    rig.pass_seconds(70);
    rig.hub().apply(with_image("last", 6));
    rig.pass_seconds(10);
    assert_eq!(images(&rig)[..2], ["last", "next"]);

    rig.hub().remove(&key, "Background").unwrap();
    rig.pass_seconds(10);
    assert_eq!(images(&rig)[..2], ["", "next"]);
    change(&rig, "eu", &json!({"spec": {"changes": null}}));
    rig.pass_seconds(10);
    assert_eq!(images(&rig)[..2], ["", ""]);
    assert!(
        rig.hub()
            .find(&BINDING.key(NAMESPACE, "web-deployment"))
            .is_none_or(|it| object::is_deleting(&it))
    );
}

/// Virtual time starts at 08:00 UTC, which is 17:00 in Tokyo.
#[test]
fn stage_waits_for_its_window_in_its_time_zone() {
    let rig = divided();
    let changes = json!({"timeZone": "Asia/Tokyo", "windows": [{"schedule": "3 17 * * *", "duration": "2m"}]});
    let stages = json!([{"name": "first", "targetCluster": {"clusterNames": ["asia"]}}, {"name": "rest", "changes": changes}]);
    let rollout = with_spec(
        plain(&ROLLOUT.api_version(), ROLLOUT.name, NAMESPACE, "web"),
        json!({"stages": stages}),
    );
    rig.hub().apply(&rollout);
    rig.pass_seconds(10);
    rig.hub().apply(with_image("next", 6));
    rig.pass_seconds(120);
    assert_eq!(images(&rig), ["next", "i", "i"]);
    let why = condition(&rig, &ObjectKey::of(&rollout), "Ready");
    assert!(why.contains("17:03"), "{why}");
    rig.pass_seconds(60);
    assert_eq!(images(&rig), ["next", "next", "next"]);
    rig.pass_seconds(120);
    rig.hub().apply(with_image("last", 6));
    rig.pass_seconds(60);
    assert_eq!(images(&rig), ["last", "next", "next"]);
}

#[test]
fn drain_moves_an_autoscaled_workload() {
    let mut divided = eu_then_us();
    divided["replicaScheduling"] = json!({"replicaDivisionPreference": "Aggregated"});
    for (placement, is_overridden) in
        [(eu_then_us(), false), (eu_then_us(), true), (divided, false)]
    {
        let rig = start(Value::Null, placement);
        if is_overridden {
            let rule = json!({"overriders": {"plaintext": [{"path": "/spec/replicas", "operator": "replace", "value": 2}]}});
            let spec = json!({"resourceSelectors": [{"apiVersion": "apps/v1", "kind": "Deployment"}], "overrideRules": [rule]});
            rig.hub().apply(with_spec(
                plain(&POLICY.api_version(), "OverridePolicy", NAMESPACE, "two"),
                spec,
            ));
        }
        drain_with_autoscaler(&rig);
    }
}

fn drain_with_autoscaler(rig: &Rig) {
    let kinds = [("autoscaling/v2", "HorizontalPodAutoscaler")];
    place(rig, &kinds, &eu_then_us());
    let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"});
    let scaler = with_spec(
        plain(kinds[0].0, kinds[0].1, NAMESPACE, "web"),
        json!({"scaleTargetRef": target, "maxReplicas": 3}),
    );
    for it in [&scaler, &deployment("web", 1)] {
        rig.hub().apply(it);
    }
    rig.pass_seconds(10);
    let web = ObjectKey::of(&deployment("web", 0));
    rig.cluster("eu").merge(&web, Some("scale"), &json!({"spec": {"replicas": 3}})).unwrap();
    rig.pass_seconds(10);
    assert_eq!(ready(rig, "web"), [0, 3, 0]);
    let has = |cluster, object| rig.cluster(cluster).find(&ObjectKey::of(object)).is_some();
    take(rig, "eu", DRAIN);
    keeps(rig, 3, 60);
    assert!(maintenance(rig, "eu").contains("2 objects moved"), "{}", maintenance(rig, "eu"));
    assert_eq!(ready(rig, "web"), [0, 0, 3]);
    assert!(has("us", &scaler));
    take(rig, "eu", Step::Uncordon);
    keeps(rig, 3, 60);
    assert_eq!(ready(rig, "web"), [0, 3, 0]);
}

#[test]
fn stopped_stage_names_the_pod_that_fits_no_node() {
    let rig = divided();
    let stages = json!([{"name": "first", "targetCluster": {"clusterNames": ["asia"]}}]);
    let rollout = with_spec(
        plain(&ROLLOUT.api_version(), ROLLOUT.name, NAMESPACE, "web"),
        json!({"stages": stages}),
    );
    rig.hub().apply(&rollout);
    rig.pass_seconds(10);
    let mut web = deployment("web", 6);
    web["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["cpu"] = "500".into();
    rig.hub().apply(&web);
    rig.pass_seconds(700);
    let why = condition(&rig, &ObjectKey::of(&rollout), "Ready");
    assert!(why.contains("nsufficient cpu"), "{why}");
}
