//! Decides which objects stay although a run of Helm deletes them.

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
};

use jiff::Timestamp;
use kogge_api::{Message, condition::whole_seconds, reason};
use kogge_client::Error;
use kogge_engine::events::Event;
use kogge_flux_core::{destination::Destination, rules::ownership::named};
use kogge_flux_removal::{
    self as removal,
    last::{self, Needed},
    request,
};
use kogge_model::{
    ObjectKey, object,
    well_known::{CONFLICT_RESOLUTION, HELM_HOOK, HELM_REVISION_PREFIX},
};
use kogge_owners::lineage::release_of;
use kogge_release::{Action, Stored, Target, helm::Shared};
use kogge_sync::{
    inventory::Id,
    marks::is_protected,
    removal::{Cause, Fate, Removal},
};
use serde_json::Value;
use tokio::sync::OnceCell;

use super::{Subject, finished_hooks, holds::Renders, objects::entry, rivals};

pub(super) type Fates = BTreeMap<ObjectKey, Fate>;

pub(super) struct Keeper {
    subject: Subject,
    action: Action,
    renders: Renders,
    /// The objects of the revision that the run replaces.
    before: Vec<ObjectKey>,
    started: Timestamp,
    /// They are decided at the first deletion, which may come long after the start.
    fates: OnceCell<Fates>,
    needed: OnceLock<Needed>,
}

/// The reason why an object stays.
enum Stays {
    ForGood,
    /// The release decides about it again after the run. The text is for an Event.
    ForNow(String),
}

impl Keeper {
    pub async fn new(
        subject: &Subject,
        action: Action,
        renders: Renders,
        stored: Option<&Stored>,
    ) -> Arc<Self> {
        let mut before = Vec::new();
        if let Some(stored) = stored {
            let located = rivals::located(&subject.to, stored.objects(), &stored.namespace).await;
            before.extend(located.into_keys());
        }
        let started = (subject.to.hub.now)();
        let subject = subject.clone();
        let fates = OnceCell::new();
        Arc::new(Self { subject, action, renders, before, started, fates, needed: OnceLock::new() })
    }

    fn is_uninstall(&self) -> bool {
        matches!(self.action, Action::Uninstall | Action::UninstallFailed)
    }

    /// Whether an uninstall leaves an object in place.
    pub async fn keeps_any(&self) -> bool {
        if !self.is_uninstall() {
            return false;
        }
        // Helm meets the same error, and reports it.
        let fates = self.decide().await.unwrap_or_default();
        for live in self.before.iter().filter_map(|key| self.subject.to.value(key)) {
            let fate = fates.get(&ObjectKey::of(&live));
            if !fate.is_some_and(|fate| self.deletes(fate))
                || self.wait_for_stages(&ObjectKey::of(&live), &fates).is_some()
                || self.reason_to_keep(&live, &fates).await.is_some()
            {
                return true;
            }
        }
        false
    }

    pub fn is_shared(self: Arc<Self>) -> Shared {
        Arc::new(move |live| {
            let this = self.clone();
            Box::pin(async move {
                let stays = this.stays(&live).await.unwrap_or_else(|error| {
                    let key = ObjectKey::of(&live);
                    Some(Stays::ForNow(format!("{key} is kept: {}", error.chain())))
                });
                if let Some(Stays::ForNow(why)) = &stays {
                    let Subject { key, to, object: release, .. } = &this.subject;
                    to.hub.events.record(Event::about(release, false, reason::KEPT, why.clone()));
                    this.renders.leave(key, entry(&live));
                }
                let to = &this.subject.to;
                if stays.is_none() && !to.is_remote() && !is_hook_or_revision(&live) {
                    request::announce(to, &request::of(&to.hub, &this.subject.owner()), &live);
                }
                if stays.is_none() {
                    finished_hooks::free_claim(&this.subject, &ObjectKey::of(&live)).await;
                }
                stays.is_some()
            })
        })
    }

    /// The fates of all objects that the run may delete.
    async fn decide(&self) -> Result<Fates, Error> {
        let Subject { key: me, it: release, .. } = &self.subject;
        let mut facts = observe(&self.subject);
        let mut keys = self.before.clone();
        match self.action {
            Action::Rollback(_) | Action::UninstallFailed => facts.cause = Cause::Remediation,
            Action::Uninstall if release.metadata.deletion_timestamp.is_none() => {
                facts.cause = Cause::Reinstall;
            }
            Action::Upgrade => {
                facts.adds_workloads = self.renders.adds_workloads(me);
                keys.retain(|key| self.renders.deletes(me, key));
            }
            _ => {}
        }
        let failed = release.status.history.first().map(|revision| revision.last_deployed);
        fates(&self.subject, &facts, keys, failed).await
    }

