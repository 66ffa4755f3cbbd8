//! Sends each cluster's agent the ClusterAutoscalers that cover it, and collects the agents'
//! reports.
//!
//! The agent does the scaling, so it continues while the hub is away. Reading order: [`decide`]
//! holds the rules, `shares` those of budget and headroom, and this file reads and writes around them.

mod decide;
mod shares;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
    time::Duration,
};

use jiff::Timestamp;
use kogge_api::{
    kind::{AUTOSCALER, BINDING},
    nodes::{ClusterAutoscaler, ClusterNodeCounts},
    work::ResourceBinding,
};
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_model::{ObjectKey, locks};
use kogge_state::{
    context::Shared,
    kinds::{is_cluster, is_usage_only},
    policies::Policies,
    reports::{ReportEvent, Reports},
    signals::{Signal, Wakes},
};
use serde_json::json;

pub use self::decide::Coverage;
use self::{
    decide::{Observed, decide},
    shares::Load,
};

const API_VERSION: &str = "autoscaling/v1beta2";

/// The interval at which the headroom is divided again, which reads all bindings.
const HEADROOM_INTERVAL: Duration = Duration::from_secs(15);

pub struct AutoscalerController {
    hub: Shared,
    policies: Policies,
    reports: Reports,
    /// The time of the last division of each autoscaler's headroom, by its uid.
    divided: Mutex<BTreeMap<String, Timestamp>>,
}

impl AutoscalerController {
    pub fn new(hub: Shared, policies: Policies, reports: Reports) -> Self {
        Self { hub, policies, reports, divided: Mutex::default() }
    }

    fn autoscalers(&self) -> Vec<ClusterAutoscaler> {
        self.hub.cache.read_all(AUTOSCALER)
    }

    /// Returns the input of the headroom if its division is due, and all ready clusters have reported.
    fn loads(
        &self,
        autoscaler: &ClusterAutoscaler,
        now: Timestamp,
    ) -> Option<BTreeMap<String, Load>> {
        let mut divided = locks::lock(&self.divided);
        let uid = &autoscaler.metadata.uid;
        divided.retain(|_, time| now < *time + HEADROOM_INTERVAL);
        if autoscaler.spec.fleet_headroom.is_none() || divided.contains_key(uid) {
            return None;
        }
        let coverage = Coverage::of(&autoscaler.spec).ok()?;
        let mut loads = BTreeMap::new();
        for cluster in self.policies.clusters().iter().filter(|it| coverage.has(it)) {
            // A lost cluster keeps its load until its replicas have moved.
            let free = || self.reports.free_capacity(&cluster.name, now);
            let capacity = if shares::takes_workloads(cluster) { free()? } else { Arc::default() };
            loads.insert(cluster.name.clone(), Load { capacity, ..Load::default() });
        }
        for binding in self.hub.cache.read_all::<ResourceBinding>(BINDING) {
            shares::add_load(&mut loads, &binding.spec);
        }
        divided.insert(uid.clone(), now);
        Some(loads)
    }

    fn record_history(&self, seen: &Observed, counts: &[ClusterNodeCounts]) {
        let coverage = Coverage::of(&seen.autoscaler.spec).unwrap_or_default();
        let covered: BTreeSet<&str> =
            seen.clusters.iter().filter(|it| coverage.has(it)).map(|it| it.name.as_str()).collect();
        let uid = &seen.autoscaler.metadata.uid;
        self.hub.node_histories.record(uid, counts, |it| covered.contains(it), seen.now);
    }

    /// Sends every cluster the complete set of autoscalers that cover it, so that each run corrects
    /// all. The shares are the stored ones, so a restarted hub has all that a cluster may follow.
    fn distribute(&self, autoscalers: &[ClusterAutoscaler]) {
        let all = autoscalers.iter().filter_map(|it| Some((Coverage::of(&it.spec).ok()?, it)));
        let all: Vec<_> = all.collect();
        for cluster in self.policies.all_clusters().iter() {
            let covering = all.iter().filter(|(coverage, _)| coverage.has(cluster));
            let message = |(_, autoscaler): &(_, &ClusterAutoscaler)| {
                let shares = &autoscaler.status.shares;
                let share = shares.binary_search_by_key(&&cluster.name, |it| &it.name);
                let share = share.ok().map(|at| &shares[at]);
                (autoscaler.metadata.name.clone(), autoscaler.spec.to_message(share))
            };
            self.hub.works.set_autoscalers(&cluster.name, covering.map(message).collect());
        }
    }
}

impl Wakes for AutoscalerController {
    fn woken_by(&self, signal: Signal<'_>) -> Vec<ObjectKey> {
        match signal {
            Signal::Report(ReportEvent::Autoscaler { name, .. }) => {
                vec![AUTOSCALER.key("", name)]
            }
            _ => Vec::new(),
        }
    }
}

impl Controller for AutoscalerController {
    const NAME: &'static str = "autoscaler";
    const PAUSED_IN_RECOVERY: bool = true;
    const CONCURRENCY: usize = 1;
    /// Each run reads all clusters, so their reports are gathered.
    const DEBOUNCE: Duration = Duration::from_millis(500);

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        if AUTOSCALER.matches(key) {
            return vec![key.clone()];
        }
        if is_cluster(key) && !is_usage_only(change) {
            return self
                .hub
                .cache
                .keys(|(group, kind)| group == AUTOSCALER.group && kind == AUTOSCALER.name);
        }
        Vec::new()
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let autoscalers = self.autoscalers();
        self.distribute(&autoscalers);
        self.hub.node_histories.retain(&autoscalers);
        self.reports.retain_decisions(|name| autoscalers.iter().any(|it| it.metadata.name == name));
        let Some(autoscaler) = autoscalers.into_iter().find(|it| it.metadata.name == key.name)
        else {
            return Ok(None);
        };
        let now = (self.hub.now)();
        let seen = Observed {
            now,
            loads: self.loads(&autoscaler, now),
            clusters: self.policies.all_clusters(),
            reports: self.reports.autoscaler(&key.name),
            autoscaler,
        };
        let status = decide(&seen);
        self.record_history(&seen, &status.clusters);
        if let Some(written) = self.hub.replace_status(API_VERSION, key, &json!(status)).await? {
            // The next division must start from these shares.
            self.hub.revisions.reached(&written).await;
        }
        Ok(seen.autoscaler.spec.fleet_headroom.map(|_| HEADROOM_INTERVAL))
    }
}
