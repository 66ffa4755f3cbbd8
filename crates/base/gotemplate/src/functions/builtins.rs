//! Go's own functions, except `call`, `html` and `js`. Sprig replaces `slice`, which is in `lists`.

use std::cmp::Ordering;

use super::{Call, Function, fixed, printf, variadic};
use crate::error::{Error, Result};
use crate::heap::append;
use crate::value::Value;

pub const FUNCTIONS: &[Function] = &[
    // The interpreter calls these two only if no earlier argument has decided the result.
    variadic(&["and"], 1, last_argument),
    variadic(&["or"], 1, last_argument),
    fixed(&["not"], 1, |call| Ok((!call.value(0).is_true()).into())),
    variadic(&["eq"], 2, |call| equals_any(call).map(Value::Bool)),
    fixed(&["ne"], 2, |call| Ok((!equals_any(call)?).into())),
    fixed(&["lt"], 2, |call| Ok(order(call)?.is_lt().into())),
    fixed(&["le"], 2, |call| Ok(order(call)?.is_le().into())),
    fixed(&["gt"], 2, |call| Ok(order(call)?.is_gt().into())),
    fixed(&["ge"], 2, |call| Ok(order(call)?.is_ge().into())),
    fixed(&["len"], 1, length),
    variadic(&["index"], 1, index),
    variadic(&["print"], 0, |call| print(call).map(Value::from)),
    variadic(&["println"], 0, println),
    variadic(&["printf"], 1, printf::printf),
    variadic(&["urlquery"], 0, url_query),
];

fn last_argument(call: &Call) -> Result<Value> {
    call.arguments.last().cloned().ok_or_else(|| Error::new("needs an argument"))
}

fn equals_any(call: &Call) -> Result<bool> {
    let left = call.value(0);
    for right in call.rest(1) {
        let is_equal = match (left, right) {
            (Value::Bool(left), Value::Bool(right)) => left == right,
            _ if left.is_nil() || right.is_nil() => is_nil_or_nil_list(left, right),
            _ => compare(left, right)?.is_eq(),
        };
        if is_equal {
            return Ok(true);
        }
    }
    Ok(false)
}

fn is_nil_or_nil_list(left: &Value, right: &Value) -> bool {
    [left, right].iter().all(|it| it.is_nil() || matches!(it, Value::List(list) if list.is_nil))
}

fn order(call: &Call) -> Result<Ordering> {
    compare(call.value(0), call.value(1))
}

/// Go does not compare a number from JSON, which is a float, with an integer such as `1`.
fn compare(left: &Value, right: &Value) -> Result<Ordering> {
    let order = match (left, right) {
        (Value::Int(left) | Value::Int64(left), Value::Int(right) | Value::Int64(right)) => {
            Some(left.cmp(right))
        }
        (Value::Float(left), Value::Float(right)) => left.partial_cmp(right),
        (Value::Text(left), Value::Text(right)) => Some(left.cmp(right)),
        _ => None,
    };
    order.ok_or_else(|| {
        Error::new(format!("cannot compare {} with {}", left.type_name(), right.type_name()))
    })
}

fn length(call: &Call) -> Result<Value> {
    match call.value(0) {
        Value::Text(text) => Ok(text.len().into()),
        Value::List(list) => Ok(list.items().len().into()),
        Value::Map(map) => Ok(map.entries.borrow().len().into()),
        _ => Err(call.wrong_type(0, "a string, a list or a map")),
    }
}

/// A key that a map lacks is no error here, even with `missingkey=error`.
fn index(call: &Call) -> Result<Value> {
    if call.value(0).is_nil() {
        return Err(call.wrong_type(0, "a list or a map"));
    }
    call.rest(1).iter().try_fold(call.value(0).clone(), |value, key| match (&value, key) {
        (Value::Map(map), Value::Text(key)) => Ok(map.get(key).unwrap_or_else(|| map.zero())),
        (Value::List(list), Value::Int(index) | Value::Int64(index)) => {
            let item = usize::try_from(*index).ok().and_then(|it| list.items().get(it).cloned());
            item.ok_or_else(|| Error::new(format!("the list has no item {index}")))
        }
        _ => Err(Error::new(format!("cannot index {} by {}", value.type_name(), key.type_name()))),
    })
}

/// Puts a space between two arguments if neither is a string.
fn print(call: &Call) -> Result<String> {
    let mut out = String::new();
    let mut follows_text = true;
    for value in call.arguments {
        let is_text = matches!(value, Value::Text(_));
        if !is_text && !follows_text {
            out.push(' ');
        }
        append(&mut out, &call.print(value)?)?;
        follows_text = is_text;
    }
    Ok(out)
}

fn println(call: &Call) -> Result<Value> {
    let words = call.arguments.iter().map(|it| call.print(it)).collect::<Result<Vec<_>>>()?;
    Ok((words.join(" ") + "\n").into())
}

fn url_query(call: &Call) -> Result<Value> {
    let shown = |value: &Value| if value.is_nil() { "<no value>".into() } else { value.clone() };
    let arguments: Vec<Value> = call.arguments.iter().map(shown).collect();
    let mut out = String::new();
    for byte in print(&Call { arguments: &arguments, heap: call.heap })?.bytes() {
        match byte {
            b' ' => out.push('+'),
            _ if byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte) => out.push(byte.into()),
            _ => out.push_str(&format!("%{byte:02X}")),
        }
    }
    Ok(out.into())
}
