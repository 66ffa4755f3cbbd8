//! Gathers the facts for [`kogge_sync::removal`], which decides about the objects that a Kustomization or
//! a HelmRelease no longer has, and orders the end of a deleted one.
//!
//! Reading order: `request` (when the change began, and why) with `labels`, `others` (what else it has
//! changed) with `lag`, `releases`, `commits`, `inputs` and `reach`, `fates` (the call of the decision), `left` (the data
//! that stays), `last` (the objects that stages still need), and `applied` (the record that other removals read). A deleted owner then waits for its
//! `dependents`, for the users of its names in `dns`, and last for the `ending` of its objects.

pub mod applied;
mod commits;
mod dependents;
mod dns;
mod ending;
mod fates;
mod inputs;
pub mod labels;
mod lag;
pub mod last;
mod left;
mod others;
pub mod reach;
pub mod releases;
pub mod request;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use jiff::Timestamp;
use kogge_api::{
    Condition, Message, ObjectMeta, condition, find_condition,
    flux::{INSTANCE_PRESERVED, InventoryEntry},
    kind::{HELM_RELEASE, KUSTOMIZATION},
    reason, set_condition,
};
use kogge_client::Error;
use kogge_flux_core::{context::Context, leaving, parents::is_parent, rules::ownership::named};
use kogge_model::{ObjectKey, object, text::list, well_known::APPROVE_DELETIONS};
use kogge_owners::{lineage, owner::Owner};
use kogge_sync::{
    gate::{Wait, approval},
    inventory,
    removal::Fate,
};
use serde_json::{Value, json};

pub use self::{
    ending::ending,
    fates::{adds_workloads, candidate, describe, fates, observe, why_kept},
    left::{LeftController, leave},
    others::awaits_stage,
};

/// The value of [`INSTANCE_PRESERVED`] for an owner that Git lists again while its deletion still runs, as
/// after a revert. It keeps its objects for the one that is created next.
const RETURNS: &str = "returns";
const MOST_NAMED: usize = 5;

/// Whether a deleted Kustomization or HelmRelease leaves its objects running.
pub fn keeps_objects(hub: &Context, owner: &Owner) -> bool {
    let parent = owner.parent(&hub.cache).filter(|parent| !parent.is_deleting());
    let created = owner.metadata.creation_timestamp;
    let has_new_parent = parent.as_ref().is_some_and(|it| it.metadata.creation_timestamp > created);
    let mark = owner.annotation(INSTANCE_PRESERVED);
    // After the revert of a rename, the next owner is a new object with this very name.
    let returns = is_back_in_git(owner) || has_new_parent && !leaving::is_dropped(hub, owner);
    // A policy preserves the objects only at the deletion of the parent.
    let is_preserved = mark == Some("true") && (parent.is_none() || has_new_parent);
    let is_replaced = returns || is_name_awaited(hub, owner);
    owner.spec.suspend || is_preserved || is_replaced && !owner.is_approved()
}

/// Whether Git lists a deleted owner again.
pub fn is_back_in_git(owner: &Owner) -> bool {
    owner.annotation(INSTANCE_PRESERVED) == Some(RETURNS)
}

/// An instance that moves between a policy and a directory keeps its name on the hub. The next one can
/// be written only after the end of this one, and so waits for all its objects.
fn is_name_awaited(hub: &Context, owner: &Owner) -> bool {
    let Some(instance) = owner.instance() else { return false };
    if lineage::parent_of(&owner.stored).is_some() {
        let stays = |writer: &ObjectKey| {
            Owner::find(&hub.cache, writer).is_some_and(|writer| !leaving::is_leaving(hub, &writer))
        };
        return hub.removals.writers_awaiting(&owner.key).iter().any(stays);
    }
    let plain = ObjectKey { name: instance.name.to_owned(), ..owner.key.clone() };
    let parent =
        hub.cache.value(&plain).filter(|it| is_parent(hub, it) && !object::is_deleting(it));
    parent.is_some_and(|it| leaving::is_selected(hub, &it, instance.cluster) == Some(true))
}

/// The part of a writer's failure that names a child which it cannot write.
pub fn name_is_taken(child: &ObjectKey) -> String {
    format!("a user or a policy has made {child} on the hub")
}

