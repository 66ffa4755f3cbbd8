//! Sends each cluster's agent the ClusterAutoscalers that cover it, and collects the agents'
//! reports.
//!
//! The agent does the scaling, so it continues while the hub is away. Reading order: [`decide`]
//! holds the rules, this file reads and writes around them.

mod decide;

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{
    kind::AUTOSCALER,
    nodes::{ClusterAutoscaler, ClusterNodeCounts},
};
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_model::ObjectKey;
use serde_json::json;

pub(crate) use self::decide::Coverage;
use self::decide::{Observed, decide};
use crate::{
    context::Shared,
    reports::Reports,
    state::{kinds::is_cluster, policies::Policies},
};

const API_VERSION: &str = "autoscaling/v1beta2";

pub(crate) struct AutoscalerController {
    hub: Shared,
    policies: Policies,
    reports: Reports,
}

impl AutoscalerController {
    pub fn new(hub: Shared, policies: Policies, reports: Reports) -> Self {
        Self { hub, policies, reports }
    }

    fn autoscalers(&self) -> Vec<ClusterAutoscaler> {
        self.hub.cache.read_all(AUTOSCALER)
    }

    fn record_history(&self, seen: &Observed, counts: &[ClusterNodeCounts]) {
        let coverage = Coverage::of(&seen.autoscaler.spec).unwrap_or_default();
        let covered: BTreeSet<&str> =
            seen.clusters.iter().filter(|it| coverage.has(it)).map(|it| it.name.as_str()).collect();
        let uid = &seen.autoscaler.metadata.uid;
        self.hub.node_histories.record(uid, counts, |it| covered.contains(it), seen.now);
    }

    /// Sends every cluster the complete set of autoscalers that cover it, so that each run corrects
    /// all.
    fn distribute(&self, autoscalers: &[ClusterAutoscaler]) {
        let read = |autoscaler: &ClusterAutoscaler| {
            let coverage = Coverage::of(&autoscaler.spec).ok()?;
            Some((coverage, autoscaler.metadata.name.clone(), autoscaler.spec.to_message()))
        };
        let all: Vec<_> = autoscalers.iter().filter_map(read).collect();
        for cluster in self.policies.clusters().iter() {
            let covering = all.iter().filter(|it| it.0.has(cluster));
            let specs: BTreeMap<_, _> =
                covering.map(|(_, name, spec)| (name.clone(), spec.clone())).collect();
            self.hub.works.set_autoscalers(&cluster.name, specs);
        }
    }
}

impl Controller for AutoscalerController {
    const NAME: &'static str = "autoscaler";
    const PAUSED_IN_RECOVERY: bool = true;
    const CONCURRENCY: usize = 1;

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        if AUTOSCALER.matches(key) {
            return vec![key.clone()];
        }
        if is_cluster(key) {
            return self.hub.cache.keys(|it| it.0 == AUTOSCALER.group && it.1 == AUTOSCALER.name);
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
        let seen = Observed {
            now: (self.hub.now)(),
            clusters: self.policies.clusters(),
            reports: self.reports.autoscaler(&key.name),
            autoscaler,
        };
        let status = decide(&seen);
        self.record_history(&seen, &status.clusters);
        self.hub.replace_status(API_VERSION, key, &json!(status)).await?;
        Ok(None)
    }
}
