//! Remembers the last apply of each object. An unchanged object needs no request, a changed one is
//! applied again, and one that another Kustomization took over stays with it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Mutex,
};

use kogge_engine::cache::{self, Object};
use kogge_model::{ObjectKey, locks, object};
use kogge_owners::ignore;
use kogge_sync::{canonical, drift};
use serde_json::Value;

use super::{apply::MANAGER, owner};

/// An object in Git, with its paths of `spec.ignore`.
#[derive(Clone, Copy)]
pub(super) struct Manifest<'a> {
    pub value: &'a Value,
    pub ignored: &'a [String],
}

/// The state of an object right after it was applied, or when another Kustomization was found to
/// own it.
pub(super) struct LastApply {
    manifest: String,
    revision: u64,
    /// A hash of the hub's object, without status, bookkeeping and ignored fields.
    live: String,
    /// The `FieldsV1` that Git owns, as JSON. The parsed form is twenty times as large.
    fields: Box<str>,
    /// The Kustomization that took the object over.
    rival: Option<ObjectKey>,
}

#[derive(Default)]
pub(super) struct Memory {
    /// By Kustomization, then by object.
    applied: Mutex<BTreeMap<ObjectKey, BTreeMap<ObjectKey, LastApply>>>,
    /// By object, the Kustomizations that were found to have the same manifest as its owner.
    sharers: Mutex<BTreeMap<ObjectKey, BTreeSet<ObjectKey>>>,
}

/// The state of an object on the hub compared with its manifest in Git.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum SyncState {
    AsApplied,
    HasToBeApplied,
    /// Another Kustomization applied it later, and nothing changed in this one since.
    TakenOver(ObjectKey),
}

impl Manifest<'_> {
    fn hash(self) -> String {
        let mut bytes = canonical::bytes(self.value);
        bytes.extend(self.ignored.iter().flat_map(|it| it.bytes().chain([0])));
        canonical::hash(&bytes)
    }
}

impl LastApply {
    pub fn new(manifest: Manifest<'_>, live: &Value, rival: Option<ObjectKey>) -> Self {
        Self {
            manifest: manifest.hash(),
            revision: object::resource_version(live).parse().unwrap_or(0),
            live: live_hash(live, manifest.ignored),
            fields: ignore::without_fields(fields(live), live, manifest.ignored).to_string().into(),
            rival,
        }
    }

    pub fn is_newer_than(&self, live: &Object) -> bool {
        live.revision < self.revision
    }

    pub fn has_rival(&self) -> bool {
        self.rival.is_some()
    }

    pub fn has_manifest(&self, manifest: Manifest<'_>) -> bool {
        self.manifest == manifest.hash()
    }
}

/// Compares an object on the hub with its manifest. `exists` checks whether a Kustomization exists.
/// `already_applied` is true if the object was applied at this revision before. After a restart
/// `known` may be missing all the same.
pub(super) fn sync_state(
    manifest: Manifest<'_>,
    live: Option<&Object>,
    known: Option<&LastApply>,
    me: &ObjectKey,
    exists: impl Fn(&ObjectKey) -> bool,
    already_applied: bool,
) -> SyncState {
    // Variables and includes change a manifest without a new revision.
    let already_applied = already_applied && known.is_none();
    let known = known.filter(|it| it.has_manifest(manifest));
    let Some(live) = live else {
        // A finished Job that has expired would run again.
        let expires = manifest.value["kind"] == "Job"
            && manifest.value.pointer("/spec/ttlSecondsAfterFinished").is_some();
        let has_run = expires && (known.is_some() || already_applied);
        return if has_run { SyncState::AsApplied } else { SyncState::HasToBeApplied };
    };
    if let Some(known) = known.filter(|it| live.revision <= it.revision) {
        let is_free = known.rival.as_ref().is_some_and(|it| !exists(it));
        return if is_free { SyncState::HasToBeApplied } else { SyncState::AsApplied };
    }
    let live = live.value();
    match owner(&live).filter(|it| it != me && exists(it)) {
        Some(rival) if known.is_some() || already_applied => SyncState::TakenOver(rival),
        None if known.is_some_and(|it| it.live == live_hash(&live, manifest.ignored)) => {
            SyncState::AsApplied
        }
        _ => SyncState::HasToBeApplied,
    }
}

impl Memory {
    pub fn read<T>(
        &self,
        me: &ObjectKey,
        object: &ObjectKey,
        map: impl FnOnce(Option<&LastApply>) -> T,
    ) -> T {
        map(locks::lock(&self.applied).get(me).and_then(|it| it.get(object)))
    }

    pub fn record(&self, me: &ObjectKey, object: ObjectKey, known: LastApply) {
        locks::lock(&self.applied).entry(me.clone()).or_default().insert(object, known);
    }

    pub fn forget(&self, me: &ObjectKey, object: &ObjectKey) {
        if let Some(it) = locks::lock(&self.applied).get_mut(me) {
            it.remove(object);
        }
    }

    pub fn share(&self, me: &ObjectKey, object: &ObjectKey) {
        locks::lock(&self.sharers).entry(object.clone()).or_default().insert(me.clone());
    }

    /// The Kustomizations that have shared an object. They may no longer have it.
    pub fn sharers(&self, object: &ObjectKey) -> BTreeSet<ObjectKey> {
        locks::lock(&self.sharers).get(object).cloned().unwrap_or_default()
    }

    /// Whether another Kustomization has taken one of its objects.
    pub fn has_rivals(&self, me: &ObjectKey) -> bool {
        locks::lock(&self.applied).get(me).is_some_and(|all| all.values().any(LastApply::has_rival))
    }

