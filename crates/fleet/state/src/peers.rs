//! An index of the bindings that belong to a group of `workloadAffinity`.

use std::{
    collections::BTreeMap,
    sync::{Arc, RwLock},
};

use kogge_api::{condition, find_condition, work::ResourceBinding};
use kogge_engine::cache::Object;
use kogge_model::{ObjectKey, locks};
use kogge_placement::{Reason, workload_affinity::Peer};
use serde::Deserialize as _;
use serde_json::Value;

/// The grouped workloads of one namespace, by the names of their bindings, with their templates.
pub type Peers = Arc<BTreeMap<String, (ObjectKey, Peer)>>;

#[derive(Clone, Default)]
pub struct PeerIndex(Arc<RwLock<BTreeMap<String, Peers>>>);

impl PeerIndex {
    pub fn of(&self, namespace: &str) -> Peers {
        locks::read(&self.0).get(namespace).cloned().unwrap_or_default()
    }

    /// Reads a changed binding. Returns the templates that may be placed differently now.
    pub fn refresh(&self, key: &ObjectKey, binding: Option<&Object>) -> Vec<ObjectKey> {
        let changed = self.record(key, binding);
        if changed.is_empty() {
            return Vec::new();
        }
        let is_affected = |peer: &Peer| changed.iter().any(|it| it.groups.overlaps(&peer.groups));
        let peers = self.of(&key.namespace);
        peers
            .values()
            .filter(|(_, peer)| is_affected(peer))
            .map(|(binding, _)| binding.clone())
            .collect()
    }

    /// Returns the old and the new entry of a binding, if they differ.
    pub fn record(&self, key: &ObjectKey, binding: Option<&Object>) -> Vec<Peer> {
        // Most bindings have no group, and a search costs less than parsing them.
        let has_groups = |it: &&Object| it.mentions("workloadAffinityGroups");
        let now = binding.filter(has_groups).and_then(|it| peer(&it.value()));
        let mut all = locks::write(&self.0);
        if all.get(&key.namespace).and_then(|it| it.get(&key.name)) == now.as_ref() {
            return Vec::new();
        }
        let peers = Arc::make_mut(all.entry(key.namespace.clone()).or_default());
        let before = peers.remove(&key.name);
        peers.extend(now.clone().map(|it| (key.name.clone(), it)));
        if peers.is_empty() {
            all.remove(&key.namespace);
        }
        before.into_iter().chain(now).map(|(_, peer)| peer).collect()
    }
}

/// `None` if the binding belongs to no group.
pub fn peer(binding: &Value) -> Option<(ObjectKey, Peer)> {
    let ResourceBinding { metadata, spec, status, .. } =
        ResourceBinding::deserialize(binding).ok()?;
    let is_current = status.scheduler_observed_generation == metadata.generation;
    let scheduled = find_condition(&status.conditions, condition::SCHEDULED).filter(|_| is_current);
    let peer = Peer {
        name: format!("{} {}", spec.resource.kind, spec.resource.name),
        groups: spec.workload_affinity_groups?,
        clusters: spec.clusters.into_iter().map(|it| it.name).collect(),
        fits_nowhere: scheduled.is_some_and(|it| it.reason == Reason::NoClusterFit.as_str()),
    };
    Some((spec.resource.key(), peer))
}
