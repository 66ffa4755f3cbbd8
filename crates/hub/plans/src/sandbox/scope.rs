//! The part of the hub that a change can affect. A plan places and renders only that part.

use std::collections::BTreeSet;

use kogge_engine::bindings;
use kogge_model::ObjectKey;

/// Templates share works only within a namespace, so a scope consists of whole namespaces. The
/// empty name stands for objects without one.
#[derive(Clone, Default)]
pub struct Scope {
    namespaces: BTreeSet<String>,
    is_everything: bool,
}

impl Scope {
    /// Adds the templates that a change of this object can affect.
    pub fn add(&mut self, key: &ObjectKey) {
        let is_local = bindings::may_be_placed(key) || bindings::is_binding(key);
        self.is_everything |= namespace(key).is_empty() && !is_local;
        self.namespaces.insert(namespace(key).to_owned());
    }

    pub fn add_everything(&mut self) {
        self.is_everything = true;
    }

    pub fn has(&self, key: &ObjectKey) -> bool {
        self.is_everything || self.namespaces.contains(namespace(key))
    }
}

/// A Namespace belongs to itself, as in Kubernetes' RBAC.
pub fn namespace(key: &ObjectKey) -> &str {
    if key.is_namespace() { &key.name } else { &key.namespace }
}
