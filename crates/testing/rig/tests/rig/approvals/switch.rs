//! A running Kustomization passes from templates to instances, and no cluster notices.

use std::time::Duration;

use kogge_api::rollout::RolloutRequest::{Approve, Undo};
use kogge_model::well_known::RESTARTED_AT;
use kogge_rig::{
    Rig,
    instances::{binding, claim, config_map, freeze, kustomization, policy, secret},
};
use kogge_testkit::kubectl;
use serde_json::json;

use super::{ALL, UID, WAITS, ask, migration, status};
use crate::{
    going_back::{CANARY, reports, tags, web},
    shop::Shop,
};

const APP: &str = "kustomization app -n kogge-system";
const SWITCH: &str = "switch kustomization/app -n kogge-system";
const REQUEST: &str = "kogge.dev/switch-to-instances=true";
const VARIABLE: &str = "env: [{name: OLD, value: 'yes'}], resources:";

fn files(tag: &str) -> String {
    let service = "---\n{apiVersion: v1, kind: Service, metadata: {name: web, namespace: default}, \
        spec: {selector: {app: web}, ports: [{port: 80}]}}\n";
    web(tag)
        + service
        + &claim("default", "data")
        + &secret("default", "db", "s3cret")
        + &migration("migrate", 0)
}

/// Two clusters run templates under an approval. Neither the policy nor the rollout names the Kustomization.
fn start_with(objects: &str, more: &str) -> Shop {
    let shop = Shop::on(Rig::up(2), &[("app", objects.to_owned())]);
    shop.hub.apply(kustomization("app", "shop", "app", more));
    shop.rig.pass_seconds(20);
    shop.hub.apply(format!(
        "{{apiVersion: kogge.dev/v1alpha1, kind: ClusterStagedRollout, metadata: {{name: all}}, spec: {{
          stages: [{{{CANARY}}}, {{name: production, approval: true}}],
          resourceSelectors: [{{apiVersion: '*', kind: '*', namespace: default}}]}}}}"
    ));
    reports(&shop, "revision 1 is on all stages");
    shop
}

fn start() -> Shop {
    start_with(&files("1").replacen("resources:", VARIABLE, 1), "")
}

/// The identities of all that runs or stores.
fn running(shop: &Shop) -> [String; 2] {
    let uids = "-o jsonpath={.items[*].metadata.uid}{.items[*].metadata.deletionTimestamp}";
    let kinds = ["pods", "deploy", "jobs", "pvc", "services", "secrets"];
    shop.rig
        .members()
        .map(|it| kinds.map(|kind| it.get(format!("{kind} -n default {uids}"))).join("\n"))
}

#[track_caller]
fn is_refused(shop: &Shop, cause: &str) {
    let before = running(shop);
    let printed = shop.hub.kogge(SWITCH);
    assert!(printed.out.contains(cause), "{printed:?}");
    printed.fails("nothing was changed");
    shop.hub.get(format!("deploy web {UID}"));
    assert_eq!(running(shop), before);
}

#[test]
fn instances_take_the_objects_over_and_the_next_release_passes_the_stages() {
    let shop = start();
    let restarted = json!({"annotations": {RESTARTED_AT: "2027-01-01T00:00:00Z"}});
    shop.hub.patch("deploy web", json!({"spec": {"template": {"metadata": restarted}}}));
    reports(&shop, WAITS);
    ask(&shop.hub, ALL, Approve);
    reports(&shop, "revision 2 is on all stages");
    let before = running(&shop);
    let plan = shop.hub.kogge(format!("{SWITCH} --dry-run")).ok();
    assert!(plan.contains("Plan for 2 clusters: 10 to take over."), "{plan}");
    shop.hub.lacks("kustomization app.member1 -n kogge-system");

    let printed = shop.hub.kogge(SWITCH).ok();
    assert!(printed.ends_with("has instances now: 2 of 2 clusters\n"), "{printed}");
    shop.rig.pass(Duration::from_mins(11));
    assert_eq!(running(&shop), before);
    shop.hub.lacks("pvc data");
    reports(&shop, "is on all stages");

    shop.commit("app", &files("2"));
    reports(&shop, WAITS);
    assert_eq!(tags(&shop), ["2", "1"]);
    let variables = "deploy web -o jsonpath={.spec.template.spec.containers[0].env[*].name}";
    assert_eq!(shop.rig.members().map(|it| it.get(variables)), ["", "OLD"]);
    let volume = shop.uid("pvc data");
    ask(&shop.hub, ALL, Undo);
    reports(&shop, "the clusters are back on revision");
    assert_eq!(tags(&shop), ["1", "1"]);
    assert_eq!(shop.uid("pvc data"), volume);
}

