//! The sources of an Application: several at once, their stages and their limits.

use kogge_rig::{
    Repository, Rig,
    instances::{config_map, namespace, policy},
};
use serde_json::json;

use super::{AUTOMATED, Argo};
use crate::shop::Shop;

const VALUE: &str = "get configmap shop -o jsonpath=<{.data.value}>";

/// The Kustomization of an Application with the directory `shop` of two GitRepositories.
fn two_sources() -> String {
    let kustomization = format!(
        "---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {{name: shop, namespace: kogge-system}}
spec:
  interval: 1h
  prune: true
  sourceRef: {{kind: GitRepository, name: shop}}
  sources: [{{kind: GitRepository, name: second}}]
  application:
    spec:
      project: default
      sources: [{{repoURL: a, path: shop}}, {{repoURL: b, path: shop}}]
      destination: {{namespace: default}}
      {AUTOMATED}
"
    );
    policy("shop", "", "") + &kustomization
}

fn settings(value: u32) -> [(&'static str, String); 1] {
    [("shop/all.yaml", config_map("''", "shop", value))]
}

/// The second source has the value 2, and the first one the value 1.
fn with_second(rig: Rig) -> (Shop, Repository) {
    let shop = Shop::on(rig, &[("shop", config_map("default", "shop", 1))]);
    let second = Repository::with(&settings(2));
    shop.hub.apply(second.source("kogge-system", "second", "10s"));
    (shop, second)
}

#[test]
fn each_source_starts_a_run_and_is_in_its_revision() {
    let (shop, second) = with_second(Rig::up(1));
    shop.hub.apply(two_sources());
    shop.cluster.shows(VALUE, "<2>");

    let first = shop.repository.commit(&[(".sourceignore", "*"), ("shop/values.yaml", "a: b")]);
    let later = second.commit(&settings(3));
    shop.cluster.shows(VALUE, "<3>");
    let applied = "get ks shop.member1 -n kogge-system -o jsonpath={.status.lastAppliedRevision}";
    shop.hub.shows(applied, &format!("main@sha1:{first}, main@sha1:{later}"));

    second.commit(&[("shop/main.jsonnet", "{}")]);
    shop.shows_ready("shop.member1", "Unsupported: shop/main.jsonnet needs Jsonnet");
    shop.cluster.shows(VALUE, "<3>");
}

#[test]
fn stage_pins_each_source() {
    let (shop, second) = with_second(Rig::up(2));
    shop.hub.apply(
        "{apiVersion: kogge.dev/v1alpha1, kind: StagedRollout,
  metadata: {name: shop, namespace: kogge-system}, spec: {
  resourceSelectors: [{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization}],
  stages: [{name: canary, targetCluster: {clusterNames: [member1]}, soak: 5m}, {name: rest}]}}",
    );
    shop.hub.apply(two_sources());
    let production = shop.rig.cluster("member2");
    shop.rig.pass_seconds(400);
    production.shows(VALUE, "<2>");

    second.commit(&settings(3));
    shop.cluster.shows(VALUE, "<3>");
    shop.rig.pass_seconds(120);
    production.shows(VALUE, "<2>");
    shop.rig.pass_seconds(300);
    production.shows(VALUE, "<3>");
}

#[test]
fn tenant_policy_covers_each_source() {
    let rig = Rig::up(1);
    let source = |name: &str| {
        format!(
            "---\n{{apiVersion: source.toolkit.fluxcd.io/v1, kind: GitRepository,
  metadata: {{name: {name}, namespace: team}},
  spec: {{url: 'https://git.example/{name}', interval: 1h, suspend: true}}}}\n"
        )
    };
    rig.hub().apply(namespace("team") + &source("shop") + &source("second"));
    rig.hub().apply(
        "{apiVersion: kogge.dev/v1alpha1, kind: TenantPolicy, metadata: {name: team},
  spec: {namespaces: [team], sources: ['https://git.example/shop']}}",
    );
    rig.pass_seconds(10);
    let refusal = rig.hub().try_apply(two_sources().replace("kogge-system", "team")).unwrap_err();
    assert!(refusal.contains("does not allow the source https://git.example/second"), "{refusal}");
}

#[test]
fn override_lets_the_hub_decrypt_an_application() {
    let encrypted = |file: &str| {
        let directory =
            concat!(env!("CARGO_MANIFEST_DIR"), "/../../kogge/tests/e2e/flux/encrypted");
        std::fs::read_to_string(format!("{directory}/{file}")).unwrap()
    };
    let argo = Argo::with(&[("shop/secret.yaml", encrypted("app/secret.yaml"))]);
    argo.hub.apply(argo.application("shop", "shop", "member1"));
    argo.shows("shop", "is encrypted with SOPS; let the hub decrypt the objects");

    argo.hub.apply(json!({"apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": "keys", "namespace": "argocd"},
        "stringData": {"test.agekey": encrypted("test.agekey")}}));
    argo.hub.apply(
        "{apiVersion: policy.karmada.io/v1alpha1, kind: OverridePolicy,
  metadata: {name: sops, namespace: argocd}, spec: {
  resourceSelectors: [{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization}],
  overrideRules: [{overriders: {plaintext: [
    {path: /spec/decryption, operator: add, value: {provider: sops, secretRef: {name: keys}}}]}}]}}",
    );
    let password = "get secret db -o jsonpath={.data.password}";
    argo.rig.cluster("member1").shows(password, "aHVudGVyMi1kYg==");
}

#[test]
fn argo_cd_itself_is_left_out() {
    let (shop, second) = with_second(Rig::up(1));
    let controller =
        "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: controller}, spec: {
  template: {spec: {containers: [{name: a, args: [argocd-application-controller]}]}}}}";
    second.commit(&[("shop/controller.yaml", controller)]);
    shop.hub.apply(two_sources());
    shop.shows_condition("shop.member1", "FullyApplied", "that would install Argo CD");
    shop.cluster.shows(VALUE, "<2>");
    shop.cluster.lacks("statefulset controller");
}
