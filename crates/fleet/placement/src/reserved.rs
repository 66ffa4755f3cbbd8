//! Namespaces in which a PropagationPolicy has no rights, or fewer than elsewhere. Pure.
//!
//! A policy places objects in the namespace of the same name on a cluster, and there some
//! namespaces belong to programs with many rights. Only a ClusterPropagationPolicy places objects
//! in those. It is also the only one that takes over objects of other owners, unless the Namespace
//! allows it.

use std::collections::{BTreeMap, BTreeSet};

pub use kogge_model::well_known::{ALLOW_OVERWRITE, RESERVED};
use kogge_model::{object, well_known::SYSTEM_NAMESPACE};
use serde_json::Value;

/// The annotation of a Cluster with further namespaces that are reserved there, separated by
/// commas.
const ON_CLUSTER: &str = "kogge.dev/reserved-namespaces";

/// Namespaces of programs that may do almost everything on a cluster.
pub const RESERVED_NAMESPACES: [&str; 12] = [
    "argocd",
    "calico-system",
    "cert-manager",
    "cilium-secrets",
    "flux-system",
    "gatekeeper-system",
    "istio-system",
    "kyverno",
    "linkerd",
    "longhorn-system",
    "tigera-operator",
    "velero",
];

/// The rights of PropagationPolicies on clusters. The default is the strictest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PolicyRights {
    /// Namespaces in which only a ClusterPropagationPolicy places objects.
    pub reserved: Vec<String>,
    /// Whether they take over objects of other owners, in every namespace.
    pub overwrites: bool,
}

impl Default for PolicyRights {
    fn default() -> Self {
        Self { reserved: RESERVED_NAMESPACES.map(str::to_owned).into(), overwrites: false }
    }
}

impl PolicyRights {
    /// For a fleet with one user, who is its administrator.
    pub fn single_user() -> Self {
        Self { reserved: Vec::new(), overwrites: true }
    }
}

/// The reserved namespaces of the whole fleet.
#[derive(Clone, Debug, Default)]
pub struct Reserved {
    /// From the hub's options.
    names: Vec<String>,
    /// The annotations of the Namespaces themselves.
    annotated: BTreeMap<String, bool>,
}

impl Reserved {
    pub fn new(names: Vec<String>) -> Self {
        Self { names, ..Self::default() }
    }

    /// Stores the annotation of a Namespace. Returns whether it has changed.
    pub fn set(&mut self, namespace: &str, object: Option<&Value>) -> bool {
        let now = object.and_then(|it| object::annotation(it, RESERVED)?.parse().ok());
        let before = match now {
            Some(now) => self.annotated.insert(namespace.to_owned(), now),
            None => self.annotated.remove(namespace),
        };
        before != now
    }

    pub fn has(&self, namespace: &str) -> bool {
        let is_listed = || self.names.iter().any(|it| it == namespace);
        self.annotated.get(namespace).copied().unwrap_or_else(is_listed)
    }
}

/// Whether a namespace belongs to Kubernetes or to kogge. No annotation opens these.
pub fn is_system(namespace: &str) -> bool {
    namespace.starts_with("kube-") || namespace == SYSTEM_NAMESPACE
}

/// The namespaces that are reserved on one cluster.
pub(crate) fn on_cluster(annotations: &BTreeMap<String, String>) -> BTreeSet<String> {
    let names = annotations.get(ON_CLUSTER).map(String::as_str).unwrap_or_default().split(',');
    names.map(str::trim).filter(|it| !it.is_empty()).map(str::to_owned).collect()
}

/// Whether a Namespace lets its policies and objects take over objects of other owners.
pub fn allows_overwrite(namespace: Option<&Value>) -> bool {
    namespace.is_some_and(|it| object::annotation(it, ALLOW_OVERWRITE) == Some("true"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn annotation_of_a_namespace_overrides_the_list() {
        let mut reserved = Reserved::new(vec!["istio-system".into()]);
        let annotated = |it: &str| json!({"metadata": {"annotations": {RESERVED: it}}});
        assert!(reserved.has("istio-system") && !reserved.has("default"));
        assert!(reserved.set("istio-system", Some(&annotated("false"))));
        assert!(reserved.set("default", Some(&annotated("true"))));
        assert!(!reserved.set("default", Some(&annotated("true"))), "no change");
        assert!(!reserved.has("istio-system") && reserved.has("default"));
        assert!(
            reserved.set("istio-system", None)
                && reserved.set("default", Some(&annotated("maybe")))
        );
        assert!(reserved.has("istio-system") && !reserved.has("default"));
    }

    #[test]
    fn cluster_lists_further_namespaces() {
        let annotations = [(ON_CLUSTER.to_owned(), "vault, , monitoring".to_owned())].into();
        assert_eq!(on_cluster(&annotations), ["monitoring", "vault"].map(str::to_owned).into());
        assert!(on_cluster(&BTreeMap::new()).is_empty());
    }
}
