//! A password can be rotated while a release waits.

use kogge_api::rollout::{
    Phase,
    RolloutRequest::{Approve, Undo},
};
use kogge_rig::instances::{config_map, freeze, kustomization, policy, secret};

use super::{ALL, WAITS, ask, start_with_approval, status};
use crate::{
    going_back::{Way, both_ways, reports, tags, web},
    shop::Shop,
};

const OLD: &str = "b2xk";
const NEW: &str = "bmV3";

fn marked(password: &str) -> String {
    secret("default", "db", password)
        .replace("name: db,", "name: db, annotations: {kogge.dev/unstaged: 'true'},")
}

fn passwords(shop: &Shop) -> [String; 2] {
    shop.rig.members().map(|it| it.get("secret db -o jsonpath={.data.*}"))
}

/// Version 2 waits for its approval, and both clusters have the password `old`.
fn start_with_waiting_release(way: Way) -> Shop {
    let shop = start_with_approval(way);
    shop.commit("app", &(web("1") + &secret("default", "db", "old")));
    reports(&shop, WAITS);
    ask(&shop.hub, ALL, Approve);
    reports(&shop, "revision 2 is on all stages");
    shop.commit("app", &(web("2") + &secret("default", "db", "old")));
    reports(&shop, WAITS);
    shop
}

#[test]
fn marked_secret_passes_the_stages_and_the_undo() {
    both_ways(|way| {
        let mut shop = start_with_waiting_release(way);
        shop.commit("app", &(web("2") + &marked("new")));
        shop.rig.pass_seconds(25);
        assert_eq!(passwords(&shop), [NEW, NEW]);
        assert_eq!(tags(&shop), ["2", "1"]);
        let waiting = status(&shop.hub, ALL);
        assert_eq!((waiting.revision, waiting.phase), (3, Phase::WaitingForApproval));
        let shown = shop.hub.kogge("rollout status all --cluster-wide").ok();
        assert!(shown.contains("Not staged:\n  secret/db -n default"), "{shown}");

        shop.rig.restart_hub();
        ask(&shop.hub, ALL, Undo);
        reports(&shop, "the clusters are back on revision 2");
        assert_eq!(passwords(&shop), [NEW, NEW]);
    });
}

#[test]
fn later_commits_neither_break_production_nor_bring_the_old_password_back() {
    let shop = start_with_waiting_release(Way::Instances);
    let other = marked("other").replace("name: db,", "name: other,");
    shop.commit("app", &(web("2") + &marked("new") + &other));
    shop.rig.pass_seconds(25);
    let stage = || {
        shop.hub
            .get("kustomization app.member2 -n kogge-system -o jsonpath={.metadata.annotations}")
    };
    let before = stage();
    shop.commit("app", &(web("3") + &marked("new") + &other));
    shop.rig.pass_seconds(25);
    assert_eq!(stage(), before);
    shop.commit("app", &(web("3") + &secret("default", "db", "new") + &other));
    shop.rig.pass_seconds(25);
    assert_eq!(passwords(&shop), [NEW, NEW]);
}

#[test]
fn marked_secret_waits_for_the_end_of_a_freeze() {
    both_ways(|way| {
        let shop = start_with_waiting_release(way);
        shop.hub.patch("cluster member2", freeze(true));
        shop.rig.pass_seconds(5);
        shop.commit("app", &(web("2") + &marked("new")));
        shop.rig.pass_seconds(25);
        assert_eq!(passwords(&shop), [NEW, OLD]);
        shop.hub.patch("cluster member2", freeze(false));
        shop.rig.pass_seconds(25);
        assert_eq!(passwords(&shop), [NEW, NEW]);
    });
}

#[test]
fn secret_without_the_mark_waits_and_the_preview_of_an_undo_names_it() {
    both_ways(|way| {
        let shop = start_with_waiting_release(way);
        shop.commit("app", &(web("2") + &secret("default", "db", "new")));
        reports(&shop, &format!("revision 4: {WAITS}"));
        assert_eq!(passwords(&shop), [NEW, OLD]);
        let preview = shop.hub.kogge("rollout undo all --cluster-wide --dry-run").ok();
        assert!(preview.contains("secret/db -n default: the undo sets it back"), "{preview}");
    });
}

#[test]
fn why_names_the_wait_of_a_secret_that_a_workload_brings_along() {
    let shop = start_with_approval(Way::Templates);
    shop.hub.delete("clusterpropagationpolicies --all");
    shop.hub.apply(
        "{apiVersion: policy.karmada.io/v1alpha1, kind: PropagationPolicy, metadata: {name: web}, spec: {
          propagateDeps: true, placement: {}, resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}]}}",
    );
    shop.hub.apply(secret("default", "db", "old"));
    shop.commit(
        "app",
        &web("1")
            .replace("name: web, image", "envFrom: [{secretRef: {name: db}}], name: web, image"),
    );
    reports(&shop, WAITS);
    ask(&shop.hub, ALL, Approve);
    reports(&shop, "is on all stages");
    shop.hub.apply(secret("default", "db", "new"));
    reports(&shop, WAITS);
    let why = shop.hub.kogge("why secret/db").out;
    assert!(why.contains("member2") && why.contains("waits for an approval"), "{why}");

    shop.hub.annotate("secret db", "kogge.dev/unstaged=true");
    reports(&shop, "is on all stages");
    assert_eq!(passwords(&shop), [NEW, NEW]);
}

#[test]
fn instance_runs_a_revision_and_its_undo_with_their_own_variables() {
    let mut shop = start_with_approval(Way::Instances);
    shop.hub.apply(config_map("default", "tag", "a"));
    shop.commit("second", &web("${value}").replace("web", "second"));
    let variables = "postBuild: {substituteFrom: [{kind: ConfigMap, name: tag}]},";
    let second = kustomization("second", "shop, namespace: kogge-system", "second", variables);
    shop.hub.apply(policy("second", "", "") + &second.replacen("kogge-system", "default", 1));
    reports(&shop, WAITS);
    shop.rig.pass_seconds(30);
    ask(&shop.hub, ALL, Approve);
    reports(&shop, "is on all stages");
    let image = "deploy second -o jsonpath={.spec.template.spec.containers[0].image}";
    let images = |shop: &Shop| shop.rig.members().map(|it| it.get(image));
    let delay_agent = |shop: &mut Shop, change: &dyn Fn(&Shop)| {
        shop.rig.kill_agent("member1");
        change(shop);
        shop.rig.pass_seconds(3);
        shop.rig.start_agent("member1");
    };

    delay_agent(&mut shop, &|shop| shop.hub.apply(config_map("default", "tag", "b")));
    reports(&shop, WAITS);
    assert_eq!(images(&shop), ["second:b", "second:a"]);
    delay_agent(&mut shop, &|shop| ask(&shop.hub, ALL, Undo));
    reports(&shop, "the clusters are back on revision");
    assert_eq!(images(&shop), ["second:a", "second:a"]);
}
