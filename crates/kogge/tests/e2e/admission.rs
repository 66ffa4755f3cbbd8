//! The hub's part of admission: consent, exemptions, and the ways in besides kubectl.
//!
//! `kube/api` compares the verdicts with those of Kubernetes.

use kogge_testkit::kubectl::{self, Version};
use std::fs;

use kogge_testkit::Fleet;
use tempfile::NamedTempFile;

use crate::{
    flux::followed::{Followed, config_map, file, kustomization},
    scenarios::helm::charts::{Charts, apply, shows_ready},
};

const RULES: &str = "validatingadmissionpolicy/rule validatingadmissionpolicybinding/rule";
const ON: &str = "kogge.dev/enforce-on-hub=true --overwrite";

/// A policy that refuses these resources if `expression` is false. It is not marked.
fn policy(resource: &str, expression: &str) -> String {
    format!(
        "apiVersion: admissionregistration.k8s.io/v1\nkind: ValidatingAdmissionPolicy\nmetadata: {{name: rule}}\n\
         spec:\n  matchConstraints: {{resourceRules: [{{apiGroups: ['*'], apiVersions: ['*'], operations: ['*'], resources: [{resource}]}}]}}\n  \
         validations: [{{expression: \"{expression}\", message: against the rule}}]\n---\n\
         apiVersion: admissionregistration.k8s.io/v1\nkind: ValidatingAdmissionPolicyBinding\nmetadata: {{name: rule}}\n\
         spec: {{policyName: rule, validationActions: [Deny]}}\n"
    )
}

fn saved(text: &str) -> NamedTempFile {
    let file = NamedTempFile::new().unwrap();
    fs::write(&file, text).unwrap();
    file
}

#[test]
fn marked_policy_checks_git_plans_and_restores() {
    let Some(_) = kubectl::or_skip(Version::V1_37) else { return };
    let it = Followed::by_process(&[file("app/a.yaml", &config_map("from-git", "bad"))]);
    let hub = &it.hub;
    let backups = tempfile::tempdir().unwrap();
    apply(hub, &policy("configmaps", "object == null || object.?data.?a.orValue('') != 'bad'"));
    hub.kubectl("create configmap early --from-literal a=bad").ok();
    hub.kogge(format!("backup create one --to {}", backups.path().display())).ok();

    hub.kubectl("create clusterrole rules --verb=* --resource=validatingadmissionpolicies,validatingadmissionpolicybindings").ok();
    hub.kubectl("create clusterrolebinding rules --clusterrole=rules --user=jane").ok();
    hub.shows("auth can-i patch validatingadmissionpolicies --as=jane -A", "yes");
    hub.kubectl(format!("annotate {RULES} {ON} --as=jane")).fails("needs the role cluster-admin");
    hub.kubectl(format!("annotate {RULES} {ON}")).ok();
    hub.kubectl(format!("delete {RULES} --as=jane")).fails("needs the role cluster-admin");
    hub.kubectl("create configmap late --from-literal a=bad").fails("against the rule");

    hub.apply(kustomization("app", &[]));
    it.reports("app", "Ready", "against the rule");
    let change = saved(&config_map("planned", "bad"));
    hub.kogge(format!("plan -f {}", change.path().display())).fails("against the rule");
    hub.kubectl("delete configmap early").ok();
    hub.kogge("restore one --include-resources configmaps").fails("the restore had 1 error");
    assert_eq!(hub.get("configmap early from-git --ignore-not-found"), "");
    hub.kubectl(format!("delete {RULES}")).ok();
    hub.kogge("restore one --include-resources configmaps").ok();
}

