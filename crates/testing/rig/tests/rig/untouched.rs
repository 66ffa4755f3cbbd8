//! An instance at rest reads none of its objects. That must hide no change.

use std::time::Duration;

use kogge_model::ObjectKey;
use kogge_rig::instances::{READY, config_map, policy};
use kogge_testkit::{Api, SOON, manifests::deployment, wait_until};
use serde_json::{Value, json};

use crate::{
    release_removals::{Fleet, release},
    shop::Shop,
};

/// More than the requests of an idle agent in one interval.
const OBJECTS: u64 = 80;
const INTERVAL: u64 = 600;

const RAY_SERVICE: &str = "---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: rayservices.ray.io}
spec:
  group: ray.io
  scope: Namespaced
  names: {kind: RayService, plural: rayservices}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
---
{apiVersion: ray.io/v1, kind: RayService, metadata: {name: web, namespace: default}}";

fn settings() -> String {
    (0..OBJECTS).map(|it| config_map("default", &format!("c{it}"), 1)).collect()
}

/// Whether the hub reads the objects during the next interval.
fn reads_objects(shop: &mut Shop) -> bool {
    let cost = shop.rig.cost_with_rest(Duration::from_secs(INTERVAL), |_| {});
    cost.requests.values().sum::<u64>() >= OBJECTS
}

fn at_rest(objects: String, more: &str) -> Shop {
    let mut shop = Shop::with(&[("app", objects)]);
    shop.hub.patch("gitrepository shop -n kogge-system", json!({"spec": {"interval": "5m"}}));
    shop.add("app", more);
    shop.rig.pass_seconds(30);
    assert!(!reads_objects(&mut shop));
    shop
}

#[test]
fn change_that_the_agent_does_not_repair_starts_a_check() {
    let mut shop = at_rest(settings(), "");
    shop.cluster.annotate("configmap c0", "owner=ann");
    assert!(reads_objects(&mut shop));
    assert!(!reads_objects(&mut shop));
}

#[test]
fn agent_gets_its_objects_again_and_repairs_them() {
    let shop = at_rest(settings(), "");
    let names = shop.cluster.get("secrets -n kogge-system -o jsonpath={.items[*].metadata.name}");
    let name = names.split(' ').find(|it| it.starts_with("applied-")).unwrap();
    shop.cluster.delete(format!("secret {name} -n kogge-system"));
    shop.rig.pass_seconds(INTERVAL);
    shop.cluster.delete("configmap c0");
    shop.cluster.shows("get configmaps -o name", "configmap/c0");
}

#[test]
fn changed_input_reaches_the_cluster() {
    let input = |value| config_map("kogge-system", "inputs", value);
    let shop = Shop::with(&[("app", config_map("default", "c0", "v${value}"))]);
    shop.hub.apply(input(1));
    shop.add("app", "postBuild: {substituteFrom: [{kind: ConfigMap, name: inputs}]}");
    shop.rig.pass_seconds(INTERVAL + 30);
    shop.hub.apply(input(2));
    shop.rig.pass_seconds(INTERVAL);
    assert!(shop.cluster.get("configmap c0 -o jsonpath={.data}").contains("v2"));
}

#[test]
fn instance_that_waits_for_health_notices_its_loss() {
    let web = deployment("web", 1).replace("shop", "default");
    let shop = at_rest(settings() + &web, "wait: true, timeout: 30s");
    let nodes = shop.cluster.get("nodes -o jsonpath={.items[*].metadata.name}");
    for node in nodes.split(' ') {
        let key = ObjectKey::new("", "Node", "", node);
        shop.cluster.merge(&key, None, &json!({"spec": {"unschedulable": true}})).unwrap();
    }
    let pod = shop.cluster.get("pods -o jsonpath={.items[0].metadata.name}");
    shop.cluster.delete(format!("pod {pod}"));
    shop.rig.pass_seconds(INTERVAL + 60);
    let ready = shop.hub.get(["kustomization", "app.member1", "-n", "kogge-system", "-o", READY]);
    assert!(!ready.starts_with("ReconciliationSucceeded"), "{ready}");
}

