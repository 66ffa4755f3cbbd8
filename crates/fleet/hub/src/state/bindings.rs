//! Decides which objects are templates, and maps templates and bindings to each other.

use kogge_api::{policy::Placement, work::BindingSpec};
use kogge_model::{
    ObjectKey, object,
    well_known::{
        self, CLUSTER_ADMINS, CLUSTER_POLICY_NAME, POLICY_NAME, POLICY_NAMESPACE, RBAC_GROUP,
        ROOT_CA,
    },
};
use kogge_placement::Claim;
use serde_json::Value;

pub(crate) const GROUP: &str = "work.karmada.io";

/// The annotation of a binding whose policy selects by `*`, and yields to a policy that names the
/// template's kind. Earlier releases did not write it, so an upgrade moves nothing.
pub(crate) const YIELDS: &str = "kogge.dev/policy-yields";

/// Groups of objects that configure the hub, and so never run on clusters.
pub(crate) const HUB_GROUPS: [&str; 10] = [
    GROUP,
    "apps.karmada.io",
    "autoscaling.karmada.io",
    "policy.karmada.io",
    "cluster.karmada.io",
    "federation.k8s.io",
    "source.toolkit.fluxcd.io",
    "kustomize.toolkit.fluxcd.io",
    "kogge.dev",
    "apiregistration.k8s.io",
];

/// Kinds that every API server manages itself.
const OWN_KINDS: [&str; 10] = [
    "APIService",
    "CertificateSigningRequest",
    "ClusterAutoscaler",
    "ComponentStatus",
    "ControllerRevision",
    "Endpoints",
    "Event",
    "Lease",
    "Node",
    "ReplicaSet",
];

/// The roles that every API server creates, beside those named `system:*`.
const OWN_ROLES: [&str; 5] = ["cluster-admin", "admin", "edit", "view", CLUSTER_ADMINS];

/// Whether every API server creates this object.
fn is_made_by_servers(key: &ObjectKey) -> bool {
    let name = (key.namespace.as_str(), key.name.as_str());
    match key.kind.as_str() {
        "Service" => key.group.is_empty() && name == ("default", "kubernetes"),
        "ConfigMap" => key.name == ROOT_CA,
        _ => false,
    }
}

/// Whether a policy may select the object. The hub's own objects, those in `kube-*` and Helm's
/// releases are no templates.
pub(crate) fn may_be_template(key: &ObjectKey) -> bool {
    let reserved = |name: &str| name.starts_with("kube-") || name == well_known::SYSTEM_NAMESPACE;
    let in_reserved = reserved(&key.namespace) || (key.kind == "Namespace" && reserved(&key.name));
    let is_own_kind = OWN_KINDS.contains(&key.kind.as_str());
    let is_own_role = key.group == RBAC_GROUP
        && (key.name.starts_with("system:")
            || key.kind.starts_with("Cluster") && OWN_ROLES.contains(&key.name.as_str()));
    let is_release = key.group.is_empty()
        && ["ConfigMap", "Secret"].contains(&key.kind.as_str())
        && key.name.starts_with(kogge_release::REVISION_PREFIX);
    let is_own = is_own_kind || is_own_role || is_made_by_servers(key);
    !in_reserved && !is_own && !is_release && !HUB_GROUPS.contains(&key.group.as_str())
}

pub(crate) fn is_binding(key: &ObjectKey) -> bool {
    key.group == GROUP && (key.kind == "ResourceBinding" || key.kind == "ClusterResourceBinding")
}

/// The binding of a template: `web-deployment`, as Karmada names it.
///
/// A kind of a group with a domain of its own has the group in the name, so that
/// two groups with one kind do not share a binding.
pub(crate) fn key_for(template: &ObjectKey) -> ObjectKey {
    let kind =
        if template.namespace.is_empty() { "ClusterResourceBinding" } else { "ResourceBinding" };
    let mut name = format!("{}-{}", template.name.replace(':', "."), template.kind.to_lowercase());
    if template.group.contains('.') && !template.group.ends_with(".k8s.io") {
        name.push('.');
        name.push_str(&template.group);
    }
    ObjectKey::new(GROUP, kind, &template.namespace, &shortened(name))
}

/// Names are at most 253 characters; a longer one ends in a hash of itself.
fn shortened(name: String) -> String {
    const LONGEST: usize = 253;
    if name.len() <= LONGEST {
        return name;
    }
    let hash = kogge_sync::canonical::hash(name.as_bytes());
    let kept: String = name.chars().take(LONGEST - 11).collect();
    format!("{kept}-{}", &hash[..10])
}

/// The template of a binding.
pub fn template_of(binding: &Value) -> Option<ObjectKey> {
    let resource = binding.pointer("/spec/resource")?;
    let text = |key: &str| resource.get(key).and_then(Value::as_str).unwrap_or("");
    let group = text("apiVersion").split_once('/').map_or("", |(group, _)| group);
    Some(ObjectKey::new(group, text("kind"), text("namespace"), text("name")))
}

/// The policy that the binding records for the template. `None` if the binding belongs to a deleted
/// template of the same name.
pub(crate) fn claim<'a>(binding: &'a Value, template: &Value) -> Option<Claim<'a>> {
    let uid = object::text(binding, "/spec/resource/uid");
    if !uid.is_empty() && uid != object::uid(template) {
        return None;
    }
    let recorded = |name: &str| object::annotation(binding, name);
    let (namespace, name) = match recorded(POLICY_NAME) {
        Some(name) => (recorded(POLICY_NAMESPACE), name),
        None => (None, recorded(CLUSTER_POLICY_NAME)?),
    };
    let runs = !object::items(binding, "/spec/clusters").is_empty();
    Some(Claim { namespace, name, is_of_earlier_release: runs && recorded(YIELDS).is_none() })
}

