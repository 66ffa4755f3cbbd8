//! Deserializes a JSON value from any serde format and records the paths of duplicate keys.

use std::{cell::RefCell, fmt};

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Number, Value};

use crate::depth;

/// The maximum number of duplicate keys to report.
const MAX_DUPLICATES: usize = 100;

/// The maximum number of characters of a path in the error about too deep nesting.
const MAX_PATH: usize = 60;

/// Deserializes one value. Adds the paths of duplicate keys to `duplicates`.
pub struct Tree<'a> {
    path: Path<'a>,
    /// The number of further levels of maps and lists that are allowed.
    levels_left: usize,
    duplicates: &'a RefCell<Vec<String>>,
}

/// The path to the current value, as a linked list on the stack. It is only formatted for a
/// message.
#[derive(Clone, Copy)]
enum Path<'a> {
    Root,
    Key(&'a Path<'a>, &'a str),
    Index(&'a Path<'a>, usize),
}

impl fmt::Display for Path<'_> {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Self::Root => Ok(()),
            Self::Key(Path::Root, key) => f.write_str(key),
            Self::Key(parent, key) => write!(f, "{parent}.{key}"),
            Self::Index(parent, index) => write!(f, "{parent}[{index}]"),
        }
    }
}

impl<'a> Tree<'a> {
    pub fn new(duplicates: &'a RefCell<Vec<String>>) -> Self {
        Self { path: Path::Root, levels_left: depth::REQUEST_LIMIT, duplicates }
    }

    /// Starts a map or list. Returns the number of levels that are allowed in it.
    fn begin<E: Error>(&self) -> Result<usize, E> {
        self.levels_left.checked_sub(1).ok_or_else(|| {
            let path: String = self.path.to_string().chars().take(MAX_PATH).collect();
            let limit = depth::LIMIT;
            E::custom(format!("{path}...: an object may be at most {limit} levels deep"))
        })
    }
}

impl<'de> DeserializeSeed<'de> for Tree<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Tree<'_> {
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
        let number = Number::from_f64(value).ok_or_else(|| E::custom("a number must be finite"))?;
        Ok(Value::Number(number))
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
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

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        let levels_left = self.begin()?;
        let mut list = Vec::new();
        loop {
            let path = Path::Index(&self.path, list.len());
            match access.next_element_seed(Tree {
                path,
                levels_left,
                duplicates: self.duplicates,
            })? {
                Some(value) => list.push(value),
                None => return Ok(Value::Array(list)),
            }
        }
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        let levels_left = self.begin()?;
        let mut map = Map::new();
        while let Some(key) = access.next_key::<String>()? {
            let path = Path::Key(&self.path, &key);
            let value =
                access.next_value_seed(Tree { path, levels_left, duplicates: self.duplicates })?;
            if map.contains_key(&key) {
                let mut known = self.duplicates.borrow_mut();
                if known.len() < MAX_DUPLICATES {
                    known.push(format!("duplicate field {:?}", path.to_string()));
                }
            }
            map.insert(key, value);
        }
        Ok(Value::Object(map))
    }
}
