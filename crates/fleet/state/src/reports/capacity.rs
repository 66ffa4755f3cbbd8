//! The free capacity of each cluster with the claims on it, and the pods that get no node.

use std::{cell::LazyCell, collections::BTreeMap, sync::Arc};

use jiff::Timestamp;
use kogge_agent::link::ClusterState;
use kogge_api::{
    fleet::Cluster,
    nodes::{FreeCapacity, WorkloadPods},
};
use kogge_model::{
    ObjectKey, Resources,
    quota::{Demand, Quota},
    well_known::CAPACITY,
};
use kogge_placement::{
    claims::{Capacity, Claimant},
    declared,
};
use serde_json::json;

use super::Reports;

#[derive(Clone, Default)]
pub(super) struct ClusterCapacity {
    capacity: Capacity,
    /// Without that, a replica would count twice until its claim ends.
    counts_pods: bool,
    waiting: BTreeMap<ObjectKey, WorkloadPods>,
    /// By namespace.
    quotas: BTreeMap<String, Vec<Quota>>,
}

impl ClusterCapacity {
    /// Moves the workloads out of a cluster's state. Returns those whose waiting pods have changed.
    pub fn take_from(&mut self, state: &mut ClusterState) -> Vec<ObjectKey> {
        self.quotas.clear();
        for quota in std::mem::take(&mut state.quotas) {
            self.quotas.entry(quota.namespace.clone()).or_default().push(quota);
        }
        self.counts_pods = state.workloads.is_some();
        let workloads = state.workloads.as_mut().map(std::mem::take).unwrap_or_default();
        self.capacity.record_report(state.free_capacity.clone(), &workloads);
        let waiting = workloads.into_iter().filter(|it| it.waiting > 0);
        let after = waiting.map(|it| (it.key.clone(), it)).collect();
        let before = std::mem::replace(&mut self.waiting, after);
        let has_changed = |key: &&ObjectKey| before.get(key) != self.waiting.get(key);
        before.keys().chain(self.waiting.keys()).filter(has_changed).cloned().collect()
    }
}

impl Reports {
    /// The free capacity that no replica on its way has claimed. `None` before the first report.
    pub fn free_capacity(&self, cluster: &str, now: Timestamp) -> Option<Arc<Vec<FreeCapacity>>> {
        self.lock().capacities.get_mut(cluster)?.capacity.free(now)
    }

    /// Takes over the capacity that a Cluster's annotation declares, once its agent has reported.
    pub fn declare_capacity(&self, cluster: &Cluster) {
        let text = cluster.metadata.annotations.get(CAPACITY);
        let growth = text.and_then(|it| declared::parse(it).ok()).map(|total| {
            let allocatable = cluster.status.resource_summary.as_ref().map(|it| &it.allocatable);
            declared::growth(total, &Resources::from_value(&json!(allocatable)).unwrap_or_default())
        });
        let name = &cluster.metadata.name;
        if self.lock().capacities.get_mut(name).is_some_and(|it| it.capacity.declare(growth)) {
            self.notify(name);
        }
    }

    /// The further pods that the ResourceQuotas of a namespace admit on each cluster that has any, with
    /// the name of the tightest.
    pub fn admitted_by_quotas(
        &self,
        namespace: &str,
        pod: impl FnOnce() -> Demand,
        now: Timestamp,
    ) -> BTreeMap<String, (u32, String)> {
        let pod = LazyCell::new(pod);
        let inner = self.lock();
        let tightest = |(cluster, known): (&String, &ClusterCapacity)| {
            let quotas = known.quotas.get(namespace)?.iter();
            let coming = known.capacity.claimed_in(namespace, now);
            let admitted =
                quotas.filter_map(|it| Some((it.admits(&pod, &coming)?, it.name.clone())));
            Some((cluster.clone(), admitted.min()?))
        };
        inner.capacities.iter().filter_map(tightest).collect()
    }

    /// The pods of a workload on a cluster, if some of them get no node.
    pub fn waiting_pods(&self, workload: &ObjectKey, cluster: &str) -> Option<WorkloadPods> {
        self.lock().capacities.get(cluster)?.waiting.get(workload).cloned()
    }

    /// Records a change of a workload's replicas. Both maps have them by cluster.
    pub fn claim(
        &self,
        claimant: &Claimant,
        [before, after]: [&BTreeMap<String, u32>; 2],
        now: Timestamp,
    ) {
        let mut inner = self.lock();
        inner.claims_made += 1;
        for cluster in after.keys().chain(before.keys().filter(|it| !after.contains_key(*it))) {
            let [had, wanted] = [before, after].map(|it| it.get(cluster).copied().unwrap_or(0));
            if let Some(known) =
                inner.capacities.get_mut(cluster).filter(|it| it.counts_pods && had != wanted)
            {
                known.capacity.claim(claimant, had, wanted, now);
            }
        }
    }

    pub fn claims_made(&self) -> u64 {
        self.lock().claims_made
    }

    pub fn has_claims(&self) -> bool {
        self.lock().capacities.values().any(|it| it.capacity.has_claims())
    }
}
