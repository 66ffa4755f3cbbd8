//! Extracts the set of paths in an applied configuration.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{
    path::Step,
    set::{Node, Set},
    shape::{Grain, MaybeType, as_items, as_map, child, grain, item_steps},
};

/// The set of all leaves, list items and free map keys, and of null or empty maps below a field.
pub fn extract(ty: MaybeType, value: &Value) -> Set {
    node(ty, value).below
}

fn node(ty: MaybeType, value: &Value) -> Node {
    match grain(ty, value) {
        Grain::Leaf => Node { member: true, below: Set::default() },
        Grain::Map => Node { member: false, below: keys(ty, value) },
        Grain::List => Node { member: false, below: items(ty, value) },
    }
}

fn keys(ty: MaybeType, value: &Value) -> Set {
    let mut set = Set::default();
    for (key, value) in as_map(Some(value)) {
        let (ty, named) = child(ty, key);
        let mut node = node(ty, value);
        let empty = value.is_null() || value.as_object().is_some_and(serde_json::Map::is_empty);
        node.member |= !named || empty;
        set.add(Step::field(key), node);
    }
    set
}

fn items(ty: MaybeType, value: &Value) -> Set {
    let items = as_items(Some(value));
    let steps = item_steps(ty, items);
    let inner = ty.and_then(crate::schema::Type::item);
    let mut seen = BTreeSet::new();
    let duplicates: BTreeSet<&Step> = steps.iter().filter(|it| !seen.insert(*it)).collect();
    let mut set = Set::default();
    for (step, item) in steps.iter().zip(items) {
        // Items with the same key cannot be distinguished, so only the key itself is owned.
        let below =
            if duplicates.contains(step) { Set::default() } else { node(inner, item).below };
        set.add(step.clone(), Node { member: true, below });
    }
    set
}

/// Adds every field that the schema defines on the path to a member, for example `spec` for
/// `spec.replicas`. An apply that prunes by the result removes a struct together with its last
/// field.
pub fn closed(set: &Set, ty: MaybeType) -> Set {
    let mut closed = Set::default();
    for (step, node) in set.entries() {
        let (inner, named) = match step {
            Step::Field(name) => child(ty, name),
            _ => (ty.and_then(crate::schema::Type::item), false),
        };
        let member = node.member || named;
        closed.add(step.clone(), Node { member, below: self::closed(&node.below, inner) });
    }
    closed
}
