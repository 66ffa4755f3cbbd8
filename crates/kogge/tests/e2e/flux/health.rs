//! The rules that users give a Kustomization: for health, for dependencies, and for drift.

use kogge_testkit::kubectl::{self, Version};
use std::time::Duration;

use kogge_testkit::{
    manifests::{NAMESPACE, deployment},
    wait_until,
};

use crate::flux::followed::{Followed, config_map, file, kustomization};

const DEFINITION: &str = "apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: databases.example.com}
spec:
  group: example.com
  names: {kind: Database, plural: databases}
  scope: Namespaced
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
---
apiVersion: policy.karmada.io/v1alpha1
kind: ClusterPropagationPolicy
metadata: {name: databases}
spec:
  resourceSelectors:
  - {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, name: databases.example.com}
  - {apiVersion: example.com/v1, kind: Database}
  placement: {clusterAffinity: {clusterNames: [member1, member2]}}
";

/// Agents discover kinds every 30 seconds, and at once after they have applied a definition.
const BEFORE_NEXT_DISCOVERY: Duration = Duration::from_secs(20);

const RULE: &str = "healthCheckExprs: [{apiVersion: example.com/v1, kind: Database, \
                    current: \"status.phase == 'Up'\", failed: \"status.phase == 'Lost'\"}]";

fn database(size: u32) -> (String, String) {
    let head = "apiVersion: example.com/v1\nkind: Database\nmetadata: {name: main}\n";
    file("db/main.yaml", &format!("{head}spec: {{size: {size}}}\n"))
}

