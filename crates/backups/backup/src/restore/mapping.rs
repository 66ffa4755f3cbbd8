//! Moves objects to other namespaces, and finds the references that still name the old ones.

use std::collections::BTreeMap;

use kogge_model::{
    json::{items, text},
    object::namespace,
    well_known::LAST_APPLIED,
};
use serde_json::Value;

use crate::{
    Problem,
    json::items_mut,
    resources::{
        BINDINGS, CLUSTER_OVERRIDES, CLUSTER_POLICIES, NAMESPACES, OVERRIDES, POLICIES,
        ROLE_BINDINGS, VOLUMES,
    },
};

const UNMAPPED_REFERENCE: &str = "UnmappedReference";

const SELECTORS: &str = "/spec/resourceSelectors";

#[derive(Debug, Clone)]
pub(super) struct Mapping(BTreeMap<String, String>);

impl Mapping {
    pub fn new(mapping: &BTreeMap<String, String>) -> Self {
        let moves = mapping.iter().filter(|(from, to)| from != to);
        Self(moves.map(|(from, to)| (from.clone(), to.clone())).collect())
    }

    pub fn target<'a>(&'a self, namespace: &'a str) -> &'a str {
        self.0.get(namespace).map_or(namespace, String::as_str)
    }

    /// Maps the object, the subjects of a binding, the claim of a volume, and the selectors of a
    /// policy.
    pub fn apply(&self, resource: &str, object: &mut Value) {
        self.map(object, "/metadata/namespace");
        match resource {
            NAMESPACES => {
                self.map(object, "/metadata/name");
                self.map(object, "/metadata/labels/kubernetes.io~1metadata.name");
            }
            VOLUMES => self.map(object, "/spec/claimRef/namespace"),
            BINDINGS | ROLE_BINDINGS => {
                for subject in items_mut(object, "/subjects") {
                    self.map(subject, "/namespace");
                }
            }
            OVERRIDES | POLICIES => {
                for selector in items_mut(object, SELECTORS) {
                    self.map(selector, "/namespace");
                }
            }
            CLUSTER_OVERRIDES | CLUSTER_POLICIES => self.add_selectors(object),
            _ => {}
        }
    }

    /// A policy for all namespaces must still select the objects in the old one.
    fn add_selectors(&self, policy: &mut Value) {
        let Some(Value::Array(all)) = policy.pointer_mut(SELECTORS) else { return };
        for mut selector in all.clone() {
            self.map(&mut selector, "/namespace");
            if !all.contains(&selector) {
                all.push(selector);
            }
        }
    }

    /// Whether a live binding serves an old namespace, and is no copy in a new one.
    pub fn binds_original(&self, binding: &Value) -> bool {
        let is_old = |subject: &Value| self.0.contains_key(text(&subject["namespace"]));
        items(&binding["subjects"]).iter().any(is_old)
            && !self.0.values().any(|new| new == namespace(binding))
    }

    fn map(&self, object: &mut Value, pointer: &str) {
        if let Some(field) = object.pointer_mut(pointer)
            && let Some(target) = self.0.get(text(field))
        {
            *field = target.as_str().into();
        }
    }

    /// Returns a warning for the first field of a mapped object that names an old namespace.
    pub fn leftover(&self, object: &Value) -> Option<Problem> {
        // In a swap the old name is also a new one, so a reference proves nothing.
        let mut sources = self.0.keys().filter(|it| !self.0.values().any(|target| target == *it));
        sources.find_map(|old| {
            let path = find(object, old, &format!(".{old}.svc"), false)?;
            let message =
                format!("{} still refers to the namespace {old}", path.trim_start_matches('.'));
            Some(Problem::new(UNMAPPED_REFERENCE, message))
        })
    }
}

/// Returns the path of a text with a Service's `domain`, or of `name` within a namespace's field.
fn find(value: &Value, name: &str, domain: &str, is_in_namespace: bool) -> Option<String> {
    match value {
        Value::String(it) => {
            ((is_in_namespace && it == name) || it.contains(domain)).then(String::new)
        }
        Value::Array(items) => items
            .iter()
            .find_map(|it| Some(format!("[]{}", find(it, name, domain, is_in_namespace)?))),
        Value::Object(fields) => fields.iter().find_map(|(key, field)| {
            if key == "managedFields" || key == LAST_APPLIED {
                return None;
            }
            let is_in_namespace = is_in_namespace || key.to_lowercase().contains("namespace");
            Some(format!(".{key}{}", find(field, name, domain, is_in_namespace)?))
        }),
        _ => None,
    }
}