#[test]
fn override_of_a_template_stops_the_switch_until_the_instance_has_it_too() {
    if kubectl::or_skip(kubectl::Version::V1_37).is_none() {
        return;
    }
    let shop = start();
    let override_of = |name: &str, selector: &str, path: &str, value: &str| {
        format!(
            "{{apiVersion: policy.karmada.io/v1alpha1, kind: ClusterOverridePolicy, metadata: {{name: {name}}},
              spec: {{resourceSelectors: [{{{selector}}}], overrideRules: [{{targetCluster: {{clusterNames: [member2]}},
                overriders: {{plaintext: [{{path: {path}, operator: add, value: {value}}}]}}}}]}}}}"
        )
    };
    let image = "/spec/template/spec/containers/0/image";
    shop.hub.apply(override_of(
        "old",
        "apiVersion: apps/v1, kind: Deployment, name: web",
        image,
        "'web:eu'",
    ));
    reports(&shop, WAITS);
    ask(&shop.hub, ALL, Approve);
    reports(&shop, "revision 2 is on all stages");
    is_refused(&shop, r#""web:eu" -> "web:1""#);

    let before = running(&shop);
    let parent = "apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, name: app";
    shop.hub.apply(override_of("new", parent, "/spec/images", "[{name: web, newTag: eu}]"));
    shop.hub.kogge(SWITCH).ok();
    shop.shows_ready("app", "2 of 2 clusters");
    shop.rig.pass_seconds(30);
    assert_eq!(running(&shop), before);
}

#[test]
fn waiting_release_a_freeze_and_a_missing_cluster_stop_the_switch() {
    let shop = start();
    shop.commit("app", &files("2"));
    reports(&shop, WAITS);
    shop.hub.kogge(SWITCH).fails("nothing was changed");
    // The hub decides for itself, and forgets the request.
    shop.hub.apply(policy("app", "clusterNames: [member1]", ""));
    shop.hub.annotate(APP, REQUEST);
    shop.shows_condition("app", "Instances", "SwitchRefused");
    ask(&shop.hub, ALL, Approve);
    reports(&shop, "revision 2 is on all stages");
    is_refused(&shop, "its objects run on member2, where");
    shop.hub.apply(policy("app", "", ""));
    shop.hub.patch("cluster member2", freeze(true));
    shop.rig.pass_seconds(5);
    is_refused(&shop, "on member2: ");
}

#[test]
fn objects_that_no_instance_can_have_stop_the_switch() {
    let shop = start_with(&(web("1") + &policy("other", "", "")), "");
    is_refused(&shop, "which belongs on the hub");

    shop.hub.patch(
        "clusterpropagationpolicy everywhere",
        r#"{"spec": {"propagateDeps": true,
        "resourceSelectors": [{"apiVersion": "apps/v1", "kind": "Deployment"}]}}"#,
    );
    shop.hub.apply(secret("default", "by-hand", "s3cret"));
    let reader =
        web("1").replace("resources:", "envFrom: [{secretRef: {name: by-hand}}], resources:");
    shop.commit("app", &reader);
    reports(&shop, WAITS);
    ask(&shop.hub, ALL, Approve);
    reports(&shop, "is on all stages");
    is_refused(&shop, "secret/by-hand -n default is on the clusters only as a dependency");
}

