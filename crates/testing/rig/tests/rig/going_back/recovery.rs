//! The end of a recovery rolls back no cluster that has got a release since the backup.

use kogge_rig::{
    Rig,
    instances::{config_map, kustomization, policy},
};
use serde_json::json;

use super::{CANARY, Way, both_ways, commands::has_programs, reports, start, tags, web};
use crate::{maintenance::DRAIN, shop::Shop};

pub(super) const APPROVE: &str = "rollout approve all --cluster-wide";

pub(super) fn start_in_two_stages(way: Way) -> Shop {
    start(way, &format!("stages: [{{{CANARY}}}, {{name: prod, approval: true, timeout: 1m}}]"))
}

pub(super) fn end_recovery(shop: &Shop) {
    shop.rig.pass_seconds(20);
    shop.hub.kogge("identity recovered").ok();
    shop.rig.pass_seconds(60);
}

/// Each change of `web` counts, so a short rollback shows here.
pub(super) fn generations(shop: &Shop) -> [String; 2] {
    shop.rig.members().map(|it| it.get("deploy web -o jsonpath={.metadata.generation}"))
}

#[test]
fn stage_keeps_its_lost_release_until_the_newest_one_is_approved() {
    if !has_programs() {
        return;
    }
    both_ways(|way| {
        let mut shop = start_in_two_stages(way);
        let backup = shop.rig.copy_store();
        shop.commit("app", &(web("2") + &config_map("default", "for-2", 1)));
        reports(&shop, "waits for an approval");
        shop.hub.kogge(APPROVE).ok();
        reports(&shop, "is on all stages");
        shop.commit("app", &web("3"));
        shop.rig.recover(backup);
        end_recovery(&shop);
        reports(&shop, "waits for an approval");
        shop.rig.kill_hub();
        shop.rig.restart_hub();
        shop.rig.pass_seconds(60);

        assert_eq!(tags(&shop), ["3", "2"]);
        shop.rig.cluster("member2").get("configmap for-2");
        reports(&shop, "no change of its objects reaches member2");
        shop.hub.shows("get cluster member2", "AheadOfHub");
        let why = shop.hub.kogge("why deploy/web").out;
        assert!(!why.contains("an older version"), "{why}");
        let found = shop.hub.kogge("check health --rule cluster-ahead-of-hub").out;
        assert!(found.contains("member2 may run") && !found.contains("member1"), "{found}");

        shop.hub.kogge(APPROVE).ok();
        reports(&shop, "is on all stages");
        assert_eq!(tags(&shop), ["3", "3"]);
        assert_eq!(generations(&shop), ["3", "3"]);
        shop.hub.kogge("check health --rule cluster-ahead-of-hub").ok();
    });
}

#[test]
fn stage_keeps_an_object_that_was_added_since_the_backup() {
    if !has_programs() {
        return;
    }
    both_ways(|way| {
        let mut shop = start(way, "stages: [{name: all, approval: true}]");
        let backup = shop.rig.copy_store();
        shop.commit("app", &(web("1") + &config_map("default", "added", 1)));
        reports(&shop, "waits for an approval");
        shop.hub.kogge(APPROVE).ok();
        reports(&shop, "is on all stages");
        let uid = shop.uid("configmap added");
        shop.rig.recover(backup);
        end_recovery(&shop);
        // A template that runs already enters a rollout without an approval.
        if way == Way::Instances {
            shop.hub.kogge(APPROVE).ok();
        }
        reports(&shop, "is on all stages");
        assert_eq!(shop.uid("configmap added"), uid);
    });
}

#[test]
fn object_that_was_removed_since_the_backup_does_not_return() {
    if !has_programs() {
        return;
    }
    both_ways(|way| {
        let mut shop = start(way, "stages: [{name: all, approval: true}]");
        let release = |objects: &str| {
            shop.commit("app", objects);
            reports(&shop, "waits for an approval");
            shop.hub.kogge(APPROVE).ok();
            reports(&shop, "is on all stages");
        };
        release(&(web("1") + &config_map("default", "retired", 1)));
        let backup = shop.rig.copy_store();
        release(&web("1"));
        shop.cluster.wait_gone("get configmap retired");
        shop.rig.recover(backup);
        end_recovery(&shop);
        shop.cluster.lacks("configmap retired");
    });
}

#[test]
fn stage_that_runs_its_restored_revision_is_not_held() {
    if !has_programs() {
        return;
    }
    both_ways(|way| {
        let mut shop = start_in_two_stages(way);
        shop.commit("app", &web("2"));
        reports(&shop, "waits for an approval");
        shop.hub.kogge("freeze member1").ok();
        shop.rig.recover(shop.rig.copy_store());
        end_recovery(&shop);
        assert_eq!(tags(&shop), ["2", "1"]);
        shop.hub.kogge("check health --rule cluster-ahead-of-hub").ok();
    });
}

