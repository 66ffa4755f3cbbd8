//! Decides which objects are templates, and maps templates and bindings to each other.

use kogge_api::work::ObjectReference;
use kogge_model::{
    ObjectKey, names,
    well_known::{
        self, CLUSTER_ADMINS, KUBE_NODE_LEASE, KUBE_PUBLIC, KUBE_SYSTEM, RBAC_GROUP, ROOT_CA,
    },
};
use serde_json::Value;

pub const GROUP: &str = "work.karmada.io";

/// Groups of objects that configure the hub, and so never run on clusters.
pub const HUB_GROUPS: [&str; 11] = [
    GROUP,
    "apps.karmada.io",
    "config.karmada.io",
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

/// The ends of the names `system:*` of the roles that the hub creates, beside `system:kogge:*`.
const OWN_SYSTEM_ROLES: [&str; 8] = [
    "aggregate-to-admin",
    "aggregate-to-edit",
    "aggregate-to-view",
    "auth-delegator",
    "basic-user",
    "discovery",
    "monitoring",
    "public-info-viewer",
];

/// The namespaces that every cluster has, beside `default`.
pub const OWN_NAMESPACES: [&str; 3] = [KUBE_NODE_LEASE, KUBE_PUBLIC, KUBE_SYSTEM];

/// Whether every API server creates this object.
fn is_made_by_servers(key: &ObjectKey) -> bool {
    let name = (key.namespace.as_str(), key.name.as_str());
    match key.kind.as_str() {
        "Service" => key.group.is_empty() && name == ("default", "kubernetes"),
        "ConfigMap" => key.name == ROOT_CA,
        _ => false,
    }
}

/// Whether the object is one in which the hub stores its own state, such as a key or a deletion.
pub fn is_hub_state(key: &ObjectKey) -> bool {
    key.namespace == KUBE_SYSTEM
        && key.name.starts_with("kogge-")
        && ["ConfigMap", "Secret"].contains(&key.kind.as_str())
}

/// Whether every policy may select the object: it [may be placed](may_be_placed), and is no system
/// object.
pub fn may_be_template(key: &ObjectKey) -> bool {
    let is_system = key.namespace.starts_with("kube-")
        || key.kind == "Namespace" && key.name.starts_with("kube-")
        || key.group == RBAC_GROUP && key.name.starts_with("system:")
        || key.kind == "APIService";
    !is_system && may_be_placed(key)
}

/// Whether any policy may select the object. That excludes the hub's own objects and Helm's
/// releases. A system object needs a ClusterPropagationPolicy that names it.
pub fn may_be_placed(key: &ObjectKey) -> bool {
    if (key.group.as_str(), key.kind.as_str()) == ("apiregistration.k8s.io", "APIService") {
        return true;
    }
    let name = key.name.as_str();
    let is_own_namespace = OWN_NAMESPACES.contains(&name) || name == well_known::SYSTEM_NAMESPACE;
    let in_reserved = key.namespace == well_known::SYSTEM_NAMESPACE
        || key.kind == "Namespace" && is_own_namespace
        || key.kind == "Namespace" && !key.group.is_empty() && name.starts_with("kube-")
        || key.namespace.starts_with("kube-") && key.group.ends_with(".fluxcd.io");
    let is_own_kind = OWN_KINDS.contains(&key.kind.as_str());
    let is_made_by_hub = |it: &str| it.starts_with("kogge:") || OWN_SYSTEM_ROLES.contains(&it);
    let is_own_role = key.group == RBAC_GROUP
        && (name.strip_prefix("system:").is_some_and(is_made_by_hub)
            || key.kind.starts_with("Cluster") && OWN_ROLES.contains(&name));
    let is_release = key.group.is_empty()
        && ["ConfigMap", "Secret"].contains(&key.kind.as_str())
        && key.name.starts_with(well_known::HELM_REVISION_PREFIX);
    let is_own = is_own_kind || is_own_role || is_made_by_servers(key) || is_hub_state(key);
    !in_reserved && !is_own && !is_release && !HUB_GROUPS.contains(&key.group.as_str())
}

pub fn is_binding(key: &ObjectKey) -> bool {
    key.group == GROUP && (key.kind == "ResourceBinding" || key.kind == "ClusterResourceBinding")
}

/// The longest name of a binding.
const LONGEST: usize = 253;

/// The first choice for the binding of a template: `web-deployment`, as Karmada names it. If that
/// name is invalid, returns the [`hashed_key_for`] it.
///
/// Another template may have this binding: `a:b` and `a.b` have the same first choice. So find a
/// stored binding with [`crate::cache::Cache::binding_key`], or among the [`keys_for`] its template.
pub fn key_for(template: &ObjectKey) -> ObjectKey {
    let name = shortened(full_name(template));
    if names::dns_subdomain(&name).is_ok() {
        named(template, &name)
    } else {
        hashed_key_for(template)
    }
}

/// The second choice, which is valid and unique for every template: `read-only-role-HASH`.
pub fn hashed_key_for(template: &ObjectKey) -> ObjectKey {
    let full = full_name(template).to_ascii_lowercase();
    let words = full.split(|it: char| !it.is_ascii_alphanumeric()).filter(|it| !it.is_empty());
    // Without the namespace, since a restore into another one keeps the names of bindings.
    let identity = format!("{}/{}/{}", template.group, template.kind, template.name);
    named(template, &with_hash(&words.collect::<Vec<_>>().join("-"), &identity))
}

/// Both keys that the binding of a template may have. They are equal if the first name is invalid.
pub fn keys_for(template: &ObjectKey) -> [ObjectKey; 2] {
    [key_for(template), hashed_key_for(template)]
}

/// Selects the key of a template's binding. `owner` returns the template of a stored binding.
///
/// A stored binding keeps its name, also after the template that took the first choice is gone.
/// `has_renamed` is false if every binding has its first choice, which saves the hash.
pub(crate) fn choose<'a>(
    template: &ObjectKey,
    has_renamed: bool,
    owner: impl Fn(&ObjectKey) -> Option<&'a ObjectKey>,
) -> ObjectKey {
    let first = key_for(template);
    let is_taken = match owner(&first) {
        Some(it) if it == template => return first,
        None if !has_renamed => return first,
        other => other.is_some_and(|it| key_for(it) == first),
    };
    let hashed = hashed_key_for(template);
    if is_taken || owner(&hashed).is_some() { hashed } else { first }
}

