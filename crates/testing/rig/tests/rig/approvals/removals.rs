//! Removals pass the stages, and a revert cancels them.

use kogge_api::rollout::RolloutRequest::{Approve, Undo};
use kogge_rig::{
    Rig,
    instances::{binding, claim, config_map, freeze, kustomization, namespace, policy},
};

use super::{ALL, UID, WAITS, ask, names, start_with_approval, status};
use crate::{
    going_back::{CANARY, Way, both_ways, reports, tags, web},
    shop::Shop,
};

const STAGES: &str = "stagedrollout ledger -n team";

fn data_uids(shop: &Shop) -> [String; 2] {
    shop.rig.members().map(|it| it.get(format!("pvc data --ignore-not-found {UID}")))
}

/// The Kustomization `fleet` applies the directory `fleet`, which has the parent `app` and its policy.
fn start_with_parent_in_git() -> Shop {
    let files = [("app", web("1") + &claim("default", "data")), ("fleet", fleet(true))];
    let shop = Shop::on(Rig::up(2), &files);
    shop.hub.apply(kustomization("fleet", "shop", "fleet", ""));
    shop.shows_ready("app", "ReconciliationSucceeded");
    shop.hub.apply(format!(
        "{{apiVersion: kogge.dev/v1alpha1, kind: ClusterStagedRollout, metadata: {{name: all}},
          spec: {{stages: [{{{CANARY}}}, {{name: production, approval: true}}], resourceSelectors: [
            {{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, name: app}}]}}}}"
    ));
    reports(&shop, "revision 1 is on all stages");
    shop
}

fn fleet(has_app: bool) -> String {
    let app = policy("app", "", "") + &kustomization("app", "shop", "app", "");
    config_map("kogge-system", "stays", 1) + if has_app { &app } else { "" }
}

#[test]
fn parent_that_leaves_git_leaves_stage_by_stage() {
    let mut shop = start_with_parent_in_git();
    let [_, kept] = data_uids(&shop);
    shop.commit("fleet", &fleet(false));
    reports(&shop, WAITS);
    shop.rig.restart_hub();
    shop.rig.pass_seconds(30);
    assert_eq!(data_uids(&shop), ["", &kept]);
    assert_eq!(names(&shop, "deployments"), ["", "web"]);
    shop.shows_ready("app", "waits for an approval");

    let preview = shop.hub.kogge("rollout approve all --cluster-wide --dry-run").ok();
    assert!(preview.contains("member2\n  - delete persistentvolumeclaim/data"), "{preview}");
    ask(&shop.hub, ALL, Approve);
    reports(&shop, "revision 2 is on all stages");
    shop.wait_gone("app");
    assert_eq!(data_uids(&shop), ["", ""]);
}

#[test]
fn undo_and_revert_of_a_removed_parent_leave_production_alone() {
    let shop = start_with_parent_in_git();
    let [_, kept] = data_uids(&shop);
    shop.commit("fleet", &fleet(false));
    reports(&shop, WAITS);
    ask(&shop.hub, ALL, Undo);
    reports(&shop, "the clusters are back on revision 1");
    assert_eq!(tags(&shop), ["1", "1"]);

    shop.commit("fleet", &fleet(true));
    reports(&shop, "revision 3 is on all stages");
    shop.shows_ready("app", "ReconciliationSucceeded");
    assert_eq!(data_uids(&shop)[1], kept);
    assert_eq!(
        shop.hub.get("kustomization app -n kogge-system -o jsonpath={.metadata.deletionTimestamp}"),
        ""
    );
}

#[test]
fn delete_of_a_person_does_not_release_the_removal_of_an_override() {
    let shop = start_with_approval(Way::Templates);
    shop.commit("other", &config_map("default", "other", 1));
    shop.add("other", "");
    shop.hub.apply(
        "{apiVersion: policy.karmada.io/v1alpha1, kind: OverridePolicy, metadata: {name: own}, spec: {
          resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}], overrideRules: [{overriders: {
            imageOverrider: [{component: Tag, operator: replace, value: own}]}}]}}",
    );
    shop.rig.pass_seconds(40);
    ask(&shop.hub, ALL, Approve);
    reports(&shop, "is on all stages");
    shop.hub.delete("overridepolicy own");
    reports(&shop, WAITS);
    shop.delete("other");
    shop.rig.pass_seconds(40);
    assert_eq!(tags(&shop), ["1", "own"]);
}

#[test]
fn owner_of_the_rollout_does_not_wait_in_a_circle_with_its_dependency() {
    let stages = format!(
        "---
{{apiVersion: kogge.dev/v1alpha1, kind: ClusterStagedRollout, metadata: {{name: all}}, spec: {{
  stages: [{{{CANARY}}}], resourceSelectors: [{{apiVersion: apps/v1, kind: Deployment}}]}}}}"
    );
    let owners = kustomization("db", "shop", "db", "")
        + &kustomization("app", "shop", "app", "dependsOn: [{name: db}]");
    let files = [("db", web("1")), ("app", stages), ("fleet", fleet(false) + &owners)];
    let shop = Shop::on(Rig::up(2), &files);
    shop.hub.apply(kustomization("fleet", "shop", "fleet", ""));
    shop.shows_ready("app", "ReconciliationSucceeded");
    shop.rig.pass_seconds(10);
    shop.commit("fleet", &fleet(false));
    shop.wait_gone("app");
    assert_eq!(names(&shop, "deployments"), ["", ""]);
}

