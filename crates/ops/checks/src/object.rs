//! An object of a snapshot, and its name.

use std::fmt;
use std::ops::{Deref, Range};
use std::sync::{Arc, OnceLock};

use kogge_api::{Kind, Unreadable};
use kogge_model::{
    ObjectKey,
    object::{self, pod_template_path},
};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;

use crate::head::{self, Head};

/// An object as JSON, with `apiVersion` and `kind`. Index it like a [`Value`].
///
/// An object of a list is parsed at the first such use. Its key and its controller need no parse.
#[derive(Debug, Clone)]
pub struct Object {
    pub(crate) head: Head,
    text: Option<Text>,
    value: OnceLock<Value>,
    /// The place of a manifest.
    pub location: Option<Location>,
}

/// The JSON of an object in a page of a list.
#[derive(Debug, Clone)]
pub(crate) struct Text {
    pub page: Arc<String>,
    pub range: Range<usize>,
    /// The start of the first pod in the page that is [alike](crate::replicas), or of this object.
    pub first_alike: usize,
}

impl Text {
    fn json(&self) -> &str {
        &self.page[self.range.clone()]
    }
}

/// The file and line at which a manifest starts.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Location {
    pub file: String,
    /// The line, from 1. It is 0 for the output of kustomize.
    pub line: usize,
}

impl Object {
    pub(crate) fn unparsed(head: Head, text: Text) -> Self {
        Self { head, text: Some(text), value: OnceLock::new(), location: None }
    }

    #[must_use]
    pub fn located(self, location: Option<Location>) -> Self {
        Self { location, ..self }
    }

    pub fn name(&self) -> &str {
        &self.head.key.name
    }

    pub fn namespace(&self) -> &str {
        &self.head.key.namespace
    }

    pub fn kind(&self) -> &str {
        &self.head.key.kind
    }

    pub fn group(&self) -> &str {
        &self.head.key.group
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
        self.head.key.clone()
    }

    /// Returns the owner that controls the object.
    pub fn controller(&self) -> Option<ObjectKey> {
        self.head.controller.clone()
    }

    /// Returns the key in a reference to an object of the same namespace.
    pub fn referenced(&self, reference: &Value) -> ObjectKey {
        head::referenced(self.namespace(), reference)
    }

    /// Whether the object is a pod, or a workload of Kubernetes.
    pub(crate) fn has_pod(&self) -> bool {
        pod_template_path(self.group(), self.kind()).is_some()
    }

    /// Returns the pod template of a workload, with `metadata` and `spec`, or a Pod itself.
    pub fn pod_template(&self) -> Option<&Value> {
        let path = pod_template_path(self.group(), self.kind())?;
        Some(path.iter().fold(&**self, |value, field| &value[field]))
    }

    /// Whether two pods are known to be [alike](crate::replicas).
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        let both = self.text.as_ref().zip(other.text.as_ref());
        both.is_some_and(|(a, b)| Arc::ptr_eq(&a.page, &b.page) && a.first_alike == b.first_alike)
    }

    /// Reads the object through its type, without a [`Value`] in between if that succeeds.
    pub(crate) fn read<T: DeserializeOwned>(&self) -> Result<T, Unreadable> {
        let direct = self.text.as_ref().and_then(|it| serde_json::from_str(it.json()).ok());
        direct.map_or_else(|| kogge_api::read(self), Ok)
    }

    /// Returns false only if no key or string contains the name of an object. It parses nothing.
    pub(crate) fn may_mention(&self, name: &str) -> bool {
        self.text.as_ref().is_none_or(|it| it.json().contains(name))
    }

    #[cfg(test)]
    pub(crate) fn is_parsed(&self) -> bool {
        self.value.get().is_some()
    }
}

impl Deref for Object {
    type Target = Value;

    fn deref(&self) -> &Value {
        self.value.get_or_init(|| {
            let text = self.text.as_ref().expect("an object has a value or a text");
            serde_json::from_str(text.json()).expect("Packed has written this JSON")
        })
    }
}

impl From<Value> for Object {
    fn from(value: Value) -> Self {
        Self { head: Head::of(&value), text: None, value: value.into(), location: None }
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
