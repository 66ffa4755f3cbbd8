//! The clusters that a policy holds still.

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A policy's `spec.suspension`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct PolicySuspension {
    #[serde(flatten)]
    pub clusters: Suspension,
    /// Not supported, so its schema takes any value.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub scheduling: Value,
}

impl From<Suspension> for PolicySuspension {
    fn from(clusters: Suspension) -> Self {
        Self { clusters, scheduling: Value::Null }
    }
}

/// The clusters that get no changes for now.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Suspension {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dispatching: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dispatching_on_clusters: Option<SuspendedClusters>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SuspendedClusters {
    pub cluster_names: Vec<String>,
}

impl Suspension {
    /// Whether a cluster keeps its present objects.
    pub fn holds(&self, cluster: &str) -> bool {
        let listed = self.dispatching_on_clusters.iter().flat_map(|it| &it.cluster_names);
        self.dispatching == Some(true) || listed.into_iter().any(|it| it == cluster)
    }

    /// Whether any cluster keeps its present objects.
    pub fn holds_any(&self) -> bool {
        let listed =
            self.dispatching_on_clusters.as_ref().is_some_and(|it| !it.cluster_names.is_empty());
        self.dispatching == Some(true) || listed
    }
}
