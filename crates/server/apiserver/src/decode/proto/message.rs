//! Converts messages to JSON objects, by the field numbers in the schema.

use serde_json::{Map, Value};

use super::{
    Budget, ProtoError, WireError, scalar,
    wire::{Reader, Wire},
};
use crate::schema::{Format, NamedField, Shape, Type, normalize::is_empty};

/// The maximum nesting of messages. It is higher than in any real object, and similar to the limit
/// for JSON.
const MAX_DEPTH: usize = 128;

pub(super) fn read(
    ty: Type,
    bytes: &[u8],
    budget: Budget<'_>,
) -> Result<Map<String, Value>, ProtoError> {
    budget.count(1)?;
    let mut object = Map::new();
    read_into(&mut object, ty, bytes, 0, budget)?;
    // Typed clients write all scalar fields, including those that JSON omits.
    for field in ty.fields() {
        if field.omit_empty && object.get(field.name).is_some_and(is_empty) {
            object.remove(field.name);
        }
    }
    Ok(object)
}

/// Decodes the fields of `bytes` into `object`. `prefix` is the path of the current inlined
/// message, and 0 at the top.
fn read_into(
    object: &mut Map<String, Value>,
    ty: Type,
    bytes: &[u8],
    prefix: u32,
    budget: Budget<'_>,
) -> Result<(), ProtoError> {
    if budget.depth > MAX_DEPTH {
        return Err(WireError::Depth.into());
    }
    let mut reader = Reader::new(bytes);
    while let Some((number, wire)) = reader.next()? {
        // Paths have 10 bits for each number. Larger numbers are unknown fields.
        let Some(path) = Some(number).filter(|it| *it < 1024).map(|it| prefix << 10 | it) else {
            continue;
        };
        if let Some(field) = ty.fields().find(|it| it.path == path) {
            value_into(object, field, wire, budget).map_err(|error| at(field.name, error))?;
        } else if prefix < 1024
            && let Wire::Bytes(inner) = wire
            && ty.fields().any(|it| it.path >> 10 == path || it.path >> 20 == path)
        {
            read_into(object, ty, inner, path, budget.deeper())?;
        }
    }
    Ok(())
}

/// Adds the name of the field to an error.
fn at(name: &str, error: ProtoError) -> ProtoError {
    match error {
        ProtoError::Wire(wrong) => ProtoError::Field { field: name.to_owned(), wrong },
        ProtoError::Field { field, wrong } => {
            ProtoError::Field { field: format!("{name}.{field}"), wrong }
        }
        other => other,
    }
}

fn value_into(
    object: &mut Map<String, Value>,
    field: NamedField,
    wire: Wire,
    budget: Budget<'_>,
) -> Result<(), ProtoError> {
    let entry = object.entry(field.name);
    let item = field.ty.item();
    match (field.ty.shape(), item) {
        (Shape::List, Some(item)) => {
            let list = entry.or_insert_with(|| Value::Array(Vec::new()));
            if let Value::Array(list) = list {
                append(list, item, wire, budget)?;
            }
        }
        (Shape::Map, Some(item)) => {
            let (key, value) = map_entry(item, wire.bytes()?, budget)?;
            let map = entry.or_insert_with(|| Value::Object(Map::new()));
            if let Value::Object(map) = map {
                map.insert(key, value);
            }
        }
        _ => {
            let value = single(field.ty, wire, budget)?;
            // An empty timestamp message means that there is no time.
            if !value.is_null() {
                *entry.or_insert(Value::Null) = value;
            }
        }
    }
    Ok(())
}

fn append(
    list: &mut Vec<Value>,
    item: Type,
    wire: Wire,
    budget: Budget<'_>,
) -> Result<(), ProtoError> {
    let numbers = matches!(item.format(), Format::Int32 | Format::Int64);
    let Wire::Bytes(packed) = wire else {
        list.push(single(item, wire, budget)?);
        return Ok(());
    };
    if !numbers {
        list.push(single(item, wire, budget)?);
        return Ok(());
    }
    let mut reader = Reader::new(packed);
    while !reader.is_empty() {
        list.push(single(item, Wire::Varint(reader.varint()?), budget)?);
    }
    Ok(())
}

fn map_entry(item: Type, bytes: &[u8], budget: Budget<'_>) -> Result<(String, Value), ProtoError> {
    let mut key = String::new();
    let mut value = None;
    let mut reader = Reader::new(bytes);
    while let Some((number, wire)) = reader.next()? {
        match number {
            1 => key = wire.text()?,
            2 => value = Some(map_value(item, wire, budget)?),
            _ => {}
        }
    }
    let value = match value {
        Some(value) => value,
        None => map_value(item, Wire::Bytes(&[]), budget).unwrap_or_default(),
    };
    Ok((key, value))
}

/// Decodes the value of a map. Lists are wrapped in a message (`ExtraValue`).
fn map_value(item: Type, wire: Wire, budget: Budget<'_>) -> Result<Value, ProtoError> {
    let (Shape::List, Some(inner)) = (item.shape(), item.item()) else {
        return single(item, wire, budget);
    };
    let mut list = Vec::new();
    let mut reader = Reader::new(wire.bytes()?);
    while let Some((number, wire)) = reader.next()? {
        if number == 1 {
            append(&mut list, inner, wire, budget)?;
        }
    }
    Ok(Value::Array(list))
}

fn single(ty: Type, wire: Wire, budget: Budget<'_>) -> Result<Value, ProtoError> {
    if ty.shape() == Shape::Object {
        return Ok(Value::Object(read(ty, wire.bytes()?, budget.deeper())?));
    }
    budget.count(1)?;
    scalar::read(ty, wire, budget.deeper())
}
