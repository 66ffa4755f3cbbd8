//! The content of a plan. Its JSON is the output of `kogge plan -o json`, so the names are stable.

use kogge_model::ObjectKey;
use serde::{Deserialize, Serialize};

use crate::{
    fields::Field,
    loss::Loss,
    parts::{Move, Remark},
};

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Plan {
    /// The planned revision of each GitRepository.
    pub revisions: Vec<Remark>,
    /// The commits that a request to a staged rollout brings to clusters, or takes back.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub commits: Vec<Commits>,
    pub hub: Vec<Change>,
    /// Each cluster with a change is in exactly one entry.
    pub clusters: Vec<Clusters>,
    /// The Jobs and Pods that Helm runs for these changes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub hooks: Vec<Hook>,
    pub moves: Vec<Move>,
    /// The results for clusters that are lost or drained.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub losses: Vec<Loss>,
    pub warnings: Vec<Remark>,
    /// Parts of the change that would fail. The plan shows the effect of the other parts.
    pub errors: Vec<Remark>,
    /// Whether changes are left out, since the caller may not read them.
    pub incomplete: bool,
}

/// The commits of one GitRepository.
#[derive(Debug, Serialize, Deserialize)]
pub struct Commits {
    pub source: ObjectKey,
    /// The newest is the first.
    pub commits: Vec<Commit>,
    /// Whether the clusters lose these commits.
    pub undone: bool,
    /// Whether earlier commits are left out.
    pub incomplete: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Commit {
    pub id: String,
    pub title: String,
    pub author: String,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Hook {
    pub object: ObjectKey,
    pub clusters: Vec<String>,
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
    /// The deleted object may hold data that no apply brings back.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub data: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Action {
    Create,
    Change,
    Delete,
    /// The object keeps running, but kogge no longer manages it.
    Release,
    /// The object keeps running, and passes from its template to an instance, or from another tool to
    /// kogge.
    TakeOver,
}

impl Plan {
    /// Whether a switch changes an object on a cluster, or runs a hook.
    pub fn does_more_than_take_over(&self) -> bool {
        let mut changes = self.clusters.iter().flat_map(|it| &it.changes);
        !self.hooks.is_empty() || changes.any(|it| it.action != Action::TakeOver)
    }

    /// Whether anything would change now, on the hub or on a cluster, or a loss would do harm.
    pub fn has_changes(&self) -> bool {
        let mut on_clusters = self.clusters.iter().flat_map(|it| &it.changes);
        self.incomplete
            || self.losses.iter().any(|it| !it.is_survived())
            || !self.hub.is_empty()
            || !self.hooks.is_empty()
            || on_clusters.any(|it| !it.suspended)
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
        Self { action, object, replicas: None, fields: Vec::new(), suspended: false, data: false }
    }
}
