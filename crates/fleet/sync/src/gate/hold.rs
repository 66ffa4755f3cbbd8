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
    /// `key` is that of a template or a parent. A Namespace would take its held objects along.
    pub fn covers(&self, key: &ObjectKey) -> bool {
        self.parents.contains(key)
            || self.namespaces.contains(&key.namespace)
            || key.is_namespace() && self.namespaces.contains(&key.name)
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

    pub fn hold_of(&self, key: &ObjectKey) -> Option<&Message> {
        self.ahead.iter().find(|it| it.held.covers(key)).map(|it| &it.message)
    }
}
