//! Follows the objects that Helm forgets after a failed or interrupted revision.
//!
//! An upgrade compares its render with the last successful revision, so it never deletes an object that
//! only a failed one has added. An uninstall reads the latest revision, so it misses an object that a
//! failed one has dropped. Both become [leftovers](super::leftovers), except for data, which stays.

use std::{cmp::Reverse, collections::BTreeSet};

use kogge_api::flux::{HelmReleaseStatus, InventoryEntry};
use kogge_client::Error;
use kogge_flux_removal as removal;
use kogge_model::{ObjectKey, object};
use kogge_owners::lineage::release_of;
use kogge_release::{Action, Stored};
use kogge_sync::{
    data::may_be_data,
    inventory::key,
    removal::{Cause, Doubt, Fate, Removal},
};
use serde_json::Value;

use super::{
    ReleaseController, Subject, keeper, leftovers, objects::entry, rivals, status::entries,
};

impl ReleaseController {
    /// Call it after an action, with the `latest` revision. Returns the objects that only the failed
    /// revisions before that one have, and that may be deleted.
    pub(super) async fn follow_failures(
        &self,
        subject: &Subject,
        action: Action,
        latest: &Stored,
        status: &mut HelmReleaseStatus,
    ) -> Result<Vec<InventoryEntry>, Error> {
        let last_known = subject.it.status.history.first();
        let follows = match action {
            Action::Install | Action::Upgrade | Action::Rollback(_) | Action::Unlock => true,
            // The hub has stopped before it recorded a run. Without a history, the failures are not its own.
            Action::TakeOver => last_known.is_some(),
            _ => false,
        };
        if !follows {
            return Ok(Vec::new());
        }
        let (failed, base) = earlier(&self.secrets(subject).await?, latest);
        let mut added = BTreeSet::new();
        for stored in &failed {
            added.extend(keys(subject, stored).await);
        }
        if last_known.is_some_and(|it| !has_succeeded(&it.status)) {
            // A small `maxHistory` has removed that revision. Helm never deletes the definitions of `crds/`.
            let known = entries(&subject.it.status).iter().filter_map(key);
            added.extend(known.filter(|it| !it.is_definition()));
        }
        if added.is_empty() && has_succeeded(&latest.status) {
            return Ok(Vec::new());
        }
        let is_rendered = renders(latest);
        let mut dropped = Vec::new();
        if let Some(base) = &base {
            let was_rendered = renders(base);
            added.retain(|it| !was_rendered(it));
            if !has_succeeded(&latest.status) {
                dropped = keys(subject, base).await;
                // Nobody has approved the removal of data, and the next revision may render it again.
                dropped.retain(|it| !is_rendered(it) && !may_be_data(it));
            }
        }
        let dropped = own(subject, dropped).await?;
        let mut listed = leftovers::listed(status).to_vec();
        listed.retain(|entry| key(entry).is_some_and(|it| !is_rendered(&it)));
        listed.extend(dropped.iter().filter_map(|it| subject.to.value(it)).map(|it| entry(&it)));
        leftovers::set(subject, status, listed);

        added.retain(|it| !is_rendered(it));
        leave_data(subject, own(subject, Vec::from_iter(added)).await?).await
    }
}

fn has_succeeded(status: &str) -> bool {
    matches!(status, "deployed" | "superseded")
}

/// The failed revisions right before `latest`, and the successful one before these.
fn earlier(secrets: &[Value], latest: &Stored) -> (Vec<Stored>, Option<Stored>) {
    let mut all: Vec<Stored> = secrets.iter().filter_map(|it| Stored::decode(it).ok()).collect();
    all.retain(|it| it.version < latest.version);
    all.sort_by_key(|it| Reverse(it.version));
    let mut failed = Vec::new();
    for stored in all.into_iter().take_while(|it| it.status != "uninstalled") {
        if has_succeeded(&stored.status) {
            return (failed, Some(stored));
        }
        failed.push(stored);
    }
    (failed, None)
}

async fn keys(subject: &Subject, stored: &Stored) -> Vec<ObjectKey> {
    rivals::located(&subject.to, stored.objects(), &stored.namespace).await.into_keys().collect()
}

/// Asks no server, so that a failed request cannot make a rendered object look dropped.
fn renders(stored: &Stored) -> impl Fn(&ObjectKey) -> bool + use<> {
    let all: Vec<ObjectKey> = stored.objects().iter().map(ObjectKey::of).collect();
    let default = stored.namespace.clone();
    move |live| {
        all.iter().any(|key| {
            let namespace = if key.namespace.is_empty() { &default } else { &key.namespace };
            (&key.group, &key.kind, &key.name) == (&live.group, &live.kind, &live.name)
                && (live.namespace.is_empty() || live.namespace == *namespace)
        })
    }
}

/// The objects among these that the release has written. A failed run may not have reached the others.
async fn own(subject: &Subject, keys: Vec<ObjectKey>) -> Result<Vec<ObjectKey>, Error> {
    let Subject { key: me, to, .. } = subject;
    let mut found = Vec::new();
    for key in keys {
        if to.is_child(&key) {
            continue;
        }
        match to.load(vec![key.clone()]).await {
            // The missing right may be the very reason of the failure.
            Err(error) if error.is_forbidden() => continue,
            loaded => loaded?,
        }
        let live = to.value(&key).filter(|live| !object::is_deleting(live));
        if live.as_ref().and_then(release_of).as_ref() == Some(me) {
            found.push(key);
        }
    }
    Ok(found)
}

/// Leaves the data among these objects with its Secrets, and returns the others.
async fn leave_data(subject: &Subject, keys: Vec<ObjectKey>) -> Result<Vec<InventoryEntry>, Error> {
    let facts = Removal { cause: Cause::Remediation, ..Removal::default() };
    let mut others = Vec::new();
    for (key, fate) in keeper::fates(subject, &facts, keys, None).await? {
        let Some(live) = subject.to.value(&key) else { continue };
        match fate {
            Fate::Protected | Fate::PassesOn => {}
            Fate::Left(_) => {
                removal::leave(&subject.to, &subject.object, &live, &Doubt::FailedRevision).await?;
            }
            _ => others.push(entry(&live)),
        }
    }
    Ok(others)
}