#[test]
fn custom_resource_has_to_pass_its_cel_rule_on_every_cluster() {
    let Some(_) = kubectl::or_skip(Version::V1_37) else { return };
    let it = Followed::by_fleet(&[file("db/crd.yaml", DEFINITION), database(1)]);
    it.hub.apply(kustomization("db", &["wait: true", RULE]));
    it.hub.member("member1").shows("get crd", "databases.example.com");
    wait_until(BEFORE_NEXT_DISCOVERY, "the first object of the new kind is placed", || {
        it.hub.member("member1").try_get("database main").ok()
    });
    let report = |cluster: &str, phase: &str, generation: u32| {
        let member = it.hub.member(cluster);
        member.shows("get database main -o yaml", &format!("generation: {generation}"));
        let status =
            format!(r#"{{"status":{{"phase":"{phase}","observedGeneration":{generation}}}}}"#);
        member
            .kubectl(format!("patch database main --subresource=status --type=merge -p {status}"))
            .ok();
    };
    report("member1", "Up", 1);
    report("member2", "Starting", 1);
    it.reports("db", "Ready", "main -n default: on member2: in progress");
    report("member2", "Lost", 1);
    it.reports(
        "db",
        "Healthy",
        "False HealthCheckFailed: database.example.com/main -n default: on member2: failed",
    );
    report("member2", "Up", 1);
    it.reports("db", "Healthy", "True Succeeded");

    let commit = it.commit(&[database(2)]);
    report("member1", "Up", 2);
    it.reports("db", "Reconciling", "True Progressing");
    assert!(!it.get("kustomization db", ".status.lastAppliedRevision").contains(&commit));
    report("member2", "Up", 2);
    it.reports("db", "Ready", &commit);

    it.hub.apply(kustomization("db", &[&RULE.replace("== 'Up'", "==")]));
    it.reports("db", "Stalled", "True InvalidCELExpression: spec.healthCheckExprs[0]: invalid CEL");
}

#[test]
fn ready_expr_and_health_checks_decide_when_a_kustomization_goes_on() {
    let child =
        kustomization("base", &["healthChecks: [{apiVersion: v1, kind: Namespace, name: shop}]"]);
    let files = [
        file("root/child.yaml", &child),
        file("base/a.yaml", &config_map("base", "one")),
        file("app/a.yaml", &config_map("app", "one")),
    ];
    let Some(_) = kubectl::or_skip(Version::V1_37) else { return };
    let it = Followed::by_hub(&files);
    let rule = "dependsOn: [{name: base, readyExpr: \"dep.metadata.?labels.go.hasValue()\"}]";
    it.hub.apply(kustomization("root", &["wait: true"]) + &kustomization("app", &[rule]));
    it.reports("root", "Ready", "base -n default: namespace/shop does not exist");
    it.reports("app", "Ready", "dependency 'default/base' is not ready: its readyExpr is false");

    it.hub.kubectl("label kustomization base go=yes --field-manager=test").ok();
    it.reports("app", "Ready", "True");
    it.reports("base", "Ready", "Unknown Progressing");
    it.hub.apply(NAMESPACE);
    it.reports("root", "Healthy", "True Succeeded");

    it.hub.apply(kustomization("app", &[&rule.replace("dep.", "other.")]));
    it.reports("app", "Stalled", "True InvalidCELExpression: spec.dependsOn[0].readyExpr");
}

#[test]
fn health_of_an_object_before_the_apply_does_not_count() {
    let settings = |value| [file("app/a.yaml", &config_map("a", value))];
    let it = Followed::by_hub(&settings("good"));
    let rule =
        "healthCheckExprs: [{apiVersion: v1, kind: ConfigMap, current: \"data.a == 'good'\"}]";
    it.hub.apply(kustomization("app", &["wait: true", rule]));
    it.reports("app", "Healthy", "True");
    let commit = it.commit(&settings("bad"));
    it.reports("app", "Healthy", "Unknown Progressing");
    assert!(!it.get("kustomization app", ".status.lastAppliedRevision").contains(&commit));
}

#[test]
fn ignored_fields_keep_the_values_of_others() {
    let web = |image| file("app/web.yaml", &deployment("web", 1).replace("1.29", image));
    let files = [file("app/a.yaml", &(config_map("a", "git") + NAMESPACE)), web("1.29")];
    let Some(_) = kubectl::or_skip(Version::V1_37) else { return };
    let it = Followed::by_hub(&files);
    let ignore = "ignore: [{paths: [/spec/replicas, /spec/paused], target: {kind: Deploy.*}}, \
                  {paths: [/data/a], target: {name: other}}]";
    it.hub.apply(kustomization("app", &[ignore]));
    it.reports("app", "Ready", "True");
    let get = |path| it.get("-n shop deploy web", path);
    assert_eq!(get(".spec.replicas"), "1");

    it.hub.patch("-n shop deploy web", r#"{"spec":{"replicas":5,"paused":true}}"#);
    let generation = get(".metadata.generation");
    it.hub.patch("configmap a", r#"{"data":{"a":"by-hand"}}"#);
    it.hub.shows("get configmap a -o yaml", "a: git");
    let commit = it.commit(&[file("README", "no change")]);
    it.reports("app", "Ready", &commit);
    assert_eq!(get(".metadata.generation"), generation);

    it.reports("app", "Ready", &it.commit(&[web("1.30")]));
    assert_eq!([get(".spec.replicas"), get(".spec.paused")], ["5", "true"]);
    let scaled = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web, namespace: shop}\n\
                  spec: {replicas: 7}";
    it.hub
        .kubectl_with("apply --server-side --force-conflicts --field-manager=scaler", scaled)
        .ok();
    it.reports("app", "Ready", &it.commit(&[web("1.31")]));
    it.hub
        .kubectl_with("apply --server-side --field-manager=scaler", scaled.replace('7', "8"))
        .ok();
    it.hub.shows("get events", "Deployment/shop/web configured");
    let healed = it.hub.get("events --field-selector=reason=DriftHealed");
    assert!(healed.contains("configmap/a") && !healed.contains("deployment"), "{healed}");

    it.hub.apply(kustomization("app", &["ignore: [{paths: [/data]}]"]));
    it.hub.shows("-n shop get deploy web -o jsonpath=<{.spec.replicas}>", "<1>");
    let other_key = config_map("a", "theirs").replace("{a:", "{b:");
    it.hub.kubectl_with("apply --server-side --field-manager=other", &other_key).ok();
    let labelled = config_map("a", "new").replace("name: a", "name: a, labels: {b: c}");
    it.reports("app", "Ready", &it.commit(&[file("app/a.yaml", &(labelled + NAMESPACE))]));
    assert_eq!(it.get("configmap a", ".data"), r#"{"a":"git","b":"theirs"}"#);
}

#[test]
fn refused_deletion_fails_the_revision_and_forgets_no_object() {
    let lasting = "---\napiVersion: v1\nkind: Namespace\nmetadata: {name: default}\n";
    let files = [file("app/a.yaml", &(config_map("a", "one") + lasting))];
    let it = Followed::by_hub(&files);
    it.hub.apply(kustomization("app", &[]));
    it.reports("app", "Ready", "True");
    let both = config_map("a", "one") + &config_map("b", "one");
    let commit = it.commit(&[file("app/a.yaml", &both)]);
    it.reports("app", "Ready", "False PruneFailed");
    assert!(!it.get("kustomization app", ".status.lastAppliedRevision").contains(&commit));
    let inventory = it.get("kustomization app", ".status.inventory.entries[*].id");
    assert_eq!(inventory, "_default__Namespace default_a__ConfigMap default_b__ConfigMap");
    it.hub.annotate("namespace default", "kustomize.toolkit.fluxcd.io/prune=disabled");
    it.reports("app", "Ready", &commit);
}
