//! Hooks under a staged rollout, and waves of Applications.

use kogge_rig::{
    Rig,
    instances::{config_map, freeze},
};

use super::{App, job, marked, release};
use crate::{
    argo::{AUTOMATED, Argo},
    going_back::{reports, tags, web},
};

fn staged() -> App {
    let spec = "syncPolicy: {automated: {prune: true}, retry: {limit: 0}}";
    let mut app = App::on(Rig::up(2), &release("1"), spec);
    app.watch(30);
    app.shop.hub.apply(
        "{apiVersion: kogge.dev/v1alpha1, kind: ClusterStagedRollout, metadata: {name: all}, spec: {
          stages: [{name: canary, targetCluster: {clusterNames: [member1]}, timeout: 5m}, {name: rest}],
          resourceSelectors: [{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization}]}}",
    );
    reports(&app.shop, "revision 1 is on all stages");
    app
}

#[test]
fn failed_migration_fails_its_stage() {
    let mut app = staged();
    app.commit(&release("bad"));
    assert_eq!(app.watch(60), "+migrate:bad -migrate:bad");
    reports(&app.shop, "PreSync has failed");
    assert_eq!(tags(&app.shop), ["1", "1"]);
    let image = "job migrate -o jsonpath={.spec.template.spec.containers[0].image}";
    assert_eq!(app.shop.rig.cluster("member2").get(image), "migrate:1");
}

#[test]
fn undo_runs_no_hook_and_passes_a_freeze() {
    let mut app = staged();
    app.commit(&release("2"));
    assert_eq!(app.watch(80), "+migrate:2 -migrate:2 web:2");
    reports(&app.shop, "revision 2 is on all stages");
    app.shop.hub.patch("cluster member1", freeze(true));
    app.shop.hub.annotate("clusterstagedrollout all", "kogge.dev/undo-revision=2");
    assert_eq!(app.watch(80), "web:1");
    reports(&app.shop, "the clusters are back on revision 1");
    assert!(app.status("sync.message").contains("it is an undo, so no hook has run"));

    app.shop.hub.patch("cluster member1", freeze(false));
    app.commit(&release("3"));
    assert_eq!(app.watch(80), "+migrate:3 -migrate:3 web:3");
}

#[test]
fn wave_waits_only_for_an_application_that_syncs_automatically() {
    let argo = Argo::with(&[
        ("database/all.yaml", job("migrate", "1", "hook=PreSync").replace("10s", "90s")),
        ("manual/all.yaml", job("manual", "1", "")),
        ("web/all.yaml", web("1")),
    ]);
    let child = |name: &str, wave: i32| {
        let marks =
            format!("namespace: argocd, annotations: {{argocd.argoproj.io/sync-wave: '{wave}'}}");
        argo.application(name, name, "in-cluster").replace("namespace: argocd", &marks)
    };
    let children =
        child("manual", -2).replace(AUTOMATED, "") + &child("database", -1) + &child("web", 0);
    argo.repository.commit(&[("root/all.yaml", children)]);
    argo.hub.apply(
        argo.application("root", "root", "in-cluster")
            .replace("namespace: default", "namespace: argocd"),
    );
    let cluster = argo.rig.cluster("member1");
    cluster.shows("get job migrate", "migrate");
    argo.rig.pass_seconds(60);
    cluster.lacks("deploy web");
    argo.rig.pass_seconds(60);
    cluster.shows("get deploy web", "web");
    cluster.lacks("job manual");
}

/// The hub deletes the source of an Application too, and the hooks still need it.
#[test]
fn deleted_application_runs_its_last_hook() {
    let argo = Argo::with(&[("app/all.yaml", web("1") + &job("after", "1", "hook=PostDelete"))]);
    argo.hub.apply(argo.application("app", "app", "member1"));
    argo.shows("app", "Synced Healthy");
    argo.hub.delete("application app -n argocd --wait=false");
    argo.rig.cluster("member1").shows("get job after", "after");
    argo.hub.wait_gone("get application app -n argocd");
}

#[test]
fn first_sync_is_not_healthy_before_its_last_wave() {
    let slow = job("migrate", "1", "hook=Sync").replace("10s", "200s");
    let objects = config_map("default", "a", 1) + &slow + &marked(&web("1"), "sync-wave=1");
    let argo = Argo::with(&[("app/all.yaml", objects)]);
    argo.hub.apply(argo.application("app", "app", "member1"));
    argo.rig.pass_seconds(60);
    argo.shows("app", "OutOfSync Progressing");
    argo.rig.pass_seconds(150);
    argo.shows("app", "Synced Healthy");
}
