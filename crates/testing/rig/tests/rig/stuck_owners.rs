//! A commit moves a PVC to a Kustomization that cannot apply it yet, and has no object in its namespace.

use kogge_rig::{
    Rig,
    instances::{claim, config_map, kustomization, namespace, policy},
};

use crate::shop::Shop;

const SOAKING_STAGE: &str = "{name: before, targetCluster: {clusterNames: [member2]}, soak: 2m}, ";

fn far() -> String {
    namespace("far") + &config_map("far", "far", 1)
}

fn rest() -> String {
    config_map("default", "db", 1)
}

fn data() -> String {
    claim("default", "data")
}

/// Runs a case as templates and as instances. `far` reads the GitRepository `source`. The one named `slow` has
/// the same URL as `shop`, and fetches every five minutes.
fn both_ways(source: &str, case: impl Fn(&Shop)) {
    for has_instances in [false, true] {
        let shop = Shop::with(&[("db", rest() + &data()), ("far", far())]);
        shop.hub.apply(shop.repository.source("kogge-system", "slow", "5m"));
        for (name, source) in [("db", "shop"), ("far", source)] {
            let placed = if has_instances { policy(name, "", "") } else { String::new() };
            shop.hub.apply(placed + &kustomization(name, source, name, ""));
        }
        shop.cluster.shows("get pvc", "data");
        shop.cluster.shows("get configmaps -n far", "far");
        shop.rig.pass_seconds(20);
        case(&shop);
    }
}

fn set_suspended(shop: &Shop, is_suspended: bool) {
    let patch = format!(r#"{{"spec": {{"suspend": {is_suspended}}}}}"#);
    shop.hub.patch("kustomization far -n kogge-system", &patch);
    shop.rig.pass_seconds(5);
}

/// Gives `far` a rollout, and lets that end.
fn stage_far(shop: &Shop, first_stage: &str) {
    shop.hub.apply(format!(
        "{{apiVersion: kogge.dev/v1alpha1, kind: ClusterStagedRollout, metadata: {{name: far}}, spec: {{
          resourceSelectors: [{{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, name: far}}],
          stages: [{first_stage}{{name: all}}]}}}}"
    ));
    shop.rig.pass_seconds(200);
}

/// Commits the move, and checks that the PVC is the same one after `repair`, and has its next owner.
#[track_caller]
fn check_move(shop: &Shop, fault: &str, repair: impl Fn()) {
    let before = shop.uid("pvc data");
    shop.repository.commit(&[("db/all.yaml", rest()), ("far/all.yaml", far() + &data() + fault)]);
    shop.rig.pass_seconds(60);
    assert_eq!(shop.uid("pvc data"), before);
    repair();
    shop.rig.pass_seconds(30);
    assert_eq!(shop.uid("pvc data"), before);
    shop.commit("far", &far());
    shop.rig.pass_seconds(330);
    shop.cluster.wait_gone("get pvc data");
}

#[test]
fn data_waits_for_another_source_of_the_same_repository() {
    both_ways("slow", |shop| check_move(shop, "", || shop.rig.pass_seconds(300)));
}

#[test]
fn data_passes_to_a_suspended_owner() {
    both_ways("shop", |shop| {
        set_suspended(shop, true);
        check_move(shop, "", || set_suspended(shop, false));
    });
}

#[test]
fn data_of_an_instance_stays_for_a_suspended_owner_of_templates() {
    let shop = Shop::with(&[("db", rest() + &data()), ("far", far())]);
    shop.add("db", "");
    shop.hub.apply(kustomization("far", "shop", "far", ""));
    shop.shows_ready("far", "ReconciliationSucceeded");
    set_suspended(&shop, true);
    let before = shop.uid("pvc data");
    shop.repository.commit(&[("db/all.yaml", rest()), ("far/all.yaml", far() + &data())]);
    shop.hub.shows("get events -n kogge-system", "far has not applied its last change");
    assert_eq!(shop.uid("pvc data"), before);
}

#[test]
fn data_stays_for_an_owner_that_a_suspended_writer_has_yet_to_add() {
    let owner = |name| policy(name, "", "") + &kustomization(name, "shop", name, "");
    let shop = Shop::with(&[("far", owner("db")), ("db", rest() + &data())]);
    shop.hub.apply(kustomization("far", "shop", "far", ""));
    shop.cluster.shows("get pvc", "data");
    set_suspended(&shop, true);
    let before = shop.uid("pvc data");
    let both = owner("db") + &owner("next");
    shop.repository.commit(&[
        ("db/all.yaml", rest()),
        ("next/all.yaml", data()),
        ("far/all.yaml", both),
    ]);
    shop.rig.pass_seconds(60);
    set_suspended(&shop, false);
    shop.cluster.shows("get pvc data --show-labels", "name=next");
    assert_eq!(shop.uid("pvc data"), before);
}

