//! Follows the objects that a run of Helm has given up, and that still exist afterwards.
//!
//! An upgrade leaves objects in place while another owner may take them over. Waiting with the whole
//! upgrade would never end if that owner depends on this release. An uninstall leaves objects with
//! finalizers. `status.leftovers` lists both. A cluster's Namespace or definition passes to the agent
//! instead.

use kogge_api::{
    Condition, Message,
    condition::{self, whole_seconds},
    flux::{HelmReleaseStatus, Inventory, InventoryEntry},
    reason,
};
use kogge_client::{DeleteOptions, Error};
use kogge_engine::events::Event;
use kogge_flux_core::{destination::Admitted, stages};
use kogge_flux_removal::{self as removal, request};
use kogge_model::{ObjectKey, object};
use kogge_owners::lineage::release_of;
use kogge_release::{Action, Obstacle};
use kogge_sync::{
    gate::{Change, approval},
    inventory::key,
    removal::{Cause, Fate, Keeper},
};
use serde_json::Value;

use super::{Subject, finished_hooks, keeper, status::entries, windows::obstacle};

pub(super) fn listed(status: &HelmReleaseStatus) -> &[InventoryEntry] {
    status.leftovers.as_ref().map_or(&[], |it| &it.entries)
}

pub(super) fn set(
    subject: &Subject,
    status: &mut HelmReleaseStatus,
    mut entries: Vec<InventoryEntry>,
) {
    entries.sort();
    entries.dedup();
    let since = status.leftovers_since.unwrap_or_else(|| whole_seconds((subject.to.hub.now)()));
    status.leftovers_since = (!entries.is_empty()).then_some(since);
    status.leftovers = (!entries.is_empty()).then_some(Inventory { entries });
}

/// Holds a deleted HelmRelease while other owners may take its objects over, or have to go first. After
/// the uninstall, only its leftovers count.
pub(super) async fn await_others(subject: &Subject, uninstalls: bool) -> Result<(), Obstacle> {
    let status = &subject.it.status;
    let own = entries(status).iter().filter(|_| uninstalls);
    let keys = listed(status).iter().chain(own).filter_map(key).collect();
    let facts = keeper::observe(subject);
    // Helm reports an object that cannot be read, and deletes none without a decision.
    let mut fates = keeper::fates(subject, &facts, keys, None).await.unwrap_or_default();
    fates.retain(|key, _| subject.to.get(key).is_some_and(|live| !live.is_deleting()));
    if !uninstalls && !fates.values().any(|fate| matches!(fate, Fate::Waits(_))) {
        return Ok(());
    }
    removal::check(&subject.to.hub, &subject.owner(), fates.values()).map_err(obstacle)
}

/// Records the objects that a run has `left` in place.
pub(super) async fn record(
    subject: &Subject,
    action: Action,
    left: Vec<InventoryEntry>,
    status: &mut HelmReleaseStatus,
) {
    let mut all = listed(status).to_vec();
    for entry in left {
        match key(&entry)
            .filter(|it| subject.to.is_remote() && (it.is_namespace() || it.is_definition()))
        {
            Some(key) => {
                if let Ok(admitted) = subject.to.admit(Change::Repair) {
                    admitted.abandon(&key).await;
                }
            }
            None => all.push(entry),
        }
    }
    if action == Action::Uninstall && subject.it.metadata.deletion_timestamp.is_some() {
        let own = entries(&subject.it.status);
        // An object that cannot be read is not awaited.
        let _ = subject.to.load(own.iter().filter_map(key).collect()).await;
        let is_ending = |entry: &&InventoryEntry| {
            key(entry).is_some_and(|it| subject.to.get(&it).is_none_or(|live| live.is_deleting()))
        };
        all.extend(own.iter().filter(is_ending).cloned());
    }
    set(subject, status, all);
}

