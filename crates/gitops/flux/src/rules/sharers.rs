//! The rule that an owner changes an object that others have too only together with them.
//!
//! A release is rendered only while Helm runs. So an owner that has to wait leaves its manifests
//! behind. The last owner finds that they agree with its own, and writes first.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::condition;
use kogge_model::{ObjectKey, object};
use kogge_sync::inventory::Id;
use serde_json::Value;

use super::{
    ownership::{
        changes_applied, conflict, contradicts, fingerprint, inventory_of, kustomization_of,
        release_of,
    },
    released::{listing_any, released_by},
};
use crate::context::Context;

/// A manifest that is new for its owner, and the object on the hub.
pub(crate) struct Change<'a> {
    pub manifest: &'a Value,
    pub live: Value,
}

/// Returns the first conflict of a release with any owner, or of a Kustomization with a release.
/// `stays` selects the owners that count.
pub(crate) fn check(
    hub: &Context,
    me: &ObjectKey,
    changes: &[Change<'_>],
    stays: impl Fn(&ObjectKey) -> bool,
) -> Result<(), String> {
    let releases = releases_with(hub, me, changes);
    let (mut first, mut held) = (None, BTreeMap::new());
    for change in changes {
        let (key, Change { manifest, live }) = (ObjectKey::of(&change.live), change);
        let agrees = |other: &ObjectKey, theirs: &Value| {
            if other.kind == me.kind {
                return fingerprint(manifest, &*hub.fleet) == fingerprint(theirs, &*hub.fleet);
            }
            // Helm never updates a chart's definitions by default, so users apply newer ones.
            key.is_definition()
                || !contradicts(manifest, live)
                || !(contradicts(manifest, theirs) || contradicts(theirs, manifest))
        };
        let differs = |it: &&(_, BTreeMap<_, _>)| it.1.get(&key).is_some_and(|x| !agrees(&it.0, x));
        let rivals = releases.iter().filter(differs).map(|it| it.0.clone());
        let rivals = rivals.chain(changed_kustomization(hub, me, change));
        let follows = |it: &ObjectKey| awaited(hub, it, &key).is_some_and(|x| agrees(it, &x));
        if let Some(other) = rivals.filter(&stays).find(|it| !follows(it)) {
            first.get_or_insert_with(|| conflict(&key, me, &other));
            held.insert(key, (*manifest).clone());
        }
    }
    hub.creations.hold(me, held, |it| hub.cache.get(it).is_some());
    first.map_or(Ok(()), Err)
}

/// The other releases that may have one of the objects, each with its manifests.
fn releases_with(
    hub: &Context,
    me: &ObjectKey,
    changes: &[Change<'_>],
) -> Vec<(ObjectKey, BTreeMap<ObjectKey, Value>)> {
    // The labels name only the last writer, and an inventory lags behind an upgrade.
    let mut all: BTreeSet<_> = changes.iter().filter_map(|it| release_of(&it.live)).collect();
    if !all.is_empty() {
        let ids = changes.iter().map(|it| Id::of(&it.live).to_string()).collect();
        all.extend(listing_any(hub, &ids));
    }
    all.remove(me);
    all.into_iter().filter_map(|it| released_by(hub, &it).map(|found| (it, found))).collect()
}

/// The Kustomization whose fields a release would change.
fn changed_kustomization(hub: &Context, me: &ObjectKey, change: &Change<'_>) -> Option<ObjectKey> {
    let other = kustomization_of(&change.live).filter(|other| other.kind != me.kind)?;
    let has_it =
        inventory_of(&hub.cache.value(&other)?).contains(&Id::of(&change.live).to_string());
    let is_exempt = ObjectKey::of(&change.live).is_definition();
    (has_it && !is_exempt && changes_applied(change.manifest, &change.live)).then_some(other)
}

/// The manifest that an owner waits to write. One that is ready again has given it up.
fn awaited(hub: &Context, owner: &ObjectKey, key: &ObjectKey) -> Option<Value> {
    let is_ready =
        object::condition(&hub.cache.value(owner)?, condition::READY)?["status"] == "True";
    hub.creations.held(owner, key).filter(|_| !is_ready)
}
