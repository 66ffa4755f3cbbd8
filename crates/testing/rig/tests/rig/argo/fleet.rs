//! Applications with the features of a fleet: stages, a recovery, and a tenant.

use kogge_rig::{
    Rig,
    instances::{binding, claim, config_map, namespace},
};

use super::Argo;
use crate::going_back::web;

const IMAGE: &str = "get deployment web -o jsonpath={.spec.template.spec.containers[0].image}";
const PHASE: &str = "get clusterstagedrollout shop -o jsonpath={.status.phase}";

fn version(tag: &str) -> (&'static str, String) {
    ("shop/all.yaml", web(tag) + &claim("default", "data"))
}

/// A root with one Application for each cluster.
fn environments() -> Argo {
    let argo = Argo::with(&[version("1"), ("apps/own.yaml", config_map("default", "of-root", 1))]);
    argo.repository.commit(&[
        ("apps/staging.yaml", labelled(&argo, "staging", "member1")),
        ("apps/production.yaml", labelled(&argo, "production", "member2")),
    ]);
    argo.hub.apply(argo.application("root", "apps", "in-cluster"));
    argo.shows("staging", "Synced Healthy");
    argo.shows("production", "Synced Healthy");
    argo
}

fn labelled(argo: &Argo, name: &str, cluster: &str) -> String {
    let labels = "namespace: argocd, labels: {team: shop}";
    argo.application(name, "shop", cluster).replace("namespace: argocd", labels)
}

#[test]
fn production_gets_a_commit_and_its_removal_only_after_an_approval() {
    let argo = environments();
    let [staging, production] = argo.rig.members();
    argo.hub.apply(
        "{apiVersion: kogge.dev/v1alpha1, kind: ClusterStagedRollout, metadata: {name: shop}, spec: {
          stages: [{name: staging, targetCluster: {clusterNames: [member1]}}, {name: production, approval: true}],
          resourceSelectors: [{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization,
            labelSelector: {matchLabels: {team: shop}}}]}}",
    );
    argo.rig.pass_seconds(30);
    let approve = || {
        argo.hub.shows(PHASE, "WaitingForApproval");
        let revision = argo.hub.get("clusterstagedrollout shop -o jsonpath={.status.revision}");
        let approval = kogge_api::rollout::RolloutRequest::Approve.annotation();
        argo.hub.annotate("clusterstagedrollout shop", format!("{approval}={revision}/production"));
    };
    argo.commit(&[version("2")]);
    staging.shows(IMAGE, "web:2");
    argo.shows("production", "OutOfSync Healthy");
    production.shows(IMAGE, "web:1");
    approve();
    production.shows(IMAGE, "web:2");
    argo.shows("production", "Synced Healthy");

    argo.commit(&[("apps/production.yaml", String::new())]);
    argo.rig.pass_seconds(300);
    production.shows(IMAGE, "web:2");
    approve();
    production.wait_gone("get deployment web");
}

#[test]
fn hub_from_an_old_backup_deletes_and_reverts_nothing() {
    let mut argo = environments();
    let backup = argo.rig.copy_store();
    let later = argo.application("later", "later", "member2");
    argo.commit(&[
        version("2"),
        ("later/all.yaml", claim("default", "later")),
        ("apps/later.yaml", later),
    ]);
    argo.shows("later", "Synced");
    let uids =
        |argo: &Argo| ["pvc data", "pvc later", "deployment web"].map(|it| argo.uid("member2", it));
    let generation = "deployment web -o jsonpath={.metadata.generation}";
    let before = (uids(&argo), argo.rig.cluster("member2").get(generation));
    argo.rig.recover(backup);
    argo.rig.pass_seconds(60);
    argo.rig.end_recovery();
    argo.rig.pass_seconds(400);
    argo.shows("later", "Synced");
    assert_eq!((uids(&argo), argo.rig.cluster("member2").get(generation)), before);
}

#[test]
fn tenant_gets_no_more_than_its_namespace() {
    let argo = Argo::on(Rig::shared(2), &[version("1")]);
    argo.hub.apply(argo.application("shop", "shop", "member2"));
    // Only a trusted namespace may read the hub's own disk.
    argo.shows("shop", "closed to tenants");
    argo.rig.pass_seconds(200);
    argo.rig.cluster("member2").lacks("deployment web");

    let role = "---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: flux},
  rules: [{apiGroups: [kustomize.toolkit.fluxcd.io], resources: ['*'], verbs: ['*']}]}
";
    argo.hub.apply(namespace("team") + role + &binding("team", "flux", "kind: User, name: ann"));
    let mut own = argo.hub.find(&kogge_api::kind::KUSTOMIZATION.key("argocd", "shop")).unwrap();
    own["metadata"] = serde_json::json!({"name": "own", "namespace": "team"});
    let refusal = argo.hub.as_user("ann").try_apply(own).unwrap_err();
    assert!(refusal.contains("may not create applications.argoproj.io"), "{refusal}");
}

#[test]
fn stages_of_a_root_do_not_wait_for_its_sets_and_its_children_on_other_clusters() {
    let argo = environments();
    let own = |value| ("apps/own.yaml", config_map("default", "of-root", value));
    let set = argo.set_of_directories("").replace("apps/*", "sites/*");
    argo.commit(&[
        ("apps/set.yaml", set),
        ("sites/blog/all.yaml", config_map("default", "blog", 1)),
    ]);
    argo.shows("blog", "Synced Healthy");
    argo.hub.apply(
        "{apiVersion: kogge.dev/v1alpha1, kind: ClusterStagedRollout, metadata: {name: shop}, spec: {
          stages: [{name: all}],
          resourceSelectors: [{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, name: root}]}}",
    );
    let status = "get clusterstagedrollout shop -o jsonpath={.status.conditions[*].message}";
    argo.hub.shows(status, "revision 1 is on all stages");
    argo.commit(&[own(2)]);
    argo.hub.shows(status, "revision 2 is on all stages");
    argo.hub.annotate("clusterstagedrollout shop", "kogge.dev/undo-revision=2");
    argo.hub.shows(status, "the clusters are back on revision 1");
    assert_eq!(argo.rig.cluster("member1").get("configmap of-root -o jsonpath={.data.value}"), "1");
}