#[test]
fn data_stays_for_an_owner_that_a_failing_writer_has_yet_to_create_again() {
    let child = kustomization("next", "shop", "next", "");
    let shop = Shop::with(&[("root", child), ("db", rest() + &data()), ("next", data())]);
    let variables = config_map("kogge-system", "variables", 1);
    shop.cluster.apply(variables.clone());
    shop.add("root", "postBuild: {substituteFrom: [{kind: ConfigMap, name: variables}]}");
    shop.shows_ready("next.member1", "ReconciliationSucceeded");
    shop.cluster.delete("configmap variables -n kogge-system");
    shop.rig.pass_seconds(700);
    shop.delete("next.member1");
    shop.wait_gone("next.member1");

    shop.add("db", "");
    let before = shop.uid("pvc data");
    shop.delete("db");
    shop.rig.pass_seconds(60);
    assert_eq!(shop.uid("pvc data"), before);
    shop.cluster.apply(variables);
    shop.rig.pass_seconds(700);
    shop.cluster.shows("get pvc data --show-labels", "name=next");
    assert_eq!(shop.uid("pvc data"), before);
}

#[test]
fn owner_that_is_deleted_by_hand_below_a_suspended_writer_takes_its_data_along() {
    let child = policy("db", "", "") + &kustomization("db", "shop", "db", "");
    let shop = Shop::with(&[("far", child), ("db", rest() + &data())]);
    shop.hub.apply(kustomization("far", "shop", "far", ""));
    shop.cluster.shows("get pvc", "data");
    set_suspended(&shop, true);
    shop.commit("unrelated", &rest());
    shop.rig.pass_seconds(30);
    shop.delete("db");
    shop.cluster.wait_gone("get pvc data");
}

#[test]
fn data_stays_for_an_owner_that_was_broken_before() {
    let typo = "---\nkind: [typo";
    both_ways("shop", |shop| {
        shop.commit("far", &(far() + typo));
        shop.rig.pass_seconds(30);
        check_move(shop, typo, || shop.commit("far", &(far() + &data())));
    });
}

#[test]
fn suspended_owner_keeps_no_data_that_it_does_not_render() {
    both_ways("shop", |shop| {
        set_suspended(shop, true);
        shop.commit("db", &rest());
        shop.cluster.wait_gone("get pvc data");
    });
}

#[test]
fn data_stays_for_an_owner_whose_rollout_has_yet_to_bring_the_commit() {
    for first_stage in ["", SOAKING_STAGE] {
        let shop = Shop::on(Rig::up(2), &[("db", rest() + &data()), ("far", far())]);
        shop.add("db", "");
        shop.add("far", "");
        stage_far(&shop, first_stage);
        check_move(&shop, "", || shop.rig.pass_seconds(120));
    }
}

#[test]
fn data_stays_for_an_owner_whose_next_spec_waits_for_its_stage() {
    for (before, after) in [("", ""), ("targetNamespace: far", "targetNamespace: default")] {
        let plain = config_map("far", "far", 1);
        let directories = [
            ("db", rest() + &data()),
            ("far", plain.clone()),
            ("db-next", rest()),
            ("far-next", plain + &data()),
        ];
        let shop = Shop::on(Rig::up(2), &directories);
        for cluster in ["member1", "member2"] {
            shop.rig.cluster(cluster).apply(namespace("far"));
        }
        shop.add("db", "");
        shop.add("far", before);
        stage_far(&shop, SOAKING_STAGE);
        let uid = shop.uid("pvc data");
        shop.hub.apply(
            kustomization("far", "shop", "far-next", after)
                + &kustomization("db", "shop", "db-next", ""),
        );
        shop.rig.pass_seconds(240);
        shop.cluster.shows("get pvc data --show-labels", "name=far");
        assert_eq!(shop.uid("pvc data"), uid);
    }
}

/// `db` reads the slow source, so `far` has applied each commit minutes earlier.
#[test]
fn commit_is_one_request_although_two_sources_fetch_it_at_different_times() {
    for is_one_commit in [true, false] {
        let near = |version| config_map("default", "near", version);
        let shop = Shop::with(&[("db", rest() + &data()), ("far", near(1))]);
        shop.hub.apply(shop.repository.source("kogge-system", "slow", "5m"));
        shop.hub.apply(policy("db", "", "") + &kustomization("db", "slow", "db", ""));
        shop.add("far", "");
        shop.cluster.shows("get pvc", "data");
        shop.rig.pass_seconds(20);
        if !is_one_commit {
            shop.commit("far", &near(2));
            shop.rig.pass_seconds(30);
        }
        shop.repository.commit(&[("db/all.yaml", rest()), ("far/all.yaml", near(2))]);
        shop.rig.pass_seconds(330);
        assert_eq!(shop.cluster.get("pvc -o name").contains("data"), is_one_commit);
    }
}
