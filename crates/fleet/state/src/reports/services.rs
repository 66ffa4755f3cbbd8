//! The exports and imports of the clusters in cluster sets.

use std::sync::Arc;

use kogge_model::ObjectKey;
use kogge_placement::trust::Accepted;
use kogge_sync::services::ServicesReport;

use super::{ReportEvent, Reports};

impl Reports {
    pub fn services(&self, cluster: Accepted<'_>) -> Option<Arc<ServicesReport>> {
        self.lock().services.get(cluster.name()).cloned()
    }

    /// Whether the cluster's agent takes itself for a member of a cluster set.
    pub fn reports_services(&self, cluster: &str) -> bool {
        self.lock().services.contains_key(cluster)
    }

    /// Whether the cluster's agent is too old for a cluster set.
    pub fn cannot_share(&self, cluster: &str) -> bool {
        let inner = self.lock();
        inner
            .clusters
            .get(cluster)
            .is_some_and(|it| it.ready == Some(Ok(())) && !it.shares_services)
    }

    /// Sends an event for each difference from the last report.
    pub(super) fn record_services(&self, cluster: &str, now: Option<Arc<ServicesReport>>) {
        let before = match now.clone() {
            Some(report) => self.lock().services.insert(cluster.to_owned(), report),
            None => self.lock().services.remove(cluster),
        };
        if before.as_ref().map(|it| &it.fault) != now.as_ref().map(|it| &it.fault) {
            self.send(ReportEvent::Importers);
        }
        let [before, now] = [before, now].map(Option::unwrap_or_default);
        if before.cut != now.cut {
            self.send(ReportEvent::Importers);
            self.notify(cluster);
        }
        for [one, other] in [[&before, &now], [&now, &before]] {
            for key in one.keys().filter(|it| one.get(it) != other.get(it)) {
                self.notify_service(&key);
            }
            for name in one.namespaces.keys().filter(|it| !other.namespaces.contains_key(*it)) {
                self.notify_service(&ObjectKey::new("", "Namespace", "", name));
            }
        }
    }
}
