//! The rules of garbage collection for one object. No IO.

use std::collections::BTreeSet;

use crate::controllers::graph::{Item, OwnerRef, StorageKey};

pub(crate) const FOREGROUND: &str = "foregroundDeletion";
pub(crate) const ORPHAN: &str = "orphan";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OwnerState {
    Present,
    /// Present, and deleted only after its dependents.
    WaitsForDependents,
    /// No object of that kind and name has that uid. Verified against the store.
    Absent,
    /// The owner's kind is not served, or a cluster-wide object refers to a namespaced owner.
    Unknown,
}

/// An object with its owners and dependents.
#[derive(Clone, Debug)]
pub(crate) struct Observed {
    pub item: Item,
    pub owners: Vec<(OwnerRef, OwnerState)>,
    pub dependents: Vec<Item>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Propagation {
    Background,
    Foreground,
    Orphan,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// Remove these owner references from an object.
    DropOwners {
        from: StorageKey,
        uid: String,
        owners: BTreeSet<String>,
    },
    /// Stop the object from blocking the deletion of its owners.
    Unblock {
        key: StorageKey,
        uid: String,
    },
    Delete {
        key: StorageKey,
        uid: String,
        propagation: Propagation,
    },
    /// Always the last effect.
    RemoveFinalizer {
        key: StorageKey,
        uid: String,
        finalizer: &'static str,
    },
}

/// Returns the effects in order. Their consequences are decided when they are observed.
pub(crate) fn decide(seen: &Observed) -> Vec<Effect> {
    let item = &seen.item;
    match (item.deleting, item.has_finalizer(ORPHAN), item.has_finalizer(FOREGROUND)) {
        (true, true, _) => orphan(seen),
        (true, false, true) => foreground(seen),
        (true, false, false) => Vec::new(),
        (false, ..) => by_owners(seen),
    }
}

fn orphan(seen: &Observed) -> Vec<Effect> {
    let item = &seen.item;
    let mut effects: Vec<Effect> = seen
        .dependents
        .iter()
        .map(|dependent| Effect::DropOwners {
            from: dependent.key.clone(),
            uid: dependent.uid.clone(),
            owners: BTreeSet::from([item.uid.clone()]),
        })
        .collect();
    effects.push(done(item, ORPHAN));
    effects
}

/// The object is deleted when no blocking dependent remains. Dependents are deleted in their own
/// turn, since this owner then counts as waiting.
fn foreground(seen: &Observed) -> Vec<Effect> {
    let blocks =
        |it: &Item| it.owners.iter().any(|owner| owner.uid == seen.item.uid && owner.blocks);
    if seen.dependents.iter().any(blocks) { Vec::new() } else { vec![done(&seen.item, FOREGROUND)] }
}

fn by_owners(seen: &Observed) -> Vec<Effect> {
    let item = &seen.item;
    let with_state = |wanted: OwnerState| -> BTreeSet<String> {
        let those = seen.owners.iter().filter(|(_, state)| *state == wanted);
        those.map(|(owner, _)| owner.uid.clone()).collect()
    };
    let absent = with_state(OwnerState::Absent);
    let waiting = with_state(OwnerState::WaitsForDependents);
    let held = seen
        .owners
        .iter()
        .any(|(_, state)| matches!(state, OwnerState::Present | OwnerState::Unknown));
    if absent.is_empty() && waiting.is_empty() {
        return Vec::new();
    }
    if held {
        let owners = absent.into_iter().chain(waiting).collect();
        return vec![Effect::DropOwners { from: item.key.clone(), uid: item.uid.clone(), owners }];
    }
    let mut effects = Vec::new();
    let deep = !waiting.is_empty() && !seen.dependents.is_empty();
    // Objects in a cycle of owners would wait for each other forever.
    if deep && seen.dependents.iter().any(|it| it.deleting && it.has_finalizer(FOREGROUND)) {
        effects.push(Effect::Unblock { key: item.key.clone(), uid: item.uid.clone() });
    }
    let propagation = if deep || item.has_finalizer(FOREGROUND) {
        Propagation::Foreground
    } else if item.has_finalizer(ORPHAN) {
        Propagation::Orphan
    } else {
        Propagation::Background
    };
    effects.push(Effect::Delete { key: item.key.clone(), uid: item.uid.clone(), propagation });
    effects
}

fn done(item: &Item, finalizer: &'static str) -> Effect {
    Effect::RemoveFinalizer { key: item.key.clone(), uid: item.uid.clone(), finalizer }
}
