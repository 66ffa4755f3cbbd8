use std::collections::BTreeSet;

use proptest::prelude::*;

use super::decide::{Effect, FOREGROUND, ORPHAN, Observed, OwnerState, Propagation, decide};
use crate::controllers::graph::{Graph, Item, OwnerRef, StorageKey};

fn key(name: &str) -> StorageKey {
    StorageKey { kind: "/core/configmaps/".into(), namespace: "ns".into(), name: name.into() }
}

fn owner(uid: &str) -> OwnerRef {
    OwnerRef {
        uid: uid.into(),
        api_version: "v1".into(),
        kind: "ConfigMap".into(),
        name: uid.into(),
        blocks: true,
    }
}

fn item(name: &str, owners: &[&str]) -> Item {
    Item {
        key: key(name),
        uid: name.into(),
        deleting: false,
        finalizers: Vec::new(),
        owners: owners.iter().map(|it| owner(it)).collect(),
    }
}

fn terminating(name: &str, owners: &[&str], finalizer: &str) -> Item {
    Item { deleting: true, finalizers: vec![finalizer.into()], ..item(name, owners) }
}

#[track_caller]
fn check(item: Item, owners: &[(&str, OwnerState)], dependents: &[Item], want: &[Effect]) {
    let owners = owners.iter().map(|(uid, state)| (owner(uid), *state)).collect();
    let seen = Observed { item, owners, dependents: dependents.to_vec() };
    assert_eq!(decide(&seen), want, "for {seen:?}");
}

fn delete(name: &str, propagation: Propagation) -> Effect {
    Effect::Delete { key: key(name), uid: name.into(), propagation }
}

fn drop_owners(from: &str, owners: &[&str]) -> Effect {
    let owners: BTreeSet<String> = owners.iter().map(|it| (*it).to_owned()).collect();
    Effect::DropOwners { from: key(from), uid: from.into(), owners }
}

fn remove(name: &str, finalizer: &'static str) -> Effect {
    Effect::RemoveFinalizer { key: key(name), uid: name.into(), finalizer }
}

#[test]
fn only_objects_without_owners_are_deleted() {
    use OwnerState::{Absent, Present, Unknown};
    check(item("a", &[]), &[], &[], &[]);
    check(item("a", &["o"]), &[("o", Present)], &[], &[]);
    check(item("a", &["o"]), &[("o", Unknown)], &[], &[]);
    check(item("a", &["o"]), &[("o", Absent)], &[], &[delete("a", Propagation::Background)]);
    check(
        item("a", &["o", "p"]),
        &[("o", Absent), ("p", Present)],
        &[],
        &[drop_owners("a", &["o"])],
    );
    check(
        item("a", &["o", "p"]),
        &[("o", Absent), ("p", Unknown)],
        &[],
        &[drop_owners("a", &["o"])],
    );
    let held = Item { finalizers: vec![ORPHAN.into()], ..item("a", &["o"]) };
    check(held, &[("o", Absent)], &[], &[delete("a", Propagation::Orphan)]);
    check(terminating("a", &["o"], "other"), &[("o", Absent)], &[], &[]);
}

#[test]
fn foreground_deletion_starts_with_dependents() {
    let waits = [("o", OwnerState::WaitsForDependents)];
    check(item("a", &["o"]), &waits, &[], &[delete("a", Propagation::Background)]);
    check(item("a", &["o"]), &waits, &[item("b", &["a"])], &[delete("a", Propagation::Foreground)]);
    check(terminating("o", &[], FOREGROUND), &[], &[item("a", &["o"])], &[]);
    let mut loose = item("a", &["o"]);
    loose.owners[0].blocks = false;
    check(terminating("o", &[], FOREGROUND), &[], &[loose], &[remove("o", FOREGROUND)]);
    check(terminating("o", &[], FOREGROUND), &[], &[], &[remove("o", FOREGROUND)]);
}

#[test]
fn ownership_cycle_is_broken() {
    let waits = [("o", OwnerState::WaitsForDependents)];
    let unblock = Effect::Unblock { key: key("a"), uid: "a".into() };
    let effects = [unblock, delete("a", Propagation::Foreground)];
    check(item("a", &["o"]), &waits, &[terminating("o", &["a"], FOREGROUND)], &effects);
}

#[test]
fn dependents_are_orphaned_before_their_owner_is_deleted() {
    check(
        terminating("o", &[], ORPHAN),
        &[],
        &[item("a", &["o"]), item("b", &["o"])],
        &[drop_owners("a", &["o"]), drop_owners("b", &["o"]), remove("o", ORPHAN)],
    );
}

