//! The hub's own writes that the rules of admission check, and the annotations that only it writes.

use kogge_rig::{
    Rig,
    instances::{READY, binding, config_map, kustomization, namespace, policy},
};
use serde_json::json;

use crate::shop::Shop;

/// A marked rule for one resource, and its binding.
fn rule(resource: &str, expression: &str) -> String {
    let head = "apiVersion: admissionregistration.k8s.io/v1, \
        metadata: {name: rule, annotations: {kogge.dev/enforce-on-hub: 'true'}}";
    let matched = format!(
        "apiGroups: ['*'], apiVersions: ['*'], operations: [CREATE, UPDATE], resources: [{resource}]"
    );
    format!(
        "---\n{{{head}, kind: ValidatingAdmissionPolicy, spec: {{matchConstraints: {{resourceRules: [{{{matched}}}]}}, \
         validations: [{{expression: \"{expression}\", message: against the rule}}]}}}}\n\
         ---\n{{{head}, kind: ValidatingAdmissionPolicyBinding, spec: {{policyName: rule, validationActions: [Deny]}}}}\n"
    )
}

#[test]
fn rule_for_a_branch_holds_for_the_copy_of_a_source() {
    let source = "{apiVersion: source.toolkit.fluxcd.io/v1, kind: GitRepository, metadata: {name: shop, \
        namespace: kogge-system}, spec: {url: 'file:///in-git', interval: 1m, ref: {branch: next}}}\n";
    let root = source.to_owned() + &kustomization("root", "shop", "root", "");
    let shop = Shop::with(&[("root", root.clone())]);
    shop.repository.propose(&[("root/all.yaml", root + &config_map("default", "next", 1))]);
    shop.hub.apply(rule("gitrepositories", "object.spec.?ref.?branch.orValue('') != 'next'"));
    shop.hub.apply(policy("root", "", "") + &kustomization("root", "shop", "root", ""));
    shop.shows_ready("root.member1", "against the rule");
    assert_eq!(shop.hub.get("gitrepositories -A -o name").lines().count(), 1);
    shop.cluster.lacks("configmap next");

    shop.hub.delete("validatingadmissionpolicybinding rule");
    shop.cluster.shows("get configmaps", "next");
}

#[test]
fn rules_hold_for_the_chart_of_a_release_and_for_a_generated_artifact() {
    let shop = Shop::with(&[("app", config_map("default", "settings", 1))]);
    shop.hub.apply(rule("helmcharts, externalartifacts", "false"));
    shop.hub.apply(
        "{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: app, namespace: kogge-system}, \
         spec: {interval: 1m, chart: {spec: {chart: app, sourceRef: {kind: GitRepository, name: shop}}}}}",
    );
    shop.hub.apply(
        "{apiVersion: source.extensions.fluxcd.io/v1beta1, kind: ArtifactGenerator, \
         metadata: {name: app, namespace: kogge-system}, spec: {sources: [{alias: git, kind: GitRepository, name: shop}], \
         artifacts: [{name: app, copy: [{from: '@git/app/**', to: '@artifact/'}]}]}}",
    );
    for kind in ["helmrelease", "artifactgenerator"] {
        shop.hub.shows(["get", kind, "app", "-n", "kogge-system", "-o", READY], "against the rule");
    }
    shop.hub.lacks("helmchart kogge-system-app -n kogge-system");
    shop.hub.lacks("externalartifact app -n kogge-system");
}

#[test]
fn rule_for_replicas_holds_for_a_scheduled_scaling() {
    let rig = Rig::without_clusters();
    let hub = rig.hub();
    hub.apply(rule("deployments/scale", "object.spec.replicas <= 50"));
    hub.apply(
        "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web, namespace: default}, spec: {replicas: 1, \
         selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, \
         spec: {containers: [{name: web, image: web}]}}}}",
    );
    hub.apply(
        "{apiVersion: autoscaling.karmada.io/v1alpha1, kind: CronFederatedHPA, metadata: {name: web, namespace: default}, \
         spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}, \
         rules: [{name: up, schedule: '* * * * *', targetReplicas: 51}]}}",
    );
    rig.pass_seconds(130);
    assert_eq!(hub.get("deployment web -o jsonpath={.spec.replicas}"), "1");
    let status = hub.get("cronfederatedhpa web -o json");
    assert!(status.contains("against the rule"), "{status}");
}

