//! Cordons, drains and freezes of simulated clusters, in virtual time.

use kogge_api::{
    fleet::Cluster,
    kind::{BINDING, POLICY, ROLLOUT},
    read,
};
use kogge_model::{
    ObjectKey, object,
    well_known::{DEAD_AFTER, OPEN_UNTIL},
};
use kogge_plan::{Impact, Request, maintenance::Step};
use serde_json::{Value, json};

use super::{
    capacity::{apply, condition, deployment, ready, seconds, start},
    objects::{NAMESPACE, claim, plain, with_spec},
    rig::{CLUSTERS, Rig, now},
};
use crate::state::{kinds::cluster_key, rollouts::windows_key};

const DRAIN: Step = Step::Drain { is_forced: false };

async fn change(rig: &Rig, cluster: &str, patch: Value) {
    rig.hub().unwrap().merge(&cluster_key(cluster), None, &patch).await.unwrap();
}

async fn take(rig: &Rig, cluster: &str, step: Step) {
    let stored: Cluster =
        read(&rig.hub().unwrap().get(&cluster_key(cluster)).await.unwrap()).unwrap();
    change(rig, cluster, json!({"spec": {"taints": step.taints(stored.spec.taints)}})).await;
}

async fn maintenance(rig: &Rig, cluster: &str) -> String {
    condition(rig, &cluster_key(cluster), "Maintenance").await
}

/// Lets time pass, during which `web` always has this many ready replicas.
async fn keeps(rig: &Rig, replicas: i64, time: u64) {
    for second in 0..time {
        seconds(1).await;
        let ready = ready(rig, "web").await;
        assert!(replicas <= ready.iter().sum(), "after {second} s: {ready:?}");
    }
}

async fn restart(rig: &mut Rig) {
    rig.toggle_hub().await;
    rig.toggle_hub().await;
}

/// Starts six replicas of `web`, two on each cluster.
async fn divided() -> Rig {
    let rig =
        start(Value::Null, json!({"replicaScheduling": {"replicaDivisionPreference": "Weighted"}}))
            .await;
    apply(&rig, &deployment("web", 6)).await;
    seconds(10).await;
    assert_eq!(ready(&rig, "web").await, [2, 2, 2]);
    rig
}

fn with_image(image: &str, replicas: u32) -> Value {
    let mut web = deployment("web", replicas);
    web["spec"]["template"]["spec"]["containers"][0]["image"] = image.into();
    web
}

async fn images(rig: &Rig) -> Vec<String> {
    let mut all = Vec::new();
    for cluster in CLUSTERS {
        let found = rig
            .cluster(cluster)
            .get(&ObjectKey::of(&deployment("web", 0)))
            .await
            .unwrap_or_default();
        all.push(object::text(&found, "/spec/template/spec/containers/0/image").to_owned());
    }
    all
}

