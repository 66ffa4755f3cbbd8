//! Sprig's functions for maps. `set`, `unset` and the merges change their first argument.

use super::{Call, Function, fixed, variadic};
use crate::error::{Error, Result};
use crate::heap::{Heap, check_depth};
use crate::value::{Element, Entries, Map, Value};

pub const FUNCTIONS: &[Function] = &[
    variadic(&["dict"], 0, dict),
    fixed(&["get"], 2, |call| Ok(look_up(call)?.unwrap_or_else(|| "".into()))),
    fixed(&["hasKey"], 2, |call| Ok(look_up(call)?.is_some().into())),
    variadic(&["dig"], 3, dig),
    fixed(&["set"], 3, set),
    fixed(&["unset"], 2, unset),
    variadic(&["keys"], 0, keys),
    fixed(&["values"], 1, |call| call.heap.list(entries(call, 0)?.into_values())),
    variadic(&["pluck"], 1, pluck),
    variadic(&["pick"], 1, |call| select(call, true)),
    variadic(&["omit"], 1, |call| select(call, false)),
    variadic(&["merge", "mustMerge"], 1, |call| merge_all(call, false)),
    variadic(&["mergeOverwrite", "mustMergeOverwrite"], 1, |call| merge_all(call, true)),
    fixed(&["deepCopy", "mustDeepCopy"], 1, deep_copy),
];

fn entries(call: &Call, index: usize) -> Result<Entries> {
    call.heap.entries(&*call.map_or_empty(index)?)
}

/// A last key without a value gets `""`.
fn dict(call: &Call) -> Result<Value> {
    let mut entries = Entries::new();
    for pair in call.arguments.chunks(2) {
        let value = pair.get(1).map_or_else(|| "".into(), Value::stored);
        entries.insert(call.print(&pair[0])?.into(), value);
    }
    call.heap.map(Element::Any, entries)
}

fn look_up(call: &Call) -> Result<Option<Value>> {
    Ok(call.map_or_empty(0)?.get(call.string(1)?))
}

/// The arguments are `KEY... DEFAULT MAP`.
fn dig(call: &Call) -> Result<Value> {
    let default = call.arguments.len() - 2;
    let keys = (0..default).map(|it| call.string(it)).collect::<Result<Vec<_>>>()?;
    let mut value = call.value(default + 1).clone();
    for key in keys {
        let found = match &value {
            Value::Map(map) if map.element == Element::Any => map.get(key),
            other => {
                let owner = other.type_name();
                return Err(Error::new(format!("cannot read the key {key:?} of {owner}")));
            }
        };
        let Some(found) = found else { return Ok(call.value(default).clone()) };
        value = found;
    }
    Ok(value)
}

fn set(call: &Call) -> Result<Value> {
    call.map(0)?.entries.borrow_mut().insert(call.string(1)?.into(), call.value(2).stored());
    Ok(call.value(0).clone())
}

fn unset(call: &Call) -> Result<Value> {
    call.map(0)?.entries.borrow_mut().remove(call.string(1)?);
    Ok(call.value(0).clone())
}

fn keys(call: &Call) -> Result<Value> {
    let mut keys = Vec::new();
    for index in 0..call.arguments.len() {
        keys.extend(entries(call, index)?.into_keys().map(Value::Text));
    }
    call.heap.list_of(Element::Text, keys)
}

fn pluck(call: &Call) -> Result<Value> {
    let key = call.string(0)?;
    let mut values = Vec::new();
    for index in 1..call.arguments.len() {
        call.heap.spend_bytes(key.len())?;
        values.extend(call.map_or_empty(index)?.get(key));
    }
    call.heap.list(values)
}

fn select(call: &Call, keeps_listed: bool) -> Result<Value> {
    let listed = std::collections::BTreeSet::from_iter(call.strings(1)?);
    let mut entries = entries(call, 0)?;
    entries.retain(|key, _| listed.contains(&**key) == keeps_listed);
    call.heap.map(Element::Any, entries)
}

fn merge_all(call: &Call, overwrites: bool) -> Result<Value> {
    let target = call.map(0)?;
    for index in 1..call.arguments.len() {
        Merge { heap: call.heap, overwrites }.maps(&target, &*call.map_or_empty(index)?, 0)?;
    }
    Ok(Value::Map(target))
}

struct Merge<'a> {
    heap: &'a Heap,
    /// The source wins. Otherwise it only fills keys that are missing or empty, such as `false`.
    overwrites: bool,
}

impl Merge<'_> {
    fn maps(&self, target: &Map, source: &Map, depth: usize) -> Result<()> {
        check_depth(depth)?;
        if target.element != Element::Any || source.element != Element::Any {
            return Err(Error::unsupported("merging a map[string]string"));
        }
        for (key, new) in self.heap.entries(source)? {
            let old = target.get(&key).unwrap_or(Value::Missing);
            let replaces = match (&old, &new) {
                (Value::Map(inner_target), Value::Map(inner_source)) => {
                    self.maps(inner_target, inner_source, depth + 1)?;
                    !old.is_true()
                }
                _ => self.overwrites || (!old.is_true() && !new.is_nil()),
            };
            if replaces {
                target.entries.borrow_mut().insert(key, new);
            }
        }
        Ok(())
    }
}

fn deep_copy(call: &Call) -> Result<Value> {
    if call.value(0).is_nil() {
        return Err(Error::new("cannot copy nil"));
    }
    call.heap.visit(call.value(0))?;
    copy(call.value(0), call.heap)
}

fn copy(value: &Value, heap: &Heap) -> Result<Value> {
    match value {
        Value::List(list) if !list.is_nil => {
            let items = list.items().iter().map(|it| copy(it, heap)).collect::<Result<Vec<_>>>()?;
            heap.list_of(list.element, items)
        }
        Value::Map(map) => {
            let mut entries = heap.entries(map)?;
            for value in entries.values_mut() {
                *value = copy(value, heap)?;
            }
            heap.map(map.element, entries)
        }
        _ => Ok(value.clone()),
    }
}