#[test]
fn dead_webhook_stops_neither_the_hub_nor_its_removal_and_charts_are_checked() {
    let Some(fleet) = Fleet::or_skip(&["--members=2"]) else { return };
    let hub = &fleet.hub;
    let Some(_charts) = Charts::or_skip(hub, "shop") else { return };
    apply(
        hub,
        "apiVersion: admissionregistration.k8s.io/v1\nkind: ValidatingWebhookConfiguration\nmetadata: {name: dead}\n\
         webhooks:\n- {name: dead.example.com, sideEffects: None, admissionReviewVersions: [v1], timeoutSeconds: 2, \
         matchConditions: [{name: a, expression: \"request.userInfo.username.startsWith('system:') || request.name != 'web'\"}], \
         clientConfig: {service: {namespace: default, name: none}}, \
         rules: [{apiGroups: ['*'], apiVersions: ['*'], operations: ['*'], resources: ['*/*']}]}\n---\n\
         apiVersion: policy.karmada.io/v1alpha1\nkind: PropagationPolicy\nmetadata: {name: all, namespace: default}\n\
         spec: {resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}], placement: {}}\n",
    );
    hub.kubectl("create configmap before-the-mark").ok();
    let annotate = "annotate validatingwebhookconfiguration dead";
    hub.kubectl(format!("{annotate} {ON}")).fails("name the cluster that has that of the webhook");
    hub.kubectl(format!("{annotate} {ON} kogge.dev/webhook-cluster=member1")).ok();
    hub.kubectl("create configmap a").fails("an administrator can turn it off: kubectl annotate");

    // The webhook spares only this request, and none of the hub's writes that follow from it.
    hub.kubectl("create deployment web --image=web:1").ok();
    hub.kubectl("wait deployment/web --for=condition=Available --timeout=60s").ok();
    hub.kubectl(format!("{annotate} kogge.dev/enforce-on-hub=false --overwrite")).ok();

    apply(hub, &policy("pods/exec", "false"));
    hub.kubectl(format!("annotate {RULES} {ON}")).warns("only the rules of its cluster");
    apply(hub, &policy("deployments", "request.namespace != 'shop'"));
    hub.kubectl(format!("annotate {RULES} {ON}")).ok();
    apply(
        hub,
        "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: shop, namespace: kogge-system}\n\
         spec: {interval: 1h, targetNamespace: shop, install: {createNamespace: true}, \
         chart: {spec: {chart: shop, sourceRef: {kind: HelmRepository, name: shop}}}}\n",
    );
    shows_ready(hub, "kogge-system", "shop", "against the rule");
}

#[test]
fn pod_security_needs_consent_and_lets_a_stored_workload_scale() {
    let Some(_) = kubectl::or_skip(Version::V1_37) else { return };
    let it = Followed::by_process(&[file("a", "")]);
    let hub = &it.hub;
    hub.kubectl("label namespace default pod-security.kubernetes.io/enforce=restricted").ok();
    hub.kubectl("create deployment web --image=web:1")
        .fails("violates PodSecurity \"restricted:latest\"");

    // A hub of an earlier version lacks the annotation.
    hub.kubectl("annotate namespace kube-system kogge.dev/enforce-on-hub-").ok();
    hub.kubectl("create deployment web --image=web:1").warns("would violate PodSecurity");
    let backups = tempfile::tempdir().unwrap();
    hub.kogge(format!("backup create one --to {}", backups.path().display())).ok();
    hub.kubectl("delete deployment web").ok();
    hub.kubectl(format!("annotate namespace kube-system {ON}")).ok();
    hub.kogge("restore one --include-resources deployments").ok();
    hub.kubectl("annotate namespace kube-system kogge.dev/enforce-on-hub-").ok();
    hub.kubectl(format!("annotate namespace default {ON}")).ok();
    hub.kubectl("scale deployment web --replicas=2").ok();
    hub.kubectl("rollout restart deployment web").ok();
    hub.kubectl("set image deployment/web web=web:2").fails("violates PodSecurity");
}

#[test]
fn kubectl_reads_the_older_openapi() {
    let Some(_) = kubectl::or_skip(Version::V1_37) else { return };
    let it = Followed::by_process(&[file("a", "")]);
    let text = it.hub.kubectl("explain propagationpolicy.spec --output=plaintext-openapiv2").ok();
    assert!(text.contains("resourceSelectors"), "{text}");
    // kubectl checks a List itself, by this document.
    let list = saved(
        "apiVersion: v1\nkind: List\nitems: [{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}]\n",
    );
    it.hub.kubectl(format!("apply -f {}", list.path().display())).ok();
}