#[tokio::test(start_paused = true)]
async fn drain_and_its_undoing_lose_no_replica_whenever_the_hub_restarts() {
    for moment in [0, 2, 6, 12] {
        let mut rig = divided().await;
        for (step, after) in [(DRAIN, [3, 0, 3]), (Step::Uncordon, [2, 2, 2])] {
            take(&rig, "eu", step).await;
            keeps(&rig, 6, moment).await;
            restart(&mut rig).await;
            keeps(&rig, 6, 45).await;
            assert_eq!(ready(&rig, "web").await, after, "{step:?} with a restart at {moment} s");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn drain_without_capacity_waits_and_can_be_undone_or_forced() {
    let rig = divided().await;
    apply(&rig, &deployment("web", 9)).await;
    seconds(10).await;
    let plan = rig.predict(Request::Drain(vec!["eu".into()])).await;
    assert_eq!(plan.count(Impact::Reduced), 1, "{plan:?}");
    take(&rig, "eu", DRAIN).await;
    keeps(&rig, 9, 900).await;
    assert!(maintenance(&rig, "eu").await.contains("waiting for the new copies of 1 object"));
    take(&rig, "eu", Step::Uncordon).await;
    keeps(&rig, 9, 20).await;
    assert_eq!(ready(&rig, "web").await, [3, 3, 3]);
    take(&rig, "eu", Step::Drain { is_forced: true }).await;
    seconds(20).await;
    assert_eq!(ready(&rig, "web").await, [4, 0, 4]);
    assert!(maintenance(&rig, "eu").await.contains("1 object moved"));
}

#[tokio::test(start_paused = true)]
async fn drain_leaves_a_workload_that_may_run_nowhere_else() {
    let rig = start(Value::Null, json!({"clusterAffinity": {"clusterNames": ["eu"]}})).await;
    apply(&rig, &deployment("web", 2)).await;
    seconds(10).await;
    assert_eq!(rig.predict(Request::Drain(vec!["eu".into()])).await.count(Impact::Down), 1);
    take(&rig, "eu", DRAIN).await;
    keeps(&rig, 2, 30).await;
    assert!(maintenance(&rig, "eu").await.contains("0 objects moved"));
    apply(&rig, &with_image("next", 2)).await;
    seconds(5).await;
    assert_eq!(images(&rig).await, ["", "next", ""]);
}

/// Places all objects of these kinds.
async fn place(rig: &Rig, kinds: &[(&str, &str)], placement: Value) {
    let selectors: Vec<_> =
        kinds.iter().map(|it| json!({"apiVersion": it.0, "kind": it.1})).collect();
    let policy = plain(&POLICY.api_version(), POLICY.name, NAMESPACE, "others");
    apply(rig, &with_spec(policy, json!({"resourceSelectors": selectors, "placement": placement})))
        .await;
}

fn eu_then_us() -> Value {
    json!({"clusterAffinities": [{"affinityName": "eu", "clusterNames": ["eu"]}, {"affinityName": "us", "clusterNames": ["us"]}]})
}

#[tokio::test(start_paused = true)]
async fn drain_keeps_the_objects_that_a_staying_workload_may_need() {
    let rig = start(Value::Null, eu_then_us()).await;
    let export = ("multicluster.x-k8s.io/v1alpha1", "ServiceExport");
    place(&rig, &[("apps/v1", "StatefulSet"), ("v1", "ConfigMap"), export], eu_then_us()).await;
    let (mut database, settings) = (deployment("db", 1), plain("v1", "ConfigMap", NAMESPACE, "db"));
    database["kind"] = "StatefulSet".into();
    database["spec"]["volumeClaimTemplates"] =
        json!([{"metadata": {"name": "a"}, "spec": claim("a")["spec"]}]);
    for it in
        [&database, &settings, &deployment("web", 2), &plain(export.0, export.1, NAMESPACE, "web")]
    {
        apply(&rig, it).await;
    }
    seconds(10).await;
    let has_settings =
        async |cluster| rig.cluster(cluster).get(&ObjectKey::of(&settings)).await.is_some();
    take(&rig, "eu", DRAIN).await;
    keeps(&rig, 2, 30).await;
    assert!(maintenance(&rig, "eu").await.contains("3 objects moved"));
    assert_eq!(
        (ready(&rig, "web").await, has_settings("eu").await, has_settings("us").await),
        (vec![0, 0, 2], true, true)
    );
    take(&rig, "eu", Step::Uncordon).await;
    for _ in 0..160 {
        super::pass(std::time::Duration::from_millis(250)).await;
        let key = ObjectKey::of(&plain(export.0, export.1, NAMESPACE, "web"));
        let binding = rig.hub().unwrap().get(&kogge_engine::bindings::key_for(&key)).await.unwrap();
        let exporter = usize::from(binding["spec"]["clusters"][0]["name"] == "us") + 1;
        assert_eq!(ready(&rig, "web").await[exporter], 2, "the export is where the pods are");
    }
    assert_eq!((ready(&rig, "web").await, has_settings("eu").await), (vec![0, 2, 0], true));
}

#[tokio::test(start_paused = true)]
async fn frozen_cluster_takes_newer_objects_from_one_that_fails_or_is_drained() {
    let both = json!({"clusterAffinity": {"clusterNames": ["eu", "us"]}});
    let mut shared = both.clone();
    shared["replicaScheduling"] = json!({"replicaDivisionPreference": "Weighted"});
    for (placement, is_drain) in
        [(both.clone(), false), (shared.clone(), false), (eu_then_us(), false), (shared, true)]
    {
        let mut rig = start(Value::Null, placement.clone()).await;
        place(&rig, &[("v1", "ConfigMap")], both.clone()).await;
        change(&rig, "us", json!({"spec": {"changes": {"freezes": [{}]}}})).await;
        change(&rig, "eu", json!({"metadata": {"annotations": {DEAD_AFTER: "10s"}}})).await;
        seconds(3).await;
        let settings = plain("v1", "ConfigMap", NAMESPACE, "web");
        apply(&rig, &settings).await;
        apply(&rig, &deployment("web", 4)).await;
        seconds(10).await;
        let on_us = async |rig: &Rig| {
            (
                ready(rig, "web").await[2],
                rig.cluster("us").get(&ObjectKey::of(&settings)).await.is_some(),
            )
        };
        assert_eq!(on_us(&rig).await, (0, false));
        if is_drain {
            take(&rig, "eu", DRAIN).await;
        } else {
            rig.toggle_agent("eu");
        }
        seconds(60).await;
        assert_eq!(on_us(&rig).await, (4, true), "{placement}");
        if !is_drain {
            rig.toggle_agent("eu");
            seconds(400).await;
            assert_eq!(on_us(&rig).await, (4, true), "after the return, with {placement}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn cordon_keeps_replicas_and_lets_no_further_ones_in() {
    let rig = divided().await;
    take(&rig, "eu", Step::Cordon).await;
    keeps(&rig, 6, 20).await;
    apply(&rig, &deployment("web", 8)).await;
    apply(&rig, &deployment("new", 2)).await;
    seconds(10).await;
    assert_eq!(
        (ready(&rig, "web").await, ready(&rig, "new").await),
        (vec![3, 2, 3], vec![1, 0, 1])
    );
    assert!(maintenance(&rig, "eu").await.contains("no further pods"));
}

#[tokio::test(start_paused = true)]
async fn frozen_cluster_keeps_its_version_through_restart_repair_and_failover() {
    let mut rig = divided().await;
    change(&rig, "eu", json!({"spec": {"changes": {"freezes": [{"reason": "sale"}]}}})).await;
    seconds(3).await;
    assert!(rig.hub().unwrap().delete(&windows_key(), "Background").await.is_none());
    assert!(condition(&rig, &cluster_key("eu"), "Frozen").await.contains("sale"));
    apply(&rig, &with_image("next", 6)).await;
    seconds(20).await;
    restart(&mut rig).await;
    seconds(10).await;
    assert_eq!(images(&rig).await, ["next", "i", "next"]);

    let key = ObjectKey::of(&deployment("web", 0));
    rig.cluster("eu").delete(&key, "Background").await.unwrap();
    seconds(20).await;
    assert_eq!((images(&rig).await[1].as_str(), ready(&rig, "web").await), ("i", vec![2, 2, 2]));

    change(&rig, "us", json!({"metadata": {"annotations": {DEAD_AFTER: "10s"}}})).await;
    rig.toggle_agent("us");
    seconds(90).await;
    assert_eq!(
        (images(&rig).await[1].as_str(), &ready(&rig, "web").await[..2]),
        ("i", &[3, 3][..])
    );

    let until = now() + std::time::Duration::from_mins(1);
    change(&rig, "eu", json!({"metadata": {"annotations": {OPEN_UNTIL: until}}})).await;
    seconds(70).await;
    apply(&rig, &with_image("last", 6)).await;
    seconds(10).await;
    assert_eq!(images(&rig).await[..2], ["last", "next"]);

    rig.hub().unwrap().delete(&key, "Background").await.unwrap();
    seconds(10).await;
    assert_eq!(images(&rig).await[..2], ["", "next"]);
    change(&rig, "eu", json!({"spec": {"changes": null}})).await;
    seconds(10).await;
    assert_eq!(images(&rig).await[..2], ["", ""]);
    assert!(
        rig.hub()
            .unwrap()
            .get(&BINDING.key(NAMESPACE, "web-deployment"))
            .await
            .is_none_or(|it| object::is_deleting(&it))
    );
}

/// Virtual time starts at 08:00 UTC, which is 17:00 in Tokyo.
#[tokio::test(start_paused = true)]
async fn stage_waits_for_its_window_in_its_time_zone() {
    let rig = divided().await;
    let changes = json!({"timeZone": "Asia/Tokyo", "windows": [{"schedule": "3 17 * * *", "duration": "2m"}]});
    let stages = json!([{"name": "first", "targetCluster": {"clusterNames": ["asia"]}}, {"name": "rest", "changes": changes}]);
    let rollout = with_spec(
        plain(&ROLLOUT.api_version(), ROLLOUT.name, NAMESPACE, "web"),
        json!({"stages": stages}),
    );
    apply(&rig, &rollout).await;
    seconds(10).await;
    apply(&rig, &with_image("next", 6)).await;
    seconds(120).await;
    assert_eq!(images(&rig).await, ["next", "i", "i"]);
    let why = condition(&rig, &ObjectKey::of(&rollout), "Ready").await;
    assert!(why.contains("17:03"), "{why}");
    seconds(60).await;
    assert_eq!(images(&rig).await, ["next", "next", "next"]);
    seconds(120).await;
    apply(&rig, &with_image("last", 6)).await;
    seconds(60).await;
    assert_eq!(images(&rig).await, ["last", "next", "next"]);
}

#[tokio::test(start_paused = true)]
async fn drain_moves_a_running_job_and_an_autoscaled_workload() {
    let mut divided = eu_then_us();
    divided["replicaScheduling"] = json!({"replicaDivisionPreference": "Aggregated"});
    for (placement, is_overridden) in
        [(eu_then_us(), false), (eu_then_us(), true), (divided, false)]
    {
        let rig = start(Value::Null, placement).await;
        if is_overridden {
            let rule = json!({"overriders": {"plaintext": [{"path": "/spec/replicas", "operator": "replace", "value": 2}]}});
            let spec = json!({"resourceSelectors": [{"apiVersion": "apps/v1", "kind": "Deployment"}], "overrideRules": [rule]});
            apply(
                &rig,
                &with_spec(plain(&POLICY.api_version(), "OverridePolicy", NAMESPACE, "two"), spec),
            )
            .await;
        }
        Box::pin(drain_with_autoscaler(rig)).await;
    }
}

async fn drain_with_autoscaler(rig: Rig) {
    let kinds = [("batch/v1", "Job"), ("autoscaling/v2", "HorizontalPodAutoscaler")];
    place(&rig, &kinds, eu_then_us()).await;
    let mut pods = deployment("job", 1)["spec"]["template"].clone();
    pods["spec"]["restartPolicy"] = "Never".into();
    pods["metadata"] = json!({"annotations": {"kogge.dev/sim-duration": "1h"}});
    let job = with_spec(plain(kinds[0].0, kinds[0].1, NAMESPACE, "job"), json!({"template": pods}));
    let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"});
    let scaler = with_spec(
        plain(kinds[1].0, kinds[1].1, NAMESPACE, "web"),
        json!({"scaleTargetRef": target, "maxReplicas": 3}),
    );
    for it in [&job, &scaler, &deployment("web", 1)] {
        apply(&rig, it).await;
    }
    seconds(10).await;
    let web = ObjectKey::of(&deployment("web", 0));
    rig.cluster("eu").merge(&web, Some("scale"), &json!({"spec": {"replicas": 3}})).await.unwrap();
    seconds(10).await;
    assert_eq!(ready(&rig, "web").await, [0, 3, 0]);
    let has =
        async |cluster, object| rig.cluster(cluster).get(&ObjectKey::of(object)).await.is_some();
    take(&rig, "eu", DRAIN).await;
    keeps(&rig, 3, 60).await;
    assert!(
        maintenance(&rig, "eu").await.contains("3 objects moved"),
        "{}",
        maintenance(&rig, "eu").await
    );
    assert_eq!(ready(&rig, "web").await, [0, 0, 3]);
    assert_eq!(
        (has("eu", &job).await, has("us", &job).await, has("us", &scaler).await),
        (false, true, true)
    );
    take(&rig, "eu", Step::Uncordon).await;
    keeps(&rig, 3, 60).await;
    assert_eq!((ready(&rig, "web").await, has("eu", &job).await), (vec![0, 3, 0], false));
}

#[tokio::test(start_paused = true)]
async fn stopped_stage_names_the_pod_that_fits_no_node() {
    let rig = divided().await;
    let stages = json!([{"name": "first", "targetCluster": {"clusterNames": ["asia"]}}]);
    let rollout = with_spec(
        plain(&ROLLOUT.api_version(), ROLLOUT.name, NAMESPACE, "web"),
        json!({"stages": stages}),
    );
    apply(&rig, &rollout).await;
    seconds(10).await;
    let mut web = deployment("web", 6);
    web["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["cpu"] = "500".into();
    apply(&rig, &web).await;
    seconds(700).await;
    let why = condition(&rig, &ObjectKey::of(&rollout), "Ready").await;
    assert!(why.contains("nsufficient cpu"), "{why}");
}
