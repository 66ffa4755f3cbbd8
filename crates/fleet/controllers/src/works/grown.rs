//! The size of an autoscaled workload while it moves. Pure.
//!
//! A new copy must carry the load of the old one. Running copies keep their own replicas, since the
//! number in a work only starts an autoscaled copy.

use std::collections::BTreeSet;

use kogge_api::work::{BindingSpec, DRAIN, DRAIN_ENDED};
use kogge_state::templates;
use serde_json::Value;

/// Each field is `None` if nothing changes.
#[derive(Default)]
pub(super) struct Grown {
    /// The least replicas of a whole copy, also after overrides.
    pub replicas: Option<u64>,
    pub template: Option<Value>,
    /// With larger shares, if the replicas are divided.
    pub binding: Option<BindingSpec>,
}

/// The copy that a move takes replicas from.
struct Origin<'a> {
    cluster: &'a String,
    replicas: Option<u32>,
    /// The clusters before the move, if they are known.
    before: &'a [String],
}

impl<'a> Origin<'a> {
    fn of(binding: &'a BindingSpec) -> Option<Self> {
        let tasks = binding.graceful_eviction_tasks.iter().filter(|it| it.reason != DRAIN_ENDED);
        let Some(task) = tasks.min_by_key(|it| it.reason != DRAIN) else {
            let kept = binding.surplus.first()?;
            return Some(Self { cluster: &kept.name, replicas: kept.replicas, before: &[] });
        };
        let before = &task.clusters_before_failover;
        Some(Self { cluster: &task.from_cluster, replicas: task.replicas, before })
    }
}

impl Grown {
    /// `running` returns the ready replicas on a cluster.
    pub fn of(
        template: &Value,
        binding: &BindingSpec,
        autoscaled: &BTreeSet<String>,
        running: &dyn Fn(&str) -> Option<u64>,
    ) -> Self {
        let Some(origin) = Origin::of(binding) else { return Self::default() };
        let is_fixed = |name: &String| {
            origin.before.contains(name) && !autoscaled.contains(name) && name != origin.cluster
        };
        if autoscaled.is_empty() || binding.clusters.iter().any(|it| is_fixed(&it.name)) {
            return Self::default();
        }
        let shares = binding
            .clusters
            .iter()
            .map(|it| (&it.name, it.replicas))
            .chain([(origin.cluster, origin.replicas)]);
        if templates::is_divided(binding) {
            let ratios = shares.filter_map(|(name, share)| {
                Some((running(name)?, u64::from(share.filter(|it| *it > 0)?)))
            });
            let largest = ratios
                .max_by(|(running, share), (other_running, other_share)| {
                    running.saturating_mul(*other_share).cmp(&other_running.saturating_mul(*share))
                })
                .filter(|(running, share)| share < running);
            return Self {
                binding: largest.map(|(running, share)| scaled(binding, running, share)),
                ..Self::default()
            };
        }
        let replicas = shares.filter_map(|(cluster, _)| running(cluster)).max();
        let larger = replicas.filter(|it| template["spec"]["replicas"].as_u64().unwrap_or(1) < *it);
        let template = larger.map(|replicas| {
            let mut grown = template.clone();
            grown["spec"]["replicas"] = replicas.into();
            grown
        });
        Self { replicas, template, binding: None }
    }
}

fn scaled(binding: &BindingSpec, running: u64, share: u64) -> BindingSpec {
    let mut grown = binding.clone();
    let old = grown.graceful_eviction_tasks.iter_mut().map(|it| &mut it.replicas);
    for replicas in grown.clusters.iter_mut().map(|it| &mut it.replicas).chain(old).flatten() {
        *replicas = u32::try_from(u64::from(*replicas).saturating_mul(running).div_ceil(share))
            .unwrap_or(*replicas);
    }
    grown
}
