//! Sprig's functions for lists.

use std::iter::once;

use super::{Call, Function, fixed, numbers::to_int, variadic};
use crate::error::{Error, Result};
use crate::heap::{Heap, append};
use crate::value::{Element, Value};

pub const FUNCTIONS: &[Function] = &[
    variadic(&["list", "tuple"], 0, |call| call.heap.list(call.arguments.iter().cloned())),
    fixed(&["first", "mustFirst"], 1, |call| Ok(or_nil(call.items(0)?.first()))),
    fixed(&["last", "mustLast"], 1, |call| Ok(or_nil(call.items(0)?.last()))),
    fixed(&["rest", "mustRest"], 1, |call| without_end(call, <[Value]>::split_first)),
    fixed(&["initial", "mustInitial"], 1, |call| without_end(call, <[Value]>::split_last)),
    fixed(&["append", "push", "mustAppend", "mustPush"], 2, |call| {
        call.heap.list(call.items(0)?.iter().chain(once(call.value(1))).cloned())
    }),
    fixed(&["prepend", "mustPrepend"], 2, |call| {
        call.heap.list(once(call.value(1)).chain(call.items(0)?.iter()).cloned())
    }),
    fixed(&["reverse", "mustReverse"], 1, |call| {
        call.heap.list(call.items(0)?.iter().rev().cloned())
    }),
    fixed(&["compact", "mustCompact"], 1, |call| filter(call, |item, _| Ok(item.is_true()))),
    fixed(&["uniq", "mustUniq"], 1, |call| {
        filter(call, |item, kept| Ok(!contains(kept, item, call.heap)?))
    }),
    variadic(&["without", "mustWithout"], 1, |call| {
        filter(call, |item, _| Ok(!contains(call.rest(1), item, call.heap)?))
    }),
    fixed(&["has", "mustHas"], 2, has),
    variadic(&["concat"], 0, concat),
    variadic(&["slice", "mustSlice"], 1, slice),
    fixed(&["join"], 2, join),
    fixed(&["toStrings"], 1, to_strings),
    fixed(&["sortAlpha"], 1, sort),
];

fn or_nil(item: Option<&Value>) -> Value {
    item.cloned().unwrap_or(Value::Nil)
}

/// Splits a list into the item at one end and the other items.
type Split = fn(&[Value]) -> Option<(&Value, &[Value])>;

fn without_end(call: &Call, split: Split) -> Result<Value> {
    match split(&call.items(0)?) {
        Some((_, others)) => call.heap.list(others.iter().cloned()),
        None => Ok(Heap::nil_list(Element::Any)),
    }
}

/// `keeps` gets an item, and the items that it has kept so far.
fn filter(call: &Call, keeps: impl Fn(&Value, &[Value]) -> Result<bool>) -> Result<Value> {
    let mut kept = Vec::new();
    for item in call.items(0)?.iter() {
        call.heap.spend_steps(1)?;
        if keeps(item, &kept)? {
            kept.push(item.clone());
        }
    }
    call.heap.list(kept)
}

fn contains(items: &[Value], wanted: &Value, heap: &Heap) -> Result<bool> {
    for item in items {
        heap.visit(item)?;
        if item.equals(wanted) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn has(call: &Call) -> Result<Value> {
    Ok((!call.value(1).is_nil() && contains(&call.items(1)?, call.value(0), call.heap)?).into())
}

fn concat(call: &Call) -> Result<Value> {
    let lists = (0..call.arguments.len()).map(|it| call.items(it)).collect::<Result<Vec<_>>>()?;
    if lists.iter().all(|it| it.is_empty()) {
        return Ok(Heap::nil_list(Element::Any));
    }
    call.heap.list(lists.iter().flat_map(|it| it.iter().cloned()))
}

/// Unlike Go's builtin, Sprig's `slice` rejects strings, and returns nil for an empty list.
fn slice(call: &Call) -> Result<Value> {
    let Value::List(list) = call.value(0) else { return Err(call.wrong_type(0, "a list")) };
    let items = list.items();
    if items.is_empty() {
        return Ok(Value::Nil);
    }
    let position = |value| Ok(usize::try_from(to_int(value)?).unwrap_or(usize::MAX));
    let start = position(call.value(1))?;
    let end = call.arguments.get(2).map_or(Ok(items.len()), position)?;
    let part = items.get(start..end).ok_or_else(|| Error::new("the range is outside the list"))?;
    let result = call.heap.list_of(list.element, part.iter().cloned())?;
    if let Value::List(part) = &result {
        part.is_sliced.set(true);
        list.is_sliced.set(true);
    }
    Ok(result)
}

/// Prints the items that are not nil. A value that is no list counts as a list of one item.
fn printed(call: &Call, value: &Value) -> Result<Vec<String>> {
    let items = if let Value::List(list) = value { list.items() } else { [value.clone()].into() };
    call.heap.spend_steps(items.len())?;
    items.iter().filter(|it| !it.is_nil()).map(|it| call.print(it)).collect()
}

fn join(call: &Call) -> Result<Value> {
    let separator = call.string(0)?;
    let mut out = String::new();
    for (index, text) in printed(call, call.value(1))?.iter().enumerate() {
        if index > 0 {
            append(&mut out, separator)?;
        }
        append(&mut out, text)?;
    }
    Ok(out.into())
}

fn to_strings(call: &Call) -> Result<Value> {
    match call.value(0) {
        Value::List(list) if list.element == Element::Text => Ok(call.value(0).clone()),
        other => call.heap.texts(printed(call, other)?.iter().map(String::as_str)),
    }
}

/// Sprig sorts a `[]string` in place, and copies each other list.
fn sort(call: &Call) -> Result<Value> {
    let value = call.value(0);
    let Value::List(list) = value else { return call.heap.texts([call.print(value)?.as_str()]) };
    let mut texts = printed(call, value)?;
    let was_sorted = texts.is_sorted();
    texts.sort();
    if list.element != Element::Text {
        return call.heap.texts(texts.iter().map(String::as_str));
    }
    if list.is_sliced.get() && !was_sorted {
        return Err(Error::unsupported("sorting a list of strings after slice"));
    }
    list.items.replace(texts.into_iter().map(Value::from).collect());
    Ok(value.clone())
}
