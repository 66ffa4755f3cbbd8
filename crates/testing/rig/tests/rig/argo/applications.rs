//! Applications that a user applies to the hub.

use kogge_rig::{
    Repository, Rig,
    instances::{claim, config_map, freeze, namespace},
};
use serde_json::json;

use super::{AUTOMATED, Argo, CASCADE, KINDS};

fn settings(value: u32) -> (&'static str, String) {
    ("shop/all.yaml", config_map("default", "shop", value))
}

const VALUE: &str = "get configmap shop -o jsonpath={.data.value}";

#[test]
fn application_follows_git_on_its_destination_alone() {
    let argo = Argo::with(&[settings(1)]);
    let [first, second] = argo.rig.members();
    argo.hub.apply(argo.application("shop", "shop", "member2").replace("main", "HEAD"));
    argo.shows("shop", "Synced Healthy");
    second.shows(VALUE, "1");
    argo.hub.shows(
        "get application shop -n argocd -o jsonpath={.status.resources[0].kind}",
        "ConfigMap",
    );
    first.lacks("configmap shop");
    argo.hub.lacks("resourcebinding shop-application -n argocd");

    argo.hub.patch("cluster member2", freeze(true));
    argo.commit(&[settings(2)]);
    argo.shows("shop", "OutOfSync");
    second.shows(VALUE, "1");
    argo.hub.patch("cluster member2", freeze(false));
    second.shows(VALUE, "2");
    argo.shows("shop", "Synced Healthy");

    argo.hub.delete("application shop -n argocd");
    second.lacks("configmap shop");
    argo.rig.pass_seconds(1300);
    assert_eq!(argo.hub.get("gitrepositories -n argocd -o name"), "");
}

#[test]
fn deletion_without_the_finalizer_leaves_the_objects() {
    let mut argo = Argo::with(&[settings(1)]);
    argo.hub.apply(argo.application("shop", "shop", "in-cluster"));
    argo.shows("shop", "Synced Healthy");
    let before = argo.uid("member1", "configmap shop");
    argo.hub.patch("application shop -n argocd", json!({"metadata": {"finalizers": null}}));
    argo.hub.delete("application shop -n argocd");
    argo.rig.restart_hub();
    argo.rig.pass_seconds(120);
    assert_eq!(argo.hub.get("kustomizations -n argocd -o name"), "");
    assert_eq!(argo.uid("member1", "configmap shop"), before);
}

#[test]
fn new_name_keeps_the_data() {
    let argo = Argo::with(&[("shop/all.yaml", claim("default", "data"))]);
    argo.hub.apply(argo.application("shop", "shop", "member2"));
    argo.shows("shop", "Synced");
    let before = argo.uid("member2", "pvc data");
    argo.hub.apply(argo.application("store", "shop", "member2"));
    argo.hub.delete("application shop -n argocd");
    argo.shows("store", "Synced");
    argo.rig.pass_seconds(600);
    assert_eq!(argo.uid("member2", "pvc data"), before);
}

#[test]
fn wrong_branch_and_unknown_destination_are_named() {
    let argo = Argo::with(&[settings(1)]);
    argo.hub.apply(argo.application("typo", "shop", "member1").replace("main", "mian"));
    argo.shows("typo", "branch mian");
    argo.hub.apply(argo.application("shop", "shop", "production").replace(CASCADE, ""));
    argo.shows("shop", "kubectl annotate cluster NAME kogge.dev/known-as=production");
    argo.hub.annotate("cluster member2", "kogge.dev/known-as=production");
    argo.shows("shop", "Synced Healthy");
    let edit = json!({"spec": {"prune": false}});
    let key = kogge_api::kind::KUSTOMIZATION.key("argocd", "shop");
    assert!(argo.hub.merge(&key, None, &edit).unwrap_err().contains("so change that"));
}

#[test]
fn manual_sync_is_explained_and_approved_by_the_name_of_the_application() {
    let Some(rig) = Rig::up_or_skip(2) else { return };
    let argo = Argo::on(rig, &[settings(1)]);
    argo.hub.apply(argo.application("shop", "shop", "member2").replace(AUTOMATED, ""));
    argo.shows("shop", "OutOfSync Missing");
    let why = argo.hub.why("application/shop", "argocd");
    assert!(why.contains("kogge approve"), "{why}");
    argo.hub.kogge("approve application/shop -n argocd").ok();
    argo.shows("shop", "Synced Healthy");
}

#[test]
fn applications_stay_plain_objects_until_an_admin_asks() {
    let rig = Rig::up(1);
    let hub = rig.hub();
    let argo = Argo { hub: hub.clone(), rig, repository: Repository::with(&[settings(1)]) };
    let cluster = argo.rig.cluster("member1");
    hub.apply(KINDS.replace(r#""true""#, r#""false""#) + &namespace("argocd"));
    cluster.shows(
        "get crd appprojects.argoproj.io -o jsonpath={.status.conditions[*].type}",
        "Established",
    );
    hub.apply(argo.application("shop", "shop", "member1").replace(CASCADE, ""));
    cluster.shows("get application shop -n argocd -o jsonpath={.spec.project}", "default");
    assert_eq!(hub.get("kustomizations -n argocd -o name"), "");
    assert!(hub.try_apply(KINDS).unwrap_err().contains("a policy places"));
}

#[test]
fn wildcard_policy_places_no_credentials_of_a_repository() {
    let argo = Argo::with(&[settings(1)]);
    let secret = |name: &str, labels: &str| {
        format!(
            "---
apiVersion: v1
kind: Secret
metadata: {{name: {name}, namespace: argocd, labels: {{{labels}}}}}
stringData: {{url: '{}', username: ci, password: secret}}
",
            argo.repository.url()
        )
    };
    argo.hub.apply(
        secret("login", "argocd.argoproj.io/secret-type: repository") + &secret("plain", ""),
    );
    argo.hub.apply(argo.application("shop", "shop", "member2"));
    argo.hub.shows("get secrets -n argocd -o name", "argo-");
    argo.rig.pass_seconds(60);
    assert_eq!(
        argo.rig.cluster("member1").get("secrets -n argocd -o jsonpath={.items[*].metadata.name}"),
        "plain"
    );
}

#[test]
fn field_that_git_never_had_stays() {
    let Some(rig) = Rig::up_or_skip(1) else { return };
    let argo = Argo::on(rig, &[settings(1)]);
    argo.hub.apply(argo.application("shop", "shop", "member1"));
    argo.shows("shop", "Synced Healthy");
    let cluster = argo.rig.cluster("member1");
    cluster.kubectl("annotate configmap shop backup=yes").ok();
    argo.commit(&[settings(2)]);
    cluster.shows(VALUE, "2");
    assert_eq!(cluster.get("configmap shop -o jsonpath={.metadata.annotations.backup}"), "yes");
    argo.shows("shop", "Synced Healthy");
}

#[test]
fn repository_that_cannot_be_fetched_any_more_is_shown() {
    let argo = Argo::with(&[("apps/shop/all.yaml", settings(1).1)]);
    argo.hub.apply(argo.set_of_directories(""));
    argo.shows("shop", "Synced Healthy");
    let away = argo.rig.dir().join("away");
    std::fs::rename(argo.repository.path(), &away).unwrap();
    argo.rig.pass_seconds(200);
    argo.shows("shop", "Unknown Healthy");
    argo.set_shows("ArtifactFailed");
    std::fs::rename(&away, argo.repository.path()).unwrap();
    argo.rig.pass_seconds(200);
    argo.shows("shop", "Synced Healthy");
    argo.set_shows("all Applications are generated");
}
