//! The gate of a cluster and the order of removals, for Kustomizations with instances and for the
//! node autoscaler.

use std::{collections::BTreeSet, time::Duration};

use kogge_rig::{
    Repository, Rig,
    instances::{READY, claim, config_map, definition, freeze, kustomization, namespace, policy},
};
use kogge_testkit::Api;
use serde_json::json;

use crate::{capacity, objects::NAMESPACE};

const VALUE: &str = "get configmap settings -o jsonpath=<{.data.value}>";

/// One cluster, and a source with a file in each directory.
struct Shop {
    rig: Rig,
    hub: Api,
    cluster: Api,
    repository: Repository,
}

impl Shop {
    fn with(directories: &[(&str, String)]) -> Self {
        let rig = Rig::up(1);
        let repository = Repository::with(&[("README", "the shop")]);
        let shop = Self { hub: rig.hub(), cluster: rig.cluster("member1"), rig, repository };
        for (directory, objects) in directories {
            shop.commit(directory, objects);
        }
        shop.hub.apply(shop.repository.source("kogge-system", "shop", "10s"));
        shop
    }

    fn commit(&self, directory: &str, objects: &str) {
        self.repository.commit(&[(format!("{directory}/all.yaml"), objects)]);
    }

    /// Gives the cluster an instance for a directory.
    fn add(&self, name: &str, more: &str) {
        self.hub.apply(policy(name, "", "") + &kustomization(name, "shop", name, more));
        self.shows_ready(&format!("{name}.member1"), "ReconciliationSucceeded");
    }

    #[track_caller]
    fn shows_ready(&self, name: &str, text: &str) {
        self.hub.shows(["get", "kustomization", name, "-n", "kogge-system", "-o", READY], text);
    }

    fn delete(&self, name: &str) {
        self.hub.delete(format!("kustomization {name} -n kogge-system --wait=false"));
    }

    #[track_caller]
    fn wait_gone(&self, name: &str) {
        self.hub.wait_gone(["get", "kustomization", name, "-n", "kogge-system"]);
    }

    /// The uid of an object on the cluster, with the time of its deletion.
    #[track_caller]
    fn uid(&self, object: &str) -> String {
        self.cluster
            .get(format!("{object} -o jsonpath={{.metadata.uid}}{{.metadata.deletionTimestamp}}"))
    }
}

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
    shop.shows_ready("app", "kogge unfreeze member1 --for 30m");
    shop.cluster.patch("configmap settings", r#"{"data": {"value": "by hand"}}"#);
    shop.cluster.shows(VALUE, "<v1>");

    shop.hub.patch("cluster member1", freeze(false));
    shop.cluster.shows(VALUE, "<v2>");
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
fn preserved_objects_stay_if_the_policy_goes_first() {
    let shop = Shop::with(&[("app", claim("default", "data"))]);
    shop.add("app", "");
    shop.hub.apply(policy("app", "", "preserveResourcesOnDeletion: true"));
    let before = shop.uid("pvc data");
    shop.rig.pass_seconds(1);
    shop.hub.delete("clusterpropagationpolicy app");
    shop.rig.pass_seconds(1);
    shop.delete("app");
    shop.wait_gone("app.member1");
    assert_eq!(shop.uid("pvc data"), before);
}

#[test]
fn rename_with_a_typo_deletes_nothing() {
    let shop = Shop::with(&[("app", claim("default", "data"))]);
    shop.add("app", "");
    let before = shop.uid("pvc data");
    shop.hub.apply(policy("next", "", "") + &kustomization("next", "shop", "typo", ""));
    shop.rig.pass_seconds(400);
    shop.delete("app");
    shop.rig.pass_seconds(700);
    shop.shows_ready("app.member1", "until Kustomization kogge-system/next.member1 has run");

    shop.hub.apply(kustomization("next", "shop", "app", ""));
    shop.wait_gone("app.member1");
    assert_eq!(shop.uid("pvc data"), before);
}

#[test]
fn data_moves_to_a_kustomization_that_the_same_commit_creates() {
    let parent = |name| policy(name, "", "") + &kustomization(name, "shop", name, "");
    let rest = config_map("default", "settings", 1);
    let shop = Shop::with(&[("fleet", parent("app")), ("app", claim("default", "data") + &rest)]);
    shop.hub.apply(kustomization("fleet", "shop", "fleet", ""));
    shop.shows_ready("app.member1", "ReconciliationSucceeded");
    let before = shop.uid("pvc data");
    shop.repository.commit(&[
        ("fleet/all.yaml", parent("app") + &parent("db")),
        ("app/all.yaml", rest),
        ("db/all.yaml", claim("default", "data")),
    ]);
    shop.shows_ready("db.member1", "ReconciliationSucceeded");
    shop.rig.pass_seconds(60);
    assert_eq!(shop.uid("pvc data"), before);

    shop.commit("db", &config_map("default", "rest", 1));
    shop.cluster.wait_gone("get pvc data");
}

#[test]
fn rename_that_its_policy_has_missed_deletes_nothing() {
    let shop = Shop::with(&[("app", claim("default", "data"))]);
    shop.add("app", "");
    let before = shop.uid("pvc data");
    shop.hub.apply(kustomization("next", "shop", "app", ""));
    shop.delete("app");
    shop.rig.pass_seconds(120);
    shop.shows_ready("app.member1", "check its policy");
    assert_eq!(shop.uid("pvc data"), before);
}

#[test]
fn broken_newcomer_of_another_source_holds_only_a_removal_of_data() {
    let shop =
        Shop::with(&[("web", config_map("default", "web", 1)), ("db", claim("default", "data"))]);
    shop.add("web", "");
    shop.add("db", "");
    shop.hub.apply(policy("broken", "", "") + &kustomization("broken", "missing", "app", ""));
    shop.delete("web");
    shop.delete("db");
    shop.wait_gone("web.member1");
    shop.shows_ready("db.member1", "RemovalWaits");
    shop.hub
        .annotate("kustomization db.member1 -n kogge-system", "kogge.dev/approve-deletions=true");
    shop.cluster.wait_gone("get pvc data");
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
    let shop = Shop::with(&[("base", objects + &claim("empty", "own"))]);
    shop.add("base", "");
    shop.cluster.apply(database("", "") + &claim("used", "data"));
    let uids = || ["database orders", "pvc data -n used"].map(|it| shop.uid(it));
    let before = uids();
    shop.delete("base");
    shop.wait_gone("base.member1");
    shop.cluster.wait_gone("get namespace empty");
    assert_eq!(uids(), before);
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
    let (hub, cluster) = (rig.hub(), rig.cluster("eu"));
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
