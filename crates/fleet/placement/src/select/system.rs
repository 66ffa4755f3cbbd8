//! System objects: those in `kube-*`, APIServices, and roles and bindings named `system:*`.
//!
//! A cluster depends on its own ones, and policies are often broad. So only a selector that
//! [names](is_named_by) such an object selects it. A PropagationPolicy [gets](may_select) only the
//! Roles and RoleBindings of its namespace.

use kogge_api::policy::ResourceSelector;
use kogge_model::{object::group_of, well_known::RBAC_GROUP};

use super::Template;

/// With `false` on a policy, the policy selects no system objects.
pub const SYSTEM_OBJECTS: &str = "kogge.dev/system-objects";

/// Flux's kinds are none, since the hub runs them in every namespace.
pub fn is_system(object: &Template<'_>) -> bool {
    match (group_of(object.api_version), object.kind) {
        (group, _) if group.ends_with(".fluxcd.io") => false,
        ("apiregistration.k8s.io", "APIService") => true,
        ("", "Namespace") => object.name.starts_with("kube-"),
        (RBAC_GROUP, _) if object.name.starts_with("system:") => true,
        _ => object.namespace.starts_with("kube-"),
    }
}

/// Whether a policy with this namespace gets the system objects that a selector names.
pub fn may_select(policy_namespace: Option<&str>, selector: &ResourceSelector) -> bool {
    policy_namespace.is_none_or(|own| {
        ["Role", "RoleBinding"].contains(&selector.kind.as_str())
            && !own.starts_with("kube-")
            && !selector.namespace.starts_with("kube-")
    })
}

/// Whether a selector has a kind, and either a namespace `kube-*` or the name of a system object.
/// Such a selector matches no other objects.
pub fn is_named_by(selector: &ResourceSelector) -> bool {
    let ResourceSelector { api_version, kind, namespace, name, .. } = selector;
    api_version != "*"
        && kind != "*"
        && (namespace.starts_with("kube-") || !name.is_empty())
        && is_system(&Template { api_version, kind, namespace, name, ..Template::default() })
}

#[cfg(test)]
mod tests {
    use kogge_api::policy::PolicySpec;

    use super::*;
    use crate::{LastPolicy, Policy, PolicyIndex};

    const MAP: [&str; 4] = ["v1", "ConfigMap", "kube-system", "dns"];
    const API: [&str; 4] = ["apiregistration.k8s.io/v1", "APIService", "", "v1.example.com"];
    const ROLE: [&str; 4] = ["rbac.authorization.k8s.io/v1", "Role", "shop", "system:a"];

    /// The selector has the object's fields where `fields` has `x`.
    fn selects(scope: Option<&str>, object: [&str; 4], fields: &str) -> bool {
        let field = |i: usize| match &fields[i..=i] {
            "x" => object[i].to_owned(),
            other => other.replace('-', ""),
        };
        let [api_version, kind, namespace, name] = [0, 1, 2, 3].map(field);
        let selector =
            ResourceSelector { api_version, kind, namespace, name, ..ResourceSelector::default() };
        let spec = PolicySpec { resource_selectors: vec![selector], ..PolicySpec::default() };
        let policy = Policy { namespace: scope.map(str::to_owned), name: "a".into(), spec };
        let index = PolicyIndex::new(vec![policy]);
        let [api_version, kind, namespace, name] = object;
        let template = Template { api_version, kind, namespace, name, ..Template::default() };
        let last = LastPolicy { namespace: scope, name: "a", is_of_earlier_release: false };
        assert_eq!(index.select(&template), index.follow(&template, Some(last)));
        index.select(&template).is_some()
    }

    #[test]
    fn only_a_policy_that_names_a_system_object_selects_it() {
        for (object, naming, others) in [
            (MAP, "xxx- xxxx", "**-- **xx x*xx *xxx xx-- xx-x"),
            (API, "xx-x", "**-- **-x xx--"),
            (ROLE, "xx-x xxxx", "**-- **xx xx-- xxx-"),
            (["v1", "Namespace", "", "kube-flannel"], "xx-x", "**-- xx--"),
        ] {
            for fields in naming.split(' ') {
                assert!(selects(None, object, fields), "{object:?} {fields}");
                assert_eq!(
                    selects(Some(object[2]), object, fields),
                    object == ROLE,
                    "{object:?} {fields}"
                );
            }
            for fields in others.split(' ') {
                assert!(!selects(None, object, fields), "{object:?} {fields}");
            }
        }
    }

    #[test]
    fn release_in_kube_system_is_selected_like_any_other() {
        let release = ["helm.toolkit.fluxcd.io/v2", "HelmRelease", "kube-system", "cilium"];
        assert!(selects(None, release, "xx--"));
    }
}