#[test]
fn federation_reports_a_cluster_that_a_rule_refuses() {
    let rig = Rig::without_clusters();
    let hub = rig.hub();
    hub.apply(rule("clusters", "false").replace("message:", "reason: Forbidden, message:"));
    hub.apply(
        "{apiVersion: federation.k8s.io/v1beta1, kind: Federation, metadata: {name: all}, \
         members: [{name: eu, url: 'https://eu.invalid'}]}",
    );
    hub.shows("get federation all -o jsonpath={.status}", "against the rule");
    hub.lacks("cluster eu");
}

#[test]
fn tenant_cannot_write_the_hubs_annotations_but_keeps_a_stored_one() {
    let Some(rig) = Rig::up_or_skip(1) else { return };
    let hub = rig.hub();
    hub.apply(namespace("shop") + &binding("shop", "cluster-admin", "kind: User, name: jane"));
    let source = |annotation: &str, interval: &str| {
        format!(
            "{{apiVersion: source.toolkit.fluxcd.io/v1, kind: GitRepository, metadata: {{name: app, namespace: shop, \
             annotations: {{{annotation}}}}}, spec: {{url: 'https://git.invalid/app', interval: {interval}, suspend: true}}}}"
        )
    };
    let apply = |source: String| hub.kubectl_with("apply --as=jane", source);
    for name in ["source-variant", "origin-hash", "bootstrap-found", "instance-stage"] {
        apply(source(&format!("kogge.dev/{name}: a"), "1h")).fails("only the hub writes");
    }
    hub.lacks("gitrepository app -n shop");

    hub.apply(source("kogge.dev/source-variant: a", "1h"));
    apply(source("kogge.dev/source-variant: a", "2h")).ok();
    apply(source("kogge.dev/source-variant: b", "2h")).fails("Forbidden");
    apply(source("", "2h")).ok();
}

#[test]
fn preview_takes_only_real_approvals() {
    let Some(rig) = Rig::up_or_skip(1) else { return };
    let shop = Shop::on(rig, &[("root", config_map("default", "settings", 1))]);
    shop.add("root", "");
    let body = shop.rig.dir().join("plan.json");
    let preview = |annotation: &str| {
        let object = kogge_api::kind::KUSTOMIZATION.key("kogge-system", "root.member1");
        let approval = json!({"objects": [object], "annotation": annotation, "value": "{}"});
        std::fs::write(&body, json!({"approval": approval}).to_string()).unwrap();
        shop.hub.kubectl(format!("create --raw /kogge/v1/plan -f {}", body.display()))
    };
    preview("kogge.dev/approve-deletions").ok();
    for other in ["bootstrap-found", "approve-anything", "approve-failover", "undo-revision"] {
        preview(&format!("kogge.dev/{other}")).fails("is no approval of a Kustomization");
    }
}

#[test]
fn spec_cannot_give_a_written_object_the_hubs_annotations_or_a_grant() {
    let forged = "annotations: {own: kept, kogge.dev/source-variant: a, kogge.dev/adopted: a, \
        kogge.dev/tenant-exempt: 'true', kogge.dev/share-with-clusters: '*'}";
    let child = "{apiVersion: source.toolkit.fluxcd.io/v1, kind: GitRepository, metadata: {name: child, \
        namespace: kogge-system}, spec: {url: 'file:///in-git', interval: 1m, suspend: true}}";
    let shop = Shop::with(&[("app", child.to_owned())]);
    shop.add("app", &format!("commonMetadata: {{{forged}}}"));
    shop.hub.apply(format!(
        "{{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {{name: chart, namespace: kogge-system}}, \
         spec: {{interval: 1m, chart: {{metadata: {{{forged}}}, \
         spec: {{chart: app, sourceRef: {{kind: GitRepository, name: shop}}}}}}}}}}"
    ));
    shop.hub.apply(format!(
        "{{apiVersion: source.extensions.fluxcd.io/v1beta1, kind: ArtifactGenerator, \
         metadata: {{name: app, namespace: kogge-system}}, spec: {{commonMetadata: {{{forged}}}, \
         sources: [{{alias: git, kind: GitRepository, name: shop}}], \
         artifacts: [{{name: app, copy: [{{from: '@git/app/**', to: '@artifact/'}}]}}]}}}}"
    ));
    shop.rig.pass_seconds(10);
    for object in
        ["helmchart kogge-system-chart", "externalartifact app", "gitrepository child.member1"]
    {
        let got =
            shop.hub.get(format!("{object} -n kogge-system -o jsonpath={{.metadata.annotations}}"));
        let has = |name: &&str| got.contains(name);
        let names = ["kept", "source-variant", "adopted", "tenant-exempt", "share-with-clusters"];
        assert_eq!(names.into_iter().filter(has).collect::<Vec<_>>(), ["kept"], "{object}");
    }
}

