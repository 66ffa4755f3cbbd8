//! A revision is all that one change renders, and nothing else.

use kogge_api::rollout::{
    Phase,
    RolloutRequest::{Approve, Undo},
};
use kogge_rig::instances::{config_map, freeze, kustomization, policy};

use super::{ALL, WAITS, ask, migration, names, start_with_approval, status};
use crate::{
    going_back::{CANARY, Way, both_ways, reports, start, tags, web},
    shop::Shop,
};

#[test]
fn job_of_a_commit_waits_for_its_stage_and_fails_it() {
    both_ways(|way| {
        let shop = start_with_approval(way);
        shop.commit("app", &(web("2") + &migration("migrate-2", 0)));
        reports(&shop, WAITS);
        assert_eq!(names(&shop, "jobs"), ["migrate-2", ""]);
        ask(&shop.hub, ALL, Approve);
        reports(&shop, "revision 2 is on all stages");

        shop.commit("app", &(web("3") + &migration("migrate-3", 1)));
        reports(&shop, "has failed");
        assert_eq!(names(&shop, "jobs"), ["migrate-3", "migrate-2"]);
        assert_eq!(tags(&shop), ["3", "2"]);
    });
}

#[test]
fn failed_job_does_not_expire_before_the_last_stage() {
    let shop = start_with_approval(Way::Templates);
    let job = migration("migrate", 1)
        .replace("backoffLimit", "ttlSecondsAfterFinished: 0\n  backoffLimit");
    shop.commit("app", &(web("2") + &job));
    reports(&shop, "has failed");
    shop.commit("app", &(web("3") + &job));
    reports(&shop, "revision 3: stage canary has failed");
}

#[test]
fn job_joins_the_rollout_that_selects_only_its_workload() {
    let shop = start_with_approval(Way::Templates);
    let selectors = r#"{"spec": {"resourceSelectors": [
        {"apiVersion": "apps/v1", "kind": "Deployment", "namespace": "default", "name": "web"}]}}"#;
    shop.hub.patch(ALL, selectors);
    shop.rig.pass_seconds(5);
    shop.commit("app", &(web("2") + &migration("migrate-2", 0)));
    reports(&shop, WAITS);
    shop.hub.apply(migration("by-hand", 0));
    shop.rig.pass_seconds(5);
    assert_eq!(names(&shop, "jobs"), ["by-hand migrate-2", "by-hand"]);
}

#[test]
fn undo_does_not_run_the_earlier_migration_again() {
    both_ways(|way| {
        let shop = start(way, &format!("stages: [{{{CANARY}}}]"));
        for version in ["2", "3"] {
            shop.commit("app", &(web(version) + &migration(&format!("migrate-{version}"), 0)));
            reports(&shop, &format!("revision {version} is on all stages"));
        }
        shop.commit("app", &(web("4") + &migration("migrate-4", 1)));
        reports(&shop, "has failed");
        ask(&shop.hub, ALL, Undo);
        reports(&shop, "the clusters are back on revision 3");
        assert_eq!(names(&shop, "jobs"), ["", "migrate-3"]);
        assert_eq!(tags(&shop), ["3", "3"]);
    });
}

fn commit_readme(shop: &Shop, text: &str) -> String {
    let id = shop.repository.commit(&[("README", text)]);
    shop.rig.pass_seconds(25);
    id
}

#[test]
fn commit_that_renders_the_same_asks_for_no_approval_and_ends_no_undo() {
    both_ways(|way| {
        let mut shop = start_with_approval(way);
        commit_readme(&shop, "one");
        reports(&shop, "revision 1 is on all stages");

        shop.commit("app", &web("2"));
        reports(&shop, WAITS);
        let before = status(&shop.hub, ALL);
        shop.commit("app", &format!("# a comment\n{}", web("2")));
        commit_readme(&shop, "two");
        let after = status(&shop.hub, ALL);
        assert_eq!((after.revision, after.conditions), (2, before.conditions));

        shop.rig.restart_hub();
        ask(&shop.hub, ALL, Approve);
        reports(&shop, "revision 2 is on all stages");
        ask(&shop.hub, ALL, Undo);
        reports(&shop, "the clusters are back on revision 1");
        commit_readme(&shop, "three");
        assert_eq!(status(&shop.hub, ALL).phase, Phase::Undone);
        assert_eq!(tags(&shop), ["1", "1"]);

        shop.commit("app", &web("1"));
        reports(&shop, "revision 3 is on all stages");
    });
}