#[test]
fn account_needs_its_rights_on_the_clusters_first() {
    let shop = start_with(&web("1"), "");
    let account = "kind: ServiceAccount, name: team, namespace: kogge-system";
    shop.hub.apply(
        "{apiVersion: v1, kind: ServiceAccount, metadata: {name: team, namespace: kogge-system}}",
    );
    shop.hub.patch(
        "clusterpropagationpolicy everywhere",
        r#"{"spec": {
        "resourceSelectors": [{"apiVersion": "apps/v1", "kind": "Deployment"}]}}"#,
    );
    shop.hub.apply(binding("", "edit", account));
    shop.hub.patch(APP, r#"{"spec": {"serviceAccountName": "team"}}"#);
    shop.rig.pass_seconds(30);
    is_refused(
        &shop,
        "system:serviceaccount:kogge-system:team may not get deployments in namespace default",
    );
    for cluster in shop.rig.members::<2>() {
        cluster.apply(binding("default", "edit", account));
    }
    shop.hub.kogge(SWITCH).ok();
}

/// Names the Kustomization in a policy and in the rollout.
fn select(shop: &Shop) {
    shop.hub.apply(policy("app", "", ""));
    shop.hub.patch(
        ALL,
        r#"{"spec": {"resourceSelectors": [{"apiVersion": "*", "kind": "*", "namespace": "default"},
        {"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization"}]}}"#,
    );
    shop.shows_condition("app", "Instances", "kogge switch kustomization/app -n kogge-system");
}

/// Asks as the command does.
fn request(shop: &Shop) {
    select(shop);
    shop.hub.annotate(APP, REQUEST);
}

#[test]
fn hub_that_restarts_in_each_step_finishes_the_switch() {
    let mut shop = start();
    let before = running(&shop);
    request(&shop);
    let mut phases = Vec::new();
    while phases.last().is_none_or(|it: &String| !it.is_empty()) {
        let phase = format!("{APP} -o jsonpath={{.status.switch.phase}}");
        let last = phases.last().cloned().unwrap_or_default();
        let mut now = last.clone();
        for _ in 0..2000 {
            now = shop.hub.get(&phase);
            if now != last {
                break;
            }
            shop.rig.pass(Duration::from_millis(50));
        }
        assert_ne!(now, last, "{}", shop.hub.get(format!("{APP} -o yaml")));
        phases.push(now);
        shop.rig.restart();
    }
    assert!(phases.len() > 2, "{phases:?}");
    shop.shows_ready("app", "2 of 2 clusters");
    shop.rig.pass_seconds(60);
    assert_eq!(running(&shop), before);
}

#[test]
fn deletion_is_refused_until_the_switch_has_ended() {
    let shop = start();
    request(&shop);
    let phase = || shop.hub.get(format!("{APP} -o jsonpath={{.status.switch.phase}}"));
    let is_past_marking = (0..2000).any(|_| {
        shop.rig.pass(Duration::from_millis(10));
        !["", "Marking"].contains(&phase().as_str())
    });
    assert!(is_past_marking);
    shop.hub.kubectl(format!("delete {APP} --wait=false")).fails("in the middle of its switch");
    shop.shows_ready("app", "2 of 2 clusters");
    shop.hub.delete(APP);
    for cluster in shop.rig.members::<2>() {
        cluster.wait_gone("get deploy web");
    }
}

