//! Keeps the workloads of a group on the same clusters, or on different ones.
//!
//! A group is one value of a label in one namespace. The rules only keep a workload off further
//! clusters. They never remove it from one.

use std::collections::BTreeSet;

use kogge_api::policy::{GroupTerm, Placement, WorkloadAffinity};
use serde::{Deserialize, Serialize};

use crate::{cluster::Cluster, filter::Omitted, select::Template};

/// The groups of a workload, each as `key=value`. A binding's `spec.workloadAffinityGroups`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Groups {
    pub affinity_group: Option<String>,
    pub anti_affinity_group: Option<String>,
}

/// Another workload of the same namespace that belongs to a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// For messages: `Deployment web`.
    pub name: String,
    pub groups: Groups,
    pub clusters: BTreeSet<String>,
    /// No cluster fits its policy, so it only waits on `clusters`.
    pub fits_nowhere: bool,
}

impl Groups {
    /// `None` if the template belongs to no group.
    pub fn of(placement: &Placement, template: &Template<'_>) -> Option<Self> {
        let terms = WorkloadAffinity::deserialize(placement.workload_affinity.as_ref()?).ok()?;
        let group = |term: GroupTerm| {
            let (key, value) = template.labels.get_key_value(&term.group_by_label_key)?;
            Some(format!("{key}={value}"))
        };
        let groups = Self {
            affinity_group: terms.affinity.and_then(group),
            anti_affinity_group: terms.anti_affinity.and_then(group),
        };
        (!template.namespace.is_empty() && groups != Self::default()).then_some(groups)
    }

    pub fn overlaps(&self, other: &Self) -> bool {
        self.together(other).or(self.apart(other)).is_some()
    }

    fn together(&self, other: &Self) -> Option<&str> {
        self.affinity_group.as_deref().filter(|_| self.affinity_group == other.affinity_group)
    }

    fn apart(&self, other: &Self) -> Option<&str> {
        let is_same = self.anti_affinity_group == other.anti_affinity_group;
        self.anti_affinity_group.as_deref().filter(|_| is_same)
    }

    /// Returns why a workload of these groups may not start on `cluster`.
    ///
    /// A peer attracts nothing if it has to move itself: it fits nowhere, or none of its clusters
    /// is `usable`. Otherwise the members of a group would wait for each other forever.
    pub(crate) fn conflict(
        &self,
        cluster: &Cluster,
        peers: &[&Peer],
        usable: &BTreeSet<&str>,
    ) -> Option<Omitted> {
        peers.iter().find_map(|peer| {
            if peer.clusters.contains(&cluster.name) {
                let group = self.apart(&peer.groups)?.to_owned();
                return Some(Omitted::RunsPeer { group, peer: peer.name.clone() });
            }
            let group = self.together(&peer.groups)?.to_owned();
            let stays = peer.clusters.iter().any(|name| usable.contains(name.as_str()));
            (stays && !peer.fits_nowhere)
                .then(|| Omitted::LacksPeer { group, peer: peer.name.clone() })
        })
    }
}