#[test]
fn parent_that_a_person_deletes_goes_at_once_and_the_status_reports_that() {
    let shop = start_with_approval(Way::Instances);
    shop.delete("app");
    reports(&shop, "revision 2 is on all stages");
    assert_eq!(names(&shop, "deployments"), ["", ""]);
    let status = status(&shop.hub, ALL);
    assert!(status.changes[0].ends_with("was deleted on the hub, and so on all clusters at once"));
    assert!(Undo.refusal(&status).is_some());
}

/// A team's namespace with its rollout, its approvers, and its application in one of both ways.
fn team(way: Way) -> String {
    let rollout = format!(
        "---
{{apiVersion: kogge.dev/v1alpha1, kind: StagedRollout, metadata: {{name: ledger, namespace: team}},
  spec: {{stages: [{{{CANARY}}}, {{name: production, approval: true}}]}}}}
"
    );
    let approvers = binding("team", "admin", "kind: User, name: ann");
    let application = match way {
        Way::Templates => claim("team", "data"),
        Way::Instances => {
            let parent = "---
{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {name: ledger, namespace: team},
  spec: {interval: 10m, prune: true, path: ledger, sourceRef: {kind: GitRepository, name: shop}}}
";
            let account = "kind: ServiceAccount, name: default, namespace: team";
            policy("ledger", "", "") + parent + &binding("team", "cluster-admin", account)
        }
    };
    namespace("team") + &rollout + &approvers + &application
}

#[test]
fn rollout_that_leaves_git_with_its_objects_goes_last() {
    both_ways(|way| {
        let shop = Shop::on(Rig::up(2), &[("ledger", claim("team", "data"))]);
        let team = team(way) + &shop.repository.source("team", "shop", "10s");
        let stays = config_map("kogge-system", "stays", 1);
        shop.commit("team", &team);
        shop.commit("fleet", &(kustomization("team", "shop", "team", "") + &stays));
        shop.hub.apply(kustomization("fleet", "shop", "fleet", ""));
        shop.rig.pass_seconds(40);
        if status(&shop.hub, STAGES).phase == kogge_api::rollout::Phase::WaitingForApproval {
            ask(&shop.hub, STAGES, Approve);
        }
        shop.hub.shows(format!("get {STAGES}"), "is on all stages");
        let uids = || {
            shop.rig
                .members()
                .map(|it| it.get(format!("pvc data -n team --ignore-not-found {UID}")))
        };
        let [_, kept] = uids();
        assert_ne!(kept, "");

        shop.commit("fleet", &stays);
        shop.rig.pass_seconds(60);
        assert_eq!(uids(), ["", &kept]);
        shop.hub.shows(format!("get {STAGES}"), WAITS);
        shop.hub.shows("get rolebindings -n team -o wide", "ann");
        ask(&shop.hub, STAGES, Approve);
        shop.rig.pass_seconds(60);
        assert_eq!(uids(), ["", ""]);
        shop.hub.wait_gone("get namespace team");
    });
}

fn with_data() -> String {
    web("1") + &claim("default", "data")
}

fn start_with_data(way: Way) -> Shop {
    let shop = start_with_approval(way);
    shop.commit("app", &with_data());
    reports(&shop, WAITS);
    ask(&shop.hub, ALL, Approve);
    reports(&shop, "revision 2 is on all stages");
    shop
}

#[test]
fn revert_cancels_a_removal_where_it_has_not_happened() {
    both_ways(|way| {
        let mut shop = start_with_data(way);
        let [_, kept] = data_uids(&shop);
        for revision in [4, 6] {
            shop.commit("app", &web("1"));
            reports(&shop, WAITS);
            assert_eq!(data_uids(&shop), ["", &kept]);
            shop.rig.restart_hub();
            shop.commit("app", &with_data());
            reports(&shop, &format!("revision {revision} is on all stages"));
            shop.rig.pass_seconds(10);
            let [again, same] = data_uids(&shop);
            assert_eq!((again.is_empty(), &same), (false, &kept));
        }
    });
}

#[test]
fn revert_during_a_freeze_keeps_the_objects_of_the_frozen_cluster() {
    let shop = Shop::on(Rig::up(2), &[("app", with_data())]);
    shop.hub.apply(kustomization("app", "shop", "app", ""));
    shop.rig.pass_seconds(15);
    let [_, kept] = data_uids(&shop);
    shop.hub.patch("cluster member2", freeze(true));
    for objects in [web("1"), with_data()] {
        shop.rig.pass_seconds(5);
        shop.commit("app", &objects);
        shop.rig.pass_seconds(20);
    }
    shop.hub.patch("cluster member2", freeze(false));
    shop.rig.pass_seconds(20);
    assert_eq!(data_uids(&shop)[1], kept);
}

#[test]
fn object_that_a_person_deletes_is_new_everywhere_although_git_creates_it_again() {
    let shop = start_with_data(Way::Templates);
    let [_, old] = data_uids(&shop);
    shop.hub.delete("pvc data --wait=false");
    reports(&shop, WAITS);
    shop.rig.pass_seconds(15);
    ask(&shop.hub, ALL, Approve);
    shop.rig.pass_seconds(30);
    let [_, new] = data_uids(&shop);
    assert!(!new.is_empty() && new != old, "{new}");
}
