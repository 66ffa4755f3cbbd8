//! The content of a plan. Its JSON is the output of `kogge plan -o json`, so the names are stable.

use std::collections::BTreeMap;

use kogge_model::ObjectKey;
use serde::{Deserialize, Serialize};

use crate::fields::Field;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Plan {
    /// The planned revision of each GitRepository.
    pub revisions: Vec<Remark>,
    pub hub: Vec<Change>,
    /// Each cluster with a change is in exactly one entry.
    pub clusters: Vec<Clusters>,
    pub moves: Vec<Move>,
    pub warnings: Vec<Remark>,
    /// Parts of the change that would fail. The plan shows the effect of the other parts.
    pub errors: Vec<Remark>,
    /// Whether changes are left out, since the caller may not read them.
    pub incomplete: bool,
}

/// Clusters with equal changes.
#[derive(Debug, Serialize, Deserialize)]
pub struct Clusters {
    pub names: Vec<String>,
    pub changes: Vec<Change>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Change {
    pub action: Action,
    pub object: ObjectKey,
    /// The replicas of a workload that is created or deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replicas: Option<u64>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<Field>,
    /// The change waits until a suspension ends.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suspended: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Action {
    Create,
    Change,
    Delete,
    /// The object keeps running, but kogge no longer manages it.
    Release,
}

/// An object, or some of its replicas, leaves clusters for others.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct Move {
    pub object: ObjectKey,
    pub from: Vec<Share>,
    pub to: Vec<Share>,
}

/// The replicas that a cluster loses or gains. `None` for kinds without replicas.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct Share {
    pub cluster: String,
    pub replicas: Option<u32>,
}

/// A message about an object, a file or a cluster. It may have several lines.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Remark {
    pub about: String,
    pub message: String,
}

impl Plan {
    /// Whether anything would change now, on the hub or on a cluster.
    pub fn has_changes(&self) -> bool {
        let mut on_clusters = self.clusters.iter().flat_map(|it| &it.changes);
        self.incomplete || !self.hub.is_empty() || on_clusters.any(|it| !it.suspended)
    }

    /// Adds the changes of one cluster, to the entry of equal clusters if there is one.
    pub fn add_cluster(&mut self, name: &str, changes: Vec<Change>) {
        if changes.is_empty() {
            return;
        }
        match self.clusters.iter_mut().find(|it| it.changes == changes) {
            Some(equal) => equal.names.push(name.to_owned()),
            None => self.clusters.push(Clusters { names: vec![name.to_owned()], changes }),
        }
    }
}

impl Change {
    pub fn new(action: Action, object: ObjectKey) -> Self {
        Self { action, object, replicas: None, fields: Vec::new(), suspended: false }
    }
}

/// Replicas by cluster.
type Targets = BTreeMap<String, Option<u32>>;

impl Move {
    /// Compares two placements. `None` unless one cluster loses and another one gains.
    pub fn between(object: &ObjectKey, before: &Targets, after: &Targets) -> Option<Self> {
        let (from, to) = (surplus(before, after), surplus(after, before));
        (!from.is_empty() && !to.is_empty()).then(|| Self { object: object.clone(), from, to })
    }
}

fn surplus(targets: &Targets, other: &Targets) -> Vec<Share> {
    let share = |(cluster, replicas): (&String, &Option<u32>)| {
        let replicas = match other.get(cluster) {
            Some(other) => Some((*replicas)?.checked_sub((*other)?).filter(|it| 0 < *it)?),
            None => *replicas,
        };
        Some(Share { cluster: cluster.clone(), replicas })
    };
    targets.iter().filter_map(share).collect()
}

impl Remark {
    pub fn new(about: &(impl ToString + ?Sized), message: impl Into<String>) -> Self {
        Self { about: about.to_string(), message: message.into() }
    }
}
