//! The live health of Kustomizations with instances, and the gates and plans that read it.

use kogge_model::ObjectKey;
use kogge_plan::{Impact, Request};
use kogge_rig::{
    Repository, Rig,
    instances::{claim, config_map, kustomization, namespace, policy},
};
use serde_json::json;

use crate::shop::Shop;

const HEALTH: &str = concat!(
    "jsonpath={.status.conditions[?(@.type=='WorkloadsHealthy')].status} ",
    "{.status.conditions[?(@.type=='WorkloadsHealthy')].reason}: ",
    "{.status.conditions[?(@.type=='WorkloadsHealthy')].message}"
);
const HEALTHY: &str = "True Healthy";
const IMAGE: &str = "get deployment web -o jsonpath={.spec.template.spec.containers[0].image}";

const STAGES: &str = "apiVersion: kogge.dev/v1alpha1
kind: StagedRollout
metadata: {name: shop, namespace: kogge-system}
spec:
  resourceSelectors: [{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization}]
  stages:
  - {name: canary, targetCluster: {clusterNames: [member1]}, soak: 25s}
  - {name: production}";
const ROLLOUT: &str = "get stagedrollout shop -n kogge-system -o json";

const WIDGETS: &str = "---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Widget, plural: widgets}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
---
{apiVersion: example.com/v1, kind: Widget, metadata: {name: one, namespace: default}}
";

fn web(image: &str) -> String {
    format!(
        "---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: web, namespace: default}}
spec:
  selector: {{matchLabels: {{app: web}}}}
  template: {{metadata: {{labels: {{app: web}}}}, spec: {{containers: [{{name: app, image: '{image}'}}]}}}}
"
    )
}

fn health(name: &str) -> [&str; 7] {
    ["get", "kustomization", name, "-n", "kogge-system", "-o", HEALTH]
}

#[test]
fn outage_without_a_commit_reaches_the_parent_within_two_seconds() {
    let shop = Shop::with(&[("app", web("app:1"))]);
    shop.add("app", "");
    shop.hub.shows(health("app"), "True Healthy: healthy on 1 of 1 cluster");
    shop.rig.pass_seconds(60);
    let writes = shop.rig.writes();
    shop.rig.pass_seconds(120);
    assert_eq!(shop.rig.writes(), writes, "the hub writes at rest");

    shop.cluster.annotate("pods -l app=web", "kogge.dev/sim-fault=crash");
    shop.cluster.shows("get deployment web -o jsonpath=<{.status.readyReplicas}>", "<>");
    shop.rig.pass_seconds(2);
    let found = shop.hub.get(&health("app")[1..]);
    assert!(
        found.starts_with("False Unavailable: healthy on 0 of 1 cluster; member1: deployment"),
        "{found}"
    );
    shop.hub.shows(health("app"), "container app keeps crashing with exit code 1");
    shop.hub.shows("get events -n kogge-system", "WorkloadsUnhealthy");
    shop.shows_ready("app", "ReconciliationSucceeded");
    let why = shop.hub.why("kustomization/app", "kogge-system");
    assert!(why.contains("is unhealthy on 1 of 1") && why.contains("keeps crashing"), "{why}");

    shop.cluster.delete("pods -l app=web");
    shop.hub.shows(health("app"), HEALTHY);
    shop.hub.shows("get events -n kogge-system", "WorkloadsRecovered");
}

#[test]
fn health_is_unknown_without_an_agent_and_outlasts_a_restart_of_the_hub() {
    let mut shop = Shop::with(&[("app", web("app:1"))]);
    shop.add("app", "");
    shop.hub.shows(health("app"), HEALTHY);
    let since = "kustomization app.member1 -n kogge-system -o \
                 jsonpath={.status.conditions[?(@.type=='WorkloadsHealthy')].lastTransitionTime}";
    let before = shop.hub.get(since);
    shop.rig.pass_seconds(5);
    shop.rig.restart_hub();
    shop.rig.pass_seconds(60);
    assert_eq!(shop.hub.get(since), before);

    shop.rig.kill_agent("member1");
    shop.hub.shows(health("app"), "Unknown ClusterNotReady");
    shop.rig.start_agent("member1");
    shop.hub.shows(health("app"), HEALTHY);
}

