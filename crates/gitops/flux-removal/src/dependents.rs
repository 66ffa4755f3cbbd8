//! Orders removals against `dependsOn`, so that an operator outlives the objects with its finalizer.

use std::time::Duration;

use kogge_api::reason;
use kogge_flux_core::{context::Context, leaving::is_leaving, rules::ownership::named};
use kogge_owners::{lineage::has_instances, owner::Owner};

use super::{others::neighbours, reachable, since_deletion};

/// The time in which one command or one commit deletes its other objects. The time of a deletion has
/// whole seconds.
pub(super) const SAME_COMMAND: Duration = Duration::from_secs(3);

/// Completes "the removal waits".
pub(super) fn awaited(hub: &Context, owner: &Owner) -> Option<String> {
    let neighbours = neighbours(hub, owner);
    let is_early = since_deletion(hub, owner) < SAME_COMMAND;
    // The members of a circle would wait for each other.
    let all = neighbours.iter().chain([owner]);
    let edges = all.map(|it| (it.key.clone(), it.dependencies())).collect();
    let needed = reachable(&owner.key, &edges);
    let is_dependent =
        |other: &&Owner| other.dependencies().contains(&owner.key) && !needed.contains(&other.key);
    // It has only kept a rollout, which in turn waits for the objects of this owner.
    let is_done = |other: &&Owner| {
        other.is_deleting()
            && other.ready_reason() == reason::WAITING_FOR_STAGE
            && other.instance().is_none()
            && !has_instances(&other.stored)
    };
    let mut dependents = neighbours.iter().filter(is_dependent).filter(|it| !is_done(it));
    let found = dependents.find(|other| is_early || is_leaving(hub, other))?;
    Some(format!("for the removal of {}, which depends on this one", named(&found.key)))
}
