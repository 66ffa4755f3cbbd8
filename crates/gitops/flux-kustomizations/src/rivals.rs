//! Finds objects that another Kustomization or a HelmRelease renders in another way, before an
//! attempt writes anything. `rules/ownership` has the rule.
//!
//! The other Kustomization is built for the comparison, since the commit that moves a file may not
//! have reached it yet.

use std::collections::BTreeMap;

use kogge_flux_core::{
    context::Fleet,
    destination::Destination,
    leaving::yields,
    rules::{
        ownership::{check_on_cluster, conflict, fingerprint, overwrites, reserve},
        sharers::{self, Change},
    },
};
use kogge_flux_sources::source;
use kogge_git::RenderedObject;
use kogge_model::{ObjectKey, object};
use kogge_owners::lineage::release_of;
use serde_json::{Value, json};

use super::{
    KustomizationController,
    build::Rendered,
    item::{Item, normalized},
    marks::{Treatment, treatment},
    memory::LastApply,
    owner,
};

/// The comparisons of one attempt.
pub(super) struct Rivals<'a> {
    controller: &'a KustomizationController,
    to: &'a Destination,
    me: &'a ObjectKey,
    items: &'a [Item],
    /// `None` for a Kustomization that cannot be built.
    renders: BTreeMap<ObjectKey, Option<Rendered>>,
    /// The fleet with the policies that this attempt writes.
    fleet: Option<Box<dyn Fleet>>,
}

impl<'a> Rivals<'a> {
    pub fn new(
        controller: &'a KustomizationController,
        to: &'a Destination,
        me: &'a ObjectKey,
        items: &'a [Item],
    ) -> Self {
        Self { controller, to, me, items, renders: BTreeMap::new(), fleet: None }
    }

    /// Returns the first conflict of the objects that the attempt would write.
    pub async fn check_writes(&mut self, written: &[&Item]) -> Result<(), String> {
        let to = self.to;
        let memory = &self.controller.memory;
        reserve(to, self.me, written.iter().map(|it| &it.value))?;
        let mut changes = Vec::new();
        for item in written {
            let Some(live) = to.value(&item.key) else { continue };
            let merges =
                matches!(treatment(&item.value, None), Treatment::Apply { merge: true, .. });
            let mut others = memory.sharers(&item.key);
            // Healing drift changes nothing for the Kustomizations that share the object.
            let is_applied =
                |last: Option<&LastApply>| last.is_some_and(|it| it.has_manifest(item.manifest()));
            if memory.read(self.me, &item.key, is_applied) {
                others.clear();
            } else if !merges && release_of(&live).is_some() {
                changes.push(Change { manifest: &item.value, live: live.clone() });
            }
            others.extend(owner(&live));
            others.remove(self.me);
            for other in others {
                if self.differs(item, &live, &other).await {
                    return Err(conflict(to, &item.key, [self.me, &other]));
                }
            }
        }
        if to.is_remote() {
            return check_on_cluster(to, self.me, written.iter().map(|it| &it.value));
        }
        sharers::check(to, self.me, &changes, |it| !self.is_leaving(it))
    }

    /// Returns the first conflict of the objects that stay with other Kustomizations, as an earlier
    /// release may have left them. The equal ones are recorded as shared.
    pub async fn check_left(&mut self, left: &[&Item]) -> Option<String> {
        let to = self.to;
        let memory = &self.controller.memory;
        let mut found = None;
        for item in left {
            let Some(live) = to.value(&item.key) else { continue };
            let Some(other) = owner(&live).filter(|it| it != self.me) else { continue };
            if self.differs(item, &live, &other).await {
                found.get_or_insert_with(|| conflict(to, &item.key, [self.me, &other]));
            } else {
                memory.share(self.me, &item.key);
            }
        }
        found
    }

    /// Whether `other` still has the object, with other content or for other clusters.
    async fn differs(&mut self, item: &Item, live: &Value, other: &ObjectKey) -> bool {
        if self.is_leaving(other) || !self.to.has_owner(other) {
            return false;
        }
        let controller = self.controller;
        if !self.renders.contains_key(other) {
            self.renders.insert(other.clone(), controller.rendered_by(other).await);
        }
        let Some(rendered) = &self.renders[other] else {
            return overwrites(&controller.hub.cache, other, &item.value, live);
        };
        // The placement of a Namespace does not count, and most shared objects are Namespaces.
        let present = &*controller.hub.fleet;
        let items = self.items;
        let later = || present.with_policies(&items.iter().map(|it| &it.value).collect::<Vec<_>>());
        let is_placed = !self.to.is_remote() && !item.key.is_namespace();
        let fleet = if is_placed { Some(&**self.fleet.get_or_insert_with(later)) } else { None };
        // `commonMetadata` gives a shared source the labels of each owner. They reach no cluster.
        let is_source = self.to.is_child(&item.key) && item.key.group == source::GROUP;
        let hash = |manifest: &Value| {
            if is_source {
                fingerprint(&json!({"spec": manifest["spec"]}), None)
            } else {
                fingerprint(manifest, fleet)
            }
        };
        manifest(rendered, item).is_some_and(|theirs| {
            treatment(&theirs, Some(&Value::Null)) != Treatment::LeaveAlone
                && hash(&theirs) != hash(&item.value)
        })
    }

    /// Whether an owner is deleted, has lost its cluster, or left this Kustomization and is about to
    /// be pruned.
    fn is_leaving(&self, other: &ObjectKey) -> bool {
        self.controller.hub.cache.value(other).is_none_or(|stored| {
            let has_left = self.items.iter().all(|it| it.key != *other);
            object::is_deleting(&stored)
                || (has_left && owner(&stored).as_ref() == Some(self.me))
                || yields(&self.controller.hub, other, self.me)
        })
    }
}

/// The manifest of the same object in another render.
fn manifest(rendered: &[RenderedObject], item: &Item) -> Option<Value> {
    let like = |it: &&RenderedObject| {
        object::name(&it.value) == item.key.name && it.value["kind"] == item.value["kind"]
    };
    let mut all =
        rendered.iter().filter(like).map(|it| normalized(&it.value, item.resource.namespaced));
    all.find(|it| ObjectKey::of(it) == item.key)
}