    /// Whether the Kustomization has applied anything since the hub started.
    pub fn has(&self, me: &ObjectKey) -> bool {
        locks::lock(&self.applied).contains_key(me)
    }

    /// Removes a deleted Kustomization.
    pub fn forget_all(&self, me: &ObjectKey) {
        locks::lock(&self.applied).remove(me);
        locks::lock(&self.sharers).retain(|_, all| !(all.remove(me) && all.is_empty()));
    }
}

/// Describes fields of Git that were changed or removed since the last apply. Other Kustomizations
/// may change them.
pub(super) fn drift(
    known: Option<&LastApply>,
    live: Option<&Object>,
    me: &ObjectKey,
) -> Option<String> {
    let known = known.filter(|it| it.rival.is_none())?;
    let Some(live) = live else { return Some("deleted".to_owned()) };
    if live.revision <= known.revision {
        return None;
    }
    let live = live.value();
    if owner(&live).is_some_and(|it| it != *me) {
        return None;
    }
    let fields: Value = serde_json::from_str(&known.fields).ok()?;
    let taken = drift::fields_taken(&fields, &live, MANAGER);
    (!taken.is_empty()).then(|| drift::describe(&fields, &live, MANAGER))
}

fn live_hash(object: &Value, ignored: &[String]) -> String {
    let content = ignore::without(cache::without_status(object.clone()), ignored);
    canonical::hash(&canonical::bytes(&content))
}

fn fields(live: &Value) -> Value {
    let ours = object::items(live, "/metadata/managedFields").iter().find(|it| {
        it["manager"] == MANAGER && it["operation"] == "Apply" && it.get("subresource").is_none()
    });
    ours.map(|it| it["fieldsV1"].clone()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn key(name: &str) -> ObjectKey {
        ObjectKey::new(super::super::GROUP, "Kustomization", "infra", name)
    }

    fn plain(value: &Value) -> Manifest<'_> {
        Manifest { value, ignored: &[] }
    }

    fn labelled(name: &str, revision: u64, data: &str) -> Value {
        json!({"kind": "Namespace", "data": data, "metadata": {"name": "shop",
            "resourceVersion": revision.to_string(), "labels": {
            "kustomize.toolkit.fluxcd.io/name": name, "kustomize.toolkit.fluxcd.io/namespace": "infra"}}})
    }

    fn stored(object: &Value) -> Object {
        let revision = object::resource_version(object).parse().unwrap();
        Object::new(object.to_string().into(), revision)
    }

    /// Checks the state of an object that Kustomization `one` applied at revision 1.
    #[track_caller]
    fn check(known: Option<&LastApply>, live: &Value, already_applied: bool, want: &SyncState) {
        let exists = |it: &ObjectKey| it.name != "gone";
        let found = sync_state(
            plain(&json!({"a": 1})),
            Some(&stored(live)),
            known,
            &key("one"),
            exists,
            already_applied,
        );
        assert_eq!(found, *want);
    }

    #[test]
    fn object_is_applied_again_when_it_changed_on_the_hub_or_in_git() {
        let applied = labelled("one", 1, "a");
        let known = LastApply::new(plain(&json!({"a": 1})), &applied, None);
        check(Some(&known), &applied, false, &SyncState::AsApplied);
        check(Some(&known), &labelled("one", 2, "a"), false, &SyncState::AsApplied);
        check(Some(&known), &labelled("one", 2, "b"), false, &SyncState::HasToBeApplied);
        let older = LastApply::new(plain(&json!({"a": 0})), &applied, None);
        check(Some(&older), &applied, false, &SyncState::HasToBeApplied);
        check(None, &applied, true, &SyncState::HasToBeApplied);
        let missing =
            sync_state(plain(&json!({"a": 1})), None, Some(&known), &key("one"), |_| true, true);
        assert_eq!(missing, SyncState::HasToBeApplied);
    }

    #[test]
    fn last_kustomization_that_applied_an_object_keeps_it() {
        let known = LastApply::new(plain(&json!({"a": 1})), &labelled("one", 1, "a"), None);
        let taken = SyncState::TakenOver(key("two"));
        check(Some(&known), &labelled("two", 2, "a"), false, &taken);
        check(None, &labelled("two", 2, "a"), true, &taken);
        check(None, &labelled("two", 2, "a"), false, &SyncState::HasToBeApplied);
        let older = LastApply::new(plain(&json!({"a": 0})), &labelled("one", 1, "a"), None);
        check(Some(&older), &labelled("two", 2, "a"), false, &SyncState::HasToBeApplied);
        check(Some(&known), &labelled("gone", 2, "a"), false, &SyncState::HasToBeApplied);
    }

    #[test]
    fn manifest_that_changed_at_the_same_revision_is_applied() {
        let job =
            |image| json!({"kind": "Job", "spec": {"ttlSecondsAfterFinished": 1, "a": image}});
        let known = LastApply::new(plain(&job("old")), &labelled("one", 1, "a"), None);
        let expired = |it| sync_state(plain(&it), None, Some(&known), &key("one"), |_| true, true);
        assert_eq!(expired(job("old")), SyncState::AsApplied);
        assert_eq!(expired(job("new")), SyncState::HasToBeApplied);
        check(Some(&known), &labelled("two", 2, "a"), true, &SyncState::HasToBeApplied);
    }

    #[test]
    fn object_returns_when_its_new_owner_is_deleted() {
        let live = labelled("two", 2, "a");
        let lost = |rival| LastApply::new(plain(&json!({"a": 1})), &live, Some(key(rival)));
        check(Some(&lost("two")), &live, false, &SyncState::AsApplied);
        check(Some(&lost("gone")), &live, false, &SyncState::HasToBeApplied);
    }
}
