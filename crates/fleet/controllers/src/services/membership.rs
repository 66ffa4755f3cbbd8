//! Sends an agent whether its cluster is in a cluster set, and writes the Cluster's condition.

use std::sync::Arc;

use kogge_agent::link::Outcome;
use kogge_api::{Condition, condition::SERVICES_SHARED, find_condition};
use kogge_client::Error;
use kogge_engine::runner::Requeue;
use kogge_model::ObjectKey;
use kogge_placement::Cluster;
use kogge_state::{kinds::stored_cluster, services::cluster_set};
use kogge_sync::{
    gate::{self, Change},
    services::{FAILED, PENDING, ServicesReport},
};

use super::{ServicesController, WAITING_INTERVAL, sets::Reporting, status::AGENT_OUTDATED};

const SHARED: &str = "Shared";
const IMPORT_FAILED: &str = "ImportFailed";

impl ServicesController {
    pub(super) fn report(&self, cluster: &Cluster) -> (Reporting, Arc<ServicesReport>) {
        let name = &cluster.name;
        match cluster.accepted().and_then(|it| self.reports.services(it)) {
            _ if self.reports.cannot_share(name) => (Reporting::Never, Arc::default()),
            None => (Reporting::Awaited, Arc::default()),
            Some(report) if report.fault.is_some() => (Reporting::Failing, report),
            Some(report) => (Reporting::Current, report),
        }
    }

    pub(super) async fn reconcile_cluster(&self, name: &str) -> Result<Requeue, Error> {
        let works = &self.hub.works;
        let cluster = self.policies.cluster(name);
        let Some((cluster, set)) = cluster.as_ref().and_then(|it| Some((it, cluster_set(it)?)))
        else {
            works.end_sharing(name, self.reports.reports_services(name));
            return self
                .hub
                .set_cluster_condition(name, SERVICES_SHARED, None)
                .await
                .map(|()| None);
        };
        let (reporting, report) = self.report(cluster);
        if !works.is_complete(name) {
            // The cluster's imports must be among its works before these are complete.
            for key in report.keys().filter(|it| works.shared_import(name, it).is_none()) {
                self.desire(&key);
                self.reports.notify_service(&key);
            }
        }
        works.begin_sharing(name, reporting == Reporting::Awaited);

        let condition = self.condition(name, set, reporting, &report);
        let again = (!condition.is_true()).then_some(WAITING_INTERVAL);
        let stored = stored_cluster(&self.hub.cache, name).unwrap_or_default();
        // The condition stays as it is during a restart of the hub.
        if reporting != Reporting::Awaited
            || find_condition(&stored.status.conditions, SERVICES_SHARED).is_none()
        {
            self.hub.set_cluster_condition(name, SERVICES_SHARED, Some(condition)).await?;
        }
        Ok(again)
    }

    fn condition(
        &self,
        name: &str,
        set: &str,
        reporting: Reporting,
        report: &ServicesReport,
    ) -> Condition {
        let mut objects = self.hub.works.shared_objects(name).into_iter();
        let (reason, message) = if reporting == Reporting::Awaited {
            (PENDING, "waiting for the agent's report of the exports".to_owned())
        } else if reporting == Reporting::Never {
            (
                AGENT_OUTDATED,
                "the cluster shares no Services until you update its kogge agent".into(),
            )
        } else if let Some(why) = report.fault.as_ref().or(report.refusal.as_ref()) {
            (FAILED, why.clone())
        } else if let Some(why) = objects.find_map(|it| self.failure(name, &it)) {
            (IMPORT_FAILED, why)
        } else if gate::decide(&self.hub.standing(name), Change::Version).is_err() {
            let wait = "changes and removals of imports wait until the cluster can take changes";
            (SHARED, format!("the cluster shares Services with the cluster set {set}; {wait}"))
        } else {
            (SHARED, format!("the cluster shares Services with the cluster set {set}"))
        };
        Condition::new(SERVICES_SHARED, reason == SHARED, reason, message)
    }

    pub(super) fn failure(&self, cluster: &str, key: &ObjectKey) -> Option<String> {
        match self.reports.object_on(key, cluster)?.outcome? {
            Outcome::Applied => None,
            // The agent's own advice is about a policy.
            Outcome::Conflict(_) => Some(format!("{key} exists already, and has another owner")),
            Outcome::Failed(why) => Some(format!("{key}: {why}")),
        }
    }
}
