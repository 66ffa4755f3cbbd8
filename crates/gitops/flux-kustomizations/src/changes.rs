//! The changes that a revision makes to objects, until the history records them.

use std::{collections::BTreeMap, sync::Mutex};

use kogge_engine::cache::without_status;
use kogge_model::{ObjectKey, locks, text::first_lines};
use kogge_sync::{diff::changed_fields, inventory::Id};
use serde_json::Value;

const MAX_FIELDS: usize = 5;
const MAX_LINES: usize = 30;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Change {
    Created,
    /// The paths of the first changed fields.
    Configured(Vec<String>),
    Deleted,
}

/// Changes by the id of the inventory.
pub(super) type Changes = BTreeMap<String, Change>;

impl Change {
    /// Compares an object before and after an apply. `None` if the apply had no effect.
    pub fn between(before: Option<Value>, after: &Value) -> Option<Self> {
        let Some(before) = before else { return Some(Self::Created) };
        // The hub stores one version of a kind, and the fields of another one are not comparable.
        if before["apiVersion"] != after["apiVersion"] {
            let version = "/metadata/resourceVersion";
            let is_written = before.pointer(version) != after.pointer(version);
            return is_written.then(|| Self::Configured(Vec::new()));
        }
        let mut fields = changed_fields(&without_status(before), &without_status(after.clone()));
        fields.truncate(MAX_FIELDS);
        (!fields.is_empty()).then_some(Self::Configured(fields))
    }
}

/// The message of Flux's event about an apply: `Deployment/shop/web configured`. Deletions have an
/// event of their own.
pub(super) fn summary(changes: &Changes) -> Option<String> {
    let line = |(id, change): (&String, &Change)| {
        let verb = match change {
            Change::Created => "created",
            Change::Configured(_) => "configured",
            Change::Deleted => return None,
        };
        let Id { kind, namespace, name, .. } = Id::parse(id)?;
        let scope = if namespace.is_empty() { kind } else { format!("{kind}/{namespace}") };
        Some(format!("{scope}/{name} {verb}"))
    };
    let lines = first_lines(changes.iter().filter_map(line), MAX_LINES);
    (!lines.is_empty()).then(|| lines.join("\n"))
}

/// Changes by Kustomization. They outlast an attempt that ends with an error, since the next
/// attempt finds the objects already changed.
#[derive(Default)]
pub(super) struct PendingChanges(Mutex<BTreeMap<ObjectKey, Changes>>);

impl PendingChanges {
    pub fn add(&self, me: &ObjectKey, object: &Value, change: Change) {
        let id = Id::of(object).to_string();
        locks::lock(&self.0).entry(me.clone()).or_default().insert(id, change);
    }

    pub fn get(&self, me: &ObjectKey) -> Changes {
        locks::lock(&self.0).get(me).cloned().unwrap_or_default()
    }

    pub fn clear(&self, me: &ObjectKey) {
        locks::lock(&self.0).remove(me);
    }
}