/// Applies effects to a graph like an API server without errors.
fn apply(graph: &mut Graph, effects: &[Effect]) {
    for effect in effects {
        let (Effect::DropOwners { from: at, .. }
        | Effect::Unblock { key: at, .. }
        | Effect::Delete { key: at, .. }
        | Effect::RemoveFinalizer { key: at, .. }) = effect;
        let Some(mut item) = graph.remove(at) else { continue };
        match effect {
            Effect::DropOwners { owners, .. } => item.owners.retain(|it| !owners.contains(&it.uid)),
            Effect::Unblock { .. } => item.owners.iter_mut().for_each(|it| it.blocks = false),
            Effect::RemoveFinalizer { finalizer, .. } => {
                item.finalizers.retain(|it| it != finalizer);
            }
            Effect::Delete { propagation, .. } => {
                item.deleting = true;
                item.finalizers = match propagation {
                    Propagation::Background => Vec::new(),
                    Propagation::Foreground => vec![FOREGROUND.into()],
                    Propagation::Orphan => vec![ORPHAN.into()],
                };
            }
        }
        if !(item.deleting && item.finalizers.is_empty()) {
            graph.put(item);
        }
    }
}

fn observe(graph: &Graph, item: &Item) -> Observed {
    let state = |uid: &str| match graph.by_uid(uid) {
        None => OwnerState::Absent,
        Some(it) if it.deleting && it.has_finalizer(FOREGROUND) => OwnerState::WaitsForDependents,
        Some(_) => OwnerState::Present,
    };
    Observed {
        item: item.clone(),
        owners: item.owners.iter().map(|it| (it.clone(), state(&it.uid))).collect(),
        dependents: graph.dependents(&item.uid).cloned().collect(),
    }
}

/// Repeats rounds over all objects until none has an effect. Returns false if that takes too long.
fn run_rounds(graph: &mut Graph) -> bool {
    for _ in 0..60 {
        let items: Vec<Item> = graph.iter().cloned().collect();
        let mut idle = true;
        for item in items {
            let Some(item) = graph.get(&item.key).cloned() else { continue };
            let effects = decide(&observe(graph, &item));
            idle &= effects.is_empty();
            apply(graph, &effects);
        }
        if idle {
            return true;
        }
    }
    false
}

fn any_graph() -> impl Strategy<Value = Vec<Item>> {
    let node = prop::collection::btree_set(0_usize..8, 0..3);
    prop::collection::vec(node, 1..8).prop_map(|nodes| {
        let named = |at: usize| format!("n{at}");
        let items = nodes.iter().enumerate();
        items
            .map(|(at, owners)| {
                let owners: Vec<String> =
                    owners.iter().filter(|it| **it != at).map(|it| named(*it)).collect();
                let owners: Vec<&str> = owners.iter().map(String::as_str).collect();
                item(&named(at), &owners)
            })
            .collect()
    })
}

proptest! {
    /// For any deletion, the graph settles, and no object stays whose owners are all absent.
    #[test]
    fn deletion_settles_without_garbage(items in any_graph(), first in 0_usize..8, choice in 0..3) {
        let mut graph = Graph::default();
        items.iter().cloned().for_each(|it| graph.put(it));
        let root = &items[first % items.len()];
        let propagation = [Propagation::Background, Propagation::Foreground, Propagation::Orphan];
        let propagation = propagation[usize::try_from(choice).unwrap()];
        let start = Effect::Delete { key: root.key.clone(), uid: root.uid.clone(), propagation };
        apply(&mut graph, &[start]);
        prop_assert!(run_rounds(&mut graph), "does not settle: {:?}", graph);
        prop_assert!(graph.by_uid(&root.uid).is_none());
        for item in graph.iter() {
            let lost = item.owners.iter().any(|it| graph.by_uid(&it.uid).is_none());
            prop_assert!(!lost && !item.deleting, "{item:?} stays");
        }
    }

    /// Deleting an owner with the policy Orphan deletes none of its dependents.
    #[test]
    fn orphaning_keeps_all_dependents(count in 1_usize..6) {
        let mut graph = Graph::default();
        graph.put(item("o", &[]));
        for at in 0..count {
            graph.put(item(&format!("d{at}"), &["o"]));
        }
        let start = Effect::Delete { key: key("o"), uid: "o".into(), propagation: Propagation::Orphan };
        apply(&mut graph, &[start]);
        prop_assert!(run_rounds(&mut graph));
        prop_assert_eq!(graph.iter().count(), count);
        prop_assert!(graph.iter().all(|it| it.owners.is_empty()));
    }
}
