//! Removes the values that the API server itself has set in a stored object.
//!
//! A value is removed only if the defaults of the kind restore exactly this value. So
//! [`strip_defaults`] loses nothing: its result with defaults has the stored content.

use std::collections::BTreeSet;

use kogge_model::{Part, well_known::LAST_APPLIED};
use serde_json::Value;

use crate::{
    fields::{
        combine,
        compare::compare,
        extract::extract,
        managed::{Operation, Owner, Owners},
        path::Step,
        set::{Node, Set},
        shape::item_step,
    },
    registry::Resource,
    schema::{
        ListKind, Type,
        intake::{self, Kind},
        normalize,
    },
    status::Failure,
};

const CONTENT: Part = Part::Except(&[
    ("metadata", Part::Except(&[("managedFields", Part::Nothing)])),
    ("status", Part::Nothing),
]);

/// Removes the status, the field managers, defaults that no client requested, and fields that only
/// the manager `internal` has updated.
///
/// A default in an applied configuration, from server-side apply or kubectl, was requested and
/// stays. If several list items have equal keys, only the last one stays, since server-side apply
/// rejects duplicates.
pub fn strip_defaults(resource: &Resource, stored: &Value, internal: &str) -> Value {
    // No default depends on the status or the field managers, which are most of an object.
    let mut object = CONTENT.copy(stored);
    let Some(ty) = resource.ty() else { return object };
    let owners = Owners::of(stored);
    let own = only_of(internal, &owners);
    if !own.is_empty() {
        object = without_emptied(combine::remove(Some(ty), &object, &own, Value::clone), stored);
    }
    remove_duplicates(ty, &mut object);
    let mut found = removable(&extract(Some(ty), &object));
    found.remove(&requested(resource, ty, stored, &owners));
    without_defaults(resource.kind_named(), ty, &object, found)
}

/// Returns an object as the API server would store it. Fails for unknown fields and wrong types.
pub fn with_defaults(resource: &Resource, object: &Value) -> Result<Value, Failure> {
    let mut whole = object.clone();
    if let Some(ty) = resource.ty() {
        let unknown = intake::intake(resource.kind_named(), ty, &mut whole)?;
        if !unknown.is_empty() {
            return Err(Failure::bad_request(unknown.join(", ")));
        }
    }
    Ok(whole)
}

/// Removes those `candidates` from `object` that the defaults restore.
///
/// The first round removes all of them together, also fields that a default depends on. For
/// example, the pull policy is not restored without the image, so both stay. If the pull policy
/// were left out, a cluster would keep that of the earlier image.
fn without_defaults(kind: Kind, ty: Type, object: &Value, mut candidates: Set) -> Value {
    loop {
        // Emptied containers stay here, because some defaults are only set inside them.
        let rest = combine::remove(Some(ty), object, &candidates, Value::clone);
        let whole = completed(kind, ty, &rest);
        let changes = compare(Some(ty), &whole, object);
        let lost = changes.added.union(&changes.modified);
        let fewer = candidates.recursive_difference(&lost);
        if fewer != candidates {
            candidates = fewer;
            continue;
        }
        let slim = without_emptied(rest.clone(), object);
        let is_whole =
            slim == rest || compare(Some(ty), &completed(kind, ty, &slim), &whole).is_empty();
        return if is_whole { slim } else { rest };
    }
}

/// `object` with defaults, as the API server stores it.
fn completed(kind: Kind, ty: Type, object: &Value) -> Value {
    let mut whole = object.clone();
    // Stored objects and their parts match their type, so this does not fail.
    if intake::intake(kind, ty, &mut whole).is_err() {
        object.clone_into(&mut whole);
    }
    whole
}

/// The fields that `internal` has updated and no other manager owns.
fn only_of(internal: &str, owners: &Owners) -> Set {
    let is_internal = |it: &Owner| it.name == internal && it.operation == Operation::Update;
    let (own, others): (Vec<_>, Vec<_>) =
        owners.0.iter().partition(|(owner, _)| is_internal(owner));
    let mut fields = own.iter().fold(Set::default(), |all, (_, owned)| all.union(&owned.set));
    for (_, owned) in others {
        fields.remove(&owned.set);
    }
    fields.leaves()
}

