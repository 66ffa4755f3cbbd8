//! The rule that an owner changes a template that others have too only together with them.
//!
//! A release is rendered only while Helm runs. So an owner that has to wait leaves its manifests
//! behind. The last owner finds that they agree with its own, and writes first.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::kind::KUSTOMIZATION;
use kogge_model::{ObjectKey, object};
use kogge_owners::{
    lineage::{kustomization_of, release_of},
    tenancy::Identity,
};
use kogge_sync::inventory::Id;
use serde_json::Value;

use super::{
    ownership::{changes_applied, conflict, contradicts, fingerprint, inventory_of},
    released::{listing_any, released_by},
};
use crate::destination::Destination;

/// A manifest that is new for its owner, and the object on the hub.
pub struct Change<'a> {
    pub manifest: &'a Value,
    pub live: Value,
}

/// Returns the first conflict of a release with any owner, or of a Kustomization with a release.
/// `stays` selects the owners that count.
pub fn check(
    to: &Destination,
    me: &ObjectKey,
    changes: &[Change<'_>],
    stays: impl Fn(&ObjectKey) -> bool,
) -> Result<(), String> {
    let releases = releases_with(to, me, changes);
    let mut first = None;
    for change in changes {
        let key = ObjectKey::of(&change.live);
        let Change { manifest, live } = change;
        let agrees = |other: &ObjectKey, theirs: &Value| {
            if other.kind == me.kind {
                return fingerprint(manifest, to.fleet()) == fingerprint(theirs, to.fleet());
            }
            // Helm never updates a chart's definitions by default, so users apply newer ones.
            key.is_definition()
                || !contradicts(manifest, live)
                || !(contradicts(manifest, theirs) || contradicts(theirs, manifest))
        };
        let differs = |(release, objects): &&(_, BTreeMap<_, _>)| {
            objects.get(&key).is_some_and(|it| !agrees(release, it))
        };
        let rivals = releases.iter().filter(differs).map(|(release, _)| release.clone());
        let rivals = rivals.chain(changed_kustomizations(to, me, change));
        let follows =
            |it: &ObjectKey| to.hub.creations.held(it, &key).is_some_and(|x| agrees(it, &x));
        if let Some(other) = rivals.filter(&stays).find(|it| !follows(it)) {
            first.get_or_insert_with(|| conflict(to, &key, [me, &other]));
        }
    }
    // One conflict holds all changes back.
    let held = changes.iter().filter(|_| first.is_some());
    let held = held.map(|it| (ObjectKey::of(&it.live), it.manifest.clone())).collect();
    to.hub.creations.hold(me, held, |it| to.hub.cache.get(it).is_some());
    first.map_or(Ok(()), Err)
}

/// The other releases that may have one of the objects, each with its manifests.
fn releases_with(
    to: &Destination,
    me: &ObjectKey,
    changes: &[Change<'_>],
) -> Vec<(ObjectKey, BTreeMap<ObjectKey, Value>)> {
    // The labels name only the last writer, and an inventory lags behind an upgrade.
    let mut all: BTreeSet<_> = changes.iter().filter_map(|it| release_of(&it.live)).collect();
    if !all.is_empty() {
        let ids = changes.iter().map(|it| Id::of(&it.live).to_string()).collect();
        all.extend(listing_any(to, &ids));
    }
    all.remove(me);
    all.into_iter().filter_map(|it| released_by(&to.hub, &it).map(|found| (it, found))).collect()
}

/// The Kustomizations whose fields a release would change.
fn changed_kustomizations(to: &Destination, me: &ObjectKey, change: &Change<'_>) -> Vec<ObjectKey> {
    let Change { manifest, live } = change;
    let is_exempt = me.kind == KUSTOMIZATION.name || ObjectKey::of(live).is_definition();
    if is_exempt || !changes_applied(manifest, live) {
        return Vec::new();
    }
    let id = Id::of(live).to_string();
    let has_it = |owner: &Value| inventory_of(owner).contains(&id);
    let labelled = kustomization_of(live).and_then(|it| to.hub.cache.value(&it)).filter(has_it);
    // The labels may name a Kustomization that has dropped the object.
    let all = || to.owners(KUSTOMIZATION).iter().map(|(_, stored)| stored.value()).collect();
    let owners = labelled.map_or_else(all, |it| vec![it]);
    owners.iter().filter(|it| has_it(it)).map(ObjectKey::of).collect()
}

/// The ids of the objects that other owners wait to write. `stays` selects the owners that count.
/// A tenant keeps no object of another namespace's owner from being deleted.
pub fn awaited_by_others(
    to: &Destination,
    me: &ObjectKey,
    stays: impl Fn(&ObjectKey) -> bool,
) -> Vec<String> {
    to.hub.creations.awaited_ids(|other| {
        let is_trusted = other.namespace == me.namespace
            || to.hub.tenants.identity_in(&other.namespace, None) == Identity::Hub;
        let exists = to.hub.cache.value(other).is_some_and(|it| !object::is_deleting(&it));
        other != me && is_trusted && exists && to.has_owner(other) && stays(other)
    })
}
