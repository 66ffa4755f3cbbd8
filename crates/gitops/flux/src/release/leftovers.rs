//! Follows the objects that a run of Helm has given up, and that still exist afterwards.
//!
//! An upgrade leaves objects in place while another owner may take them over. Waiting with the whole
//! upgrade would never end if that owner depends on this release. An uninstall leaves objects with
//! finalizers. `status.leftovers` lists both. A Namespace or a definition passes to the agent instead.

use jiff::Timestamp;
use kogge_api::{
    Condition,
    condition::{self, whole_seconds},
    flux::{HelmReleaseStatus, Inventory, InventoryEntry},
    reason,
};
use kogge_client::{DeleteOptions, Error};
use kogge_engine::events::Event;
use kogge_model::{ObjectKey, object};
use kogge_release::{Action, Obstacle};
use kogge_sync::{
    gate::{Change, holds_data},
    inventory::key,
};
use serde_json::Value;

use super::{Subject, holds::is_kept, rivals, status::entries, windows::obstacle};
use crate::{
    instances::stages,
    removal::{self, Departure},
    rules::ownership::{named, release_of},
};

fn listed(status: &HelmReleaseStatus) -> &[InventoryEntry] {
    status.leftovers.as_ref().map_or(&[], |it| &it.entries)
}

fn set(subject: &Subject, status: &mut HelmReleaseStatus, mut entries: Vec<InventoryEntry>) {
    entries.sort();
    entries.dedup();
    let since = status.leftovers_since.unwrap_or_else(|| whole_seconds((subject.to.hub.now)()));
    status.leftovers_since = (!entries.is_empty()).then_some(since);
    status.leftovers = (!entries.is_empty()).then_some(Inventory { entries });
}

/// The owner that may still take objects over. `since` is the time of the upgrade.
pub(super) fn heir(subject: &Subject, since: Timestamp, has_data: bool) -> Option<ObjectKey> {
    let departure = Departure { owner: &subject.object, since, last: since, has_data };
    removal::heir(&subject.to.hub, departure, |_| true)
}

fn has_data(status: &HelmReleaseStatus) -> bool {
    listed(status).iter().filter_map(key).any(|it| holds_data(&it))
}

/// The owner that may still take over the objects which upgrades have left.
fn awaited_heir(subject: &Subject, status: &HelmReleaseStatus) -> Option<ObjectKey> {
    let upgraded = status.history.first().map(|it| it.last_deployed);
    let times = [status.leftovers_since, upgraded, subject.it.metadata.deletion_timestamp];
    let since = *times.iter().flatten().min()?;
    let last = *times.iter().flatten().max()?;
    let departure = Departure { owner: &subject.object, since, last, has_data: has_data(status) };
    removal::heir(&subject.to.hub, departure, |_| true)
}

/// Holds the removal of a release whose data is on its way to another owner.
pub(super) fn await_heir(subject: &Subject) -> Result<(), Obstacle> {
    let Subject { it: release, object: stored, .. } = subject;
    if !has_data(&release.status) || removal::is_approved(stored) {
        return Ok(());
    }
    awaited_heir(subject, &release.status).map_or(Ok(()), |heir| {
        let why = format!("until {} has run, since data may have moved there", named(&heir));
        Err(obstacle(removal::wait(stored, &why)))
    })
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
        match key(&entry).filter(|it| it.is_namespace() || it.is_definition()) {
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

/// Deletes the objects that no owner has taken, and forgets the objects that need nothing more.
pub(super) async fn sweep(subject: &Subject, status: &mut HelmReleaseStatus) -> Result<(), Error> {
    let Subject { key: me, to, .. } = subject;
    let metadata = &subject.it.metadata;
    let now = (to.hub.now)();
    if listed(status).is_empty() {
        removal::report_prune(&mut status.conditions, None, metadata.generation, now);
        return Ok(());
    }
    // An owner that ends its run after this line has changed the objects before they are read.
    let is_approved = removal::is_prune_approved(metadata, &status.conditions);
    let heir = awaited_heir(subject, status).filter(|_| !is_approved);
    to.load(listed(status).iter().filter_map(key).collect()).await?;
    let others = rivals::objects_of_others(to, me);
    let keeps = stages::reason_to_keep(metadata);
    let mut waiting = Vec::new();
    for entry in listed(status) {
        let is_free = |live: &Value| {
            has_no_next_owner(subject, live)
                && !object::is_deleting(live)
                && !is_kept(live)
                && !to.is_copy(live)
                && !others.contains(&entry.id)
                && entries(status).iter().all(|it| it.id != entry.id)
        };
        let Some(live) = key(entry).and_then(|it| to.value(&it)).filter(is_free) else { continue };
        let Some(admitted) =
            to.admit(Change::Removal).ok().filter(|_| heir.is_none() && keeps.is_none())
        else {
            waiting.push(entry.clone());
            continue;
        };
        let key = ObjectKey::of(&live);
        let resource = to.resource(object::text(&live, "/apiVersion"), &key.kind).await?;
        let resource_version = Some(object::resource_version(&live).to_owned());
        let options = DeleteOptions { resource_version, ..DeleteOptions::default() };
        admitted.client().delete(&resource, &key.namespace, &key.name, &options).await?;
        to.hub.events.record(Event::about(
            &subject.object,
            false,
            condition::PRUNED,
            format!("pruned {key}"),
        ));
    }
    let closed = to.admit(Change::Removal).err();
    let closed = closed.map(|it| Condition::new(condition::PRUNED, false, it.reason, it.message));
    let kept = keeps.map(|why| Condition::new(condition::PRUNED, false, reason::KEPT, why));
    let wait = kept.or(closed).or_else(|| Some(removal::prune_wait(me, &heir?, &waiting)));
    let wait = wait.filter(|_| !waiting.is_empty());
    removal::report_prune(&mut status.conditions, wait, metadata.generation, now);
    set(subject, status, waiting);
    Ok(())
}

/// An object that a takeover has dropped still has the labels of the former HelmRelease. Data with such
/// labels stays, since these could also be those of an heir that has gone.
fn has_no_next_owner(subject: &Subject, live: &Value) -> bool {
    release_of(live).is_some_and(|owner| {
        owner == subject.key
            || !holds_data(&ObjectKey::of(live)) && !rivals::is_taken(subject, live)
    })
}

/// Holds a deleted HelmRelease until its objects have ended.
pub(super) async fn await_end(subject: &Subject) -> Result<(), Obstacle> {
    let Subject { it: release, to, object: stored, .. } = subject;
    let all = listed(&release.status).iter().chain(entries(&release.status));
    let keys: Vec<_> = all.filter_map(key).filter(|it| !to.is_child(it)).collect();
    // The rights of its ServiceAccount may have been among the objects.
    if removal::is_approved(stored)
        || to.load(keys.clone()).await.is_err()
        || to.is_remote() && to.gives_up(&release.metadata, false).await
    {
        return Ok(());
    }
    removal::ending(to, stored, &keys)
        .map_or(Ok(()), |why| Err(obstacle(removal::wait(stored, &why))))
}