/// The agent's rule for this kind counts a suspended object as healthy.
#[test]
fn instance_that_waits_judges_a_custom_resource_by_its_own_rule() {
    let shop = Shop::with(&[("app", RAY_SERVICE.to_owned())]);
    shop.add("app", "wait: true, timeout: 30s");
    let report = |conditions: Value| {
        let key = ObjectKey::new("ray.io", "RayService", "default", "web");
        let status = json!({"status": {"conditions": conditions, "activeServiceStatus": {}}});
        shop.cluster.merge(&key, Some("status"), &status).unwrap();
        shop.rig.pass_seconds(INTERVAL + 60);
        shop.hub.get(["kustomization", "app.member1", "-n", "kogge-system", "-o", READY])
    };
    let ready = report(json!([{"type": "Ready", "status": "True"}]));
    assert!(ready.starts_with("ReconciliationSucceeded"), "{ready}");
    let ready = report(
        json!([{"type": "Ready", "status": "False"}, {"type": "Suspended", "status": "True"}]),
    );
    assert!(!ready.starts_with("ReconciliationSucceeded"), "{ready}");
}

/// Installs a release with an interval of one second. It runs the binary and Helm.
fn with_release(objects: &str, mode: &str) -> Option<Fleet> {
    let fleet = Fleet::or_skip(&[])?;
    let manifest = release("app", "default", objects, &format!("driftDetection: {{mode: {mode}}}"));
    fleet.install("app.member1", &(policy("app", "", "") + &manifest.replace("10m", "1s")));
    Some(fleet)
}

/// Sums up the series of a metric that have all `parts`.
fn metric(api: &Api, parts: &[&str]) -> u64 {
    let metrics = api.kubectl("get --raw /metrics").ok();
    let series = metrics.lines().filter(|it| parts.iter().all(|part| it.contains(part)));
    series.map(|it| it.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
}

fn pass_three_runs(fleet: &Fleet) {
    let runs = || metric(&fleet.hub, &["controller_runtime_reconcile_total", "\"release\""]);
    let before = runs();
    wait_until(SOON, "the release runs three times", || (runs() >= before + 3).then_some(()));
}

#[test]
fn release_that_only_warns_of_drift_still_finds_it() {
    let Some(fleet) = with_release(&config_map("default", "settings", 1), "warn") else { return };
    let cluster = fleet.host.cluster(0);
    let dry_runs = || metric(&cluster, &["apiserver_request_total", "configmaps", "PATCH"]);
    wait_until(SOON, "three runs need no dry run", || {
        let before = dry_runs();
        pass_three_runs(&fleet);
        (before > 0 && dry_runs() == before).then_some(())
    });
    cluster.delete("configmap settings");
    fleet.hub.shows("get events -n kogge-system", "DriftDetected");
}

#[test]
fn release_takes_its_replicas_back_from_a_deleted_autoscaler() {
    let web = deployment("web", 1).replace("shop", "default");
    let Some(fleet) = with_release(&web, "enabled") else { return };
    let cluster = fleet.host.cluster(0);
    cluster.apply(
        "{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: web}, spec: {
          minReplicas: 3, maxReplicas: 3, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}}",
    );
    cluster.scale("deployment web", 3);
    cluster.shows("get deployment web", "3/3");
    pass_three_runs(&fleet);
    pass_three_runs(&fleet);
    assert_eq!(cluster.get("deployment web -o jsonpath={.spec.replicas}"), "3");
    cluster.delete("hpa web");
    cluster.shows("get deployment web", "1/1");
}

#[test]
fn usage_loses_a_resource_with_its_last_pod() {
    let web = deployment("web", 1).replace("shop", "default");
    let web = web.replace("image:", "resources: {requests: {memory: 128Mi}}, image:");
    let shop = Shop::with(&[]);
    let usage = "get cluster member1 -o jsonpath={.status.resourceSummary.allocated}";
    shop.cluster.apply(web);
    shop.hub.shows(usage, "128Mi");
    shop.cluster.delete("deployment web");
    shop.rig.pass_seconds(60);
    let left = shop.hub.get(&usage[4..]);
    assert!(!left.contains("memory"), "{left}");
}
