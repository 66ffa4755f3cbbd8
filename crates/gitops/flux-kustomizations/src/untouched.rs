//! Decides whether an attempt of an instance can do without reading its objects on the cluster.
//!
//! See [`kogge_flux_core::destination::untouched`]. All other steps of the attempt stay.

use std::time::Duration;

use kogge_api::{approval::APPROVE_SYNC, flux::Kustomization};
use kogge_argo::sync::Policy;
use kogge_flux_core::destination::{Destination, untouched::Inputs};
use kogge_flux_sources::on_cluster::is_unasked;
use kogge_model::{duration, object};
use kogge_owners::owner::Owner;

use super::{
    KustomizationController,
    decide::{Attempt, Outcome},
    inventory::{self, entries},
};

/// `policy` is that of an Application. Without `selfHeal`, its agent has no objects to repair.
pub(super) async fn is_untouched(
    to: &Destination,
    owner: &Owner,
    inputs: &Inputs,
    policy: Option<&Policy>,
    is_repeated: bool,
) -> bool {
    let stored = &owner.stored;
    let is_at_rest =
        is_unasked(stored) && object::is_ready(stored) && owner.annotation(APPROVE_SYNC).is_none();
    let awaits_health = stored["spec"]["wait"] == true;
    if !is_at_rest || !to.is_untouched(inputs) || awaits_health && !to.is_reported_healthy(owner) {
        return false;
    }
    // Commits may follow each other so closely that no interval ends.
    let interval = duration::parse_go(object::text(stored, "/spec/interval")).unwrap_or_default();
    let lasts = if is_repeated { Duration::ZERO } else { interval };
    policy.is_some_and(|it| !it.self_heals) || to.is_still_published(lasts).await
}

impl KustomizationController {
    /// Call it after an attempt that has read the objects.
    pub(super) fn record_check(
        &self,
        to: &Destination,
        kustomization: &Kustomization,
        attempt: &Attempt,
        inputs: Inputs,
    ) {
        // The end of another owner changes no object, and still gives one back.
        let is_done = matches!(attempt.outcome, Outcome::Applied { .. })
            && !self.memory.has_rivals(to.owner());
        if is_done {
            let owned = attempt.inventory.as_deref().unwrap_or_else(|| entries(kustomization));
            to.record_check(inputs, owned.iter().filter_map(inventory::key));
        }
    }
}
