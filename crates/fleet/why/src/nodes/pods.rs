//! The answers of autoscalers to the waiting pods of a workload.

use std::collections::BTreeMap;

use kogge_api::nodes::PodDecision;
use kogge_model::{ObjectKey, text::count};
use serde::Serialize;

use super::ClusterDecisions;

/// Pods of a workload that wait on one cluster, and have the same answer.
#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct WaitingPods {
    pub cluster: String,
    pub count: u32,
    pub reason: String,
    pub message: String,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub only_reports: bool,
}

impl WaitingPods {
    /// Returns `eu: 12 pods: no node is added: the cluster has reached maxPods 50`.
    pub fn text(&self) -> String {
        let mode = if self.only_reports { " (the autoscaler only reports)" } else { "" };
        format!("{}: {}: {}{mode}", self.cluster, count(self.count, "pod"), self.message)
    }
}

/// Whether the controller of a pod, given by its kind and name, is a workload or a part of it.
/// Controllers name a ReplicaSet or a Job after its owner, with one suffix.
pub fn is_part_of(kind: &str, name: &str, workload: &ObjectKey) -> bool {
    let name = match (workload.kind.as_str(), kind) {
        ("Deployment", "ReplicaSet") | ("CronJob", "Job") => {
            name.rsplit_once('-').map(|(owner, _)| owner)
        }
        (wanted, kind) => (wanted == kind).then_some(name),
    };
    name == Some(workload.name.as_str())
}

/// Returns the answers by cluster. An autoscaler that only reports counts where no other one has
/// an answer.
pub fn waiting_pods(workload: &ObjectKey, all: &[ClusterDecisions]) -> Vec<WaitingPods> {
    let is_own = |it: &&PodDecision| {
        it.namespace == workload.namespace && is_part_of(&it.kind, &it.name, workload)
    };
    let mut by_cluster = BTreeMap::<&str, Vec<WaitingPods>>::new();
    let (reporting, scaling): (Vec<_>, Vec<_>) = all.iter().partition(|it| it.only_reports);
    for source in scaling.into_iter().chain(reporting) {
        let listed = by_cluster.entry(&source.cluster).or_default();
        if source.only_reports && !listed.is_empty() {
            continue;
        }
        for pods in source.decisions.pods.iter().filter(is_own) {
            match listed.iter_mut().find(|it| it.message == pods.message) {
                Some(same) => same.count = same.count.saturating_add(pods.count),
                None => listed.push(WaitingPods {
                    cluster: source.cluster.clone(),
                    count: pods.count,
                    reason: pods.reason.clone(),
                    message: pods.message.clone(),
                    only_reports: source.only_reports,
                }),
            }
        }
    }
    by_cluster.into_values().flatten().collect()
}
