//! Updates field owners after a write that is not an apply.

use kogge_model::json::text;
use serde_json::{Map, Value, json};

use super::{
    compare::{Changes, compare},
    managed::{Operation, Owned, Owner, Owners, Write, never_owned},
    shape::{MaybeType, child},
};
use crate::schema::Type;

/// The limit of `Update` entries in one object, as in Kubernetes.
const MAX_UPDATE_OWNERS: usize = 10;

/// Makes the writer the owner of a new object. `new` is the object to store, with defaults.
pub fn on_create(new: &mut Value, ty: Type, write: &Write) {
    let empty = json!({"metadata": {}});
    on_write(&empty, new, ty, write, true);
}

/// Makes the writer the only owner of the fields that changed between `live` and `new`.
///
/// `new` is the object to store. Valid `managedFields` in it apply, so that clients can edit them.
/// One empty entry removes all owners. An object without owners keeps having none.
pub fn on_update(live: Option<&Value>, new: &mut Value, ty: Type, write: &Write) {
    match live {
        Some(live) => {
            if update_affected(live, new, ty, write).is_none() {
                on_write(live, new, ty, write, false);
            }
        }
        None => on_create(new, ty, write),
    }
}

/// Does the work of [`on_write`] for the usual update, but parses only the owners that it affects.
/// Returns `None`, and changes nothing, if the client has edited the owners or if they are at their limit.
fn update_affected(live: &Value, new: &mut Value, ty: Type, write: &Write) -> Option<()> {
    let stored = live["metadata"]["managedFields"].as_array()?;
    let is_unedited = new["metadata"]["managedFields"].as_array() == Some(stored);
    if !is_unedited || !(1..MAX_UPDATE_OWNERS).contains(&stored.len()) {
        return None;
    }
    let changes = compare(Some(ty), live, new);
    let is_affected = |entry: &Value| {
        let fields = &entry["fieldsV1"];
        let changed = [&changes.removed, &changes.modified, &changes.added];
        (entry["manager"] == write.manager && text(&entry["subresource"]) == write.subresource)
            || fields.as_object().is_none_or(Map::is_empty)
            || changed.iter().any(|set| set.may_overlap(fields))
    };
    let mut owners = Owners::read_some(stored.iter().filter(|it| is_affected(it)))?;
    let mut others = std::mem::take(new["metadata"]["managedFields"].as_array_mut()?);
    others.retain(|it| !is_affected(it));
    record(&mut owners, changes, write);
    owners.write_beside(others, new);
    Some(())
}

fn on_write(live: &Value, new: &mut Value, ty: Type, write: &Write, create: bool) {
    let mut owners = live_or_new(live, new, write);
    if owners.0.is_empty() && !create {
        owners.write_to(new);
        return;
    }
    let zero = create.then(|| zero(Some(ty), new));
    let changes = compare(Some(ty), zero.as_ref().unwrap_or(live), new);
    record(&mut owners, changes, write);
    owners.cap_updates(MAX_UPDATE_OWNERS);
    owners.write_to(new);
}

/// Records `changes` of a write that is not an apply.
pub(crate) fn record(owners: &mut Owners, changes: Changes, write: &Write) {
    let changes = changes.without(write.read_only());
    if !changes.is_empty() {
        for owned in owners.0.values_mut() {
            disown(owned, &changes);
        }
    }
    let mut owned_fields = changes.added;
    owned_fields.extend(changes.modified);
    owned_fields.remove(never_owned());
    if !owned_fields.is_empty() {
        let owner: Owner = write.owner(Operation::Update);
        let owned = owners.0.entry(owner).or_insert_with(|| Owned {
            api_version: write.api_version.into(),
            time: None,
            set: super::set::Set::default(),
        });
        owned.set.extend(owned_fields);
        owned.time = Some(write.time());
    }
    owners.drop_empty();
}

fn disown(owned: &mut Owned, changes: &Changes) {
    for gone in [&changes.removed, &changes.modified, &changes.added] {
        owned.set.remove(gone);
    }
}

/// The owners from the request, if it is for the main resource and has any. Otherwise those of the
/// live object.
fn live_or_new(live: &Value, new: &Value, write: &Write) -> Owners {
    let given = &new["metadata"]["managedFields"];
    if write.subresource.is_empty() {
        let reset = given.as_array().is_some_and(|entries| match entries.as_slice() {
            [Value::Object(only)] => only.values().all(is_blank),
            _ => false,
        });
        if reset {
            return Owners::default();
        }
        if let Some(owners) = Owners::read(given).filter(|it| !it.0.is_empty()) {
            return owners;
        }
    }
    Owners::of(live)
}

fn is_blank(value: &Value) -> bool {
    value.is_null() || value == ""
}

/// The empty object of this type in Go: the structs that cannot be absent, as far as `new` has
/// them. Therefore, creating a Deployment does not own `f:spec: {".": {}}`, while creating a custom
/// resource does.
pub(crate) fn zero(ty: MaybeType, new: &Value) -> Value {
    let built_in = child(ty, "metadata").0.is_some_and(|it| is_struct(it));
    if built_in { zero_below(ty, new) } else { json!({"metadata": {}}) }
}

fn is_struct(ty: Type) -> bool {
    ty.default().and_then(Value::as_object).is_some_and(Map::is_empty)
}

fn zero_below(ty: MaybeType, new: &Value) -> Value {
    let fields = new.as_object().into_iter().flatten();
    let structs = fields.filter_map(|(key, value)| {
        let ty = child(ty, key).0.filter(|it| is_struct(*it))?;
        Some((key.clone(), zero_below(Some(ty), value)))
    });
    Value::Object(structs.collect())
}
