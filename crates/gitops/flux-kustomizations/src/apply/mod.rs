//! Applies rendered objects to the hub or to a cluster.
//!
//! Reading order: [`Applier::apply`] dry-runs a set and then applies it, [`Applier::put`] applies
//! one object with `write`. `admission` asks the gate, `sequence` orders the writes, and `repair` has
//! the agent's set. `application` has the differences of Argo CD. The rules are in `marks`, `memory` and `rivals`.

mod admission;
mod application;
mod recreate;
mod repair;
mod sequence;
mod write;

use std::{
    borrow::Cow,
    collections::BTreeSet,
    sync::{Arc, OnceLock},
};

use kogge_api::{
    Message,
    flux::{InventoryEntry, Kustomization, OpenRequest},
    reason,
};
use kogge_client::Error;
use kogge_flux_core::{
    context::Shared,
    destination::{Admitted, Destination},
    rules::ownership::named,
};
use kogge_git::RenderedObject;
use kogge_health::is_custom;
use kogge_model::{
    ObjectKey,
    well_known::{KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE},
};
use kogge_owners::ignore::{IgnoreRules, Owner, preserving};
use kogge_sync::{applied::AppliedSet, gate::Wait, takeover};
use serde_json::{Value, json};

use super::{
    KustomizationController,
    changes::PendingChanges,
    inventory::{self, entry},
    item::Item,
    marks::{self, Treatment, treatment},
    memory::{LastApply, Memory, SyncState, sync_state},
    prune::left_git,
    resolve::refused,
    rivals::Rivals,
};

pub(super) use self::application::{Rules, Scope};
pub(super) use kogge_sync::ownership::KUSTOMIZATION_MANAGER as MANAGER;

pub(crate) const OWNER: Owner = Owner {
    labels: &[KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE],
    can_remove: |manager| manager == MANAGER || takeover::is_by_hand(manager),
};

/// Why the set could not be applied.
pub(super) enum Refused {
    /// An object in Git has to change.
    Invalid(String),
    /// Another Kustomization or a HelmRelease has one of the objects.
    Conflict(String),
    /// An object with data would be deleted and created again, which needs an approval.
    Held(Message),
    /// A retry may succeed.
    NotYet(String),
    /// The cluster takes no new version now.
    Waits(Wait),
    /// An object was deleted and is about to be created again.
    Recreates(String),
}

/// The applied objects, and events about them.
#[derive(Default)]
pub(super) struct Done {
    pub entries: Vec<InventoryEntry>,
    /// The objects whose health counts.
    pub keys: Vec<ObjectKey>,
    /// It has further objects, which were not read.
    pub has_unread: bool,
    /// The objects of Git that the hub leaves out.
    pub left_out: Vec<ObjectKey>,
    /// The revision of the newest object that was written to the hub.
    pub written: u64,
    /// The message about an object that another Kustomization took, and renders in another way.
    pub overlap: Option<String>,
    /// The objects of an instance, unless its agent has them already.
    pub unpublished: Option<AppliedSet>,
    /// For each event: whether it is a warning, its reason and its message.
    pub events: Vec<(bool, &'static str, String)>,
}

pub(super) struct Applier<'a> {
    pub controller: &'a KustomizationController,
    pub hub: &'a Shared,
    pub memory: &'a Memory,
    pub changes: &'a PendingChanges,
    pub me: &'a ObjectKey,
    pub to: Destination,
    pub kustomization: &'a Kustomization,
    /// The same object, with the present labels of its cluster.
    pub owner: kogge_owners::owner::Owner,
    pub request: OpenRequest,
    /// `spec.force`
    pub force: bool,
    pub ignore: IgnoreRules,
    /// Set while an Application syncs.
    pub application: Option<Arc<Rules>>,
    pub scope: Scope,
    /// The objects on the cluster are as the last attempt has left them, so only those on the hub count.
    pub is_untouched: bool,
    /// The ids of objects that this Kustomization has already applied at this revision.
    pub already_applied: BTreeSet<&'a str>,
    /// The last attempt had this revision too.
    pub is_same_revision: bool,
    /// The objects that have left Git. They are known once the set is resolved.
    pub departed: OnceLock<BTreeSet<ObjectKey>>,
}

