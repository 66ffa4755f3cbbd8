//! Keeps the workloads of a group on the same clusters, or on different ones.
//!
//! A group is one value of a label in one namespace. The rules only keep a workload off further
//! clusters. They never remove it from one.

use std::collections::BTreeSet;

use kogge_api::{
    policy::{GroupTerm, Placement, WorkloadAffinity},
    work::AffinityGroups,
};
use serde::Deserialize as _;

use crate::{cluster::Cluster, filter::Omitted, select::Template};

/// Another workload of the same namespace that belongs to a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// For messages: `Deployment web`.
    pub name: String,
    pub groups: AffinityGroups,
    pub clusters: BTreeSet<String>,
    /// No cluster fits its policy, so it only waits on `clusters`.
    pub fits_nowhere: bool,
}

/// `None` if the template belongs to no group.
pub fn groups_of(placement: &Placement, template: &Template<'_>) -> Option<AffinityGroups> {
    let terms = WorkloadAffinity::deserialize(placement.workload_affinity.as_ref()?).ok()?;
    let group = |term: GroupTerm| {
        let (key, value) = template.labels.get_key_value(&term.group_by_label_key)?;
        Some(format!("{key}={value}"))
    };
    let groups = AffinityGroups {
        affinity_group: terms.affinity.and_then(group),
        anti_affinity_group: terms.anti_affinity.and_then(group),
    };
    (!template.namespace.is_empty() && groups != AffinityGroups::default()).then_some(groups)
}

/// Returns why a workload of these groups may not start on `cluster`.
///
/// A peer attracts nothing if it has to move itself: it fits nowhere, or none of its clusters
/// is `usable`. Otherwise the members of a group would wait for each other forever.
pub(crate) fn conflict(
    groups: &AffinityGroups,
    cluster: &Cluster,
    peers: &[&Peer],
    usable: &BTreeSet<&str>,
) -> Option<Omitted> {
    peers.iter().find_map(|peer| {
        if peer.clusters.contains(&cluster.name) {
            let group = groups.apart(&peer.groups)?.to_owned();
            return Some(Omitted::RunsPeer { group, peer: peer.name.clone() });
        }
        let group = groups.together(&peer.groups)?.to_owned();
        let stays = peer.clusters.iter().any(|name| usable.contains(name.as_str()));
        (stays && !peer.fits_nowhere).then(|| Omitted::LacksPeer { group, peer: peer.name.clone() })
    })
}