/// The fields in an applied configuration or in a write of the scale subresource.
fn requested(resource: &Resource, ty: Type, stored: &Value, owners: &Owners) -> Set {
    let is_request = |owner: &Owner| match owner.operation {
        Operation::Apply => owner.subresource != "status",
        Operation::Update => owner.subresource == "scale",
    };
    let applied = owners.0.iter().filter(|(owner, _)| is_request(owner));
    let applied = applied.fold(Set::default(), |all, (_, owned)| all.union(&owned.set));
    match last_applied(stored) {
        Some(mut config) => {
            // Converts the configuration to the stored form, so that list items have the same keys.
            // If the annotation does not match the type, its defaults are not treated as requested.
            if !resource.custom && normalize::normalize(ty, &mut config).is_err() {
                return applied;
            }
            applied.union(&extract(Some(ty), &config))
        }
        None => applied.union(&replicas_of_writer(resource, owners)),
    }
}

/// The number of replicas, if a client wrote the object without a record of its configuration.
///
/// Such a write owns all defaults, so it is unknown whether the client set the number. It is
/// treated as set: if a user scales the workload on a cluster, the workload must return to the
/// hub's number.
fn replicas_of_writer(resource: &Resource, owners: &Owners) -> Set {
    let mut found = Set::default();
    if let Some(scale) = &resource.scale {
        let fields = scale.spec_replicas.split('.').filter(|it| !it.is_empty());
        let path: Vec<Step> = fields.map(|it| Step::Field(it.into())).collect();
        if owners.0.iter().any(|(_, owned)| owned.set.contains(&path)) {
            found.insert(&path);
        }
    }
    found
}

fn last_applied(object: &Value) -> Option<Value> {
    let text = object.get("metadata")?.get("annotations")?.get(LAST_APPLIED)?.as_str()?;
    serde_json::from_str(text).ok().filter(Value::is_object)
}

/// The leaves that defaults may have set. Identity, metadata and the keys of list items stay.
fn removable(all: &Set) -> Set {
    let fixed = ["apiVersion", "kind", "metadata", "status"];
    let mut found = Set::default();
    for (step, node) in all.entries() {
        if !matches!(step, Step::Field(name) if fixed.contains(&&**name)) {
            found.add(step.clone(), leaves(step, node));
        }
    }
    found
}

fn leaves(step: &Step, node: &Node) -> Node {
    let keys: BTreeSet<&str> = match step {
        Step::Key(pairs) => pairs.iter().map(|(name, _)| &**name).collect(),
        Step::Field(_) => BTreeSet::new(),
        // Items without a key cannot be identified after a part of them is removed.
        Step::Value(_) | Step::Index(_) => return Node::default(),
    };
    let mut below = Set::default();
    for (step, node) in node.below.entries() {
        if !matches!(step, Step::Field(name) if keys.contains(&**name)) {
            below.add(step.clone(), leaves(step, node));
        }
    }
    let is_field = matches!(step, Step::Field(_));
    Node { member: is_field && node.member && node.below.is_empty(), below }
}

/// Removes duplicate list items. The last item takes the position of the first.
fn remove_duplicates(ty: Type, value: &mut Value) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                if let Some(inner) = ty.field(name).or_else(|| ty.item()) {
                    remove_duplicates(inner, value);
                }
            }
        }
        Value::Array(items) => {
            if ty.list_kind() != ListKind::Atomic {
                keep_last(ty, items);
            }
            if let Some(inner) = ty.item() {
                for item in items {
                    remove_duplicates(inner, item);
                }
            }
        }
        _ => {}
    }
}

fn keep_last(ty: Type, items: &mut Vec<Value>) {
    let mut kept: Vec<(Option<Step>, Value)> = Vec::with_capacity(items.len());
    for item in items.drain(..) {
        let step = item_step(Some(ty), &item).ok();
        let duplicate = kept.iter_mut().find(|(known, _)| step.is_some() && *known == step);
        match duplicate {
            Some((_, earlier)) => *earlier = item,
            None => kept.push((step, item)),
        }
    }
    items.extend(kept.into_iter().map(|(_, item)| item));
}

/// Removes the containers that are empty in `rest` but not in `before`.
fn without_emptied(mut rest: Value, before: &Value) -> Value {
    match (&mut rest, before) {
        (Value::Object(fields), Value::Object(before)) => {
            for (name, value) in fields.iter_mut() {
                *value = without_emptied(value.take(), &before[name]);
            }
            fields.retain(|name, it| !is_empty(it) || is_empty(&before[name]));
        }
        (Value::Array(items), Value::Array(before)) => {
            for (item, before) in items.iter_mut().zip(before) {
                *item = without_emptied(item.take(), before);
            }
        }
        _ => {}
    }
    rest
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Object(fields) => fields.is_empty(),
        Value::Array(items) => items.is_empty(),
        _ => false,
    }
}

#[cfg(test)]
mod tests;
