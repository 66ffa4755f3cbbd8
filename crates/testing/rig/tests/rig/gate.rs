//! The gate of a cluster and the order of removals, for Kustomizations with instances and for the
//! node autoscaler.

use std::{collections::BTreeSet, time::Duration};

use kogge_rig::instances::{
    claim, config_map, definition, freeze, inject_bundle, kustomization, namespace, policy,
    with_cluster_fields,
};
use serde_json::{Value, json};

use crate::{capacity, objects::NAMESPACE, shop::Shop};

const VALUE: &str = "get configmap settings -o jsonpath=<{.data.value}>";

fn database(metadata: &str, spec: &str) -> String {
    format!(
        "---\napiVersion: example.com/v1\nkind: Database\n\
         metadata: {{name: orders, namespace: default, {metadata}}}\nspec: {{{spec}}}\n"
    )
}

#[test]
fn frozen_cluster_gets_repairs_and_no_new_variable() {
    let mut shop = Shop::with(&[("app", config_map("default", "settings", "v${value}"))]);
    shop.cluster.apply(config_map("kogge-system", "variables", 1));
    shop.add("app", "postBuild: {substituteFrom: [{kind: ConfigMap, name: variables}]}");
    shop.hub.patch("cluster member1", freeze(true));
    shop.rig.restart_hub();
    shop.rig.pass_seconds(60);
    shop.shows_ready("app.member1", "ReconciliationSucceeded");

    shop.cluster.apply(config_map("kogge-system", "variables", 2));
    shop.rig.pass_seconds(700);
    shop.shows_ready("app.member1", "WaitingForWindow: the new version waits until member1");
    shop.shows_ready(
        "app",
        "WaitingForWindow: up to date on 0 of 1 cluster; member1: the new version waits",
    );
    assert!(
        shop.hub
            .why("kustomization/app", "kogge-system")
            .contains("kogge unfreeze member1 --for 30m")
    );
    shop.cluster.patch("configmap settings", r#"{"data": {"value": "by hand"}}"#);
    shop.cluster.shows(VALUE, "<v1>");

    shop.hub.patch("cluster member1", freeze(false));
    shop.cluster.shows(VALUE, "<v2>");
}

#[test]
fn why_has_the_fields_of_a_wait_for_an_instance_and_a_template() {
    let shop = Shop::with(&[("app", config_map("default", "settings", "v${value}"))]);
    shop.cluster.apply(config_map("kogge-system", "variables", 1));
    shop.add("app", "postBuild: {substituteFrom: [{kind: ConfigMap, name: variables}]}");
    shop.hub.apply(
        "{apiVersion: policy.karmada.io/v1alpha1, kind: PropagationPolicy, metadata: {name: maps, \
         namespace: default}, spec: {resourceSelectors: [{apiVersion: v1, kind: ConfigMap}], placement: {}}}",
    );
    shop.hub.apply(config_map("default", "plain", 1));
    shop.rig.pass_seconds(10);
    let wait = |object: &str| {
        let printed = shop.hub.kogge(format!("why {object} -o json"));
        serde_json::from_str::<Value>(&printed.out).unwrap()["wait"].take()
    };
    let objects = ["kustomization/app -n kogge-system", "configmap/plain -n default"];
    assert_eq!(objects.map(wait), [Value::Null, Value::Null]);

    let until = shop.rig.now() + Duration::from_hours(1);
    shop.hub
        .patch("cluster member1", json!({"spec": {"changes": {"freezes": [{"until": until}]}}}));
    shop.rig.pass_seconds(10);
    shop.cluster.apply(config_map("kogge-system", "variables", 2));
    shop.hub.apply(config_map("default", "plain", 2));
    shop.rig.pass_seconds(700);
    for found in objects.map(wait) {
        assert_eq!(found["reason"], "WaitingForWindow", "{found}");
        assert_eq!(found["command"], "kogge unfreeze member1 --for 30m");
        assert_eq!(found["until"], json!(until));
    }
}

#[test]
fn removal_on_a_frozen_cluster_reports_its_wait() {
    let shop = Shop::with(&[("app", config_map("default", "settings", 1))]);
    shop.add("app", "");
    shop.hub.patch("cluster member1", freeze(true));
    shop.delete("app");
    shop.shows_ready("app.member1", "WaitingForWindow: the removal waits until member1");
    assert_eq!(shop.cluster.get(VALUE), "<1>");
    shop.hub.patch("cluster member1", freeze(false));
    shop.cluster.wait_gone("get configmap settings");
}

#[test]
fn cluster_that_nobody_has_accepted_gets_no_instance() {
    let shop = Shop::with(&[("app", config_map("default", "settings", 1))]);
    // A Cluster that a user has applied counts as accepted.
    shop.hub.patch("cluster member1", r#"{"metadata": {"managedFields": [{}]}}"#);
    shop.hub.annotate("cluster member1", "kogge.dev/adopted=today");
    shop.hub.apply(policy("app", "", "") + &kustomization("app", "shop", "app", ""));
    shop.shows_ready("app.member1", "ClusterNotAccepted");
    shop.cluster.lacks("configmap settings");
    shop.hub.annotate("cluster member1", "kogge.dev/adopted-");
    shop.cluster.shows(VALUE, "<1>");
}

#[test]
fn operator_outlives_its_dependent_and_a_finalizer_is_reported() {
    let operator = definition("Database", "size") + &config_map("default", "operator", 1);
    let used = database("finalizers: [example.com/operator]", "");
    let shop = Shop::with(&[("operator", operator), ("db", used)]);
    shop.add("operator", "");
    shop.add("db", "dependsOn: [{name: operator}]");
    shop.delete("operator");
    shop.rig.pass_seconds(1);
    shop.delete("db");
    shop.rig.pass_seconds(600);
    shop.shows_ready("db.member1", "which has the finalizer example.com/operator");
    shop.shows_ready("operator.member1", "kogge-system/db.member1, which depends on this one");
    shop.cluster.get("configmap operator");

    shop.cluster.patch("database orders", r#"{"metadata": {"finalizers": null}}"#);
    shop.wait_gone("operator.member1");
    shop.cluster.lacks("crd databases.example.com");
}

#[test]
fn suspended_neighbour_holds_no_removal_for_the_fleet() {
    let shop = Shop::with(&[("db", claim("default", "data") + &config_map("default", "db", 1))]);
    shop.hub.apply(
        kustomization("db", "shop", "db", "")
            + &kustomization("later", "shop", "later", "suspend: true"),
    );
    shop.cluster.shows("get configmap db", "db");
    shop.delete("db");
    shop.wait_gone("db");
    shop.cluster.wait_gone("get configmap db");
    // The neighbour has never run, so it may yet want the data.
    shop.cluster.get("pvc data");
}

#[test]
fn removal_waits_for_no_dependent_that_stays() {
    let objects = |name| config_map("default", name, 1);
    let shop = Shop::with(&[("base", objects("base")), ("app", objects("app"))]);
    shop.add("base", "");
    shop.add("app", "dependsOn: [{name: base}]");
    shop.delete("base");
    shop.cluster.wait_gone("get configmap base");
}

#[test]
fn definition_with_objects_leaves_git_only_after_an_approval() {
    let operator = config_map("default", "operator", 1);
    let shop = Shop::with(&[("operator", definition("Database", "size") + &operator)]);
    shop.add("operator", "");
    shop.cluster.apply(database("", ""));
    shop.commit("operator", &operator);
    shop.shows_ready("operator.member1", "PruneHeld: definition databases.example.com is kept");
    shop.cluster.get("database orders");

    shop.hub.annotate("kustomization operator -n kogge-system", "kogge.dev/approve-deletions=true");
    shop.cluster.wait_gone("get crd databases.example.com");
}

#[test]
fn removal_leaves_the_namespace_and_the_definition_of_other_owners_objects() {
    let objects = definition("Database", "size") + &namespace("used") + &namespace("empty");
    let mut shop = Shop::with(&[("base", objects + &claim("empty", "own"))]);
    shop.add("base", "");
    shop.cluster.apply(database("", "") + &claim("used", "data"));
    let uids = || ["database orders", "pvc data -n used"].map(|it| shop.uid(it));
    let before = uids();
    shop.delete("base");
    shop.wait_gone("base.member1");
    shop.cluster.wait_gone("get namespace empty");
    assert_eq!(uids(), before);

    shop.rig.kill_hub();
    shop.rig.pass_seconds(100);
    assert_eq!(["database orders", "pvc data -n used"].map(|it| shop.uid(it)), before);
    shop.cluster.delete("database orders");
    shop.cluster.delete("pvc data -n used");
    shop.cluster.wait_gone("get namespace used");
    shop.cluster.wait_gone("get crd databases.example.com");
    shop.cluster
        .wait_for("get secrets -n kogge-system", "has no record", |it| !it.contains("abandoned"));
}

#[test]
fn kept_namespace_waits_for_the_end_of_a_later_freeze() {
    let mut shop = Shop::with(&[("base", namespace("used"))]);
    shop.add("base", "");
    shop.cluster.apply(claim("used", "data"));
    shop.delete("base");
    shop.wait_gone("base.member1");
    let until = shop.rig.now() + Duration::from_mins(5);
    let times = json!({"spec": {"changes": {"freezes": [{"until": until}]}}});
    shop.hub.patch("cluster member1", times);
    shop.rig.pass_seconds(5);
    shop.rig.kill_hub();
    shop.cluster.delete("pvc data -n used");
    shop.rig.pass_seconds(200);
    assert_eq!(shop.cluster.get("namespace used -o jsonpath={.status.phase}"), "Active");
    shop.rig.pass_seconds(100);
    shop.cluster.wait_gone("get namespace used");
}

#[test]
fn kept_definition_stays_for_its_next_owner() {
    let shop = Shop::with(&[("base", definition("Database", "size"))]);
    shop.add("base", "");
    shop.cluster.apply(database("", ""));
    shop.delete("base");
    shop.wait_gone("base.member1");
    shop.add("base", "");
    let before = shop.uid("crd databases.example.com");
    shop.cluster.delete("database orders");
    shop.rig.pass_seconds(100);
    assert_eq!(shop.uid("crd databases.example.com"), before);
}

#[test]
fn upgrade_leaves_the_cluster_its_fields() {
    let shop = Shop::with(&[("app", with_cluster_fields("default", 1, true))]);
    shop.add("app", "");
    let replicas = "get deployment web -o jsonpath={.metadata.labels.version}:{.spec.replicas}:{.metadata.generation}";
    shop.cluster.shows(replicas, "1:3:2");
    inject_bundle(&shop.cluster, "default");
    shop.commit("app", &with_cluster_fields("default", 2, true));
    let bundle = "get validatingwebhookconfiguration default -o jsonpath={.metadata.labels.version}:{.webhooks[0].clientConfig.caBundle}";
    assert_eq!(shop.cluster.shows(bundle, "2:"), "2:Q0E=");
    assert_eq!(shop.cluster.shows(replicas, "2:"), "2:3:2");

    shop.commit("app", &with_cluster_fields("default", 3, false));
    shop.cluster.shows(replicas, "3:4:3");
}

#[test]
fn undo_brings_no_variable_that_has_changed_during_a_freeze() {
    for changes_variable in [false, true] {
        let settings = |version| config_map("default", "settings", format!("{version}-${{value}}"));
        let shop = Shop::with(&[("app", settings(1))]);
        shop.hub.apply(config_map("kogge-system", "variables", "old"));
        shop.add("app", "postBuild: {substituteFrom: [{kind: ConfigMap, name: variables}]}");
        shop.hub.apply(
            "{apiVersion: kogge.dev/v1alpha1, kind: ClusterStagedRollout, metadata: {name: all}, spec: {\
             resourceSelectors: [{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization}], \
             stages: [{name: all, soak: 1h}]}}",
        );
        shop.rig.pass_seconds(5);
        shop.commit("app", &settings(2));
        shop.cluster.shows(VALUE, "<2-old>");
        shop.hub.patch("cluster member1", freeze(true));
        shop.rig.pass_seconds(5);
        if changes_variable {
            shop.hub.apply(config_map("kogge-system", "variables", "new"));
        }
        shop.hub.annotate("clusterstagedrollout all", "kogge.dev/undo-revision=2");
        shop.rig.pass_seconds(60);
        assert_eq!(
            shop.cluster.get(&VALUE[4..]),
            if changes_variable { "<2-old>" } else { "<1-old>" }
        );
    }
}

#[test]
fn undo_reaches_a_frozen_cluster_that_returns_after_the_next_commit() {
    // The commit is a correction, or a revert, which needs no stage.
    for next in [3, 1] {
        let settings = |version| config_map("default", "settings", version);
        let mut shop = Shop::with(&[("app", settings(1))]);
        shop.add("app", "");
        shop.hub.apply(
            "{apiVersion: kogge.dev/v1alpha1, kind: ClusterStagedRollout, metadata: {name: all}, spec: {\
             resourceSelectors: [{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization}], \
             stages: [{name: all, soak: 1h}]}}",
        );
        shop.rig.pass_seconds(5);
        shop.commit("app", &settings(2));
        shop.cluster.shows(VALUE, "<2>");
        shop.hub.patch("cluster member1", freeze(true));
        shop.rig.pass_seconds(5);
        shop.rig.kill_agent("member1");
        shop.hub.annotate("clusterstagedrollout all", "kogge.dev/undo-revision=2");
        shop.rig.pass_seconds(5);
        shop.commit("app", &settings(next));
        shop.rig.pass_seconds(20);

        shop.rig.start_agent("member1");
        shop.cluster.shows(VALUE, "<1>");
        shop.hub.shows("get clusterstagedrollout all -o jsonpath=<{.status.undo}>", "<>");
        shop.hub.patch("cluster member1", freeze(false));
        shop.cluster.shows(VALUE, &format!("<{next}>"));
    }
}

#[test]
fn operator_for_the_fleet_outlives_its_dependent_on_the_cluster() {
    let operator = definition("Database", "size") + &config_map("default", "operator", 1);
    let shop = Shop::with(&[("operator", operator), ("db", database("", ""))]);
    shop.hub.apply(kustomization("operator", "shop", "operator", ""));
    shop.hub.apply(kustomization("db", "shop", "db", "dependsOn: [{name: operator}]"));
    shop.cluster.shows("get database orders", "orders");
    shop.cluster
        .patch("database orders", r#"{"metadata": {"finalizers": ["example.com/operator"]}}"#);
    shop.delete("db");
    shop.delete("operator");
    shop.rig.pass_seconds(120);
    shop.shows_ready("db", "RemovalWaits: the removal waits for the end of");
    shop.cluster.get("configmap operator");
    shop.cluster.patch("database orders", r#"{"metadata": {"finalizers": null}}"#);
    shop.cluster.wait_gone("get configmap operator");
}

#[test]
fn namespace_that_left_git_goes_once_it_is_empty() {
    let rest = config_map("default", "settings", 1);
    let mut shop = Shop::with(&[("base", namespace("used") + &rest)]);
    shop.add("base", "");
    shop.cluster.apply(claim("used", "data"));
    shop.commit("base", &rest);
    shop.hub.shows("get events -n kogge-system", "namespace used is kept");
    shop.rig.restart_hub();
    shop.rig.pass_seconds(60);
    shop.shows_ready("base.member1", "ReconciliationSucceeded");
    shop.cluster.delete("pvc data -n used");
    shop.rig.pass_seconds(700);
    shop.cluster.lacks("namespace used");
}

#[test]
fn commit_extends_a_definition_and_uses_the_new_field() {
    let objects =
        |field: &str| definition("Database", field) + &database("", &format!("{field}: 3"));
    for has_instances in [true, false] {
        let shop = Shop::with(&[("app", objects("size"))]);
        if has_instances {
            shop.add("app", "");
        } else {
            shop.hub.apply(kustomization("app", "shop", "app", ""));
        }
        shop.cluster.shows("get database orders -o json", "size");
        shop.commit("app", &objects("shards"));
        shop.cluster.shows("get database orders -o jsonpath={.spec.shards}", "3");
    }
}

#[test]
fn autoscaler_evicts_nothing_until_a_freeze_ends_by_the_agents_clock() {
    let mut rig = capacity::simulated(&["eu"]);
    let hub = rig.hub();
    let cluster = rig.cluster("eu");
    cluster.apply(namespace(NAMESPACE));
    cluster.patch("nodegroup default", r#"{"spec": {"desiredSize": 2}}"#);
    rig.pass_seconds(60);
    cluster.apply(capacity::deployment("web", 2));
    rig.pass_seconds(10);
    let used_nodes = || {
        let names =
            cluster.get(format!("pods -n {NAMESPACE} -o jsonpath={{.items[*].spec.nodeName}}"));
        names.split(' ').collect::<BTreeSet<_>>().len()
    };
    assert_eq!(used_nodes(), 2);
    cluster.patch("nodegroup default", r#"{"spec": {"desiredSize": 3}}"#);

    let until = rig.now() + Duration::from_mins(10);
    hub.patch("cluster eu", json!({"spec": {"changes": {"freezes": [{"until": until}]}}}));
    hub.apply(
        "{apiVersion: autoscaling/v1beta2, kind: ClusterAutoscaler, metadata: {name: nodes}, \
         spec: {scaleDownUnneededTime: 10s}}",
    );
    rig.pass_seconds(5);
    rig.kill_hub();
    rig.pass_seconds(500);
    assert_eq!((used_nodes(), cluster.get("nodes -o name").lines().count()), (2, 2));
    rig.pass_seconds(300);
    assert_eq!(used_nodes(), 1);
}

#[test]
fn accepted_cluster_keeps_the_objects_that_are_placed_on_it_only_then() {
    let mut rig = kogge_rig::Rig::up(1);
    let hub = rig.hub();
    let cluster = rig.cluster("member1");
    let uid = "configmap settings -o jsonpath={.metadata.uid}";
    hub.apply(config_map("default", "settings", 1));
    cluster.shows(VALUE, "<1>");
    let before = cluster.get(uid);
    rig.kill_agent("member1");
    rig.unjoin("member1");
    rig.pass_seconds(10);
    rig.stored().apply(
        "{apiVersion: cluster.karmada.io/v1alpha1, kind: Cluster, spec: {syncMode: Pull},
          metadata: {name: member1, annotations: {kogge.dev/adopted: today}}}",
    );
    hub.patch("cluster member1", r#"{"metadata": {"managedFields": [{}]}}"#);
    rig.start_agent("member1");
    hub.apply(config_map("default", "settings", 2));
    rig.pass_seconds(30);
    rig.restart_hub();
    rig.pass_seconds(30);
    hub.shows("get resourcebinding settings-configmap -o json", "not accepted");
    assert!(!rig.inside(|it| it.is_complete("member1")), "the set lacks the ConfigMap");

    hub.annotate("cluster member1", "kogge.dev/adopted-");
    cluster.shows(VALUE, "<2>");
    assert_eq!(cluster.get(uid), before);
    assert!(rig.inside(|it| it.is_complete("member1")));
}
