//! Finds the objects that have moved from one Kustomization to another owner.

use std::collections::BTreeSet;

use kogge_api::{
    condition, find_condition,
    flux::{InventoryEntry, Kustomization},
    kind::KUSTOMIZATION,
    reason,
};
use kogge_flux_core::{
    destination::Destination,
    parents::is_parent,
    rules::{released, sharers},
};
use kogge_git::RenderedObject;
use kogge_model::ObjectKey;
use kogge_owners::{
    kinds::is_kogges,
    lineage::release_of,
    owner::{Owner, is_owner},
};
use kogge_sync::inventory::{Id, refers_to};

use super::{
    KustomizationController,
    build::Rendered,
    has_applied,
    inventory::{self, entries},
    prune::Elsewhere,
    source_of,
    spec::{inputs, unsupported},
};

impl KustomizationController {
    /// Finds other Kustomizations that have the objects that left `it`. Kustomizations of the same
    /// source are rendered, since a commit that moves a file reaches them at the same time. For
    /// others the inventory counts.
    pub(super) async fn elsewhere(
        &self,
        me: &ObjectKey,
        to: &Destination,
        kustomization: &Kustomization,
        departed: &[InventoryEntry],
    ) -> Elsewhere {
        let mut elsewhere = Elsewhere::default();
        if departed.is_empty() {
            return elsewhere;
        }
        let leaves = |key: &ObjectKey| departed.iter().any(|it| is_entry_of(it, key));
        let ids = departed.iter().map(|it| it.id.clone()).collect();
        // An inventory lacks the objects that a running Helm has just taken.
        let live = departed.iter().filter_map(|it| to.value(&inventory::key(it)?));
        let mut releases: BTreeSet<_> = live.filter_map(|it| release_of(&it)).collect();
        releases.extend(released::listing_any(to, &ids));
        releases.retain(|it| !leaves(it) && to.has_owner(it));
        elsewhere.released.extend(sharers::awaited_by_others(to, me, |it| !leaves(it)));
        elsewhere.released.extend(releases.iter().flat_map(|it| released::ids(to, it)));
        let revision = self.revision_for(kustomization);
        for (key, other) in to.owners(KUSTOMIZATION) {
            let Ok(other) = serde_json::from_slice::<Kustomization>(&other.bytes) else { continue };
            // A Kustomization that also left Git takes over nothing.
            if key == *me || leaves(&key) || other.metadata.deletion_timestamp.is_some() {
                continue;
            }
            let mut departed = self.takeable(kustomization, &other, departed).await;
            // The instances of a parent write their own instance in place of a departed parent.
            if self.is_parent(&key) {
                departed.retain(|it| !inventory::key(it).is_some_and(|key| self.is_parent(&key)));
            }
            if departed.is_empty() {
                continue;
            }
            let has: Vec<&InventoryEntry> = match self.contents(kustomization, &other).await {
                Contents::Rendered(rendered) => {
                    let is_final =
                        self.revision_for(&other) == revision && !self.awaits_stage(&key);
                    if is_final && let Some(all) = namespaces(&rendered) {
                        elsewhere.rendered.insert(key.clone(), all);
                    }
                    departed.into_iter().filter(|it| renders(&rendered, it)).collect()
                }
                Contents::Owned => departed.into_iter().filter(|it| owns(&other, it)).collect(),
            };
            elsewhere.found.extend(has.into_iter().map(|it| (it.id.clone(), key.clone())));
        }
        elsewhere
    }

    pub(super) fn is_parent(&self, key: &ObjectKey) -> bool {
        is_owner(key) && self.hub.cache.value(key).is_some_and(|it| is_parent(&self.hub, &it))
    }

    /// Such an instance renders its old spec, and its next one may have other objects.
    fn awaits_stage(&self, key: &ObjectKey) -> bool {
        let owner = Owner::find(&self.hub.cache, key);
        owner.is_some_and(|owner| kogge_flux_removal::awaits_stage(&self.hub, &owner))
    }

    /// The stages of two owners may give them different revisions of one source.
    fn revision_for(&self, reader: &Kustomization) -> Option<String> {
        self.files(reader).ok().map(|source| source.revisions())
    }

