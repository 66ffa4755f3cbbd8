//! JSON pointers, with which users name fields, in objects and in their managedFields.

use serde_json::{Map, Value, json};

/// Splits a pointer into its unescaped parts.
pub fn tokens(pointer: &str) -> Vec<String> {
    pointer.split('/').skip(1).map(|it| it.replace("~1", "/").replace("~0", "~")).collect()
}

fn child<'a>(parent: &'a Value, token: &str) -> Option<&'a Value> {
    if parent.is_array() { parent.get(token.parse::<usize>().ok()?) } else { parent.get(token) }
}

/// Removes a value. Without tokens, the object becomes empty.
pub fn remove(object: &mut Value, tokens: &[String]) {
    let index = |token: &String| token.parse::<usize>().ok();
    match (object, tokens) {
        (object, []) => *object = json!({}),
        (Value::Object(fields), [name]) => drop(fields.remove(name)),
        (Value::Object(fields), [name, rest @ ..]) => {
            if let Some(child) = fields.get_mut(name) {
                remove(child, rest);
            }
        }
        (Value::Array(items), [at, rest @ ..]) => match index(at).filter(|it| *it < items.len()) {
            Some(at) if rest.is_empty() => drop(items.remove(at)),
            Some(at) => remove(&mut items[at], rest),
            None => {}
        },
        _ => {}
    }
}

/// Sets a value. Missing parents are created if they are maps in `live`. A missing item of a list
/// is not, since it would lack its key.
pub fn set(object: &mut Value, tokens: &[String], value: Value, live: &Value) {
    let Some((token, rest)) = tokens.split_first() else { return *object = value };
    let Some(live) = child(live, token) else { return };
    let next = match object {
        Value::Array(items) => token.parse().ok().and_then(|at: usize| items.get_mut(at)),
        Value::Object(fields) => {
            if fields.get(token).is_none_or(Value::is_null) && (rest.is_empty() || live.is_object())
            {
                fields.insert(token.clone(), Map::new().into());
            }
            fields.get_mut(token)
        }
        _ => None,
    };
    if let Some(next) = next {
        set(next, rest, value, live);
    }
}

/// The keys that lead to a path of `object` in a `FieldsV1`. `None` if the set has no such node.
pub fn field_keys(fields: &Value, object: &Value, tokens: &[String]) -> Option<Vec<String>> {
    let mut fields = fields;
    let mut object = object;
    let mut keys = Vec::new();
    for token in tokens {
        let next = child(object, token)?;
        let key = if object.is_array() {
            fields.as_object()?.keys().find(|key| is_key_of(key, next))?.clone()
        } else {
            format!("f:{token}")
        };
        fields = fields.get(&key)?;
        object = next;
        keys.push(key);
    }
    Some(keys)
}

/// The pointers to the fields of a live object that one of these field managers owns, without its status.
pub fn owned_by(live: &Value, managers: &[String]) -> Vec<String> {
    let mut found = Vec::new();
    for entry in crate::fields::entries(live) {
        if entry.subresource != "status" && managers.iter().any(|it| it == entry.manager) {
            add_leaves(entry.fields, live, "", &mut found);
        }
    }
    found
}

/// Adds a part to a pointer.
pub fn join(pointer: &str, token: &str) -> String {
    format!("{pointer}/{}", token.replace('~', "~0").replace('/', "~1"))
}

fn add_leaves(fields: &Value, value: &Value, pointer: &str, found: &mut Vec<String>) {
    for (key, inner) in fields.as_object().into_iter().flatten() {
        let position = || value.as_array()?.iter().position(|item| is_key_of(key, item));
        let token = key.strip_prefix("f:").map(str::to_owned);
        let Some(token) = token.or_else(|| Some(position()?.to_string())) else { continue };
        let Some(next) = child(value, &token) else { continue };
        if inner.as_object().is_none_or(Map::is_empty) {
            found.push(join(pointer, &token));
        } else {
            add_leaves(inner, next, &join(pointer, &token), found);
        }
    }
}

fn is_key_of(key: &str, item: &Value) -> bool {
    let read = |prefix| serde_json::from_str::<Value>(key.strip_prefix(prefix)?).ok();
    match read("k:") {
        Some(Value::Object(pairs)) => pairs.iter().all(|(name, value)| item[name] == *value),
        _ => read("v:").as_ref() == Some(item),
    }
}
