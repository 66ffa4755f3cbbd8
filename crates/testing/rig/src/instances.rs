//! Manifests for tests of instances. All objects of the hub are in `kogge-system`.

use kogge_model::ObjectKey;
use kogge_testkit::Api;
use serde_json::{Value, json};

/// The output format for the reason and the message of the condition `Ready`.
pub const READY: &str = concat!(
    "jsonpath={.status.conditions[?(@.type=='Ready')].reason}: ",
    "{.status.conditions[?(@.type=='Ready')].message}"
);

/// A Kustomization of a GitRepository. `more` has further fields of its spec, in YAML's flow style.
pub fn kustomization(name: &str, source: &str, path: &str, more: &str) -> String {
    format!(
        "---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {{name: {name}, namespace: kogge-system}}
spec: {{interval: 10m, prune: true, path: {path}, sourceRef: {{kind: GitRepository, name: {source}}}, {more}}}
"
    )
}

/// A policy that gives the Kustomization or the HelmRelease of its name an instance on each cluster
/// of `affinity`. `more` has further fields of its spec.
pub fn policy(name: &str, affinity: &str, more: &str) -> String {
    format!(
        "---
apiVersion: policy.karmada.io/v1alpha1
kind: ClusterPropagationPolicy
metadata: {{name: {name}}}
spec: {{placement: {{clusterAffinity: {{{affinity}}}}}, resourceSelectors: [
  {{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, name: {name}}},
  {{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, name: {name}}}], {more}}}
"
    )
}

pub fn namespace(name: &str) -> String {
    format!("---\n{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}\n")
}

/// A ConfigMap with the key `value`.
pub fn config_map(namespace: &str, name: &str, value: impl std::fmt::Display) -> String {
    format!(
        "---
apiVersion: v1
kind: ConfigMap
metadata: {{name: {name}, namespace: {namespace}}}
data: {{value: '{value}'}}
"
    )
}

/// A Secret with the key `value`.
pub fn secret(namespace: &str, name: &str, value: &str) -> String {
    format!(
        "---
apiVersion: v1
kind: Secret
metadata: {{name: {name}, namespace: {namespace}}}
stringData: {{value: '{value}'}}
"
    )
}

/// Binds a ClusterRole in a namespace, or everywhere if that is empty. `subject` is in YAML's flow
/// style.
pub fn binding(namespace: &str, role: &str, subject: &str) -> String {
    let kind = if namespace.is_empty() { "ClusterRoleBinding" } else { "RoleBinding" };
    format!(
        "---
apiVersion: rbac.authorization.k8s.io/v1
kind: {kind}
metadata: {{name: 'as-{role}', namespace: '{namespace}'}}
roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: '{role}'}}
subjects: [{{{subject}}}]
"
    )
}

/// Like [`kustomization`], in another namespace. The source stays in `kogge-system`.
pub fn kustomization_in(namespace: &str, name: &str, source: &str, more: &str) -> String {
    kustomization(name, source, name, more)
        .replace("namespace: kogge-system", &format!("namespace: {namespace}"))
        .replace("kind: GitRepository,", "kind: GitRepository, namespace: kogge-system,")
}

pub fn claim(namespace: &str, name: &str) -> String {
    format!(
        "---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{name: {name}, namespace: {namespace}}}
spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}}}}
"
    )
}

/// The definition of a kind in the group `example.com`, whose spec has one integer.
pub fn definition(kind: &str, field: &str) -> String {
    let plural = kind.to_lowercase() + "s";
    format!(
        "---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {{name: {plural}.example.com}}
spec:
  group: example.com
  scope: Namespaced
  names: {{kind: {kind}, plural: {plural}}}
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec: {{type: object, properties: {{{field}: {{type: integer}}}}}}
"
    )
}

/// The patch of a Cluster that begins a freeze without an end, or removes it.
pub fn freeze(is_frozen: bool) -> &'static str {
    if is_frozen {
        r#"{"spec": {"changes": {"freezes": [{"from": "2000-01-01", "reason": "sale"}]}}}"#
    } else {
        r#"{"spec": {"changes": null}}"#
    }
}

/// The Deployment `web`, and a webhook with a placeholder for its CA that has the name
/// of the namespace. Both have the label `version`. The autoscaler raises the one replica of `web` to three.
/// Without it, `web` has four.
pub fn with_cluster_fields(namespace: &str, version: u32, has_autoscaler: bool) -> String {
    let autoscaler = format!(
        "---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {{name: web, namespace: {namespace}}}
spec: {{minReplicas: 3, maxReplicas: 4, scaleTargetRef: {{apiVersion: apps/v1, kind: Deployment, name: web}}}}
"
    );
    let replicas = if has_autoscaler { 1 } else { 4 };
    let objects = format!(
        "---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: web, namespace: {namespace}, labels: {{version: '{version}'}}}}
spec:
  replicas: {replicas}
  selector: {{matchLabels: {{app: web}}}}
  template: {{metadata: {{labels: {{app: web}}}}, spec: {{containers: [{{name: web, image: web}}]}}}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {{name: {namespace}, labels: {{version: '{version}'}}}}
webhooks: [{}]
",
        webhook("Cg==")
    );
    if has_autoscaler { objects + &autoscaler } else { objects }
}

/// Gives the webhook of [`with_cluster_fields`] the CA `Q0E=`, as a program and not as kubectl.
pub fn inject_bundle(cluster: &Api, name: &str) {
    let key =
        ObjectKey::new("admissionregistration.k8s.io", "ValidatingWebhookConfiguration", "", name);
    let patched = cluster.merge(&key, None, &json!({"webhooks": [webhook("Q0E=")]})).unwrap();
    let writers = patched["metadata"]["managedFields"].to_string().replace("kubectl", "cainjector");
    let writers: Value = serde_json::from_str(&writers).unwrap();
    cluster.merge(&key, None, &json!({"metadata": {"managedFields": writers}})).unwrap();
}

fn webhook(bundle: &str) -> Value {
    json!({"name": "web.example.com", "sideEffects": "None", "admissionReviewVersions": ["v1"],
        "clientConfig": {"service": {"name": "web", "namespace": "default"}, "caBundle": bundle}})
}

/// The CronJob `smoke` for a stage's check. Its pod ends with this code after 20 seconds.
pub fn smoke_test(namespace: &str, exit_code: u8) -> String {
    format!(
        "---
apiVersion: batch/v1
kind: CronJob
metadata: {{name: smoke, namespace: {namespace}}}
spec:
  schedule: '@yearly'
  suspend: true
  jobTemplate:
    spec:
      backoffLimit: 0
      ttlSecondsAfterFinished: 0
      template:
        metadata: {{annotations: {{kogge.dev/sim-duration: 20s, kogge.dev/sim-exit-code: '{exit_code}'}}}}
        spec: {{restartPolicy: Never, containers: [{{name: test, image: test, args: ['${{MEMBER-CLUSTER-NAME}}']}}]}}
"
    )
}