/// The canary has lost a release of the rollout `own`, and the hub has a new one of `all`.
fn lose_the_release_of_another_team() -> Shop {
    let mut shop = start_in_two_stages(Way::Templates);
    shop.hub.kubectl("create namespace team").ok();
    shop.hub.apply(config_map("team", "settings", 1));
    shop.hub.apply(
        "{apiVersion: kogge.dev/v1alpha1, kind: StagedRollout, metadata: {name: own, namespace: team},
          spec: {resourceSelectors: [{apiVersion: v1, kind: ConfigMap}], stages: [{name: all, approval: true}]}}",
    );
    shop.rig.pass_seconds(10);
    let backup = shop.rig.copy_store();
    shop.hub.apply(config_map("team", "settings", 2));
    shop.commit("app", &web("2"));
    reports(&shop, "waits for an approval");
    shop.hub.kogge("rollout approve own -n team").ok();
    shop.rig.pass_seconds(10);
    shop.rig.recover(backup);
    shop.hub.apply(config_map("team", "settings", 2));
    shop
}

#[test]
fn hold_of_one_rollout_does_not_stop_another_one() {
    if !has_programs() {
        return;
    }
    let shop = lose_the_release_of_another_team();
    end_recovery(&shop);
    reports(&shop, "stage prod waits for an approval");
    shop.hub.shows("get cluster member1 -o json", "for namespace team until");
    assert_eq!(generations(&shop), ["2", "1"]);
}

#[test]
fn cluster_that_waits_for_two_rollouts_stops_neither() {
    if !has_programs() {
        return;
    }
    let mut shop = lose_the_release_of_another_team();
    // Without its agent, the hub holds the whole cluster.
    shop.rig.kill_agent("member1");
    shop.rig.restart_hub();
    shop.rig.pass_seconds(20);
    shop.hub.kogge("recovery end --force").ok();
    shop.rig.start_agent("member1");
    shop.rig.pass_seconds(180);

    reports(&shop, "stage canary waits, since member1 may run a newer release");
    shop.hub.kogge("rollout approve own -n team").ok();
    reports(&shop, "stage prod waits for an approval");
    assert_eq!(generations(&shop), ["2", "1"]);
}

#[test]
fn undo_of_an_earlier_stage_does_not_end_the_hold() {
    if !has_programs() {
        return;
    }
    let mut shop = start(
        Way::Templates,
        &format!("onFailure: Undo, stages: [{{{CANARY}}}, {{name: prod, soak: 1h}}]"),
    );
    shop.commit("app", &web("2"));
    shop.rig.pass_seconds(40);
    let backup = shop.rig.copy_store();
    shop.commit("app", &web("3"));
    shop.rig.pass_seconds(40);
    shop.rig.recover(backup);
    shop.commit("app", &web("4").replace("'0.1'", "'999'"));
    end_recovery(&shop);
    reports(&shop, "so it was undone");
    shop.rig.pass_seconds(30);
    assert_eq!(tags(&shop), ["1", "3"]);
}

#[test]
fn drain_moves_nothing_onto_a_held_cluster_and_refuses_to_empty_one() {
    let Some(rig) = Rig::up_or_skip(3) else { return };
    let hub = rig.hub();
    hub.apply(
        "{apiVersion: policy.karmada.io/v1alpha1, kind: PropagationPolicy, metadata: {name: web, namespace: default},
          spec: {resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}],
            placement: {replicaScheduling: {replicaSchedulingType: Divided, replicaDivisionPreference: Weighted}}}}",
    );
    hub.apply(web("1").replace("minReadySeconds: 3", "replicas: 6"));
    hub.shows("get deploy web", "6/6");
    hub.annotate("cluster member2", "kogge.dev/ahead-of-hub={}");
    rig.pass_seconds(5);
    hub.kogge("drain member1 member2 --no-wait").fails("a drain cannot begin: member2");
    assert_eq!(hub.get("cluster member1 -o jsonpath={.spec.taints}"), "");
    let taints = json!({"spec": {"taints": DRAIN.taints(Vec::new())}});
    hub.kubectl(format!("patch cluster member2 --type=merge -p {taints}"))
        .fails("a drain cannot begin: member2");
    hub.kogge("drain member1 --no-wait").ok();
    rig.cluster("member3").shows("get deploy web", "4/4");
}

