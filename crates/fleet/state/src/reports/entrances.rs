//! The names in DNS that the objects on each cluster ask for.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kogge_dns::Entrance;
use kogge_model::budget::{Within, is_unknown};
use kogge_placement::trust::Accepted;

use super::{ReportEvent, Reports};

#[derive(Clone, Default)]
pub(super) struct ClusterEntrances {
    by_name: BTreeMap<String, Vec<Entrance>>,
    pub cut: Arc<BTreeSet<String>>,
}

/// One cluster's report about one name.
pub struct NameReport {
    pub entrances: Vec<Entrance>,
    cut: Arc<BTreeSet<String>>,
}

impl NameReport {
    /// Whether a namespace has no object with the name besides those in `entrances`.
    pub fn is_complete_for(&self, namespace: &str) -> bool {
        !is_unknown(&self.cut, namespace)
    }
}

impl Reports {
    pub(super) fn record_entrances(&self, cluster: &str, all: Within<Entrance>) {
        let mut now = ClusterEntrances { cut: all.cut().clone().into(), by_name: BTreeMap::new() };
        for it in all.into_entries() {
            now.by_name.entry(it.name.clone()).or_default().push(it);
        }
        let before = self.lock().entrances.insert(cluster.to_owned(), now.clone());
        let before = before.unwrap_or_default();
        for name in before.by_name.keys().chain(now.by_name.keys()) {
            if before.by_name.get(name) != now.by_name.get(name) {
                self.send(ReportEvent::DnsName(name.clone()));
            }
        }
        if before.cut != now.cut {
            self.notify(cluster);
        }
    }

    /// `None` until the cluster's agent has reported, which older ones never do.
    pub fn entrances(&self, cluster: Accepted<'_>, name: &str) -> Option<NameReport> {
        let cluster = cluster.name();
        // The report may be from before a downgrade of the agent.
        if self.cannot_share(cluster) {
            return None;
        }
        let inner = self.lock();
        let ClusterEntrances { by_name, cut } = inner.entrances.get(cluster)?;
        Some(NameReport {
            entrances: by_name.get(name).cloned().unwrap_or_default(),
            cut: cut.clone(),
        })
    }
}