#[test]
fn fault_of_a_nested_instance_reaches_the_parent_of_its_writer() {
    let child = kustomization("child", "shop", "child", "");
    let shop = Shop::with(&[("root", child), ("child", web("app:sim-missing-image"))]);
    shop.add("root", "");
    shop.hub.shows(health("root"), "container app cannot pull image app:sim-missing-image");
    shop.commit("child", &web("app:2"));
    shop.hub.shows(health("root"), HEALTHY);
}

#[test]
fn custom_resource_is_judged_by_the_fleets_rules() {
    let shop = Shop::with(&[("app", WIDGETS.to_owned())]);
    shop.add("app", "");
    shop.hub.shows(health("app"), HEALTHY);
    let key = ObjectKey::new("example.com", "Widget", "default", "one");
    let set = |phase| {
        shop.cluster.merge(&key, Some("status"), &json!({"status": {"phase": phase}})).unwrap()
    };
    set("Degraded");
    shop.hub.shows(
        health("app.member1"),
        "False Failed: widget.example.com/one -n default: phase Degraded",
    );
    set("Up");
    shop.hub.shows(health("app.member1"), "Unknown Unjudged");
    let rules = "[{apiVersion: example.com/v1, current: status.phase == 'Up'}]";
    shop.hub.apply(
        json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"healthCheckExprs": rules},
        "metadata": {"name": "kogge-health-rules", "namespace": "kogge-system"}}),
    );
    shop.hub.shows(health("app.member1"), HEALTHY);
}

#[test]
fn object_that_cannot_be_restored_reaches_the_hub() {
    let shop = Shop::with(&[("app", config_map("foreign", "settings", 1))]);
    shop.cluster.apply(namespace("foreign"));
    shop.add("app", "");
    shop.hub.shows(health("app"), HEALTHY);
    shop.cluster.delete("namespace foreign");
    shop.hub.shows(
        health("app.member1"),
        "False RepairFailed: configmap/settings -n foreign: the agent cannot",
    );
    shop.cluster.apply(namespace("foreign"));
    shop.hub.shows(health("app"), HEALTHY);
}

#[test]
fn deleted_namespace_returns_with_its_objects() {
    let shop = Shop::with(&[("app", namespace("shop") + &config_map("shop", "settings", 1))]);
    shop.add("app", "");
    shop.hub.shows(health("app"), HEALTHY);
    shop.cluster.delete("namespace shop --wait=false");
    shop.rig.pass_seconds(15);
    shop.cluster.get("configmap settings -n shop");
    shop.hub.shows(health("app"), HEALTHY);
}

/// Returns a fleet in which two clusters run the directory `app`.
fn two_clusters() -> (Rig, Repository) {
    let rig = Rig::up(2);
    let repository =
        Repository::with(&[("app/all.yaml", web("app:1")), ("other/all.yaml", web("app:1"))]);
    let source = repository.source("kogge-system", "shop", "10s");
    rig.hub().apply(source + &policy("app", "", "") + &kustomization("app", "shop", "app", ""));
    rig.hub().shows(health("app"), "True Healthy: healthy on 2 of 2");
    (rig, repository)
}

#[test]
fn version_that_crashes_in_its_soak_stays_on_the_canary() {
    let (rig, repository) = two_clusters();
    let [canary, production] = rig.members();
    let hub = rig.hub();
    hub.apply(STAGES);
    hub.shows(ROLLOUT, "Complete");
    repository.commit(&[("app/all.yaml", web("app:2"))]);
    canary.shows(IMAGE, "app:2");
    rig.pass_seconds(10);
    canary.annotate("pods -l app=web", "kogge.dev/sim-fault=crash");
    rig.pass_seconds(120);
    production.shows(IMAGE, "app:1");
    hub.shows(ROLLOUT, "container app keeps crashing with exit code 1");

    repository.commit(&[("app/all.yaml", web("app:3"))]);
    production.shows(IMAGE, "app:3");
    assert!(!hub.shows(ROLLOUT, "Complete").contains("Unjudged"));
}

