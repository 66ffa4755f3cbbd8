//! Orders removals against `dependsOn`, so that an operator outlives the objects with its finalizer.

use std::time::Duration;

use kogge_model::ObjectKey;
use serde_json::Value;

use super::{dependencies, reachable, since_deletion};
use crate::{context::Context, instances::leaving::is_leaving, rules::ownership::named};

/// The time in which one command or one commit deletes its other objects. The time of a deletion has
/// whole seconds.
pub(super) const SAME_COMMAND: Duration = Duration::from_secs(3);

/// The reason for a wait. `neighbours` are the other owners of the place.
pub(super) fn awaited(hub: &Context, owner: &Value, neighbours: &[Value]) -> Option<String> {
    let me = ObjectKey::of(owner);
    let is_early = since_deletion(hub, owner) < SAME_COMMAND;
    // The members of a circle would wait for each other.
    let all = neighbours.iter().chain([owner]);
    let edges = all.map(|it| (ObjectKey::of(it), dependencies(it))).collect();
    let needed = reachable(&me, &edges);
    let mut dependents = neighbours
        .iter()
        .filter(|it| dependencies(it).contains(&me) && !needed.contains(&ObjectKey::of(it)));
    let found = dependents.find(|it| is_early || is_leaving(hub, it))?;
    Some(format!("for the removal of {}, which depends on this one", named(&ObjectKey::of(found))))
}