/// Whether the replicas are divided among the clusters.
pub(crate) fn is_divided(binding: &BindingSpec) -> bool {
    let placement = binding.placement.clone().map(serde_json::from_value::<Placement>);
    binding.replicas.is_some()
        && placement.is_some_and(|it| it.is_ok_and(|placement| placement.is_divided()))
}

/// The number of replicas of a template. `None` for kinds that cannot be divided: the
/// `spec.replicas` of a custom resource may be the members of one quorum.
///
/// A workload without a number has one replica, as in Kubernetes. A Job never runs more pods at a
/// time than it needs to complete.
pub(crate) fn replicas(template: &Value) -> Option<u32> {
    let key = ObjectKey::of(template);
    let number = |field: &str| {
        let number = template.pointer(field).and_then(Value::as_u64);
        number.map(|it| u32::try_from(it).unwrap_or(u32::MAX))
    };
    match (key.group.as_str(), key.kind.as_str()) {
        ("batch", "Job") => {
            let parallelism = number("/spec/parallelism").unwrap_or(1);
            Some(number("/spec/completions").map_or(parallelism, |it| it.min(parallelism)))
        }
        ("apps", "Deployment" | "StatefulSet") => Some(number("/spec/replicas").unwrap_or(1)),
        _ => None,
    }
}

/// The objects that a template's pods name: ConfigMaps, Secrets, its ServiceAccount and the like.
pub(crate) fn dependencies(template: &Value) -> Vec<ObjectKey> {
    kogge_placement::dependencies::of(template)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn objects_of_every_api_server_are_no_templates() {
        let key =
            |kind: &str, namespace: &str, name: &str| ObjectKey::new("", kind, namespace, name);
        assert!(!may_be_template(&key("Service", "default", "kubernetes")));
        assert!(!may_be_template(&key("ConfigMap", "shop", "kube-root-ca.crt")));
        assert!(may_be_template(&key("Service", "shop", "kubernetes")));
        let binding =
            |name| ObjectKey::new("rbac.authorization.k8s.io", "ClusterRoleBinding", "", name);
        assert!(
            !may_be_template(&binding("kogge:cluster-admins")),
            "no cluster gets the hub's administrators"
        );
        assert!(may_be_template(&binding("admins")));
        assert!(may_be_template(&key("ConfigMap", "shop", "settings")));
    }

    #[track_caller]
    fn check(template: &ObjectKey, want: &str) {
        assert_eq!(key_for(template).name, want);
    }

    #[test]
    fn bindings_are_named_as_in_karmada() {
        check(&ObjectKey::new("apps", "Deployment", "shop", "web"), "web-deployment");
        check(
            &ObjectKey::new("rbac.authorization.k8s.io", "ClusterRole", "", "system:x"),
            "system.x-clusterrole",
        );
        check(&ObjectKey::new("acme.io", "Deployment", "shop", "web"), "web-deployment.acme.io");
        let long = key_for(&ObjectKey::new("", "ConfigMap", "shop", &"a".repeat(250)));
        assert_eq!(long.name.len(), 253);
    }

    #[track_caller]
    fn check_replicas(api_version: &str, kind: &str, spec: &Value, want: Option<u32>) {
        let template = json!({"apiVersion": api_version, "kind": kind,
            "metadata": {"name": "a", "namespace": "shop"}, "spec": spec});
        assert_eq!(replicas(&template), want, "{template}");
    }

    #[test]
    fn only_known_workloads_have_replicas_to_divide() {
        check_replicas("apps/v1", "Deployment", &json!({"replicas": 3}), Some(3));
        check_replicas("apps/v1", "StatefulSet", &json!({}), Some(1));
        check_replicas("example.com/v1", "Queue", &json!({"replicas": 3}), None);
        check_replicas("batch/v1", "Job", &json!({"parallelism": 3}), Some(3));
        check_replicas("batch/v1", "Job", &json!({"parallelism": 3, "completions": 2}), Some(2));
        check_replicas("batch/v1", "Job", &json!({"parallelism": 3, "completions": 9}), Some(3));
        check_replicas("batch/v1", "Job", &json!({}), Some(1));
    }

    #[test]
    fn objects_of_the_hub_are_no_templates() {
        assert!(may_be_template(&ObjectKey::new("apps", "Deployment", "shop", "web")));
        assert!(may_be_template(&ObjectKey::new("", "Namespace", "", "shop")));
        assert!(!may_be_template(&ObjectKey::new("", "Namespace", "", "kube-system")));
        assert!(!may_be_template(&ObjectKey::new("", "ConfigMap", "kube-public", "x")));
        assert!(!may_be_template(&ObjectKey::new("", "Event", "shop", "x")));
        let release = |kind| ObjectKey::new("", kind, "shop", "sh.helm.release.v1.web.v3");
        assert!(!may_be_template(&release("Secret")) && !may_be_template(&release("ConfigMap")));
        assert!(may_be_template(&ObjectKey::new("", "Secret", "shop", "sh.helm")));
        let slice = ObjectKey::new("discovery.k8s.io", "EndpointSlice", "shop", "database");
        assert!(may_be_template(&slice), "a Service without a selector needs it");
        assert!(!may_be_template(&ObjectKey::new(
            "policy.karmada.io",
            "PropagationPolicy",
            "shop",
            "x"
        )));
    }
}
