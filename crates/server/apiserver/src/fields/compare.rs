//! Compares two values. The result is sets of paths.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{
    path::Step,
    set::{Node, Set},
    shape::{Grain, MaybeType, as_items, as_map, child, item_steps, same, shared_grain},
};
use crate::schema::Type;

/// The changed paths. Added and removed containers are members, in addition to their content.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Changes {
    pub removed: Set,
    pub modified: Set,
    pub added: Set,
}

impl Changes {
    pub fn is_empty(&self) -> bool {
        self.removed.is_empty() && self.modified.is_empty() && self.added.is_empty()
    }

    /// The changes that are neither in `ignored` nor below one of its members.
    #[must_use]
    pub fn without(mut self, ignored: &Set) -> Self {
        for set in [&mut self.removed, &mut self.modified, &mut self.added] {
            set.remove_recursively(ignored);
        }
        self
    }
}

/// The changes at one path and below it.
#[derive(Default)]
struct Found {
    removed: Node,
    modified: Node,
    added: Node,
}

impl Found {
    fn add(&mut self, step: &Step, below: Self) {
        let nodes = [
            (&mut self.removed.below, below.removed),
            (&mut self.modified.below, below.modified),
            (&mut self.added.below, below.added),
        ];
        for (set, node) in nodes {
            if !node.is_empty() {
                set.add(step.clone(), node);
            }
        }
    }
}

pub fn compare(ty: MaybeType, old: &Value, new: &Value) -> Changes {
    let found = node(ty, Some(old), Some(new));
    Changes {
        removed: found.removed.below,
        modified: found.modified.below,
        added: found.added.below,
    }
}

fn node(ty: MaybeType, old: Option<&Value>, new: Option<&Value>) -> Found {
    let mut found = Found::default();
    if let Some(grain) = shared_grain(ty, old, new) {
        walk(ty, grain, old, new, &mut found);
    } else {
        // Only one side is granular, so everything on both sides has changed.
        for (old, new) in [(old, None), (None, new)] {
            let grain = shared_grain(ty, old, new).unwrap_or(Grain::Leaf);
            if grain != Grain::Leaf {
                walk(ty, grain, old, new, &mut found);
            }
        }
        found.modified.member = true;
    }
    match (old, new) {
        (None, Some(_)) => found.added.member = true,
        (Some(_), None) => found.removed.member = true,
        (Some(_), Some(_)) | (None, None) => {}
    }
    found
}

fn walk(ty: MaybeType, grain: Grain, old: Option<&Value>, new: Option<&Value>, found: &mut Found) {
    match grain {
        Grain::Map if !(as_map(old).is_empty() && as_map(new).is_empty()) => {
            keys(ty, old, new, found);
        }
        Grain::List if !(as_items(old).is_empty() && as_items(new).is_empty()) => {
            items(ty, old, new, found);
        }
        // Two empty containers are leaves, so that null, `{}` and `[]` differ.
        _ => {
            if let (Some(old), Some(new)) = (old, new) {
                found.modified.member |= !same(old, new);
            }
        }
    }
}

fn keys(ty: MaybeType, old: Option<&Value>, new: Option<&Value>, found: &mut Found) {
    let old = as_map(old);
    let new = as_map(new);
    for (key, value) in old {
        let now = new.get(key);
        if now != Some(value) {
            found.add(&Step::field(key), node(child(ty, key).0, Some(value), now));
        }
    }
    for (key, value) in new.iter().filter(|(key, _)| !old.contains_key(*key)) {
        found.add(&Step::field(key), node(child(ty, key).0, None, Some(value)));
    }
}

fn items(ty: MaybeType, old: Option<&Value>, new: Option<&Value>, found: &mut Found) {
    let mut pairs: BTreeMap<Step, (Vec<&Value>, Vec<&Value>)> = BTreeMap::new();
    for (step, item) in item_steps(ty, as_items(old)).into_iter().zip(as_items(old)) {
        let (before, _) = pairs.entry(step).or_default();
        before.push(item);
    }
    for (step, item) in item_steps(ty, as_items(new)).into_iter().zip(as_items(new)) {
        let (_, after) = pairs.entry(step).or_default();
        after.push(item);
    }
    let inner = ty.and_then(Type::item);
    for (step, (old, new)) in pairs {
        found.add(&step, item(inner, &old, &new));
    }
}

/// Compares the items with one key. Several items with the same key are compared as one leaf.
fn item(ty: MaybeType, old: &[&Value], new: &[&Value]) -> Found {
    match (old, new) {
        ([] | [_], [] | [_]) => node(ty, old.first().copied(), new.first().copied()),
        (_, [] | [_]) => {
            let mut found = node(ty, None, new.first().copied());
            found.removed.member = true;
            found.added.member = false;
            found
        }
        ([] | [_], _) => {
            let mut found = node(ty, old.first().copied(), None);
            found.added.member = true;
            found.removed.member = false;
            found
        }
        _ => {
            let equal = old.len() == new.len() && old.iter().zip(new).all(|(a, b)| same(a, b));
            let mut found = Found::default();
            found.modified.member = !equal;
            found
        }
    }
}