impl Applier<'_> {
    /// Dry-runs all objects that changed, then applies them. If one is refused, the server stays as it
    /// was, unless the object's kind comes with the set. Then the objects applied before it are
    /// returned as well.
    pub async fn apply(&self, rendered: &[RenderedObject]) -> Result<Done, (Refused, Done)> {
        let mut done = Done::default();
        let applied = self.apply_in_order(rendered, &mut done).await;
        done.entries.sort();
        match applied {
            Ok(()) => Ok(done),
            Err(refused) => Err((refused, done)),
        }
    }

    async fn apply_in_order(
        &self,
        rendered: &[RenderedObject],
        done: &mut Done,
    ) -> Result<(), Refused> {
        let (mut items, late) = self.resolve(rendered).await?;
        self.departed.get_or_init(|| {
            let rendered: Vec<_> = items.iter().map(|it| entry(&it.value)).collect();
            left_git(self.kustomization, &rendered).iter().filter_map(inventory::key).collect()
        });
        self.check_rights(&items)?;
        if self.is_untouched {
            self.skip_reads(&mut items, done).await?;
        }
        self.load(&items).await?;
        self.find_ignored(&mut items).await;
        let admitted = self.admit(&items, !late.is_empty()).await.map_err(Refused::Waits)?;
        self.prepare_children(&items).await?;
        sequence::sort(&mut items);
        self.check_owners(&items, done).await?;
        let early = self.try_out_all(&items).await?;
        let kept = self.end_repairs(&admitted, &items, late.is_empty()).await;
        let is_published = kept.map_err(|it| self.refused_by_cluster(&it))?;
        if !early.is_empty() {
            self.put_definitions(&admitted, &early, &items, done).await?;
        }
        for item in &items {
            self.put(&admitted, item, done).await?;
        }
        for item in self.served_now(late).await? {
            self.put(&admitted, &item, done).await?;
            items.push(item);
        }
        done.unpublished = if is_published { None } else { self.applied_set(&items) };
        Ok(())
    }

    /// Takes the objects out of `items` for which the agent vouches.
    async fn skip_reads(&self, items: &mut Vec<Item>, done: &mut Done) -> Result<(), Refused> {
        // A child's namespace on the hub gets the labels of the rendered one.
        self.prepare_children(items).await?;
        // The agent's rules for a custom resource may be milder than those of `wait`.
        let is_awaited = |it: &Item| self.kustomization.spec.wait && is_custom(&it.key);
        let skipped = items.extract_if(.., |it| !self.to.is_on_hub(&it.key) && !is_awaited(it));
        done.entries.extend(skipped.map(|it| entry(&it.value)));
        done.has_unread = !done.entries.is_empty();
        Ok(())
    }

    fn refused_by_cluster(&self, error: &Error) -> Refused {
        refused(&self.to.place.to_string(), &Value::Null, error)
    }

    /// Reads the objects that are on a cluster.
    async fn load(&self, items: &[Item]) -> Result<(), Refused> {
        let keys: Vec<ObjectKey> =
            items.iter().map(|it| it.key.clone()).filter(|it| !self.to.is_on_hub(it)).collect();
        let loaded = self.to.load(keys.clone()).await;
        loaded.map_err(|it| self.refused_by_cluster(&it))?;
        for key in keys {
            // A cluster that was restored from a snapshot has older revisions.
            let is_older =
                |it: &LastApply| self.to.get(&key).is_some_and(|live| it.is_newer_than(&live));
            if self.memory.read(self.me, &key, |it| it.is_some_and(is_older)) {
                self.memory.forget(self.me, &key);
            }
        }
        Ok(())
    }

    async fn check_owners(&self, items: &[Item], done: &mut Done) -> Result<(), Refused> {
        let mut written = Vec::new();
        let mut left = Vec::new();
        for item in items {
            let is_left =
                || self.memory.read(self.me, &item.key, |it| it.is_some_and(LastApply::has_rival));
            match self.need(item) {
                Need::Apply(_) => written.push(item),
                Need::LeaveTo(_) => left.push(item),
                Need::Nothing if is_left() => left.push(item),
                Need::Nothing | Need::LeaveAlone => {}
            }
        }
        let mut rivals = Rivals::new(self.controller, &self.to, self.me, items);
        done.overlap = rivals.check_left(&left).await;
        rivals.check_writes(&written).await.map_err(Refused::Conflict)
    }

    fn need(&self, item: &Item) -> Need {
        match self.need_to_match(item) {
            Need::Apply(_) if self.scope == Scope::Recorded && !self.to.is_child(&item.key) => {
                Need::Nothing
            }
            need => need,
        }
    }

    fn need_to_match(&self, item: &Item) -> Need {
        let live = self.to.get(&item.key);
        let exists = |it: &ObjectKey| self.hub.cache.get(it).is_some();
        let already_applied = self.already_applied.contains(entry(&item.value).id.as_str());
        let found = self.memory.read(self.me, &item.key, |known| {
            sync_state(item.manifest(), live.as_ref(), known, self.me, exists, already_applied)
        });
        // An object that did not change since it was applied has no new marks, so it is not read.
        let marked =
            live.map(|it| if found == SyncState::AsApplied { json!({}) } else { it.value() });
        match (treatment(&item.value, marked.as_ref()), found) {
            (Treatment::LeaveAlone, _) => Need::LeaveAlone,
            (_, SyncState::AsApplied) => Need::Nothing,
            (_, SyncState::TakenOver(other)) => Need::LeaveTo(other),
            (Treatment::Apply { merge, force }, SyncState::HasToBeApplied) => {
                // A takeover would remove the fields of kubectl, although a rule names that manager.
                let merge =
                    merge || item.ignored_managers.iter().any(|it| takeover::is_by_hand(it));
                Need::Apply(Mode { merge, force: force || self.force || self.is_forced(item) })
            }
        }
    }

    async fn try_out(&self, item: &Item, mode: Mode, all: &[Item]) -> Result<(), Refused> {
        // Ciphertext that an earlier release has applied stays, so that an upgrade refuses nothing.
        let has_it = || self.to.value(&item.key).is_some_and(|it| it["data"] == item.value["data"]);
        if let Some(why) = marks::ciphertext(&item.value).filter(|_| !has_it()) {
            return Err(Refused::Invalid(format!("{}: {why}", item.place)));
        }
        let namespace = &item.key.namespace;
        let comes = |it: &Item| it.value["kind"] == "Namespace" && it.key.name == *namespace;
        let exists = self.to.get(&ObjectKey::new("", "Namespace", "", namespace)).is_some();
        let is_child = self.to.is_child(&item.key);
        if !namespace.is_empty() && !exists && !is_child && all.iter().any(comes) {
            return Ok(());
        }
        let Err(error) = self.dry_run(item).await else {
            return Ok(());
        };
        if self.may_recreate(item, mode, &error).await {
            return self.check_guard(item).await;
        }
        Err(refused(&item.place, &item.value, &error))
    }

    /// Returns the loaded object as the apply of its manifest would leave it.
    async fn dry_run(&self, item: &Item) -> Result<Value, Error> {
        let live = self.to.value(&item.key);
        let payload = self.payload(item, live.as_ref()).await;
        self.to.dry_run(&item.resource, &payload, live.as_ref()).await
    }

    /// The object to send for a manifest.
    async fn payload(&self, item: &Item, live: Option<&Value>) -> Value {
        let mut payload = self.with_ignored(item).await.into_owned();
        let deleted = |key: &ObjectKey| self.departed.get().is_some_and(|it| it.contains(key));
        self.to.prepare(&mut payload, live, &deleted).await;
        payload
    }

    async fn with_ignored<'a>(&self, item: &'a Item) -> Cow<'a, Value> {
        if item.ignored.is_empty() {
            return Cow::Borrowed(&item.value);
        }
        // A value from the cache could be older, and would revert the last change.
        let ObjectKey { namespace, name, .. } = &item.key;
        let live = if self.to.is_on_hub(&item.key) {
            self.hub.client.get(&item.resource, namespace, name).await
        } else {
            self.to.client.get(&item.resource, namespace, name).await
        };
        match live.ok().or_else(|| self.to.value(&item.key)) {
            Some(live) => Cow::Owned(preserving(&item.value, &live, &item.ignored, &OWNER)),
            None => Cow::Borrowed(&item.value),
        }
    }

    /// Applies one object if it needs that.
    async fn put(&self, admitted: &Admitted, item: &Item, done: &mut Done) -> Result<(), Refused> {
        let key = &item.key;
        match self.need(item) {
            // A Job that has expired: nothing waits for it.
            Need::Nothing if self.to.get(key).is_none() => {
                done.entries.push(entry(&item.value));
                return Ok(());
            }
            Need::Nothing => {}
            Need::Apply(mode) => self.write(admitted, item, mode, done).await?,
            Need::LeaveAlone => {
                self.memory.forget(self.me, key);
                done.entries.push(entry(&item.value));
                return Ok(());
            }
            Need::LeaveTo(other) => {
                if let Some(live) = self.to.value(key) {
                    let known = LastApply::new(item.manifest(), &live, Some(other.clone()));
                    self.memory.record(self.me, key.clone(), known);
                }
                let message = format!("{key} stays with {}, which applied it later", named(&other));
                done.events.push((false, reason::TAKEN_OVER, message));
            }
        }
        done.entries.push(entry(&item.value));
        done.keys.push(key.clone());
        Ok(())
    }
}

/// The step that makes an object match Git.
enum Need {
    Nothing,
    Apply(Mode),
    LeaveAlone,
    LeaveTo(ObjectKey),
}

#[derive(Clone, Copy)]
struct Mode {
    merge: bool,
    force: bool,
}
