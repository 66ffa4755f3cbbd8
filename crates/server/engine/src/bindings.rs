//! Decides which objects are templates, and maps templates and bindings to each other.

use kogge_api::work::ObjectReference;
use kogge_model::{
    ObjectKey,
    well_known::{self, CLUSTER_ADMINS, RBAC_GROUP, ROOT_CA},
};
use serde_json::Value;

pub const GROUP: &str = "work.karmada.io";

/// Groups of objects that configure the hub, and so never run on clusters.
pub const HUB_GROUPS: [&str; 10] = [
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
pub fn may_be_template(key: &ObjectKey) -> bool {
    let reserved = |name: &str| name.starts_with("kube-") || name == well_known::SYSTEM_NAMESPACE;
    let in_reserved = reserved(&key.namespace) || (key.kind == "Namespace" && reserved(&key.name));
    let is_own_kind = OWN_KINDS.contains(&key.kind.as_str());
    let is_own_role = key.group == RBAC_GROUP
        && (key.name.starts_with("system:")
            || key.kind.starts_with("Cluster") && OWN_ROLES.contains(&key.name.as_str()));
    let is_release = key.group.is_empty()
        && ["ConfigMap", "Secret"].contains(&key.kind.as_str())
        && key.name.starts_with(well_known::HELM_REVISION_PREFIX);
    let is_own = is_own_kind || is_own_role || is_made_by_servers(key);
    !in_reserved && !is_own && !is_release && !HUB_GROUPS.contains(&key.group.as_str())
}

pub fn is_binding(key: &ObjectKey) -> bool {
    key.group == GROUP && (key.kind == "ResourceBinding" || key.kind == "ClusterResourceBinding")
}

/// The binding of a template: `web-deployment`, as Karmada names it.
///
/// A kind of a group with a domain of its own has the group in the name, so that
/// two groups with one kind do not share a binding.
pub fn key_for(template: &ObjectKey) -> ObjectKey {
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
    Some(ObjectReference::in_binding(binding)?.key())
}

#[cfg(test)]
mod tests {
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
