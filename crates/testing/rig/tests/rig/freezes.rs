//! The changes of templates that a frozen cluster holds: Jobs, removals by a policy, and the requests
//! of a rollout. Also the one way in which they report their wait.

use kogge_rig::{
    Repository, Rig,
    instances::{config_map, freeze, kustomization, namespace},
};
use kogge_testkit::Api;

const VALUE: &str = "get configmap settings -n shop -o jsonpath=<{.data.value}>";
const UNFREEZE: &str = "to let changes in now, an admin can run: kogge unfreeze member2 --for 30m";

/// Returns the fleet, its hub, an open cluster, and the one that [`close`] freezes.
fn start() -> (Rig, [Api; 3]) {
    let rig = Rig::up(2);
    let apis = [rig.hub(), rig.cluster("member1"), rig.cluster("member2")];
    apis[0].apply(
        namespace("shop") + &config_map("shop", "settings", 1) + &config_map("shop", "other", 1),
    );
    apis[2].shows(VALUE, "<1>");
    (rig, apis)
}

fn close(rig: &Rig) {
    rig.hub().patch("cluster member2", freeze(true));
    rig.hub().shows("get cluster member2 -o wide", "Freeze");
}

fn job(name: &str, map: &str) -> String {
    format!(
        "---
apiVersion: batch/v1
kind: Job
metadata: {{name: {name}, namespace: shop}}
spec: {{template: {{spec: {{restartPolicy: Never,
  containers: [{{name: job, image: job, envFrom: [{{configMapRef: {{name: {map}}}}}]}}]}}}}}}
"
    )
}

#[test]
fn job_waits_only_if_it_reads_an_object_that_waits() {
    let (mut rig, [hub, open, frozen]) = start();
    hub.apply(job("earlier", "settings"));
    frozen.shows("get job earlier -n shop", "earlier");
    close(&rig);
    hub.apply(config_map("shop", "settings", 2) + &config_map("shop", "new", 1));
    hub.apply(job("changed", "settings") + &job("added", "new") + &job("same", "other"));
    open.shows("get jobs -n shop", "changed");
    rig.restart_hub();
    rig.pass_seconds(30);
    assert_eq!(frozen.get("jobs -n shop -o jsonpath={.items[*].metadata.name}"), "earlier same");
    assert!(!hub.get("resourcebinding earlier-job -n shop -o json").contains("unfreeze"));

    hub.patch("cluster member2", freeze(false));
    frozen.shows(
        "get jobs -n shop -o jsonpath={.items[*].metadata.name}",
        "added changed earlier same",
    );
}

#[test]
fn job_from_git_waits_and_so_does_its_removal() {
    let (rig, [hub, open, frozen]) = start();
    let repository = Repository::with(&[("app/all.yaml", job("one", "other"))]);
    hub.apply(
        repository.source("kogge-system", "shop", "10s") + &kustomization("app", "shop", "app", ""),
    );
    let names = "get jobs -n shop -o jsonpath=<{.items[*].metadata.name}>";
    frozen.shows(names, "<one>");
    close(&rig);
    repository.commit(&[("app/all.yaml", job("two", "other"))]);
    open.shows(names, "<two>");
    rig.pass_seconds(30);
    assert_eq!(frozen.get(&names[4..]), "<one>");
    hub.patch("cluster member2", freeze(false));
    frozen.shows(names, "<two>");
}

#[test]
fn policy_takes_an_object_from_a_frozen_cluster_when_that_opens() {
    let (mut rig, [hub, _, frozen]) = start();
    close(&rig);
    hub.patch(
        "clusterpropagationpolicy everywhere",
        r#"{"spec": {"placement": {"clusterAffinity": {"exclude": ["member2"]}}}}"#,
    );
    hub.shows("get resourcebinding settings-configmap -n shop -o json", "it stays on member2");
    rig.restart_hub();
    rig.pass_seconds(60);
    assert_eq!(frozen.get(&VALUE[4..]), "<1>");
    hub.patch("cluster member2", freeze(false));
    frozen.wait_gone("get configmap settings -n shop");
}

