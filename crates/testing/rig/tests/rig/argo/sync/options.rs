//! The fields `syncPolicy` and `ignoreDifferences`.

use kogge_rig::instances::config_map;

use super::{App, HEALING, INSTANCE, job, marked};
use crate::going_back::web;

const VALUE: &str = "configmap a -o jsonpath={.data.value}";

fn with_options(options: &str) -> String {
    format!("syncPolicy: {{automated: {{prune: true, selfHeal: true}}, syncOptions: [{options}]}}")
}

fn maps(names: &str, value: u32) -> String {
    names.split(' ').map(|name| config_map("default", name, value)).collect()
}

#[test]
fn drift_is_only_reported_without_self_heal() {
    let mut app = App::with(&maps("a b", 1), HEALING);
    app.shows("ReconciliationSucceeded");
    app.set("syncPolicy: {automated: {}}");
    app.watch(5);
    app.shop.cluster.patch("configmap a", r#"{"data": {"value": "edited"}}"#);
    app.shop.cluster.delete("configmap b");
    app.shop.repository.commit(&[("README", "new words")]);
    app.watch(70);
    app.shop.rig.restart_hub();
    app.watch(70);
    assert_eq!(app.shop.cluster.get(VALUE), "edited");
    assert_eq!(app.status("sync.outOfSync[*]"), "default_a__ConfigMap default_b__ConfigMap");

    app.commit(&maps("a b c", 1));
    app.watch(20);
    assert_eq!(app.shop.cluster.get(VALUE), "1");
    assert_eq!(app.status("sync.outOfSync"), "");
}

#[test]
fn object_that_left_git_stays_out_of_sync_until_prune_is_on() {
    let mut app = App::with(&maps("a b", 1), "syncPolicy: {automated: {}}");
    app.shows("ReconciliationSucceeded");
    app.commit(&maps("a", 1));
    app.watch(90);
    assert_eq!(app.status("sync.outOfSync[*]"), "default_b__ConfigMap");
    app.set(HEALING);
    app.shop.cluster.wait_gone("get configmap b");
}

#[test]
fn empty_render_prunes_only_with_allow_empty() {
    let app = App::with(&maps("a", 1), HEALING);
    app.shows("ReconciliationSucceeded");
    app.commit("# nothing\n");
    app.shows("PruneHeld");
    app.set("syncPolicy: {automated: {prune: true, allowEmpty: true}}");
    app.shop.cluster.wait_gone("get configmap a");
}

#[test]
fn confirm_holds_a_prune_and_a_deletion() {
    let guarded = |name, option| marked(&maps(name, 1), &format!("sync-options={option}=confirm"));
    let app = App::with(&(guarded("a", "Delete") + &guarded("b", "Prune")), HEALING);
    app.shows("ReconciliationSucceeded");
    app.commit(&guarded("a", "Delete"));
    app.shows("Prune=confirm");
    app.shop.hub.annotate(INSTANCE, "kogge.dev/approve-deletions=true");
    app.shop.cluster.wait_gone("get configmap b");
    app.shows("ReconciliationSucceeded");
    app.shop.delete("app");
    app.shows("Delete=confirm");
    app.shop.cluster.get(VALUE);
    app.shop.hub.annotate(INSTANCE, "kogge.dev/approve-deletions=true");
    app.shop.cluster.wait_gone("get configmap a");
}

#[test]
fn created_namespace_has_its_metadata_and_outlives_the_application() {
    let spec = "syncPolicy: {automated: {prune: true}, syncOptions: [CreateNamespace=true], \
                managedNamespaceMetadata: {labels: {team: a}}}";
    let app = App::with(&config_map("shop", "a", 1), spec);
    app.shows("ReconciliationSucceeded");
    app.set(&spec.replace("team: a", "team: b"));
    app.shop.cluster.shows("get namespace shop -o jsonpath=team={.metadata.labels.team}", "team=b");
    app.shop.delete("app");
    app.shop.wait_gone("app");
    assert_eq!(
        app.shop.cluster.get("namespace shop -o jsonpath={.metadata.deletionTimestamp}"),
        ""
    );
}

#[test]
fn force_creates_an_immutable_object_again() {
    let mut app = App::with(&job("a", "1", ""), &with_options("Force=true"));
    app.watch(15);
    app.commit(&job("a", "2", ""));
    assert_eq!(app.watch(40), "+a:2 -a:2");
}

#[test]
fn prune_last_waits_for_the_health_of_the_new_objects() {
    let mut app = App::with(&(web("1") + &maps("a", 1)), &with_options("PruneLast=true"));
    app.shows("ReconciliationSucceeded");
    app.commit(&web("sim-crash"));
    app.watch(40);
    app.shop.cluster.get(VALUE);
    app.commit(&web("2"));
    app.shop.cluster.wait_gone("get configmap a");
}

#[test]
fn unknown_option_or_expression_stops_the_application() {
    let app = App::with(&maps("a", 1), &with_options("Fast=true"));
    app.shows("Unsupported: spec.syncPolicy.syncOptions: Fast=true is not supported");
    app.set(&format!(
        "{HEALING}, ignoreDifferences: [{{kind: Secret, jqPathExpressions: ['.data | keys']}}]"
    ));
    app.shows("Unsupported: spec.ignoreDifferences[0]");
    app.shop.cluster.lacks("configmap a");
}

#[test]
fn ignored_field_is_no_drift_and_only_a_sync_overwrites_it() {
    for rule in ["jsonPointers: [/data/value]", "jqPathExpressions: ['.data[]']"] {
        std::thread::scope(|scope| scope.spawn(|| play_ignored(rule)).join().unwrap());
    }
}

fn play_ignored(rule: &str) {
    let ignore = format!("ignoreDifferences: [{{kind: ConfigMap, name: a, {rule}}}]");
    let mut app = App::with(
        &maps("a", 1),
        &format!("{}, {ignore}", with_options("RespectIgnoreDifferences=true")),
    );
    app.shows("ReconciliationSucceeded");
    app.shop.cluster.patch("configmap a", r#"{"data": {"value": "edited"}}"#);
    app.commit(&maps("a b", 1));
    app.watch(80);
    assert_eq!(app.shop.cluster.get(VALUE) + &app.status("sync.outOfSync"), "edited");
    app.set(&format!("{HEALING}, {ignore}"));
    app.watch(10);
    assert_eq!(app.shop.cluster.get(VALUE), "edited");
    app.commit(&maps("a b c", 1));
    app.watch(20);
    assert_eq!(app.shop.cluster.get(VALUE), "1");
}

#[test]
fn agent_keeps_the_fields_of_an_ignored_manager() {
    let ignore = "ignoreDifferences: [{group: '*', kind: '*', managedFieldsManagers: [kubectl]}]";
    let mut app = App::with(&maps("a", 1), &format!("{HEALING}, {ignore}"));
    app.shows("ReconciliationSucceeded");
    app.watch(5);
    app.shop.cluster.patch("configmap a", r#"{"data": {"value": "edited"}}"#);
    app.watch(80);
    assert_eq!(app.shop.cluster.get(VALUE), "edited");
}

#[test]
fn shared_object_fails_a_sync_before_its_hooks() {
    let mut app = App::with(&maps("b", 1), &with_options("FailOnSharedResource=true"));
    app.shop.commit("other", &maps("a", 1));
    app.shop.add("other", "");
    app.commit(&(maps("a b", 1) + &job("migrate", "1", "hook=PreSync")));
    app.shows("FailOnSharedResource is true");
    assert_eq!(app.watch(20), "");
}

#[test]
fn objects_outlive_an_application_with_delete_false() {
    let app = App::with(&maps("a", 1), &with_options("Delete=false"));
    app.shows("ReconciliationSucceeded");
    app.shop.delete("app");
    app.shop.wait_gone("app");
    assert_eq!(app.shop.cluster.get(VALUE), "1");
}

#[test]
fn object_that_becomes_skipped_is_not_pruned() {
    let mut app = App::with(&maps("a b", 1), HEALING);
    app.shows("ReconciliationSucceeded");
    app.commit(&(marked(&maps("a", 2), "hook=Skip") + &maps("b", 2)));
    app.watch(80);
    assert_eq!(app.shop.cluster.get(VALUE) + &app.status("sync.outOfSync"), "1");
}