#[test]
fn commit_during_the_switch_waits_for_the_approval() {
    let shop = start();
    let revision = status(&shop.hub, ALL).revision;
    shop.commit("app", &files("2"));
    request(&shop);
    shop.hub.shows(format!("get {APP} -o jsonpath={{.status.switch.phase}}"), "Releasing");
    // The source fetches the commit now, and not at its interval.
    shop.hub.annotate("gitrepository shop -n kogge-system", "reconcile.fluxcd.io/requestedAt=now");
    reports(&shop, WAITS);
    assert!(status(&shop.hub, ALL).revision > revision);
    shop.shows_ready("app.member2", "ReconciliationSucceeded");
    assert_eq!(tags(&shop), ["2", "1"]);
    let preview = shop.hub.kogge("rollout approve all --cluster-wide --dry-run").ok();
    assert!(preview.contains(r#""web:1" -> "web:2""#) && !preview.contains("create"), "{preview}");
    ask(&shop.hub, ALL, Undo);
    reports(&shop, "the clusters are back on revision");
    assert_eq!(tags(&shop), ["1", "1"]);
}

#[test]
fn fields_that_others_have_added_to_a_template_stay() {
    if kubectl::or_skip(kubectl::Version::V1_37).is_none() {
        return;
    }
    let empty =
        "---\n{apiVersion: v1, kind: Secret, metadata: {name: empty, namespace: default}}\n";
    let mut shop = start_with(&(files("1") + empty), "");
    let container = json!({"name": "web", "env": [{"name": "HAND", "value": "yes"}]});
    let additions = [
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "empty"}, "data": {"more": "eA=="}}),
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}, "data": {"more": "eA=="}}),
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"},
            "spec": {"template": {"spec": {"containers": [container]}}}}),
    ];
    for addition in additions {
        shop.hub.kubectl_with("apply --server-side --field-manager=rotator", addition).ok();
    }
    // Each request may have become a revision of its own.
    shop.rig.pass_seconds(2);
    reports(&shop, WAITS);
    ask(&shop.hub, ALL, Approve);
    reports(&shop, "is on all stages");
    let before = running(&shop);
    shop.hub.kogge(SWITCH).ok();
    shop.rig.restart();
    shop.rig.pass(Duration::from_mins(11));
    assert_eq!(running(&shop), before);
    let added =
        shop.rig.cluster("member2").get("secrets db empty -o jsonpath={.items[*].data.more}");
    assert_eq!(added, "eA== eA==");
}

#[test]
fn switch_needs_the_right_to_approve() {
    if kubectl::or_skip(kubectl::Version::V1_37).is_none() {
        return;
    }
    let shop = start();
    select(&shop);
    let grant = |name: &str, group: &str, verbs: &str| {
        shop.hub.apply(format!(
            "{{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {{name: {name}}},
              rules: [{{apiGroups: ['{group}'], resources: ['*'], verbs: [{verbs}]}}]}}\n{}",
            binding("", name, "kind: User, name: sam")
        ));
    };
    grant("reader", "*", "get, list, watch");
    grant("developer", "kustomize.toolkit.fluxcd.io", "patch");
    let sam = shop.hub.as_user("sam");
    let printed = sam.kogge(SWITCH);
    assert!(printed.out.contains("you may not approve"), "{printed:?}");
    sam.kubectl(format!("annotate {APP} {REQUEST}")).fails("sam may not approve");
    grant("approver", "kogge.dev", "operate");
    sam.kogge(SWITCH).ok();
}

#[test]
fn switch_is_given_up_if_an_agent_does_not_mark_its_copies() {
    let shop = start_with(&(files("1") + &config_map("default", "stuck", 1)), "");
    let before = running(&shop);
    let production = shop.rig.cluster("member2");
    production.patch("configmap stuck", r#"{"metadata": {"finalizers": ["example.com/hold"]}}"#);
    production.delete("configmap stuck --wait=false");
    request(&shop);
    shop.shows_condition(
        "app",
        "Instances",
        "on member2: the agent has not handled configmap/stuck",
    );
    shop.rig.pass_seconds(70);
    shop.shows_condition("app", "Instances", "SwitchRefused");
    assert_eq!(running(&shop), before);
    for cluster in shop.rig.members::<2>() {
        assert!(!cluster.get("pvc data -o yaml").contains("preserve"));
    }
    shop.commit("app", &files("2"));
    reports(&shop, WAITS);
}

#[test]
fn hub_with_a_backup_from_before_the_switch_switches_again() {
    let mut shop = start();
    let backup = shop.rig.copy_store();
    shop.hub.kogge(SWITCH).ok();
    let before = running(&shop);
    shop.rig.recover(backup);
    shop.rig.pass_seconds(30);
    let preview = shop.hub.kogge("identity recovered").ok();
    assert!(
        preview.contains("exists on member2 with another owner") && !preview.contains("create"),
        "{preview}"
    );
    shop.rig.pass_seconds(60);
    shop.hub.kogge(SWITCH).ok();
    reports(&shop, WAITS);
    ask(&shop.hub, ALL, Approve);
    shop.shows_ready("app", "2 of 2 clusters");
    assert_eq!(running(&shop), before);
}
