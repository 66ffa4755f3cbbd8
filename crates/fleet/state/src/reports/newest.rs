//! Stores the newest report about each object, cluster and autoscaler.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use jiff::Timestamp;
use kogge_agent::link::{ClusterState, Outcome, Report};
use kogge_api::nodes::Decisions;
use kogge_model::ObjectKey;
use kogge_sync::{
    fault::Fault,
    live::LiveReport,
    status::{compact, is_aggregated},
};
use serde_json::Value;
use tokio::time::Instant;

use super::{
    ObjectReport, ReceivedSample, ReportEvent, capacity::ClusterCapacity,
    entrances::ClusterEntrances, faults::ClusterFaults, notices::FleetNotices,
};

/// The longest status of a custom resource that is kept, in bytes. Some list every step they took.
const LONGEST_CUSTOM_STATUS: usize = 32 << 10;

/// A report whose status is JSON, which needs a tenth of the memory of a `Value`.
#[derive(Clone, Default)]
pub(super) struct StoredReport {
    report: ObjectReport,
    status: Option<Arc<str>>,
}

impl StoredReport {
    pub fn awaits_status(&self) -> bool {
        self.report.outcome == Some(Outcome::Applied)
            && self.report.generation == 0
            && self.status.is_none()
    }

    pub fn unpack(self, fault: Option<Fault>) -> ObjectReport {
        let status = self.status.and_then(|it| serde_json::from_str(&it).ok());
        ObjectReport { status, fault, ..self.report }
    }
}

#[derive(Default)]
pub(super) struct Newest {
    pub objects: HashMap<ObjectKey, BTreeMap<String, StoredReport>>,
    /// No agent reports to a fork.
    pub is_fork: bool,
    /// The states of clusters, without their workloads and the faults of pods.
    pub clusters: BTreeMap<String, ClusterState>,
    pub capacities: BTreeMap<String, ClusterCapacity>,
    pub entrances: BTreeMap<String, ClusterEntrances>,
    pub claims_made: u64,
    pub faults: ClusterFaults,
    pub notices: FleetNotices,
    pub services: BTreeMap<String, Arc<kogge_sync::services::ServicesReport>>,
    /// By cluster and instance.
    pub instances: BTreeMap<String, BTreeMap<ObjectKey, Arc<LiveReport>>>,
    /// The number of deletions that wait for approval, and the number of all objects.
    pub held_deletions: BTreeMap<String, (usize, usize)>,
    pub autoscalers: BTreeMap<String, BTreeMap<String, Value>>,
    /// The decisions by autoscaler and cluster. No controller reads them.
    pub decisions: BTreeMap<String, BTreeMap<String, Arc<Decisions>>>,
    /// Awaited removals by object and cluster. True once the cluster has reported it.
    pub removals: BTreeMap<ObjectKey, BTreeMap<String, bool>>,
    /// The last contact with each agent that dials the hub.
    pub contacts: BTreeMap<String, Timestamp>,
    /// The member that relays each agent's connection, if one does.
    pub relays: BTreeMap<String, String>,
    pub samples: BTreeMap<String, ReceivedSample>,
}

impl Newest {
    /// Stores a report, and returns the event for it. Metrics have none, so they wake no controller.
    pub fn record(&mut self, cluster: &str, report: Report) -> Option<ReportEvent> {
        let cluster = cluster.to_owned();
        Some(match report {
            Report::Applied { key, hash, generation, outcome, scaled } => {
                let report = &mut self.report(&key, &cluster).report;
                report.scaled = scaled;
                report.hash = hash;
                report.applied_generation = generation;
                report.outcome = Some(outcome);
                ReportEvent::Object { cluster, key }
            }
            Report::Status { key, generation, replicas, status } => {
                let is_custom = !is_aggregated(&key.group, &key.kind);
                let status =
                    if is_custom { compact(status, LONGEST_CUSTOM_STATUS) } else { status };
                let StoredReport { report, status: text } = self.report(&key, &cluster);
                // The object was created again. Older agents report no apply for that.
                if generation < report.generation {
                    report.applied_generation = report.applied_generation.min(generation);
                }
                report.generation = generation;
                report.replicas = replicas;
                *text = (!status.is_null()).then(|| status.to_string().into());
                ReportEvent::Object { cluster, key }
            }
            Report::Removed { key } => {
                let awaited = self.removals.get_mut(&key).and_then(|it| it.get_mut(&cluster));
                if let Some(done) = awaited {
                    *done = true;
                }
                if let Some(reports) = self.objects.get_mut(&key) {
                    reports.remove(&cluster);
                    if reports.is_empty() {
                        self.objects.remove(&key);
                    }
                }
                ReportEvent::Removed { cluster, key }
            }
            Report::Instance { owner, report: Some(report) } => {
                self.instances.entry(cluster).or_default().insert(owner.clone(), report);
                ReportEvent::Instance(owner)
            }
            Report::Instance { owner, report: None } => {
                self.instances.get_mut(&cluster)?.remove(&owner)?;
                ReportEvent::Instance(owner)
            }
            Report::Services(_) => ReportEvent::Service(crate::kinds::cluster_key(&cluster)),
            Report::Notices(_) => ReportEvent::Cluster(cluster),
            Report::Entrances(_) => return None,
            Report::Drift(drift) => ReportEvent::Drift { cluster, drift },
            Report::DeletionsHeld { count, of: owned } => {
                if count == 0 {
                    self.held_deletions.remove(&cluster);
                } else {
                    self.held_deletions.insert(cluster.clone(), (count, owned));
                }
                ReportEvent::Cluster(cluster)
            }
            Report::Cluster(state) if self.is_from_replaced_agent(&cluster, &state) => return None,
            Report::Cluster(state) => {
                self.clusters.insert(cluster.clone(), *state);
                ReportEvent::Cluster(cluster)
            }
            Report::Autoscaler { name, status, events, decisions } => {
                self.decisions.entry(name.clone()).or_default().insert(cluster.clone(), decisions);
                let statuses = self.autoscalers.entry(name.clone()).or_default();
                if events.is_empty() && statuses.get(&cluster) == Some(&status) {
                    return None;
                }
                statuses.insert(cluster.clone(), status);
                ReportEvent::Autoscaler { cluster, name, notes: events }
            }
            Report::Metrics(sample) => {
                let sample = ReceivedSample { at: Instant::now(), sample: sample.into() };
                self.samples.insert(cluster, sample);
                return None;
            }
        })
    }

    /// A leader that has lost its API server learns only from the hub that it is replaced. Its
    /// failures must not hide the reports of the new leader.
    pub fn is_from_replaced_agent(&self, cluster: &str, state: &ClusterState) -> bool {
        let newest = self.clusters.get(cluster).and_then(|it| it.term);
        state.term.is_some() && state.term < newest && state.ready != Some(Ok(()))
    }

    fn report(&mut self, key: &ObjectKey, cluster: &str) -> &mut StoredReport {
        self.objects.entry(key.clone()).or_default().entry(cluster.to_owned()).or_default()
    }
}
