//! The rights that every agent needs on its cluster, however narrow its role is.
//!
//! The rights to apply objects are not among them: the agent reports each object that it is denied.

use std::fmt;

use kogge_client::{Access, Client, Error};
use kogge_model::well_known::{KUBE_SYSTEM, SYSTEM_NAMESPACE};

use crate::inventory;

/// A verb on a resource of the core group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Right {
    verb: &'static str,
    resource: &'static str,
    /// Empty for all namespaces.
    namespace: &'static str,
    /// Empty for all objects.
    name: &'static str,
}

/// The agent identifies its cluster, keeps the inventory, and measures the capacity with these.
pub const NEEDED: [Right; 9] = [
    Right::on_namespace("get", KUBE_SYSTEM),
    Right::on_namespace("patch", SYSTEM_NAMESPACE),
    Right::on_inventory("get"),
    Right::on_inventory("create"),
    Right::on_inventory("patch"),
    Right::on_all("list", "nodes"),
    Right::on_all("watch", "nodes"),
    Right::on_all("list", "pods"),
    Right::on_all("watch", "pods"),
];

impl Right {
    const fn on_all(verb: &'static str, resource: &'static str) -> Self {
        Self { verb, resource, namespace: "", name: "" }
    }

    /// Kubernetes authorizes a request for a Namespace within that namespace.
    const fn on_namespace(verb: &'static str, name: &'static str) -> Self {
        Self { verb, resource: "namespaces", namespace: name, name }
    }

    const fn on_inventory(verb: &'static str) -> Self {
        Self { verb, resource: "configmaps", namespace: SYSTEM_NAMESPACE, name: inventory::NAME }
    }
}

impl fmt::Display for Right {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { verb, resource, namespace, name } = *self;
        match (namespace, name) {
            (_, "") => write!(f, "{verb} {resource}"),
            _ if namespace == name => write!(f, "{verb} {resource}/{name}"),
            _ => write!(f, "{verb} {resource}/{name} in {namespace}"),
        }
    }
}

/// Returns the rights of [`NEEDED`] that the cluster denies to the client's user. A read-only client
/// keeps no inventory.
pub async fn denied(client: &Client) -> Result<Vec<Right>, Error> {
    let mut denied = Vec::new();
    let is_needed = |it: &Right| !client.is_read_only() || it.namespace != SYSTEM_NAMESPACE;
    for right in NEEDED.into_iter().filter(is_needed) {
        let Right { verb, resource, namespace, name } = right;
        if !client.can_i(Access { verb, group: "", resource, namespace, name }).await? {
            denied.push(right);
        }
    }
    Ok(denied)
}