    async fn stays(&self, live: &Value) -> Result<Option<Stays>, Error> {
        let Subject { to, object: release, .. } = &self.subject;
        let key = ObjectKey::of(live);
        // Helm deletes hooks and old revisions in most runs, and they are in no inventory.
        if is_hook_or_revision(live) {
            return Ok(self.reason_to_keep(live, &Fates::new()).await.map(Stays::ForNow));
        }
        let decided = self.fates.get_or_try_init(|| self.decide()).await?;
        let mut fate = decided.get(&key).cloned();
        if fate.is_none() {
            // `cleanupOnFail` deletes the objects that a failed upgrade has added, or taken over.
            let facts = Removal { cause: Cause::Remediation, ..Removal::default() };
            let started = Some(whole_seconds(self.started));
            fate = fates(&self.subject, &facts, vec![key.clone()], started).await?.remove(&key);
        }
        let is_approved_definition =
            key.is_definition() && !self.is_uninstall() && self.subject.is_approved();
        Ok(match fate {
            None | Some(Fate::Protected | Fate::PassesOn) => Some(Stays::ForGood),
            Some(Fate::Left(doubt)) => {
                removal::leave(to, release, live, &doubt).await?;
                Some(Stays::ForGood)
            }
            Some(Fate::Kept(keeper)) => Some(Stays::ForNow(removal::why_kept(&key, &keeper))),
            _ if is_approved_definition => None,
            Some(Fate::Waits(other)) => {
                Some(Stays::ForNow(format!("{key} is kept until {} has run", named(&other))))
            }
            Some(fate) if !self.deletes(&fate) => {
                Some(Stays::ForNow(format!("{key} is kept until an approval")))
            }
            Some(_) if let Some(wait) = self.wait_for_stages(&key, decided) => {
                Some(Stays::ForNow(wait.text))
            }
            Some(_) => self.reason_to_keep(live, decided).await.map(Stays::ForNow),
        })
    }

    fn wait_for_stages(&self, key: &ObjectKey, fates: &Fates) -> Option<Message> {
        let needed = self.needed.get_or_init(|| needed_by_stages(&self.subject, fates));
        last::wait(needed).filter(|_| needed.contains_key(key))
    }

    fn deletes(&self, fate: &Fate) -> bool {
        *fate == Fate::Deleted
            || matches!(fate, Fate::NeedsApproval(_)) && self.subject.is_approved()
    }

    /// The reason why a Namespace or a definition stays for its content.
    async fn reason_to_keep(&self, live: &Value, fates: &Fates) -> Option<String> {
        let goes = |content: &Value| self.is_uninstall() && self.goes(content, fates);
        self.subject.to.reason_to_keep(&ObjectKey::of(live), &goes).await
    }

    /// Whether an uninstall deletes an object, maybe after its Namespace or its definition.
    fn goes(&self, live: &Value, fates: &Fates) -> bool {
        let Subject { key: me, to, it: release, .. } = &self.subject;
        if !is_hook_or_revision(live) {
            return fates.get(&ObjectKey::of(live)).is_some_and(|fate| self.deletes(fate));
        }
        let owner = release_of(&to.with_hub_names(live.clone()));
        let is_hook = object::annotation(live, HELM_HOOK).is_some();
        let is_own = owner.as_ref() == Some(me)
            || owner.is_none() && is_hook
            || object::name(live).starts_with(&Target::present(release).revision_prefix());
        is_own && !is_protected(live)
    }
}

/// The objects among these that [go last](last).
pub(super) fn needed_by_stages(subject: &Subject, fates: &Fates) -> Needed {
    let Subject { key: me, to, .. } = subject;
    if to.is_remote() || !request::is_from_git(&request::of(&to.hub, &subject.owner())) {
        return Needed::new();
    }
    let deleted = fates.iter().filter(|(_, fate)| **fate == Fate::Deleted);
    last::needed(&to.hub, me, &deleted.map(|(key, _)| key.clone()).collect())
}

/// See [`removal::observe`].
pub(super) fn observe(subject: &Subject) -> Removal {
    let owner = subject.owner();
    removal::observe(&subject.to, &owner, &request::of(&subject.to.hub, &owner))
}

/// The fates of those objects that exist and are the release's to remove. `failed` is the time of the
/// revision that a remediation undoes.
pub(super) async fn fates(
    subject: &Subject,
    facts: &Removal,
    mut keys: Vec<ObjectKey>,
    failed: Option<Timestamp>,
) -> Result<Fates, Error> {
    let Subject { key: me, to, .. } = subject;
    // Flux on the cluster has installed a child, and would act on its deletion.
    keys.retain(|key| !to.is_child(key));
    to.load(keys.clone()).await?;
    let live: Vec<Value> =
        keys.iter().filter_map(|key| to.value(key)).filter(|live| !to.is_copy(live)).collect();
    let others = rivals::objects_of_others(to, me);
    let fates = removal::fates(to, facts, &live, |candidate, live| {
        let created = object::text(live, "/metadata/creationTimestamp").parse().ok();
        candidate.is_wanted = others.contains(&Id::of(live).to_string());
        candidate.is_older_than_failure =
            failed.is_none() || created < failed || may_have_overwritten(to, live);
    });
    Ok(live.iter().map(ObjectKey::of).zip(fates.await).collect())
}

/// A new template may have taken older objects over on its clusters, whose age the hub does not know.
fn may_have_overwritten(to: &Destination, live: &Value) -> bool {
    let by_policy = || {
        let binding = to.hub.cache.binding(&ObjectKey::of(live));
        binding.is_some_and(|stored| stored.spec.conflict_resolution == "Overwrite")
    };
    let asks = object::annotation(live, CONFLICT_RESOLUTION) == Some("overwrite");
    !to.is_remote() && (asks || by_policy())
}

fn is_hook_or_revision(live: &Value) -> bool {
    object::annotation(live, HELM_HOOK).is_some()
        || object::name(live).starts_with(HELM_REVISION_PREFIX)
}