#[test]
fn only_an_instance_with_the_same_inputs_covers_a_loss() {
    let (rig, _repository) = two_clusters();
    let predicted = || {
        let loss = rig.predict(&Request::Loss(vec!["member1".into()]));
        let [only] = &loss.stranded[..] else { panic!("{loss:?}") };
        assert_eq!(only.object, ObjectKey::new("apps", "Deployment", "default", "web.member1"));
        (only.impact, only.reason.clone())
    };
    assert_eq!(predicted().0, Impact::Covered);

    rig.cluster("member2").annotate("pods -l app=web", "kogge.dev/sim-fault=crash");
    rig.hub().shows(health("app"), "False Unavailable");
    assert_eq!(
        predicted(),
        (Impact::Down, "an instance never moves, and its copy on member2 does not serve".into())
    );

    rig.cluster("member2").delete("pods -l app=web");
    rig.hub().apply(
        "apiVersion: policy.karmada.io/v1alpha1
kind: OverridePolicy
metadata: {name: staging, namespace: kogge-system}
spec:
  resourceSelectors: [{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization}]
  overrideRules:
  - targetCluster: {clusterNames: [member2]}
    overriders: {plaintext: [{path: /spec/path, operator: replace, value: other}]}",
    );
    rig.hub()
        .shows("get kustomization app.member2 -n kogge-system -o jsonpath={.spec.path}", "other");
    rig.hub().shows(health("app"), HEALTHY);
    let (impact, reason) = predicted();
    assert!(
        impact == Impact::Down && reason.ends_with("comes from another source or path"),
        "{reason}"
    );
}

#[test]
fn failed_job_stays_a_failure_after_its_time_to_live() {
    let job = "---
apiVersion: batch/v1
kind: Job
metadata: {name: migrate, namespace: default}
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 0
  template:
    metadata: {annotations: {kogge.dev/sim-duration: 5s, kogge.dev/sim-exit-code: '1'}}
    spec: {restartPolicy: Never, containers: [{name: job, image: job}]}
";
    let shop = Shop::with(&[("app", web("app:1") + job)]);
    shop.add("app", "");
    shop.cluster.wait_gone("get job migrate");
    shop.rig.pass_seconds(30);
    shop.hub.shows(health("app.member1"), "False Failed: job.batch/migrate");
    shop.commit("app", &web("app:1"));
    shop.hub.shows(health("app"), HEALTHY);
}

#[test]
fn update_that_replaces_the_only_pod_is_an_outage_once_the_new_pod_has_a_fault() {
    let recreated = |image| web(image) + "  strategy: {type: Recreate}\n";
    let shop = Shop::with(&[("app", recreated("app:1"))]);
    shop.add("app", "");
    shop.hub.shows(health("app"), HEALTHY);
    shop.commit("app", &recreated("app:2"));
    shop.cluster.shows(IMAGE, "app:2");
    shop.rig.pass_seconds(30);
    assert!(!shop.hub.get("events -n kogge-system").contains("WorkloadsUnhealthy"));
    shop.commit("app", &recreated("app:sim-missing-image"));
    shop.hub.shows(health("app"), "False Unavailable");
}

#[test]
fn claim_without_a_pod_holds_no_stage_of_templates() {
    let rig = Rig::up(2);
    let hub = rig.hub();
    let selectors = "resourceSelectors: [{apiVersion: v1, kind: PersistentVolumeClaim}]";
    hub.apply(format!(
        "{}---
{{apiVersion: policy.karmada.io/v1alpha1, kind: PropagationPolicy, metadata: {{name: all, namespace: shop}},
  spec: {{{selectors}, placement: {{clusterAffinity: {{}}}}}}}}
---
{{apiVersion: kogge.dev/v1alpha1, kind: StagedRollout, metadata: {{name: all, namespace: shop}},
  spec: {{{selectors}, stages: [{{name: canary, targetCluster: {{clusterNames: [member1]}}}}, {{name: rest}}]}}}}",
        namespace("shop")
    ));
    hub.apply(claim("shop", "nightly").replace("spec: {", "spec: {storageClassName: on-demand, "));
    rig.cluster("member2").shows("get pvc -n shop", "nightly");
    assert_eq!(
        rig.cluster("member1").get("pvc nightly -n shop -o jsonpath={.status.phase}"),
        "Pending"
    );
}
