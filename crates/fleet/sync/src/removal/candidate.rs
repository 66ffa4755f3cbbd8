//! The facts about one object that leaves its owner.

use std::collections::BTreeSet;

use kogge_model::{ObjectKey, object::text};
use serde_json::Value;

use crate::{data, marks::is_protected};

/// The loss that the deletion of an object may cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Content {
    /// An apply brings the object back as it was.
    Nothing,
    Data,
    /// A CRD, with the kind that it defines.
    Definition {
        group: String,
        kind: String,
    },
    /// A Kustomization or a HelmRelease that the hub runs. Its own removal decides about its objects.
    Owner,
}

#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Candidate {
    pub key: ObjectKey,
    pub content: Content,
    pub is_protected: bool,
    /// An earlier pass has left the object. Its doubt may have ended since, but its user was told that it stays.
    pub was_left: bool,
    /// Another owner renders the object, or waits for it.
    pub is_wanted: bool,
    /// Another owner whose labels the object has, although that owner does not list it.
    pub labelled_owner: Option<ObjectKey>,
    /// It matters only for a remediation.
    pub is_older_than_failure: bool,
    /// The object is a StatefulSet whose claims outlive it.
    pub(super) leaves_its_claims: bool,
    /// The texts in its spec, among which are the names of its Secrets and claims.
    mentions: BTreeSet<String>,
}

impl Candidate {
    /// A custom resource must be [`data::marked`].
    pub fn of(object: &Value) -> Self {
        let key = ObjectKey::of(object);
        // On a CRD, the annotation is about the objects of its kind.
        let content = if key.is_definition() {
            let group = text(object, "/spec/group").to_owned();
            Content::Definition { group, kind: text(object, "/spec/names/kind").to_owned() }
        } else if data::is_data(object) {
            Content::Data
        } else {
            Content::Nothing
        };
        let mut mentions = BTreeSet::new();
        if !key.is_definition() {
            add_texts(&object["spec"], &mut mentions);
        }
        let when_deleted = text(object, "/spec/persistentVolumeClaimRetentionPolicy/whenDeleted");
        Self {
            content,
            is_protected: is_protected(object),
            was_left: false,
            is_wanted: false,
            labelled_owner: None,
            is_older_than_failure: false,
            leaves_its_claims: key.kind == "StatefulSet"
                && key.group == "apps"
                && when_deleted != "Delete",
            mentions,
            key,
        }
    }

    /// For a caller that lacks the object. Its kind decides whether it is data.
    pub fn of_key(key: &ObjectKey) -> Self {
        let content = if data::may_be_data(key) { Content::Data } else { Content::Nothing };
        Self { key: key.clone(), content, ..Self::of(&Value::Null) }
    }

    pub fn is_secret(&self) -> bool {
        self.key.group.is_empty() && self.key.kind == "Secret"
    }

    /// Whether the object may run pods. An operator's custom resource does too.
    pub(super) fn is_workload(&self) -> bool {
        !self.key.group.is_empty() || self.key.kind == "Pod"
    }

    pub fn is_container(&self) -> bool {
        self.key.is_namespace() || self.key.is_definition()
    }

    /// Whether the deletion of this object takes another one along.
    pub(super) fn contains(&self, other: &Self) -> bool {
        match &self.content {
            _ if self.key.is_namespace() => other.key.namespace == self.key.name,
            Content::Definition { group, kind } => {
                other.key.group == *group && other.key.kind == *kind
            }
            _ => false,
        }
    }

    /// Whether the spec has the name of an object that it can refer to.
    pub(super) fn names(&self, other: &ObjectKey) -> bool {
        let can_refer = self.key.namespace == other.namespace || self.key.namespace.is_empty();
        can_refer && self.mentions.contains(&other.name)
    }
}

fn add_texts(value: &Value, all: &mut BTreeSet<String>) {
    match value {
        Value::String(text) => drop(all.insert(text.clone())),
        Value::Array(items) => items.iter().for_each(|it| add_texts(it, all)),
        Value::Object(fields) => fields.values().for_each(|it| add_texts(it, all)),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}
