//! The size of an autoscaled workload while a drain moves it. Pure.
//!
//! A new copy must carry the load of the old one. Running copies keep their own replicas, since the
//! number in a work only starts an autoscaled copy.

use std::collections::BTreeSet;

use kogge_api::work::{BindingSpec, DRAIN};
use serde_json::Value;

use crate::state::templates;

/// Each field is `None` if nothing changes.
#[derive(Default)]
pub(super) struct Grown {
    /// The least replicas of a whole copy, also after overrides.
    pub replicas: Option<u64>,
    pub template: Option<Value>,
    /// With larger shares, if the replicas are divided.
    pub binding: Option<BindingSpec>,
}

impl Grown {
    /// `running` returns the ready replicas on a cluster.
    pub fn of(
        template: &Value,
        binding: &BindingSpec,
        autoscaled: &BTreeSet<String>,
        running: &dyn Fn(&str) -> Option<u64>,
    ) -> Self {
        let Some(task) = binding.graceful_eviction_tasks.iter().find(|it| it.reason == DRAIN)
        else {
            return Self::default();
        };
        let is_fixed = |name: &String| {
            task.clusters_before_failover.contains(name)
                && !autoscaled.contains(name)
                && *name != task.from_cluster
        };
        if autoscaled.is_empty() || binding.clusters.iter().any(|it| is_fixed(&it.name)) {
            return Self::default();
        }
        let shares = binding
            .clusters
            .iter()
            .map(|it| (&it.name, it.replicas))
            .chain([(&task.from_cluster, task.replicas)]);
        if templates::is_divided(binding) {
            let ratios = shares.filter_map(|(name, share)| {
                Some((running(name)?, u64::from(share.filter(|it| 0 < *it)?)))
            });
            let largest = ratios
                .max_by(|a, b| a.0.saturating_mul(b.1).cmp(&b.0.saturating_mul(a.1)))
                .filter(|it| it.1 < it.0);
            return Self { binding: largest.map(|it| scaled(binding, it)), ..Self::default() };
        }
        let replicas = shares.filter_map(|it| running(it.0)).max();
        let larger = replicas.filter(|it| template["spec"]["replicas"].as_u64().unwrap_or(1) < *it);
        let template = larger.map(|replicas| {
            let mut grown = template.clone();
            grown["spec"]["replicas"] = replicas.into();
            grown
        });
        Self { replicas, template, binding: None }
    }
}

fn scaled(binding: &BindingSpec, (running, share): (u64, u64)) -> BindingSpec {
    let mut grown = binding.clone();
    let old = grown.graceful_eviction_tasks.iter_mut().map(|it| &mut it.replicas);
    for replicas in grown.clusters.iter_mut().map(|it| &mut it.replicas).chain(old).flatten() {
        *replicas = u32::try_from(u64::from(*replicas).saturating_mul(running).div_ceil(share))
            .unwrap_or(*replicas);
    }
    grown
}
