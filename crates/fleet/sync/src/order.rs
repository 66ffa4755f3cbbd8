//! The order in which objects are applied: dependencies first, admission webhooks last. Objects are
//! deleted in reverse order.

use std::cmp::Ordering;

use kogge_model::{
    object::{group, text},
    well_known::{DEFINITION_GROUP, RBAC_GROUP},
};
use serde_json::Value;

/// The kinds that configure others.
const CLASSES: &[(&str, &str)] = &[
    ("scheduling.k8s.io", "PriorityClass"),
    ("node.k8s.io", "RuntimeClass"),
    ("storage.k8s.io", "StorageClass"),
    ("snapshot.storage.k8s.io", "VolumeSnapshotClass"),
    ("networking.k8s.io", "IngressClass"),
    ("gateway.networking.k8s.io", "GatewayClass"),
    ("policy.karmada.io", "ClusterOverridePolicy"),
    ("policy.karmada.io", "OverridePolicy"),
];

/// Each element is one stage. Group `""` is the core group.
const STAGES: &[&[(&str, &str)]] = &[
    &[(DEFINITION_GROUP, "CustomResourceDefinition")],
    &[("", "Namespace")],
    CLASSES,
    &[
        ("policy.karmada.io", "ClusterPropagationPolicy"),
        ("policy.karmada.io", "PropagationPolicy"),
    ],
    &[
        ("", "ResourceQuota"),
        ("policy.karmada.io", "FederatedResourceQuota"),
        ("", "LimitRange"),
        ("networking.k8s.io", "NetworkPolicy"),
        ("policy", "PodDisruptionBudget"),
    ],
    &[("", "ServiceAccount")],
    &[(RBAC_GROUP, "ClusterRole"), (RBAC_GROUP, "Role")],
    &[(RBAC_GROUP, "ClusterRoleBinding"), (RBAC_GROUP, "RoleBinding")],
    &[("", "ConfigMap"), ("", "Secret")],
    &[("", "PersistentVolume"), ("", "PersistentVolumeClaim")],
    &[("", "Service"), ("", "Endpoints"), ("discovery.k8s.io", "EndpointSlice")],
    &[
        ("", "Pod"),
        ("", "ReplicationController"),
        ("apps", "DaemonSet"),
        ("apps", "Deployment"),
        ("apps", "ReplicaSet"),
        ("apps", "StatefulSet"),
        ("batch", "CronJob"),
        ("batch", "Job"),
    ],
];

/// Kinds that need running workloads.
const LATE: &[(&str, &str)] =
    &[("networking.k8s.io", "Ingress"), ("apiregistration.k8s.io", "APIService")];

/// Kinds that could reject other objects.
const LAST: &[(&str, &str)] = &[
    ("admissionregistration.k8s.io", "MutatingWebhookConfiguration"),
    ("admissionregistration.k8s.io", "ValidatingWebhookConfiguration"),
    ("admissionregistration.k8s.io", "ValidatingAdmissionPolicy"),
    ("admissionregistration.k8s.io", "ValidatingAdmissionPolicyBinding"),
];

/// Returns the stage of a kind. Lower stages are applied earlier and deleted later. Kinds without a
/// stage, mostly custom resources, follow the workloads.
pub fn stage(group: &str, kind: &str) -> u8 {
    let known = STAGES.iter().position(|stage| stage.contains(&(group, kind)));
    // Such kinds configure others too, for example SecretClass and ClusterClass.
    let of_class = || STAGES.iter().position(|it| kind.ends_with("Class") && *it == CLASSES);
    let custom = STAGES.len();
    let stage = match known.or_else(of_class) {
        Some(stage) => stage,
        None if LATE.contains(&(group, kind)) => custom + 1,
        None if LAST.contains(&(group, kind)) => custom + 2,
        None => custom,
    };
    u8::try_from(stage).expect("there are a dozen stages")
}

/// The results of [`phase`], in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    BuiltInDefinitions,
    ClusterOverrides,
    ClusterPolicies,
    Namespaces,
    Overrides,
    Policies,
    AfterPolicies,
}

/// Whether the kind is one of Karmada's policies. A misspelt one counts too.
pub fn is_policy(group: &str, kind: &str) -> bool {
    group == "policy.karmada.io" && kind.ends_with("Policy")
}

