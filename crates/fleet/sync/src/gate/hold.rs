//! The part of a cluster that is ahead of a restored hub, and so gets no changes.

use std::collections::BTreeSet;

use kogge_api::Message;
use kogge_model::ObjectKey;
use serde::{Deserialize, Serialize};

use super::Standing;

/// Later releases must be able to read this form, since a Cluster's annotation has it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Held {
    /// The agent applies and deletes nothing there. The empty name stands for the objects without a
    /// namespace.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub namespaces: BTreeSet<String>,
    /// The Kustomizations and HelmReleases whose instances do not run, with all that these have written.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub parents: BTreeSet<ObjectKey>,
}

impl Held {
    /// `key` is that of a template or a parent. A Namespace counts as one of its own objects: its deletion
    /// would take them along, and other teams need theirs.
    pub fn covers(&self, key: &ObjectKey) -> bool {
        self.parents.contains(key) || self.namespaces.contains(Self::namespace_of(key))
    }

    pub fn namespace_of(key: &ObjectKey) -> &str {
        if key.is_namespace() { &key.name } else { &key.namespace }
    }

    pub fn overlaps(&self, other: &Self) -> bool {
        !self.namespaces.is_disjoint(&other.namespaces)
            || self.parents.iter().any(|it| other.covers(it))
            || other.parents.iter().any(|it| self.covers(it))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    pub held: Held,
    /// Names the rollout that ends the hold.
    pub message: Message,
}

impl Standing {
    /// The standing for a change of these templates, or of the instances of these parents.
    #[must_use]
    pub fn about<'a>(mut self, keys: impl IntoIterator<Item = &'a ObjectKey>) -> Self {
        if self.unaccepted.is_none() && !self.ahead.is_empty() {
            self.unaccepted = keys.into_iter().find_map(|it| self.hold_of(it)).cloned();
        }
        self
    }

    /// The standing for a change that may touch the objects of any owner.
    #[must_use]
    pub fn about_all(mut self) -> Self {
        self.unaccepted = self.unaccepted.or_else(|| Some(self.ahead.first()?.message.clone()));
        self
    }

    /// The standing for an agent that would apply the works of a held namespace.
    #[must_use]
    pub fn for_older_agent(mut self) -> Self {
        let hold = self.ahead.iter().find(|it| !it.held.namespaces.is_empty());
        self.unaccepted = self.unaccepted.or(hold.map(|it| it.message.clone()));
        self
    }

    pub fn hold_of(&self, key: &ObjectKey) -> Option<&Message> {
        self.ahead.iter().find(|it| it.held.covers(key)).map(|it| &it.message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn namespace_is_held_only_by_its_own_name() {
        let held = Held { namespaces: ["", "shop"].map(str::to_owned).into(), ..Held::default() };
        let covers = |kind, name| held.covers(&ObjectKey::new("", kind, "", name));
        assert!(covers("Namespace", "shop") && covers("PersistentVolume", "bank"));
        assert!(!covers("Namespace", "bank"));
    }
}