    /// A suspended Kustomization counts too, since it applies its objects when it is resumed.
    async fn contents(&self, kustomization: &Kustomization, other: &Kustomization) -> Contents {
        let key = source_of(other);
        let applies = unsupported(other).blocking.is_empty() && self.may_use_source(other);
        let source = self.files(other).ok();
        // A Kustomization that waits for an object does not have it in its inventory yet.
        let ready = find_condition(&other.status.conditions, condition::READY);
        let waits = ready.is_some_and(|it| it.reason == reason::OBJECT_CONFLICT);
        let Some(source) = source.filter(|_| applies && (waits || key == source_of(kustomization)))
        else {
            return Contents::Owned;
        };
        if !source.has_includes && has_current_inventory(other, kustomization, &source.revisions())
        {
            return Contents::Owned;
        }
        self.build(other, source).await.map_or(Contents::Owned, Contents::Rendered)
    }
}

/// The namespaces that rendered objects may have. `None` if one of them is an owner, whose objects may be
/// anywhere.
fn namespaces(rendered: &[RenderedObject]) -> Option<BTreeSet<String>> {
    let keys: Vec<ObjectKey> = rendered.iter().map(|object| ObjectKey::of(&object.value)).collect();
    if keys.iter().any(is_owner) {
        return None;
    }
    let placed = || keys.iter().filter(|key| !is_kogges(key));
    let mut all: BTreeSet<String> = placed().map(|key| key.namespace.clone()).collect();
    // An object that names no namespace may be of a kind that has one.
    if placed().any(|key| key.namespace.is_empty() && !key.is_namespace()) {
        all.insert("default".to_owned());
    }
    Some(all)
}

/// Whether the inventory of `other` equals its render, while objects leave `it`.
fn has_current_inventory(
    other: &Kustomization,
    kustomization: &Kustomization,
    revision: &str,
) -> bool {
    // Objects that leave without a commit may have moved by a change of the source's spec.
    let is_same_revision = kustomization.status.last_applied_revision == revision
        && kustomization.metadata.deletion_timestamp.is_none();
    let has_waiting_objects = find_condition(&other.status.conditions, condition::PRUNED).is_some();
    !is_same_revision
        && !has_waiting_objects
        && has_applied(other, revision)
        && inputs(other).is_empty()
}

fn is_entry_of(entry: &InventoryEntry, key: &ObjectKey) -> bool {
    Id::parse(&entry.id).is_some_and(|id| {
        (id.group, id.kind, id.namespace, id.name)
            == (key.group.clone(), key.kind.clone(), key.namespace.clone(), key.name.clone())
    })
}

/// The source for the list of a Kustomization's objects.
enum Contents {
    Rendered(Rendered),
    Owned,
}

fn owns(kustomization: &Kustomization, entry: &InventoryEntry) -> bool {
    entries(kustomization).iter().any(|it| it.id == entry.id)
}

/// Whether an object of an inventory is among those rendered, whose namespaces are as written.
fn renders(rendered: &[RenderedObject], entry: &InventoryEntry) -> bool {
    rendered.iter().any(|it| refers_to(entry, &ObjectKey::of(&it.value)))
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;
    use kogge_api::{Condition, set_condition};
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(id: &str, namespace: &str, want: bool) {
        let value = json!({"apiVersion": "v1", "kind": "Secret",
            "metadata": {"name": "a", "namespace": namespace}});
        let rendered = RenderedObject { value, file: String::new(), line: 0 };
        let entry = InventoryEntry { id: id.into(), v: "v1".into() };
        assert_eq!(renders(&[rendered], &entry), want, "{id}");
    }

    #[test]
    fn object_is_found_with_or_without_a_namespace_in_its_file() {
        check("shop_a__Secret", "shop", true);
        check("shop_a__Secret", "other", false);
        check("default_a__Secret", "", true);
        check("_a__Secret", "ignored", true);
        check("shop_b__Secret", "shop", false);
        check("shop_a_example.com_Secret", "shop", false);
    }

    #[test]
    fn objects_that_leave_without_a_commit_are_searched_in_renders() {
        let applied = |revision: &str| {
            let mut it = Kustomization::default();
            let ready = Condition::new("Ready", true, "Any", "");
            set_condition(&mut it.status.conditions, ready, Timestamp::UNIX_EPOCH);
            it.status.last_applied_revision = revision.to_owned();
            it
        };
        assert!(has_current_inventory(&applied("2"), &applied("1"), "2"));
        assert!(!has_current_inventory(&applied("1"), &applied("1"), "2"));
        assert!(!has_current_inventory(&applied("2"), &applied("2"), "2"));
    }
}
