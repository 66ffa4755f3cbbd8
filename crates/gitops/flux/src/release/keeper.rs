//! Decides which objects stay although a run of Helm deletes them.

use std::{
    collections::BTreeSet,
    sync::{Arc, OnceLock},
};

use jiff::Timestamp;
use kogge_api::{flux::HelmRelease, reason};
use kogge_engine::events::Event;
use kogge_model::{
    ObjectKey, object,
    well_known::{HELM_HOOK, HELM_REVISION_PREFIX},
};
use kogge_release::{Action, Stored, Target, helm::Shared};
use kogge_sync::{
    gate::{holds_data, may_have_data},
    inventory::Id,
};
use serde_json::Value;

use super::{
    Subject,
    holds::{Renders, is_kept},
    leftovers,
    objects::entry,
    rivals,
};
use crate::{
    instances::stages,
    removal::is_approved,
    rules::ownership::{named, release_of},
};

pub(super) struct Keeper {
    subject: Subject,
    action: Action,
    renders: Renders,
    started: Timestamp,
    /// It is read at the first deletion, since that needs all releases.
    others: OnceLock<BTreeSet<String>>,
}

/// The reason why an object stays.
enum Stays {
    ForGood,
    /// It stays only for now. The text is for an Event.
    Left(String),
}

impl Keeper {
    pub fn new(subject: &Subject, action: Action, renders: Renders) -> Arc<Self> {
        let started = (subject.to.hub.now)();
        Arc::new(Self {
            subject: subject.clone(),
            action,
            renders,
            started,
            others: OnceLock::new(),
        })
    }

    fn is_uninstall(&self) -> bool {
        matches!(self.action, Action::Uninstall | Action::UninstallFailed)
    }

    /// Whether an uninstall leaves an object of this revision in place.
    pub async fn keeps_any(&self, stored: Option<&Stored>) -> bool {
        let Some(stored) = stored.filter(|_| self.is_uninstall()) else { return false };
        let to = &self.subject.to;
        let own = rivals::located(to, stored.objects(), &stored.namespace).await;
        // Helm meets the same error, and reports it.
        let _ = to.load(own.keys().cloned().collect()).await;
        for (key, manifest) in own {
            if self.stays(&to.value(&key).unwrap_or(manifest)).await.is_some() {
                return true;
            }
        }
        false
    }

    pub fn is_shared(self: Arc<Self>) -> Shared {
        Arc::new(move |live| {
            let this = self.clone();
            Box::pin(async move {
                let stays = this.stays(&live).await;
                if let Some(Stays::Left(why)) = &stays {
                    let Subject { key, to, object: release, .. } = &this.subject;
                    to.hub.events.record(Event::about(release, false, reason::KEPT, why.clone()));
                    this.renders.leave(key, entry(&live));
                }
                stays.is_some()
            })
        })
    }

    async fn stays(&self, live: &Value) -> Option<Stays> {
        let Subject { key: me, to, object: release, .. } = &self.subject;
        let key = ObjectKey::of(live);
        // Helm deletes hooks and old revisions in most runs, and they are in no inventory.
        let is_listed = !is_hook_or_revision(live);
        if is_listed && self.stays_for_good(live) {
            return Some(Stays::ForGood);
        }
        if is_listed && self.stays_for_next_install(live) {
            return Some(Stays::Left(format!("{key} is kept for the next install of the release")));
        }
        if is_listed
            && self.action == Action::Upgrade
            && let Some(why) = stages::reason_to_keep(&self.subject.it.metadata)
        {
            return Some(Stays::Left(format!("{key} is kept: {why}")));
        }
        let is_container = key.is_namespace() || key.is_definition();
        let may_wait = || !is_container && self.renders.lets_objects_wait(me);
        if is_listed && self.action == Action::Upgrade && (holds_data(&key) || may_wait()) {
            return self.moves(&key, live);
        }
        if key.is_definition() && !self.is_uninstall() && is_approved(release) {
            return None;
        }
        to.reason_to_keep(&key, &|it| self.goes(it)).await.map(Stays::Left)
    }

    fn stays_for_good(&self, live: &Value) -> bool {
        let Subject { key: me, to, .. } = &self.subject;
        let key = ObjectKey::of(live);
        let others = || self.others.get_or_init(|| rivals::objects_of_others(to, me));
        // Flux on the cluster has installed a child, and would act on its deletion.
        to.is_copy(live)
            || to.is_child(&key)
            || others().contains(&Id::of(live).to_string())
            || holds_data(&key) && self.is_older_than_failure(live)
    }

    /// Whether this run makes room for a release with another name or chart, which may take the data over.
    fn stays_for_next_install(&self, live: &Value) -> bool {
        let release = &self.subject.it;
        self.action == Action::Uninstall
            && release.metadata.deletion_timestamp.is_none()
            && outlives_reinstall(release, live)
    }

    /// Whether this run remediates a failed revision, and the object is older than that. That revision may
    /// have taken the object over from another owner.
    fn is_older_than_failure(&self, live: &Value) -> bool {
        let created: Option<Timestamp> =
            object::text(live, "/metadata/creationTimestamp").parse().ok();
        let failed = self.subject.it.status.history.first();
        matches!(self.action, Action::Rollback(_) | Action::UninstallFailed)
            && failed.is_none_or(|it| created < Some(it.last_deployed))
    }

    /// An object that has left the chart may be on its way to another owner, or may have arrived there.
    fn moves(&self, key: &ObjectKey, live: &Value) -> Option<Stays> {
        let Subject { key: me, to, .. } = &self.subject;
        if let Some(heir) = leftovers::heir(&self.subject, self.started, holds_data(key)) {
            return Some(Stays::Left(format!("{key} is kept until {} has run", named(&heir))));
        }
        let is_taken = rivals::is_taken(&self.subject, live)
            || rivals::objects_of_others(to, me).contains(&Id::of(live).to_string());
        is_taken.then_some(Stays::ForGood)
    }

    /// Whether this run deletes an object, maybe after its Namespace or its definition.
    fn goes(&self, live: &Value) -> bool {
        let Subject { key: me, to, it, .. } = &self.subject;
        let owner = release_of(&to.with_hub_names(live.clone()));
        let is_own = owner.as_ref() == Some(me);
        let is_deleted = if is_hook_or_revision(live) {
            let is_hook = object::annotation(live, HELM_HOOK).is_some();
            is_own
                || owner.is_none() && is_hook
                || object::name(live).starts_with(&Target::present(it).revision_prefix())
        } else {
            is_own && !self.stays_for_good(live) && !self.stays_for_next_install(live)
        };
        self.is_uninstall() && is_deleted && !is_kept(live)
    }
}

/// Whether an object stays when its release is uninstalled for another name or chart. The next
/// StatefulSet may need another selector, and finds the claims of the old one unless these go with it.
pub(crate) fn outlives_reinstall(release: &HelmRelease, live: &Value) -> bool {
    let key = ObjectKey::of(live);
    let deletes_claims =
        object::text(live, "/spec/persistentVolumeClaimRetentionPolicy/whenDeleted") == "Delete";
    may_have_data(&key)
        && (key.group != "apps" || deletes_claims)
        && !release.spec.install.disable_take_ownership
}

fn is_hook_or_revision(live: &Value) -> bool {
    object::annotation(live, HELM_HOOK).is_some()
        || object::name(live).starts_with(HELM_REVISION_PREFIX)
}
