//! The groups of workloads that a policy keeps together or apart.

use serde::{Deserialize, Serialize};

/// The groups of a workload, each as `key=value`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AffinityGroups {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub affinity_group: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub anti_affinity_group: Option<String>,
}

impl AffinityGroups {
    pub fn overlaps(&self, other: &Self) -> bool {
        self.together(other).or(self.apart(other)).is_some()
    }

    /// The group that keeps two workloads on the same clusters.
    pub fn together(&self, other: &Self) -> Option<&str> {
        self.affinity_group.as_deref().filter(|_| self.affinity_group == other.affinity_group)
    }

    /// The group that keeps two workloads on different clusters.
    pub fn apart(&self, other: &Self) -> Option<&str> {
        let is_same = self.anti_affinity_group == other.anti_affinity_group;
        self.anti_affinity_group.as_deref().filter(|_| is_same)
    }
}
