//! An object of a snapshot, and its name.

use std::fmt;
use std::ops::Deref;

use kogge_api::Kind;
use kogge_model::{
    ObjectKey,
    object::{self, group, items, pod_template_path, text},
};
use serde::Serialize;
use serde_json::Value;

/// An object as JSON, with `apiVersion` and `kind`. Index it like a [`Value`].
#[derive(Debug, Clone, PartialEq)]
pub struct Object {
    pub value: Value,
    /// The place of a manifest.
    pub location: Option<Location>,
}

/// The file and line at which a manifest starts.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Location {
    pub file: String,
    /// The line, from 1. It is 0 for the output of kustomize.
    pub line: usize,
}

impl Object {
    pub fn name(&self) -> &str {
        object::name(self)
    }

    pub fn namespace(&self) -> &str {
        object::namespace(self)
    }

    pub fn kind(&self) -> &str {
        text(self, "kind")
    }

    pub fn group(&self) -> &str {
        group(self)
    }

    pub fn is(&self, kind: Kind) -> bool {
        self.kind() == kind.name && self.group() == kind.group
    }

    pub fn label(&self, key: &str) -> Option<&str> {
        object::label(self, key)
    }

    pub fn annotation(&self, key: &str) -> Option<&str> {
        object::annotation(self, key)
    }

    pub fn key(&self) -> ObjectKey {
        ObjectKey::of(self)
    }

    /// Returns the owner that controls the object.
    pub fn controller(&self) -> Option<ObjectKey> {
        let owners = items(self, "/metadata/ownerReferences");
        Some(self.referenced(owners.iter().find(|it| it["controller"] == true)?))
    }

    /// Returns the key in a reference to an object of the same namespace.
    pub fn referenced(&self, reference: &Value) -> ObjectKey {
        let (kind, name) = (text(reference, "kind"), text(reference, "name"));
        ObjectKey::new(group(reference), kind, self.namespace(), name)
    }

    /// Returns the pod template of a workload, with `metadata` and `spec`, or a Pod itself.
    pub fn pod_template(&self) -> Option<&Value> {
        let path = pod_template_path(self.group(), self.kind())?;
        Some(path.iter().fold(&self.value, |value, field| &value[field]))
    }
}

impl Deref for Object {
    type Target = Value;

    fn deref(&self) -> &Value {
        &self.value
    }
}

impl From<Value> for Object {
    fn from(value: Value) -> Self {
        Self { value, location: None }
    }
}

/// Returns the namespace of an object, or the name of a Namespace.
pub fn scope(key: &ObjectKey) -> &str {
    if key.is_namespace() { &key.name } else { &key.namespace }
}

/// Returns `Deployment shop/web`, the name of an object in findings.
pub fn title(key: &ObjectKey) -> String {
    let slash = if key.namespace.is_empty() { "" } else { "/" };
    format!("{} {}{slash}{}", key.kind, key.namespace, key.name)
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => f.write_str(&self.file),
            line => write!(f, "{}:{line}", self.file),
        }
    }
}
