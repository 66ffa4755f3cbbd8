//! An object of a snapshot, and its name.

use std::fmt;
use std::ops::Deref;

use kogge_model::{
    json::{items, text},
    object::{group_of, pod_template_path},
};
use serde::Serialize;
use serde_json::Value;

use crate::kinds::Kind;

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

/// The name of an object within one cluster. The core group and no namespace are empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Key {
    pub group: String,
    pub kind: String,
    pub namespace: String,
    pub name: String,
}

impl Object {
    pub fn name(&self) -> &str {
        text(&self.value["metadata"]["name"])
    }

    pub fn namespace(&self) -> &str {
        text(&self.value["metadata"]["namespace"])
    }

    pub fn kind(&self) -> &str {
        text(&self.value["kind"])
    }

    pub fn group(&self) -> &str {
        group_of(text(&self.value["apiVersion"]))
    }

    pub fn is(&self, kind: Kind) -> bool {
        self.kind() == kind.name && self.group() == kind.group
    }

    pub fn label(&self, key: &str) -> Option<&str> {
        self.value["metadata"]["labels"][key].as_str()
    }

    pub fn annotation(&self, key: &str) -> Option<&str> {
        self.value["metadata"]["annotations"][key].as_str()
    }

    pub fn key(&self) -> Key {
        Key {
            group: self.group().to_owned(),
            kind: self.kind().to_owned(),
            namespace: self.namespace().to_owned(),
            name: self.name().to_owned(),
        }
    }

    /// Returns the owner that controls the object.
    pub fn controller(&self) -> Option<Key> {
        let owners = items(&self.value["metadata"]["ownerReferences"]);
        let owner = owners.iter().find(|it| it["controller"] == true)?;
        Some(Key {
            group: group_of(text(&owner["apiVersion"])).to_owned(),
            kind: text(&owner["kind"]).to_owned(),
            namespace: self.namespace().to_owned(),
            name: text(&owner["name"]).to_owned(),
        })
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

impl Key {
    pub fn new(kind: Kind, namespace: &str, name: &str) -> Self {
        Self {
            group: kind.group.to_owned(),
            kind: kind.name.to_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        }
    }

    /// Returns the namespace, or the name of a Namespace.
    pub fn scope(&self) -> &str {
        if self.kind == "Namespace" && self.group.is_empty() { &self.name } else { &self.namespace }
    }

    /// Returns the arguments of kubectl: `deployment.apps/web`, `-n`, `shop`.
    pub fn arguments(&self) -> Vec<String> {
        let dot = if self.group.is_empty() { "" } else { "." };
        let object = format!("{}{dot}{}/{}", self.kind.to_lowercase(), self.group, self.name);
        if self.namespace.is_empty() {
            return vec![object];
        }
        vec![object, "-n".to_owned(), self.namespace.clone()]
    }
}

/// Returns `Deployment shop/web`, the name of an object in findings.
pub fn title(key: &Key) -> String {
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