#[test]
fn commit_that_renders_the_same_changes_no_health_and_holds_up_no_dependent() {
    let shop = start_with_approval(Way::Instances);
    shop.hub.patch("cluster member2", freeze(true));
    shop.commit("other", &config_map("default", "other", 1));
    let selectors = r#"{"spec": {"resourceSelectors": [{"name": "app",
        "apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization"}]}}"#;
    shop.hub.patch(ALL, selectors);
    let dependent = kustomization("other", "shop", "other", "dependsOn: [{name: app}]");
    shop.hub.apply(policy("other", "clusterNames: [member1]", "") + &dependent);
    shop.shows_ready("other.member1", "ReconciliationSucceeded");
    let since = || {
        let time = "{.status.conditions[?(@.type==\"WorkloadsHealthy\")].lastTransitionTime}";
        ["app", "app.member1", "app.member2"].map(|name| {
            shop.hub.get([
                "kustomization",
                name,
                "-n",
                "kogge-system",
                &format!("-ojsonpath={time}"),
            ])
        })
    };
    let before = since();

    shop.commit("other", &config_map("default", "other", 2));
    shop.rig.pass_seconds(25);
    assert_eq!(shop.cluster.get("configmap other -o jsonpath={.data.value}"), "2");
    assert_eq!(since(), before);
    shop.shows_ready("app", "ReconciliationSucceeded");
    reports(&shop, "revision 1 is on all stages");
}

#[test]
fn change_that_only_a_later_stage_renders_is_a_revision() {
    let shop = start_with_approval(Way::Instances);
    shop.commit("large", &web("1"));
    shop.hub.apply(
        "apiVersion: policy.karmada.io/v1alpha1
kind: ClusterOverridePolicy
metadata: {name: large}
spec:
  resourceSelectors: [{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization}]
  overrideRules:
  - targetCluster: {clusterNames: [member2]}
    overriders: {plaintext: [{path: /spec/path, operator: replace, value: large}]}",
    );
    shop.rig.pass_seconds(25);
    reports(&shop, WAITS);
    let before = status(&shop.hub, ALL).revision;
    shop.commit("large", &web("2"));
    reports(&shop, &format!("revision {}: {WAITS}", before + 1));
    assert_eq!(tags(&shop), ["1", "1"]);
}

#[test]
fn last_stages_without_clusters_ask_for_no_approval() {
    let asia = "{name: asia, targetCluster: {clusterNames: [later]}, approval: true}";
    let second = "{name: second, targetCluster: {clusterNames: [member2]}}";
    let shop = start(Way::Templates, &format!("stages: [{{{CANARY}}}, {asia}, {second}]"));
    shop.commit("app", &web("2"));
    reports(&shop, "stage asia waits for an approval");
    shop.hub.patch(ALL, format!(r#"{{"spec": {{"stages": {WITH_EMPTY_END}}}}}"#));
    reports(&shop, "revision 2 is on all stages");
}

const WITH_EMPTY_END: &str = r#"[
    {"name": "canary", "targetCluster": {"clusterNames": ["member1", "member2"]}},
    {"name": "asia", "targetCluster": {"clusterNames": ["later"]}, "approval": true}]"#;

fn database(tag: &str) -> String {
    format!(
        "---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{name: db, namespace: default}}
spec:
  replicas: 2
  selector: {{matchLabels: {{app: db}}}}
  template:
    metadata: {{labels: {{app: db}}}}
    spec: {{containers: [{{name: db, image: 'db:{tag}'}}]}}
"
    )
}

#[test]
fn undo_replaces_the_pod_of_a_stateful_set_that_never_became_ready() {
    both_ways(|way| {
        let shop = start(way, &format!("stages: [{{{CANARY}}}]"));
        shop.commit("app", &(web("1") + &database("1")));
        reports(&shop, "revision 2 is on all stages");
        let sound = shop.uid("pod db-0");
        shop.commit("app", &(web("1") + &database("sim-missing-image")));
        reports(&shop, "is not healthy after");
        ask(&shop.hub, ALL, Undo);
        reports(&shop, "the clusters are back on revision 2");
        assert_eq!(shop.uid("pod db-0"), sound);
    });
}

#[test]
fn first_release_of_a_team_waits_even_if_it_arrives_with_the_rollout() {
    let shop = Shop::on(kogge_rig::Rig::up(2), &[("app", web("1"))]);
    shop.rig.pass_seconds(15);
    let rollout = format!(
        "{{apiVersion: kogge.dev/v1alpha1, kind: ClusterStagedRollout, metadata: {{name: all}},
          spec: {{stages: [{{{CANARY}}}, {{name: production, approval: true}}]}}}}\n"
    );
    shop.hub.apply(rollout + &policy("app", "", "") + &kustomization("app", "shop", "app", ""));
    reports(&shop, WAITS);
    assert_eq!(names(&shop, "deployments"), ["web", ""]);
}

#[test]
fn first_release_waits_even_if_its_parent_is_older_than_the_rollout() {
    let shop = Shop::on(kogge_rig::Rig::up(2), &[("app", web("1"))]);
    shop.hub.apply(
        policy("app", "clusterNames: [none]", "") + &kustomization("app", "shop", "app", ""),
    );
    shop.rig.pass_seconds(15);
    let rollout = format!(
        "{{apiVersion: kogge.dev/v1alpha1, kind: ClusterStagedRollout, metadata: {{name: all}},
          spec: {{stages: [{{{CANARY}}}, {{name: production, approval: true}}]}}}}\n"
    );
    shop.hub.apply(rollout + &policy("app", "", ""));
    reports(&shop, WAITS);
    assert_eq!(names(&shop, "deployments"), ["web", ""]);
}
