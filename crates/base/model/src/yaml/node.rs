//! Deserializes values as Go's JSON does: floats without a fraction become integers. Duplicate keys
//! are errors, in JSON too, unless `LAST_WINS` is set.

use std::fmt;

use serde::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Number, Value};

use super::memory;

/// A JSON value that was read by these rules.
pub(super) struct Node<const LAST_WINS: bool>(pub Value);

impl<'de, const LAST_WINS: bool> Deserialize<'de> for Node<LAST_WINS> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = deserializer.deserialize_any(Read::<LAST_WINS>)?;
        memory::count(&value).map_err(D::Error::custom)?;
        Ok(Node(value))
    }
}

/// A key. Its memory counts with its mapping.
struct Key<const LAST_WINS: bool>(Value);

impl<'de, const LAST_WINS: bool> Deserialize<'de> for Key<LAST_WINS> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Read::<LAST_WINS>).map(Key)
    }
}

struct Read<const LAST_WINS: bool>;

impl<'de, const LAST_WINS: bool> Visitor<'de> for Read<LAST_WINS> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(Value::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<Value, E> {
        number(value)
            .map(Value::Number)
            .ok_or_else(|| E::custom(format!("JSON cannot represent the number {value}")))
    }

    #[expect(
        clippy::cast_precision_loss,
        reason = "integers of more than 64 bits become floats, as in Go"
    )]
    fn visit_i128<E: Error>(self, value: i128) -> Result<Value, E> {
        self.visit_f64(value as f64)
    }

    #[expect(
        clippy::cast_precision_loss,
        reason = "integers of more than 64 bits become floats, as in Go"
    )]
    fn visit_u128<E: Error>(self, value: u128) -> Result<Value, E> {
        self.visit_f64(value as f64)
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(Value::String(value.to_owned()))
    }

    fn visit_string<E>(self, value: String) -> Result<Value, E> {
        Ok(Value::String(value))
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_none<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_some<D: Deserializer<'de>>(self, value: D) -> Result<Value, D::Error> {
        value.deserialize_any(self)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let mut list = Vec::new();
        while let Some(Node(item)) = items.next_element::<Node<LAST_WINS>>()? {
            list.push(item);
        }
        Ok(Value::Array(list))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let mut map = Map::new();
        while let Some(Key::<LAST_WINS>(key)) = entries.next_key()? {
            let key = key_text(key).map_err(A::Error::custom)?;
            let Node(value) = entries.next_value::<Node<LAST_WINS>>()?;
            if !LAST_WINS && map.contains_key(&key) {
                return Err(A::Error::custom(format!("duplicate key {key:?}")));
            }
            map.insert(key, value);
        }
        Ok(Value::Object(map))
    }
}

/// Converts a key to text, as JSON requires: `8080: x` has the key "8080", `true: x` the key
/// "true".
fn key_text(key: Value) -> Result<String, &'static str> {
    match key {
        Value::String(text) => Ok(text),
        Value::Number(number) => Ok(number.to_string()),
        Value::Bool(value) => Ok(value.to_string()),
        Value::Null => Ok("null".to_owned()),
        Value::Array(_) | Value::Object(_) => Err("a list or a mapping cannot be a key"),
    }
}

/// Converts a float as Go does. Go writes a float without a fraction as an integer (`1e3` as 1000),
/// and reads it back as one if it fits into 64 bits.
#[expect(clippy::cast_possible_truncation, reason = "whole and below 2^63, so the cast is exact")]
fn number(value: f64) -> Option<Number> {
    const TWO_TO_63: f64 = 9_223_372_036_854_775_808.0;
    if value.fract() == 0.0 && value.abs() < TWO_TO_63 {
        return Some((value as i64).into());
    }
    Number::from_f64(value)
}