/// A kind of a group with a domain of its own has the group in the name, so that two groups with one
/// kind need no hash.
fn full_name(template: &ObjectKey) -> String {
    let mut name = format!("{}-{}", template.name.replace(':', "."), template.kind.to_lowercase());
    if template.group.contains('.') && !template.group.ends_with(".k8s.io") {
        name.push('.');
        name.push_str(&template.group);
    }
    name
}

fn named(template: &ObjectKey, name: &str) -> ObjectKey {
    let kind =
        if template.namespace.is_empty() { "ClusterResourceBinding" } else { "ResourceBinding" };
    ObjectKey::new(GROUP, kind, &template.namespace, name)
}

/// A name that is too long ends in a hash of itself.
fn shortened(name: String) -> String {
    if name.len() <= LONGEST { name } else { with_hash(&name, &name) }
}

fn with_hash(name: &str, identity: &str) -> String {
    let hash = kogge_sync::canonical::hash(identity.as_bytes());
    let kept: String = name.chars().take(LONGEST - 11).collect();
    format!("{kept}-{}", &hash[..10])
}

/// The template of a binding.
pub fn template_of(binding: &Value) -> Option<ObjectKey> {
    Some(ObjectReference::in_binding(binding)?.key())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::cache::{Cache, Object};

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

    fn role(name: &str) -> ObjectKey {
        ObjectKey::new(RBAC_GROUP, "Role", "shop", name)
    }

    #[test]
    fn every_template_has_a_valid_binding_name_of_its_own() {
        let long = "_".repeat(300);
        let cut_at_dot = format!("{}.{}", "a".repeat(241), "b".repeat(11));
        let all =
            ["read_only", "read-only", "MyRole", "myrole", "a::b", ":", "é", &long, &cut_at_dot];
        let bindings = std::collections::BTreeSet::from(all.map(|it| key_for(&role(it)).name));
        assert_eq!(bindings.len(), all.len());
        for name in bindings {
            assert_eq!(names::dns_subdomain(&name), Ok(()), "{name}");
        }
        check(&role("read_only"), "read-only-role-06f5209b40");
    }

    #[test]
    fn stored_binding_stays_with_its_template() {
        let cache = Cache::default();
        let colon = role("a:b");
        let dot = role("a.b");
        let store = |template: &ObjectKey| {
            let resource = json!({"apiVersion": format!("{RBAC_GROUP}/v1"), "kind": "Role",
                "namespace": "shop", "name": template.name});
            let bytes = json!({"spec": {"resource": resource}}).to_string().into();
            let key = cache.binding_key(template);
            cache.update(&key, Some(Object::new(bytes, 1)));
            key
        };
        let first = store(&colon);
        let second = store(&dot);
        assert_eq!(first.name, "a.b-role");
        assert_ne!(first, second);
        assert_eq!(cache.binding_key(&colon), first);
        cache.update(&first, None);
        assert_eq!(cache.binding_key(&dot), second);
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
