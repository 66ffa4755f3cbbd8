//! Records the clusters that a failover has left, since no workload returns by itself. Pure.

use std::collections::BTreeSet;

use kogge_api::work::{BindingSpec, ResourceBinding, TAINT_UNTOLERATED};
use kogge_model::well_known::FAILED_OVER_FROM;
use serde_json::Value;

use super::{binding::annotation, rebalance};
use crate::copies::keeps_data;

/// The annotation for a binding that gets `spec`. A rebalance and a new placement end the record,
/// unless the cluster was still excluded. A Job would start again, and a workload with data would return
/// to its old data, so neither gets one.
pub(super) fn annotation_for(
    template: &Value,
    binding: Option<&ResourceBinding>,
    spec: &BindingSpec,
) -> Option<(&'static str, String)> {
    let may_return =
        (spec.replicas.is_some() || spec.resource.kind == "CronJob") && spec.resource.kind != "Job";
    let stored = binding.filter(|it| may_return && it.spec.placement == spec.placement)?;
    let has_task = |name: &str| {
        let mut tasks = spec.graceful_eviction_tasks.iter();
        tasks.any(|it| it.from_cluster == name && it.reason == TAINT_UNTOLERATED)
    };
    let is_rebalanced = rebalance::is_due(binding);
    let recorded = annotation(stored, FAILED_OVER_FROM).into_iter().flat_map(|it| it.split(','));
    let recorded = recorded.filter(|it| !is_rebalanced || has_task(it));
    let leaving = stored.spec.clusters.iter().map(|it| it.name.as_str()).filter(|it| has_task(it));
    let all: BTreeSet<&str> = recorded.chain(leaving).filter(|it| !spec.is_placed_on(it)).collect();
    (!all.is_empty() && !keeps_data(template))
        .then(|| (FAILED_OVER_FROM, Vec::from_iter(all).join(",")))
}