#[test]
fn copy_of_a_source_reports_a_refused_update() {
    let source = "{apiVersion: source.toolkit.fluxcd.io/v1, kind: GitRepository, metadata: {name: shop, \
        namespace: kogge-system}, spec: {url: 'file:///in-git', interval: 1m, ref: {branch: next}}}\n";
    let root = source.to_owned() + &kustomization("root", "shop", "root", "");
    let shop = Shop::with(&[("root", root.clone())]);
    shop.repository.propose(&[("root/all.yaml", root + &config_map("default", "next", 1))]);
    shop.add("root", "");
    shop.hub.apply(rule("gitrepositories", "object.spec.?ref.?branch.orValue('') != 'next'"));
    shop.hub.patch("gitrepository shop -n kogge-system", json!({"spec": {"interval": "11s"}}));
    let conditions = "gitrepositories -n kogge-system -o jsonpath={.items[*].status.conditions}";
    shop.rig.pass_seconds(40);
    assert!(shop.hub.get(conditions).contains("against the rule"));

    shop.hub.delete("validatingadmissionpolicybinding rule");
    shop.rig.pass_seconds(40);
    assert!(!shop.hub.get(conditions).contains("FollowsOrigin"));
    let intervals = "gitrepositories -n kogge-system -o jsonpath={.items[*].spec.interval}";
    assert_eq!(shop.hub.get(intervals), "11s 11s");
}

/// A marked webhook for one resource, whose Service does not exist.
fn dead_webhook(resource: &str) -> serde_json::Value {
    json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": "dead", "annotations":
            {"kogge.dev/enforce-on-hub": "true", "kogge.dev/webhook-cluster": "member1"}},
        "webhooks": [{"name": "dead.example.com", "sideEffects": "None", "admissionReviewVersions": ["v1"],
            "failurePolicy": "Fail", "clientConfig": {"service": {"namespace": "default", "name": "dead"}},
            "rules": [{"apiGroups": ["apps"], "apiVersions": ["v1"], "operations": ["UPDATE"],
                "resources": [resource]}]}]})
}

#[test]
fn only_rules_for_the_scale_stop_an_autoscaler_and_its_condition_names_them() {
    let rig = Rig::up(1);
    let hub = rig.hub();
    hub.apply(
        "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web, namespace: default}, spec: {replicas: 1, \
         selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, \
         spec: {containers: [{name: web, image: web}]}}}}\n---\n\
         {apiVersion: policy.karmada.io/v1alpha1, kind: PropagationPolicy, metadata: {name: web, namespace: default}, \
         spec: {resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}], placement: {}}}",
    );
    rig.cluster("member1").shows("get deployments", "web");
    let raise = |least: u32| {
        hub.apply(format!(
            "{{apiVersion: autoscaling.karmada.io/v1alpha1, kind: FederatedHPA, metadata: {{name: web, namespace: default}}, \
             spec: {{scaleTargetRef: {{apiVersion: apps/v1, kind: Deployment, name: web}}, \
             minReplicas: {least}, maxReplicas: 9}}}}"
        ));
        rig.pass_seconds(45);
        hub.get("deployment web -o jsonpath={.spec.replicas}")
    };
    let conditions = "get federatedhpa web -o jsonpath={.status.conditions}";
    hub.apply(rule("deployments", "false"));
    hub.apply(dead_webhook("deployments"));
    assert_eq!(raise(2), "2");

    hub.apply(rule("deployments/scale", "false"));
    assert_eq!(raise(3), "2");
    hub.shows(conditions, "against the rule");

    hub.delete("validatingadmissionpolicybinding rule");
    hub.apply(dead_webhook("deployments/scale"));
    let before = hub.get("deployment web -o jsonpath={.spec.replicas}");
    assert_eq!(raise(4), before);
    hub.shows(conditions, "failed calling webhook");
}