#[test]
fn frozen_cluster_keeps_its_share_while_the_others_get_all_replicas() {
    let (rig, [hub, open, frozen]) = start();
    let place = |names: &str| {
        hub.apply(format!(
            "{{apiVersion: policy.karmada.io/v1alpha1, kind: PropagationPolicy,
  metadata: {{name: web, namespace: shop}},
  spec: {{resourceSelectors: [{{apiVersion: apps/v1, kind: Deployment}}],
    placement: {{clusterAffinity: {{clusterNames: [{names}]}}, replicaScheduling:
      {{replicaSchedulingType: Divided, replicaDivisionPreference: Weighted}}}}}}}}"
        ));
    };
    let replicas = "get deployment web -n shop -o jsonpath=<{.spec.replicas}>";
    place("member1, member2");
    hub.apply(
        "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web, namespace: shop},
  spec: {replicas: 4, selector: {matchLabels: {app: web}},
    template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}}}",
    );
    frozen.shows(replicas, "<2>");
    close(&rig);
    place("member1");
    open.shows(replicas, "<4>");
    assert_eq!(frozen.get(&replicas[4..]), "<2>");
    hub.patch("deployment web -n shop", r#"{"spec": {"replicas": 1}}"#);
    frozen.shows(replicas, "<1>");
    hub.patch("cluster member2", freeze(false));
    frozen.wait_gone("get deployment web -n shop");
    open.shows(replicas, "<1>");
}

#[test]
fn no_request_to_a_tenants_rollout_lifts_the_freeze_of_a_cluster() {
    let (rig, [hub, open, frozen]) = start();
    close(&rig);
    hub.apply(config_map("shop", "settings", 2));
    hub.apply("{apiVersion: kogge.dev/v1alpha1, kind: StagedRollout, metadata: {name: own, namespace: shop}, \
        spec: {stages: [{name: all}]}}");
    hub.shows("get stagedrollout own -n shop", "Complete");
    hub.apply(config_map("shop", "settings", 3));
    open.shows(VALUE, "<3>");
    for request in ["unfreeze own --for 1h", "promote own", "undo own"] {
        hub.kogge(format!("rollout {request} -n shop")).ok();
        rig.pass_seconds(10);
        assert_eq!(frozen.get(&VALUE[4..]), "<1>", "{request}");
    }
    hub.delete("stagedrollout own -n shop");
    rig.pass_seconds(10);
    assert_eq!(frozen.get(&VALUE[4..]), "<1>");
}

#[test]
fn binding_why_and_plan_name_the_command_that_ends_a_wait() {
    let (rig, [hub, ..]) = start();
    close(&rig);
    hub.apply(config_map("shop", "settings", 2));
    let applied = "jsonpath={.status.conditions[?(@.type=='FullyApplied')].reason}";
    hub.shows(
        ["get", "resourcebinding", "settings-configmap", "-n", "shop", "-o", applied],
        "WaitingForWindow",
    );
    assert!(hub.why("configmap/settings", "shop").contains(UNFREEZE));
    let file = rig.dir().join("next.yaml");
    std::fs::write(&file, config_map("shop", "settings", 3)).unwrap();
    assert!(hub.kogge(format!("plan -f {}", file.display())).ok().contains(UNFREEZE));
}

#[test]
fn parent_names_a_commit_that_a_freeze_holds() {
    let shop = crate::shop::Shop::with(&[("app", config_map("default", "settings", 1))]);
    shop.add("app", "");
    shop.hub.patch("cluster member1", freeze(true));
    shop.rig.pass_seconds(20);
    shop.shows_ready("app", "ReconciliationSucceeded");
    shop.commit("app", &config_map("default", "settings", 2));
    shop.shows_ready("app", "kogge unfreeze member1");
}
