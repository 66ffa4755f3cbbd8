//! The rules that all moves share: objects follow their workloads, new replicas start before old ones
//! stop, and run-once work runs once.

use kogge_api::kind::{BINDING, POLICY, ROLLOUT};
use kogge_model::{
    ObjectKey, object,
    well_known::{AFFINITY_NAME, DEAD_AFTER, FAILED_OVER_FROM, PARTED, STATELESS, STOP_FIRST},
};
use kogge_plan::{Request, maintenance::Step};
use kogge_rig::{Rig, instances::freeze};
use serde_json::{Value, json};

use crate::{
    capacity::{condition, deployment, ready, simulated},
    maintenance::{DRAIN, eu_then_us, keeps, maintenance, take, with_image},
    objects::{
        CLUSTERS, DATABASE, NAMESPACE, claim, cluster_key, definition, definition_policy,
        namespace, plain, with_spec,
    },
};

fn set_policy(rig: &Rig, mut spec: Value) {
    spec["resourceSelectors"] = json!([{"apiVersion": "*", "kind": "*"}]);
    rig.hub().apply(with_spec(plain(&POLICY.api_version(), POLICY.name, NAMESPACE, "app"), spec));
}

/// Starts a fleet whose policy places all objects of the namespace.
fn start(placement: &Value, objects: &[&Value]) -> Rig {
    let rig = simulated(&CLUSTERS);
    for name in CLUSTERS {
        let patch = json!({"metadata": {"annotations": {DEAD_AFTER: "10s"}}});
        rig.hub().merge(&cluster_key(name), None, &patch).unwrap();
    }
    rig.hub().apply(namespace());
    set_policy(&rig, json!({"placement": placement}));
    rig.pass_seconds(5);
    for object in objects {
        rig.hub().apply(object);
    }
    rig.pass_seconds(10);
    rig
}

fn weights(of_clusters: [u32; 3]) -> Value {
    let used = CLUSTERS.into_iter().zip(of_clusters).filter(|(_, weight)| *weight > 0);
    let rule =
        |(name, weight)| json!({"targetCluster": {"clusterNames": [name]}, "weight": weight});
    json!({"replicaScheduling": {"replicaDivisionPreference": "Weighted",
        "weightPreference": {"staticWeightList": used.map(rule).collect::<Vec<_>>()}}})
}

/// The clusters that have an object.
fn having(rig: &Rig, object: &Value) -> Vec<&'static str> {
    CLUSTERS
        .into_iter()
        .filter(|it| rig.cluster(it).find(&ObjectKey::of(object)).is_some())
        .collect()
}

/// Takes all the room of a cluster, with pods that are not the hub's.
fn fill(rig: &Rig, cluster: &str) {
    let mut other = deployment("other", 4);
    other["metadata"]["namespace"] = "default".into();
    rig.cluster(cluster).apply(other);
    rig.pass_seconds(5);
}

fn outage(rig: &mut Rig, cluster: &str) {
    rig.kill_agent(cluster);
    rig.pass_seconds(90);
    rig.start_agent(cluster);
    rig.pass_seconds(30);
}

fn rebalance(rig: &Rig, object: &Value) {
    let key = ObjectKey::of(object);
    let name = format!("at-{}", rig.now().as_second());
    let workload = json!({"apiVersion": object["apiVersion"], "kind": key.kind, "namespace": NAMESPACE, "name": key.name});
    let request = plain("apps.karmada.io/v1alpha1", "WorkloadRebalancer", "", &name);
    rig.hub().apply(with_spec(request, json!({"workloads": [workload]})));
}

fn service(name: &str) -> Value {
    with_spec(plain("v1", "Service", NAMESPACE, name), json!({"ports": [{"port": 80}]}))
}

fn database() -> Value {
    let mut set = deployment("db", 1);
    set["kind"] = "StatefulSet".into();
    set["spec"]["volumeClaimTemplates"] =
        json!([{"metadata": {"name": "a"}, "spec": claim("a")["spec"]}]);
    set
}

