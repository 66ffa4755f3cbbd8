//! The replicas that autoscalers on the clusters give a divided workload.
//!
//! The status controller writes their sum into the template. Placement then takes them as the shares.

use std::collections::BTreeMap;

use kogge_agent::link::Outcome;
use kogge_api::work::{ResourceBinding, TargetCluster};
use kogge_model::{object::count, well_known::FOLLOWS_AUTOSCALERS};
use kogge_state::{context::Context, quotas::HELD, reports::Reports};
use kogge_sync::health::own_replicas;

/// The field manager of the replicas that the hub sets for an autoscaler.
pub(crate) const MANAGER: &str = "kogge-autoscaler";

/// Returns the replicas by cluster. `None` unless each cluster sets them, and nothing is under way:
/// a move or a rollout runs some replicas twice.
pub fn running(
    hub: &Context,
    reports: &Reports,
    binding: &ResourceBinding,
) -> Option<BTreeMap<String, u32>> {
    let ResourceBinding { metadata, spec, .. } = binding;
    let is_settled = metadata.labels.contains_key(FOLLOWS_AUTOSCALERS)
        && spec.resource.api_version == "apps/v1"
        && spec.replicas.is_some_and(|it| it > 0)
        && !spec.clusters.is_empty()
        && spec.graceful_eviction_tasks.iter().all(|it| !it.keeps_place())
        && spec.surplus.is_empty()
        && spec.suspension.is_none()
        && !metadata.annotations.contains_key(HELD);
    let key = is_settled.then(|| spec.resource.key())?;
    let on = |TargetCluster { name, .. }: &TargetCluster| {
        let report = reports.object_on(&key, name)?;
        let status = report.status.as_ref()?;
        let is_current = report.outcome == Some(Outcome::Applied)
            && report.applied_generation.max(report.generation)
                <= count(status, "/observedGeneration")
            && count(status, "/replicas") == count(status, "/updatedReplicas");
        let is_scaled = report.scaled || hub.works.is_autoscaled(name, &key);
        let replicas = report.replicas.unwrap_or_else(|| own_replicas(&key.kind, status));
        // A share of 0 would remove the copy, and with it the autoscaler's way back.
        (is_scaled && is_current && replicas > 0).then(|| (name.clone(), replicas))
    };
    spec.clusters.iter().map(on).collect()
}
