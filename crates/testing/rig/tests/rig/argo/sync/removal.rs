//! The order in which the waves of an Application leave their cluster.

use kogge_rig::instances::config_map;

use super::{App, HEALING, INSTANCE, marked};

const RELEASE: &str = r#"{"metadata": {"finalizers": null}}"#;

/// The object of the later wave has a finalizer, which the one of the earlier wave would remove.
fn with_operator(marks: &str) -> App {
    let operator = marked(&config_map("default", "operator", 1), &format!("sync-wave=-1 {marks}"));
    let database = marked(&config_map("default", "database", 1), "sync-wave=1");
    let app = App::with(&(operator + &database + &config_map("default", "stays", 1)), HEALING);
    app.shows("ReconciliationSucceeded");
    app.shop.cluster.patch("configmap database", r#"{"metadata": {"finalizers": ["a.b/c"]}}"#);
    app
}

#[track_caller]
fn check_order(app: &mut App) {
    app.shows("configmap/database -n default is gone");
    app.shop.rig.restart_hub();
    app.shop.rig.pass_seconds(120);
    app.shop.cluster.get("configmap operator");
    app.shop.cluster.patch("configmap database", RELEASE);
    app.shop.cluster.wait_gone("get configmap operator");
}

#[test]
fn prune_waits_for_the_end_of_each_wave() {
    let mut app = with_operator("");
    app.commit(&config_map("default", "stays", 1));
    check_order(&mut app);
    app.shows("ReconciliationSucceeded");
}

#[test]
fn deletion_waits_for_the_end_of_each_wave() {
    let mut app = with_operator("");
    app.shop.hub.delete("kustomization app -n kogge-system --wait=false");
    check_order(&mut app);
    app.shop.hub.wait_gone(format!("get {INSTANCE}"));
}

#[test]
fn one_approval_covers_all_waves_of_a_prune() {
    let mut app = with_operator("sync-options=Prune=confirm");
    app.commit(&config_map("default", "stays", 1));
    app.shows("PruneHeld");
    app.shop.hub.annotate(INSTANCE, "kogge.dev/approve-deletions=true");
    check_order(&mut app);
    app.shows("ReconciliationSucceeded");
    let annotations = app.shop.hub.get(format!("{INSTANCE} -o jsonpath={{.metadata.annotations}}"));
    assert!(!annotations.contains("approve-deletions"), "{annotations}");
}

#[test]
fn object_that_never_goes_holds_the_next_wave_for_ten_minutes() {
    let app = with_operator("");
    app.commit(&config_map("default", "stays", 1));
    app.shows("configmap/database -n default is gone");
    app.shop.rig.pass_seconds(620);
    app.shop.cluster.lacks("configmap operator");
}