#[test]
fn frozen_cluster_keeps_its_release_until_it_opens() {
    let Some(mut rig) = Rig::up_or_skip(1) else { return };
    let hub = rig.hub();
    let cluster = rig.cluster("member1");
    hub.apply(web("1"));
    rig.pass_seconds(10);
    hub.kogge("freeze member1").ok();
    let backup = rig.copy_store();
    hub.kogge("unfreeze member1").ok();
    hub.apply(web("2"));
    cluster.shows("get deploy web -o wide", "web:2");
    rig.recover(backup);
    hub.apply(web("3"));
    rig.pass_seconds(20);
    let ended = hub.kogge("identity recovered");
    assert!(ended.is_success, "{ended:?}");
    assert_eq!((ended.out + &ended.err).matches("member1 may run a newer release").count(), 1);
    rig.pass_seconds(60);
    cluster.shows("get deploy web -o wide", "web:2");

    hub.kogge("unfreeze member1").ok();
    cluster.shows("get deploy web -o wide", "web:3");
    assert_eq!(cluster.get("deploy web -o jsonpath={.metadata.generation}"), "3");
}

#[test]
fn restored_instance_runs_after_the_one_that_writes_it() {
    let root = |path| kustomization("app", "shop", path, "");
    let mut shop =
        Shop::on(Rig::up(2), &[("root", root("v1")), ("v1", web("1")), ("v2", web("2"))]);
    shop.add("root", "");
    shop.rig.pass_seconds(15);
    let backup = shop.rig.copy_store();
    shop.commit("root", &root("v2"));
    shop.rig.pass_seconds(30);
    assert_eq!(tags(&shop), ["2", "2"]);
    shop.rig.recover(backup);
    shop.rig.pass_seconds(20);
    shop.rig.end_recovery();
    shop.rig.pass_seconds(30);
    assert_eq!(generations(&shop), ["2", "2"]);

    shop.commit("v2", &web("3"));
    shop.rig.pass_seconds(30);
    assert_eq!(tags(&shop), ["3", "3"]);
}

#[test]
fn restored_instance_still_waits_for_its_writer_after_a_restart() {
    let app = |path| kustomization("app", "shop", path, "");
    let mut shop = Shop::on(Rig::up(2), &[("root", app("v1")), ("v1", web("1")), ("v2", web("2"))]);
    shop.add("root", "");
    shop.rig.pass_seconds(15);
    let backup = shop.rig.copy_store();
    shop.commit("root", &app("v2"));
    shop.rig.pass_seconds(30);
    shop.rig.recover(backup);
    shop.hub.apply(kustomization("root", "shop", "root", "dependsOn: [{name: absent}]"));
    shop.rig.pass_seconds(20);
    shop.rig.end_recovery();
    shop.rig.pass_seconds(20);

    shop.rig.restart();
    shop.rig.pass_seconds(90);
    assert_eq!(tags(&shop), ["2", "2"], "the backup's version has not come back");
    shop.add("root", "");
    shop.commit("v2", &web("3"));
    shop.rig.pass_seconds(60);
    assert_eq!(generations(&shop), ["3", "3"]);
}

#[test]
fn restored_instance_reports_a_long_wait_for_its_writer() {
    let app = kustomization("app", "shop", "v1", "");
    let mut shop = Shop::on(Rig::up(2), &[("root", app), ("v1", web("1"))]);
    shop.add("root", "");
    shop.rig.pass_seconds(15);
    shop.hub.apply(kustomization("root", "shop", "root", "dependsOn: [{name: absent}]"));
    shop.rig.pass_seconds(15);
    shop.rig.recover(shop.rig.copy_store());
    shop.rig.pass_seconds(20);
    shop.rig.end_recovery();
    shop.rig.pass_seconds(40);
    shop.hub.shows("get kustomizations -A", "has not run since the recovery");

    shop.add("root", "");
    shop.rig.pass_seconds(20);
    let table = shop.hub.get("kustomizations -A");
    assert!(!table.contains("has not run"), "{table}");
    shop.commit("v1", &web("2"));
    shop.rig.pass_seconds(60);
    assert_eq!(tags(&shop), ["2", "2"]);
}

#[test]
fn parent_that_returns_with_its_rollout_needs_no_approval() {
    if !has_programs() {
        return;
    }
    let mut shop = Shop::on(Rig::up(2), &[("app", web("1"))]);
    shop.rig.pass_seconds(15);
    let backup = shop.rig.copy_store();
    let rollout =
        "{apiVersion: kogge.dev/v1alpha1, kind: ClusterStagedRollout, metadata: {name: all},
        spec: {stages: [{name: all, approval: true}]}}\n";
    let all =
        rollout.to_owned() + &policy("app", "", "") + &kustomization("app", "shop", "app", "");
    shop.hub.apply(&all);
    reports(&shop, "waits for an approval");
    shop.hub.kogge(APPROVE).ok();
    reports(&shop, "is on all stages");
    shop.rig.recover(backup);
    shop.hub.apply(&all);
    shop.rig.pass_seconds(20);
    shop.hub.kogge("identity recovered --force").ok();
    reports(&shop, "revision 1 is on all stages");
}
