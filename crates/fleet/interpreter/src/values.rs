//! Converts between JSON and the values of Lua.
//!
//! Lua has one form for an empty list and an empty map. An empty table from the input keeps its JSON
//! type. A field with another empty table is left out, as in Karmada.

use std::{collections::BTreeMap, ffi::c_void};

use mlua::{Error, Lua, Table, Value};
use serde_json::{Map, Value as Json, json};

/// The limit of the API server. It also ends a table that contains itself.
const MAX_DEPTH: usize = 100;

/// The largest request that an API server accepts. A small table can refer to a large one many times.
const MAX_BYTES: usize = 3 << 20;

/// The size that a value counts for, besides its text.
const VALUE_BYTES: usize = 4;

#[derive(Default)]
pub(crate) struct Converter {
    /// Whether each empty table of the input is a list. The entry keeps its address in use.
    empty: BTreeMap<*const c_void, (bool, Table)>,
    bytes: usize,
}

impl Converter {
    pub fn encode(&mut self, lua: &Lua, json: &Json) -> mlua::Result<Value> {
        let table = match json {
            Json::Null => return Ok(Value::Nil),
            Json::Bool(it) => return Ok(Value::Boolean(*it)),
            Json::Number(it) => return Ok(Value::Number(it.as_f64().unwrap_or_default())),
            Json::String(it) => return lua.create_string(it).map(Value::String),
            Json::Array(items) => {
                let table = lua.create_table()?;
                for item in items {
                    table.raw_push(self.encode(lua, item)?)?;
                }
                table
            }
            Json::Object(fields) => {
                let table = lua.create_table()?;
                for (name, value) in fields {
                    table.raw_set(name.as_str(), self.encode(lua, value)?)?;
                }
                table
            }
        };
        if table.is_empty() {
            self.empty.insert(table.to_pointer(), (json.is_array(), table.clone()));
        }
        Ok(Value::Table(table))
    }

    pub fn decode(&mut self, value: &Value) -> mlua::Result<Json> {
        Ok(self.value(value, 0)?.unwrap_or_else(|| json!({})))
    }

    /// Returns `None` for an empty table of an unknown type.
    fn value(&mut self, value: &Value, depth: usize) -> mlua::Result<Option<Json>> {
        self.bytes += VALUE_BYTES + value.as_string().map_or(0, |it| it.as_bytes().len());
        if self.bytes > MAX_BYTES || depth > MAX_DEPTH {
            return Err(Error::runtime("the result is too large, or nested too deeply"));
        }
        Ok(Some(match value {
            Value::Nil => Json::Null,
            Value::Boolean(it) => (*it).into(),
            Value::Integer(it) => (*it).into(),
            Value::Number(it) if it.is_finite() => (*it).into(),
            Value::String(it) => it.to_string_lossy().into(),
            Value::Table(table) if table.is_empty() => {
                let known = self.empty.get(&table.to_pointer());
                return Ok(known.map(|it| if it.0 { json!([]) } else { json!({}) }));
            }
            Value::Table(table) => self.table(table, depth + 1)?,
            other => {
                return Err(Error::runtime(format!("JSON has no such {}", other.type_name())));
            }
        }))
    }

    fn table(&mut self, table: &Table, depth: usize) -> mlua::Result<Json> {
        let mut items = BTreeMap::new();
        let mut fields = Map::new();
        for pair in table.pairs::<Value, Value>() {
            let (key, value) = pair?;
            match (self.value(&key, depth)?, self.value(&value, depth)?) {
                (Some(Json::String(name)), value) => fields.extend(value.map(|it| (name, it))),
                (Some(index), value) if index.is_u64() => {
                    items.insert(index.as_u64(), value.unwrap_or_else(|| json!({})));
                }
                _ => return Err(Error::runtime("a key must be a name or an index")),
            }
        }
        match (items.is_empty(), fields.is_empty()) {
            (true, _) => Ok(fields.into()),
            (false, true) => Ok(items.into_values().collect()),
            (false, false) => Err(Error::runtime("a table has both names and indexes")),
        }
    }
}

/// Lua has only floats, which round integers above 2^53. Restores those that a script has left at
/// their place in the `input`.
pub(crate) fn restore_integers(result: &mut Json, input: &Json) {
    match (result, input) {
        (Json::Number(rounded), Json::Number(exact)) if rounded.as_f64() == exact.as_f64() => {
            rounded.clone_from(exact);
        }
        (Json::Array(items), Json::Array(before)) => {
            items.iter_mut().zip(before).for_each(|(item, before)| restore_integers(item, before));
        }
        (Json::Object(fields), Json::Object(before)) => {
            for (name, value) in fields {
                restore_integers(value, before.get(name).unwrap_or(&Json::Null));
            }
        }
        _ => {}
    }
}
