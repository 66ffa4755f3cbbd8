//! Decides how a message may advise to grant a missing right. Pure.
//!
//! A tenant chooses the namespaces and kinds in its Git repository, and administrators paste the
//! commands of conditions. So a right that leads to further rights gets no command.

use kogge_model::well_known::RBAC_GROUP;

use super::Action;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Remedy {
    /// Bind the role for tenants in the ServiceAccount's own namespace.
    TenantRole,
    /// Create a role for these kinds.
    Role,
    /// An administrator must weigh the right, since it has this effect.
    Decision(&'static str),
}

/// The facts about the namespace and the kind of an action.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Facts {
    /// The namespace belongs to the hub, to Kubernetes or to an add-on.
    pub is_reserved: bool,
    /// The Kustomizations of the namespace have the hub's rights.
    pub is_trusted: bool,
    pub is_in_tenant_role: bool,
}

/// The resources that limit the users of a namespace.
const LIMITS: [&str; 5] =
    ["federatedresourcequotas", "limitranges", "namespaces", "resourcequotas", "stagedrollouts"];

/// `home` is the namespace of the ServiceAccount.
pub(super) fn of(home: &str, action: &Action<'_>, facts: Facts) -> Remedy {
    let namespace = action.scope();
    let is_read = matches!(action.verb, "get" | "list");
    let group = action.resource.group.as_str();
    let plural = action.resource.plural.as_str();
    // Workloads and Flux's kinds act as any ServiceAccount of their namespace.
    let takes_identity = matches!(group, RBAC_GROUP | "apps" | "batch")
        || group.ends_with(".fluxcd.io")
        || group.ends_with(".karmada.io")
        || matches!(plural, "pods" | "replicationcontrollers" | "serviceaccounts");
    let is_secret = matches!(plural, "secrets" | "providers" | "receivers");
    if namespace.is_empty() {
        let effect = "objects without a namespace can control the whole fleet";
        return if is_read && !is_secret { Remedy::Role } else { Remedy::Decision(effect) };
    }
    if kogge_model::names::dns_label(namespace).is_err() {
        Remedy::Decision("that is not a valid name of a namespace")
    } else if facts.is_reserved || facts.is_trusted && namespace != home {
        Remedy::Decision("a right in that namespace can lead to control of clusters")
    } else if !is_read && LIMITS.contains(&plural) {
        Remedy::Decision(
            "a tenant could lift its limits with it; keep these objects outside its Git",
        )
    } else if namespace == home {
        if facts.is_in_tenant_role { Remedy::TenantRole } else { Remedy::Role }
    } else if is_secret || !is_read && takes_identity {
        Remedy::Decision("it opens the Secrets and the ServiceAccounts of that namespace")
    } else {
        Remedy::Role
    }
}