/// Returns the phase of an object in a write to the hub. It counts before the stage.
///
/// The hub places an object at once. So the object must follow its overrides, and its own policy
/// must exist before a broader one selects it. Only Namespaces precede a part of the policies.
pub fn phase(object: &Value) -> Phase {
    let group = group(object);
    let kind = text(object, "/kind");
    // The hub would create its own definition for a policy that names one of these.
    let is_built_in = text(object, "/metadata/name").ends_with(".multicluster.x-k8s.io");
    match (is_policy(group, kind), kind) {
        (false, "CustomResourceDefinition") if is_built_in => Phase::BuiltInDefinitions,
        (true, "ClusterOverridePolicy") => Phase::ClusterOverrides,
        (true, "ClusterPropagationPolicy") => Phase::ClusterPolicies,
        (false, "Namespace") if group.is_empty() => Phase::Namespaces,
        (true, "OverridePolicy") => Phase::Overrides,
        (true, _) => Phase::Policies,
        (false, _) => Phase::AfterPolicies,
    }
}

/// Compares by stage, group, kind, namespace and name. This is a total order, so equal sets are
/// applied in the same order.
pub fn compare(a: &Value, b: &Value) -> Ordering {
    fn key(object: &Value) -> (u8, &str, &str, &str, &str) {
        let group = group(object);
        let kind = text(object, "/kind");
        let namespace = text(object, "/metadata/namespace");
        let name = text(object, "/metadata/name");
        (stage(group, kind), group, kind, namespace, name)
    }
    key(a).cmp(&key(b))
}

pub fn sort(objects: &mut [Value]) {
    objects.sort_by(compare);
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn overrides_come_before_the_objects_that_they_change() {
        let overrides = stage("policy.karmada.io", "OverridePolicy");
        assert!(stage("", "Namespace") < overrides && overrides < stage("", "ResourceQuota"));
    }

    #[test]
    fn policies_precede_all_objects_that_they_can_select() {
        let phases = [
            ("policy.karmada.io/v1alpha1", "ClusterOverridePolicy"),
            ("policy.karmada.io/v1alpha1", "ClusterPropagationPolicy"),
            ("v1", "Namespace"),
            ("policy.karmada.io/v1alpha1", "OverridePolicy"),
            ("policy.karmada.io/v1alpha1", "PropagationPolicy"),
            ("apiextensions.k8s.io/v1", "CustomResourceDefinition"),
        ]
        .map(|(version, kind)| phase(&json!({"apiVersion": version, "kind": kind})));
        assert!(phases.is_sorted_by(|a, b| a < b), "{phases:?}");
    }

    #[test]
    fn dependencies_come_first_and_admission_webhooks_last() {
        let mut all: Vec<Value> = [
            ("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration"),
            ("networking.k8s.io/v1", "Ingress"),
            ("example.com/v1", "Widget"),
            ("apps/v1", "Deployment"),
            ("v1", "Service"),
            ("v1", "Secret"),
            ("v1", "ConfigMap"),
            ("rbac.authorization.k8s.io/v1", "RoleBinding"),
            ("rbac.authorization.k8s.io/v1", "Role"),
            ("v1", "ServiceAccount"),
            ("v1", "ResourceQuota"),
            ("example.com/v1", "WidgetClass"),
            ("v1", "Namespace"),
            ("apiextensions.k8s.io/v1", "CustomResourceDefinition"),
        ]
        .map(|(version, kind)| json!({"apiVersion": version, "kind": kind, "metadata": {"name": "a"}}))
        .to_vec();
        sort(&mut all);
        let kinds: Vec<&str> = all.iter().map(|it| text(it, "/kind")).collect();
        insta::assert_snapshot!(kinds.join(" "), @"CustomResourceDefinition Namespace WidgetClass ResourceQuota ServiceAccount Role RoleBinding ConfigMap Secret Service Deployment Widget Ingress ValidatingWebhookConfiguration");
    }

    #[test]
    fn a_kind_of_another_group_is_not_mistaken_for_a_native_one() {
        assert_eq!(stage("serving.knative.dev", "Service"), stage("example.com", "Widget"));
        assert!(stage("", "Service") < stage("serving.knative.dev", "Service"));
    }
}