/// Carries out the fate of each leftover, and keeps only those in the list that still wait.
pub(super) async fn sweep(subject: &Subject, status: &mut HelmReleaseStatus) -> Result<(), Error> {
    let Subject { key: me, to, .. } = subject;
    let metadata = &subject.it.metadata;
    let now = (to.hub.now)();
    let mut given_up = listed(status).to_vec();
    given_up.retain(|entry| entries(status).iter().all(|own| own.id != entry.id));
    let mut fates = keeper::Fates::new();
    if !given_up.is_empty() {
        let mut facts = keeper::observe(subject);
        if removal::is_prune_approved(metadata, &status.conditions)
            && facts.cause != Cause::AutomaticUndo
        {
            facts.cause = Cause::Approval;
        }
        fates =
            keeper::fates(subject, &facts, given_up.iter().filter_map(key).collect(), None).await?;
    }
    let needed = keeper::needed_by_stages(subject, &fates);
    let mut waiting = Vec::new();
    let mut wait = None;
    let mut awaited = None;
    for entry in given_up {
        let Some((key, fate)) = key(&entry).and_then(|it| fates.remove_entry(&it)) else {
            continue;
        };
        // A user or the agent has removed the labels of an object that is no longer any release's.
        let is_released = |live: &Value| release_of(live).is_some() && !object::is_deleting(live);
        let Some(live) = to.value(&key).filter(is_released) else { continue };
        let not_pruned =
            |why, message: Message| Condition::new(condition::PRUNED, false, why, message);
        match (fate, to.admit(Change::Removal)) {
            (
                Fate::Protected
                | Fate::PassesOn
                | Fate::Kept(Keeper::Content(_) | Keeper::NextInstall),
                _,
            ) => continue,
            (Fate::Left(doubt), _) => {
                removal::leave(to, &subject.object, &live, &doubt).await?;
                continue;
            }
            (Fate::Deleted, _) if needed.contains_key(&key) => {
                wait = removal::last::condition(&needed);
            }
            (Fate::Deleted, Ok(admitted)) => {
                delete(subject, &admitted, &live).await?;
                continue;
            }
            (Fate::Kept(Keeper::AutomaticUndo), _) => {
                wait = Some(not_pruned(reason::KEPT, stages::KEPT_BY_UNDO.into()));
            }
            (_, Err(closed)) => wait = Some(closed.condition(condition::PRUNED, false)),
            (Fate::Waits(other), _) => awaited = Some(other),
            (Fate::NeedsApproval(doubt), _) => {
                let cause = Message::from(format!("{key} stays since {doubt}"));
                wait = Some(not_pruned(reason::REMOVAL_WAITS, cause.to("delete it", approval(me))));
            }
        }
        waiting.push(entry);
    }
    let wait = wait.or_else(|| Some(removal::prune_wait(me, &awaited?, &waiting)));
    removal::report_prune(&mut status.conditions, wait, metadata.generation, now);
    set(subject, status, waiting);
    Ok(())
}

async fn delete(subject: &Subject, admitted: &Admitted, live: &Value) -> Result<(), Error> {
    let to = &subject.to;
    let key = ObjectKey::of(live);
    if to.reason_to_keep(&key, &|_| false).await.is_some() {
        return Ok(());
    }
    request::announce(to, &request::of(&to.hub, &subject.owner()), live);
    let resource = to.resource(object::text(live, "/apiVersion"), &key.kind).await?;
    finished_hooks::free_claim(subject, &key).await;
    // The deletion fails if another owner has written the object since it was read.
    let resource_version = Some(object::resource_version(live).to_owned());
    let options = DeleteOptions { resource_version, ..DeleteOptions::default() };
    admitted.client().delete(&resource, &key.namespace, &key.name, &options).await?;
    let message = format!("pruned {key}");
    to.hub.events.record(Event::about(&subject.object, false, condition::PRUNED, message));
    Ok(())
}

/// Holds a deleted HelmRelease until its objects have ended.
pub(super) async fn await_end(subject: &Subject) -> Result<(), Obstacle> {
    let Subject { key: me, it: release, to, .. } = subject;
    let all = listed(&release.status).iter().chain(entries(&release.status));
    let keys: Vec<_> = all.filter_map(key).filter(|it| !to.is_child(it)).collect();
    // The rights of its ServiceAccount may have been among the objects.
    if subject.is_approved()
        || to.load(keys.clone()).await.is_err()
        || to.is_remote() && to.gives_up(&release.metadata, false).await
    {
        return Ok(());
    }
    // A hook may have finished only after the deletion of its volume.
    for key in keys.iter().filter(|it| to.get(it).is_some_and(|live| live.is_deleting())) {
        finished_hooks::free_claim(subject, key).await;
    }
    removal::ending(to, &subject.owner(), &keys)
        .map_or(Ok(()), |why| Err(obstacle(removal::wait(me, &why))))
}