/// Call it for an object that has come back into a directory or a chart. If it is an owner whose
/// removal has not ended, that leaves its objects to the one that is created next.
pub async fn record_return(hub: &Context, live: &Value) -> Result<(), Error> {
    let key = ObjectKey::of(live);
    let kind = [KUSTOMIZATION, HELM_RELEASE].into_iter().find(|kind| kind.matches(&key));
    let Some(kind) = kind.filter(|_| object::is_deleting(live)) else { return Ok(()) };
    let patch = json!({"metadata": {"annotations": {INSTANCE_PRESERVED: RETURNS}}});
    let written =
        hub.client.merge(&kind.resource(), &key.namespace, &key.name, None, &patch).await?;
    hub.revisions.reached(&written).await;
    Ok(())
}

/// Returns the wait of a deleted owner before it removes anything. `fates` are those of its objects.
pub fn check<'a>(
    hub: &Context,
    owner: &Owner,
    mut fates: impl Iterator<Item = &'a Fate>,
) -> Result<(), Wait> {
    if owner.is_approved() {
        return Ok(());
    }
    let for_objects = fates.find_map(|fate| match fate {
        Fate::Waits(other) => {
            Some(format!("until {} has run, since it may take objects over", named(other)))
        }
        Fate::NeedsApproval(doubt) => Some(format!("for an approval, since {doubt}")),
        _ => None,
    });
    // The next owner may have appeared since the caller has asked.
    let for_name =
        || keeps_objects(hub, owner).then(|| "for the next owner of its name".to_owned());
    let why = for_objects
        .or_else(for_name)
        .or_else(|| dependents::awaited(hub, owner))
        .or_else(|| dns::awaited(&hub.cache, &owner.stored));
    why.map_or(Ok(()), |why| Err(wait(&owner.key, &why)))
}

/// The condition of an owner whose former objects wait until `other` has run.
pub fn prune_wait(owner: &ObjectKey, other: &ObjectKey, waiting: &[InventoryEntry]) -> Condition {
    let cause = format!(
        "objects that are no longer rendered stay until {} has run, since they may have moved there: {}",
        named(other),
        list(waiting.iter().filter_map(inventory::key), MOST_NAMED),
    );
    let message =
        Message::from(cause).to("delete them and their data without this wait", approval(owner));
    Condition::new(condition::PRUNED, false, reason::REMOVAL_WAITS, message)
}

/// Sets or removes the result of [`prune_wait`].
pub fn report_prune(
    conditions: &mut Vec<Condition>,
    wait: Option<Condition>,
    generation: i64,
    now: Timestamp,
) {
    match wait {
        Some(wait) => drop(set_condition(conditions, wait.observed(generation), now)),
        None => conditions.retain(|it| it.kind != condition::PRUNED),
    }
}

/// Whether a user has ended the wait of a prune. An approval from before the wait does not count.
pub fn is_prune_approved(owner: &ObjectMeta, conditions: &[Condition]) -> bool {
    owner.annotations.get(APPROVE_DELETIONS).is_some_and(|value| value == "true")
        && find_condition(conditions, condition::PRUNED)
            .is_some_and(|pruned| pruned.reason == reason::REMOVAL_WAITS)
}

/// A wait that an approval ends. `why` completes "the removal waits".
pub fn wait(owner: &ObjectKey, why: &str) -> Wait {
    Wait::Removal { owner: Box::new(owner.clone()), until: why.to_owned() }
}

/// The time until a waiting removal is checked again. Most waits end within seconds.
pub fn pause(hub: &Context, owner: &Owner) -> Duration {
    let waited = since_deletion(hub, owner).max(hub.removals.waited(&owner.key));
    (waited / 8).clamp(Duration::from_secs(1), Duration::from_secs(10))
}

/// The time for which this process of the hub has known of a deletion.
fn since_deletion(hub: &Context, owner: &Owner) -> Duration {
    let now = (hub.now)();
    let age = now.duration_since(owner.metadata.deletion_timestamp.unwrap_or(now));
    Duration::try_from(age).unwrap_or_default().min(hub.clients.started.elapsed())
}

/// The direct and the indirect dependencies of an object. `edges` has the direct ones of each.
pub fn reachable<'a>(
    start: &ObjectKey,
    edges: &'a BTreeMap<ObjectKey, BTreeSet<ObjectKey>>,
) -> BTreeSet<&'a ObjectKey> {
    let mut found = BTreeSet::new();
    let mut open: Vec<&ObjectKey> = edges.get(start).into_iter().flatten().collect();
    while let Some(key) = open.pop() {
        if found.insert(key) {
            open.extend(edges.get(key).into_iter().flatten());
        }
    }
    found
}