fn pods_that_last(time: &str) -> Value {
    json!({"metadata": {"annotations": {"kogge.dev/sim-duration": time}},
        "spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}})
}

fn job() -> Value {
    let spec = json!({"completions": 6, "parallelism": 6, "template": pods_that_last("60s")});
    with_spec(plain("batch/v1", "Job", NAMESPACE, "work"), spec)
}

fn cron_job(schedule: &str) -> Value {
    let spec = json!({"schedule": schedule, "concurrencyPolicy": "Forbid",
        "jobTemplate": {"spec": {"template": pods_that_last("100s")}}});
    with_spec(plain("batch/v1", "CronJob", NAMESPACE, "billing"), spec)
}

fn only_on(cluster: &str) -> Value {
    json!({"clusterAffinity": {"clusterNames": [cluster]}})
}

#[test]
fn database_keeps_its_service_through_an_outage_and_a_drain() {
    let service = service("db");
    let secret = plain("v1", "Secret", NAMESPACE, "db");
    let mut rig = start(&eu_then_us(), &[&database(), &service, &secret]);
    let uid = |rig: &Rig| rig.cluster("eu").get("service db -n shop -o jsonpath={.metadata.uid}");
    let first = uid(&rig);
    outage(&mut rig, "eu");
    take(&rig, "eu", DRAIN);
    rig.pass_seconds(30);
    assert_eq!([having(&rig, &service), having(&rig, &secret)], [["eu"], ["eu"]]);
    assert_eq!(uid(&rig), first);
}

#[test]
fn objects_follow_a_failover_and_a_rebalance_also_if_they_are_new() {
    let web = deployment("web", 2);
    let service = service("web");
    let mut rig =
        start(&eu_then_us(), &[&web, &service, &definition_policy(&CLUSTERS), &definition()]);
    let mut route = plain("example.com/v1", DATABASE, NAMESPACE, "route");
    route["metadata"]["annotations"] = json!({STATELESS: "true"});
    rig.hub().apply(&route);
    rig.pass_seconds(10);
    assert_eq!(rig.predict(&Request::Loss(vec!["eu".into()])).moved, 3);

    outage(&mut rig, "eu");
    let late = plain("v1", "ConfigMap", NAMESPACE, "late");
    rig.hub().apply(&late);
    rig.pass_seconds(10);
    let all = [&web, &service, &route, &late];
    assert_eq!(all.map(|it| having(&rig, it)), [["us"]; 4]);
    let binding = BINDING.key(NAMESPACE, "web-deployment");
    let left = |rig: &Rig| {
        rig.hub().find(&binding).unwrap()["metadata"]["annotations"][FAILED_OVER_FROM].clone()
    };
    assert_eq!(left(&rig), "eu");

    rebalance(&rig, &web);
    for _ in 0..20 {
        keeps(&rig, 2, 1);
        let needed = having(&rig, &web);
        assert!(needed.iter().all(|it| having(&rig, &service).contains(it)));
    }
    assert_eq!(all.map(|it| having(&rig, it)), [["eu"]; 4]);
    assert_eq!(left(&rig), Value::Null);
}

#[test]
fn upgrade_leaves_a_parted_object_until_it_is_rebalanced() {
    let web = deployment("web", 2);
    let service = service("web");
    let mut rig = start(&eu_then_us(), &[&web, &service]);
    outage(&mut rig, "eu");
    // An earlier release placed a new Service on the main cluster.
    let binding = BINDING.key(NAMESPACE, "web-service");
    rig.stored().annotate("namespace kube-system", "kogge.dev/parted-recorded-");
    let mut store = rig.copy_store();
    let entry = store.iter_mut().find(|it| it.key.ends_with("/web-service")).unwrap();
    let mut earlier: Value = serde_json::from_slice(&entry.value).unwrap();
    earlier["metadata"]["annotations"][AFFINITY_NAME] = "eu".into();
    earlier["spec"]["clusters"] = json!([{"name": "eu"}]);
    earlier["spec"]["gracefulEvictionTasks"] = json!([]);
    entry.value = earlier.to_string().into();
    rig.recover(store);
    rig.pass_seconds(20);
    rig.end_recovery();
    rig.pass_seconds(30);
    assert_eq!(having(&rig, &service), ["eu"]);
    let why = condition(&rig, &binding, "Scheduled");
    assert!(
        why.contains("which run on us; to join them, run: kogge rebalance service/web -n shop"),
        "{why}"
    );

    rebalance(&rig, &service);
    rig.pass_seconds(5);
    assert_eq!(having(&rig, &service), ["us"]);
    assert_eq!(object::annotation(&rig.hub().find(&binding).unwrap(), PARTED), None);
}

#[test]
fn changed_weights_keep_the_ready_replicas_whenever_the_hub_restarts() {
    for moment in [0, 1, 4] {
        let mut rig = start(&weights([0, 3, 1]), &[&deployment("web", 4)]);
        set_policy(&rig, json!({"placement": weights([1, 0, 1])}));
        keeps(&rig, 4, moment);
        rig.restart_hub();
        keeps(&rig, 4, 20);
        assert_eq!(ready(&rig, "web"), [2, 0, 2]);
    }
}

#[test]
fn move_to_a_full_cluster_stops_only_the_allowed_replicas_until_a_user_ends_the_wait() {
    let rig = start(&weights([0, 1, 0]), &[&deployment("web", 4)]);
    fill(&rig, "us");
    set_policy(&rig, json!({"placement": weights([0, 0, 1])}));
    keeps(&rig, 3, 120);
    assert_eq!(ready(&rig, "web"), [0, 3, 0]);
    let why = condition(&rig, &BINDING.key(NAMESPACE, "web-deployment"), "Scheduled");
    assert!(
        why.contains("stay on eu until those on us (its pods find no node)")
            && why.contains(STOP_FIRST),
        "{why}"
    );
    rig.hub().annotate("deployment web -n shop", format!("{STOP_FIRST}=true"));
    rig.pass_seconds(5);
    assert_eq!(ready(&rig, "web"), [0, 0, 0]);
}

#[test]
fn mistyped_image_with_application_failover_keeps_the_old_pods() {
    let rig = start(&eu_then_us(), &[&deployment("web", 2)]);
    let rule = json!({"decisionConditions": {"tolerationSeconds": 5}, "purgeMode": "Gracefully", "gracePeriodSeconds": 10});
    set_policy(&rig, json!({"placement": eu_then_us(), "failover": {"application": rule}}));
    let mut mistyped = with_image("i:sim-missing-image", 2);
    mistyped["spec"]["progressDeadlineSeconds"] = 20.into();
    rig.hub().apply(mistyped);
    keeps(&rig, 2, 120);
    let why = condition(&rig, &BINDING.key(NAMESPACE, "web-deployment"), "Failover");
    assert!(why.contains("serves until the new one is ready; to stop it now"), "{why}");
    rig.hub().apply(with_image("next", 2));
    keeps(&rig, 2, 30);
    assert_eq!(ready(&rig, "web"), [0, 0, 2]);
}

fn with_failed_canary() -> Rig {
    let rig = start(&weights([1, 1, 1]), &[&deployment("web", 6)]);
    let stages = json!([{"name": "canary", "targetCluster": {"clusterNames": ["asia"]}, "timeout": "10s"}, {"name": "rest"}]);
    rig.hub().apply(with_spec(
        plain(&ROLLOUT.api_version(), ROLLOUT.name, NAMESPACE, "web"),
        json!({"stages": stages}),
    ));
    rig.pass_seconds(10);
    rig.hub().apply(with_image("i:sim-missing-image", 6));
    rig.pass_seconds(30);
    rig
}

#[test]
fn failover_avoids_a_canary_that_has_failed() {
    let mut rig = with_failed_canary();
    rig.kill_agent("eu");
    rig.pass_seconds(90);
    assert_eq!(ready(&rig, "web")[2], 4);
}

#[test]
fn planned_move_waits_for_a_canary_that_has_failed() {
    let rig = with_failed_canary();
    set_policy(&rig, json!({"placement": weights([4, 1, 1])}));
    rig.pass_seconds(30);
    assert_eq!(rig.cluster("asia").get("deploy web -n shop -o jsonpath={.spec.replicas}"), "2");
    assert_eq!(ready(&rig, "web"), [2, 2, 2]);
    rig.hub().apply(with_image("i:sim-missing-image", 3));
    rig.pass_seconds(30);
    assert_eq!(rig.cluster("asia").get("deploy web -n shop -o jsonpath={.spec.replicas}"), "1");
    rig.hub().apply(with_image("i:2", 6));
    rig.pass_seconds(60);
    assert_eq!(ready(&rig, "web"), [4, 1, 1]);
}

#[test]
fn drain_waits_for_a_divided_job_and_a_lost_share_fails_it() {
    let key = ObjectKey::of(&job());
    let rig = start(&weights([1, 1, 1]), &[&job()]);
    take(&rig, "eu", DRAIN);
    rig.pass_seconds(20);
    assert!(maintenance(&rig, "eu").contains("waiting for the Jobs of 1 object"));
    rig.pass_seconds(60);
    assert_eq!(rig.hub().find(&key).unwrap()["status"]["succeeded"], 6);
    assert!(condition(&rig, &key, "Complete").contains("asia, eu, us"));

    let rig = start(&weights([1, 1, 1]), &[&job()]);
    take(&rig, "eu", Step::Drain { is_forced: true });
    rig.pass_seconds(90);
    assert!(condition(&rig, &key, "Failed").contains("only 4 of 6 completions ran"));
}

#[test]
fn running_job_keeps_its_shares_when_the_weights_change() {
    let mut rig = start(&weights([1, 1, 0]), &[&job()]);
    set_policy(&rig, json!({"placement": weights([0, 1, 1])}));
    rig.pass_seconds(20);
    assert_eq!(having(&rig, &job()), ["asia", "eu"]);
    rig.pass_seconds(60);
    assert!(!having(&rig, &job()).contains(&"us"));
    rig.restart_hub();
    rig.pass_seconds(30);
    let ended = rig.hub().find(&ObjectKey::of(&job())).unwrap();
    assert!(object::is_true(&ended, "Complete") && ended["status"]["succeeded"] == 6, "{ended}");
}

#[test]
fn forced_drain_starts_a_job_again_and_its_end_does_not() {
    let rig = start(&eu_then_us(), &[&job()]);
    for step in [Step::Drain { is_forced: true }, Step::Uncordon] {
        take(&rig, "eu", step);
        rig.pass_seconds(20);
        assert_eq!(having(&rig, &job()), ["us"], "{step:?}");
    }
}

#[test]
fn autoscaled_workload_fails_over_with_its_size_also_under_a_new_hub() {
    for is_restarted in [false, true] {
        let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"});
        let scaler = plain("autoscaling/v2", "HorizontalPodAutoscaler", NAMESPACE, "web");
        let scaler = with_spec(scaler, json!({"scaleTargetRef": target, "maxReplicas": 3}));
        let mut rig = start(&eu_then_us(), &[&scaler, &deployment("web", 1)]);
        rig.cluster("eu").scale("deployment web -n shop", 3);
        rig.pass_seconds(10);
        rig.kill_agent("eu");
        if is_restarted {
            rig.restart_hub();
        }
        rig.pass_seconds(120);
        assert_eq!(ready(&rig, "web")[2], 3, "{is_restarted}");
    }
}

#[test]
fn cut_off_hub_keeps_the_addresses_of_a_service() {
    let mut balancer = service("web");
    balancer["spec"]["type"] = "LoadBalancer".into();
    let mut rig = start(&json!({}), &[&balancer]);
    let key = ObjectKey::of(&balancer);
    for (at, name) in CLUSTERS.into_iter().enumerate() {
        let status =
            json!({"status": {"loadBalancer": {"ingress": [{"ip": format!("192.0.2.{at}")}]}}});
        rig.cluster(name).merge(&key, Some("status"), &status).unwrap();
    }
    rig.pass_seconds(5);
    for name in CLUSTERS {
        rig.kill_agent(name);
    }
    rig.pass_seconds(120);
    assert_eq!(
        object::items(&rig.hub().find(&key).unwrap(), "/status/loadBalancer/ingress").len(),
        3
    );
}

#[test]
fn indexed_job_runs_on_one_cluster() {
    let mut indexed = job();
    indexed["spec"]["completionMode"] = "Indexed".into();
    let rig = start(&weights([1, 1, 1]), &[&indexed]);
    let [cluster] = having(&rig, &indexed)[..] else { panic!("it is divided") };
    assert_eq!(
        rig.cluster(cluster).find(&ObjectKey::of(&indexed)).unwrap()["spec"]["completions"],
        6
    );
}

#[test]
fn cron_job_is_active_on_one_cluster_through_a_drain_and_its_undoing() {
    let cron = cron_job("* * * * *");
    let rig = start(&eu_then_us(), &[&cron]);
    let busy = || {
        let has_jobs = |name: &&str| {
            let copy = rig.cluster(name).find(&ObjectKey::of(&cron)).unwrap_or_default();
            !object::items(&copy, "/status/active").is_empty()
        };
        CLUSTERS.into_iter().filter(has_jobs).collect::<Vec<_>>()
    };
    rig.pass_seconds(60);
    for (step, from, to) in [(DRAIN, "eu", "us"), (Step::Uncordon, "us", "eu")] {
        assert_eq!(busy(), [from]);
        take(&rig, "eu", step);
        rig.pass_seconds(15);
        assert_eq!(busy(), [from], "its Job was ended");
        let has_moved = (0..200).any(|_| {
            rig.pass_seconds(1);
            assert!(busy().len() < 2, "{step:?}");
            busy() == [to]
        });
        assert!(has_moved, "{step:?}");
        rig.pass_seconds(15);
        assert_eq!(having(&rig, &cron), [to]);
    }
}

#[test]
fn copy_that_crashes_covers_no_loss() {
    let both = json!({"clusterAffinity": {"clusterNames": ["eu", "us"]}});
    let rig = start(&both, &[&deployment("web", 1)]);
    let verdict = || rig.predict(&Request::Loss(vec!["eu".into()])).verdict();
    assert_eq!(verdict(), "survives");
    rig.cluster("us").annotate("pods -l app=web -n shop", "kogge.dev/sim-fault=crash");
    rig.pass_seconds(120);
    assert_eq!(verdict(), "outage");
}

#[test]
fn drain_outlasts_a_restart_of_the_old_pods() {
    let rig = start(&eu_then_us(), &[&deployment("web", 2)]);
    fill(&rig, "us");
    take(&rig, "eu", DRAIN);
    rig.pass_seconds(10);
    rig.cluster("eu").annotate("pods -l app=web -n shop", "kogge.dev/sim-fault=crash");
    rig.pass_seconds(30);
    rig.cluster("eu").delete("pods -l app=web -n shop");
    rig.pass_seconds(30);
    assert_eq!(ready(&rig, "web"), [0, 2, 0]);
}

#[test]
fn spare_cluster_in_an_earlier_stage_gets_the_revision_that_ran() {
    let mut rig = start(&eu_then_us(), &[&deployment("web", 2)]);
    let settings = |value| kogge_rig::instances::config_map(NAMESPACE, "settings", value);
    rig.hub().apply(settings(1));
    let stages = json!([{"name": "canary", "targetCluster": {"clusterNames": ["us"]}}, {"name": "rest", "approval": true}]);
    let rollout = plain(&ROLLOUT.api_version(), ROLLOUT.name, NAMESPACE, "web");
    rig.hub().apply(with_spec(rollout, json!({"stages": stages})));
    rig.pass_seconds(10);
    rig.hub().apply(with_image("i:sim-missing-image", 2));
    rig.hub().apply(settings(2));
    rig.pass_seconds(30);
    rig.kill_agent("eu");
    rig.pass_seconds(90);
    let value = || rig.cluster("us").get("configmap settings -n shop -o jsonpath={.data.value}");
    assert_eq!((ready(&rig, "web")[2], &*value()), (2, "1"));

    rig.hub().apply(settings(3));
    rig.pass_seconds(30);
    assert_eq!(value(), "3", "a later revision starts at its first stage");
}

#[test]
fn frozen_cluster_gets_the_objects_of_a_workload_that_fails_over() {
    let rig = start(&eu_then_us(), &[]);
    rig.hub().patch("cluster us", freeze(true));
    let rule = json!({"decisionConditions": {"tolerationSeconds": 5}, "purgeMode": "Never"});
    set_policy(&rig, json!({"placement": eu_then_us(), "failover": {"application": rule}}));
    rig.pass_seconds(10);
    rig.hub().apply(deployment("web", 1));
    rig.hub().apply(service("web"));
    rig.pass_seconds(10);
    rig.cluster("eu").annotate("pods -l app=web -n shop", "kogge.dev/sim-fault=crash");
    rig.pass_seconds(90);
    assert_eq!(having(&rig, &service("web")), ["eu", "us"]);
}

#[test]
fn cron_job_stays_active_until_a_frozen_cluster_takes_it() {
    let rig = start(&only_on("eu"), &[]);
    rig.hub().patch("cluster us", freeze(true));
    rig.pass_seconds(10);
    let cron = cron_job("0 0 1 1 *");
    rig.hub().apply(&cron);
    rig.pass_seconds(10);
    set_policy(&rig, json!({"placement": only_on("us")}));
    for cluster in ["eu", "us"] {
        rig.pass_seconds(30);
        assert_eq!(having(&rig, &cron), [cluster]);
        assert_ne!(
            rig.cluster(cluster).find(&ObjectKey::of(&cron)).unwrap()["spec"]["suspend"],
            true
        );
        rig.hub().patch("cluster us", freeze(false));
    }
}

#[test]
fn old_copies_outlast_restarts_of_the_hub() {
    for drains in [false, true] {
        let cron = cron_job("* * * * *");
        let web = deployment("web", 2);
        let mut rig = start(&eu_then_us(), &[&cron, &web]);
        fill(&rig, "us");
        rig.pass_seconds(55);
        if drains {
            take(&rig, "eu", DRAIN);
        } else {
            set_policy(&rig, json!({"placement": only_on("us")}));
        }
        for _ in 0..3 {
            rig.restart();
            rig.pass_seconds(8);
            assert_eq!(having(&rig, &cron), ["eu", "us"], "with a drain: {drains}");
            assert_eq!(ready(&rig, "web"), [0, 2, 0], "with a drain: {drains}");
        }
    }
}

#[test]
fn old_copy_of_a_drain_serves_on_if_the_policy_refuses_its_return() {
    let rig = start(&eu_then_us(), &[&deployment("web", 2)]);
    fill(&rig, "us");
    take(&rig, "eu", DRAIN);
    rig.pass_seconds(10);
    set_policy(&rig, json!({"placement": only_on("us")}));
    take(&rig, "eu", Step::Uncordon);
    rig.pass_seconds(90);
    assert_eq!(ready(&rig, "web"), [0, 2, 0]);
    rig.cluster("us").delete("deployment other -n default");
    rig.pass_seconds(30);
    assert_eq!(ready(&rig, "web"), [0, 0, 2]);
}

#[test]
fn old_copy_of_a_drain_serves_on_if_its_weight_has_fallen() {
    let rig = start(&weights([0, 3, 1]), &[&deployment("web", 4)]);
    fill(&rig, "us");
    take(&rig, "eu", DRAIN);
    rig.pass_seconds(10);
    set_policy(&rig, json!({"placement": weights([0, 1, 3])}));
    take(&rig, "eu", Step::Uncordon);
    rig.pass_seconds(90);
    // Without capacity, one of four replicas may stop first.
    assert_eq!(ready(&rig, "web"), [0, 2, 1]);
}

#[test]
fn cron_job_that_returns_from_an_unfinished_drain_repeats_no_run() {
    let mut cron = cron_job("*/5 * * * *");
    cron["spec"]["jobTemplate"]["spec"]["template"] = pods_that_last("5s");
    let rig = start(&eu_then_us(), &[&cron, &deployment("web", 2)]);
    let runs = |cluster| rig.cluster(cluster).get("jobs -n shop -o name");
    fill(&rig, "us");
    take(&rig, "eu", DRAIN);
    rig.pass_seconds(330);
    let done = runs("us");
    assert_eq!(done.lines().count(), 1);
    take(&rig, "eu", Step::Uncordon);
    rig.pass_seconds(330);
    let later = runs("eu");
    assert!(!later.is_empty() && !later.contains(&done), "us ran {done}, and eu {later}");
}

#[test]
fn unreadable_binding_removes_nothing_until_a_policy_repairs_it() {
    let settings = plain("v1", "ConfigMap", NAMESPACE, "settings");
    let rig = start(&json!({}), &[&settings]);
    rig.hub().delete(format!("propagationpolicy app -n {NAMESPACE}"));
    rig.pass_seconds(10);
    let binding = BINDING.key(NAMESPACE, "settings-configmap");
    rig.stored().merge(&binding, None, &json!({"spec": {"failover": {"cluster": 5}}})).unwrap();
    rig.pass_seconds(60);
    let failover = || rig.hub().find(&binding).unwrap()["spec"]["failover"].take();
    assert_eq!(failover(), json!({"cluster": 5}));
    assert_eq!(having(&rig, &settings), CLUSTERS);

    set_policy(&rig, json!({"placement": {"clusterAffinity": {"clusterNames": [CLUSTERS[0]]}}}));
    rig.pass_seconds(60);
    assert_eq!(failover(), Value::Null);
    assert_eq!(having(&rig, &settings), [CLUSTERS[0]]);
}
