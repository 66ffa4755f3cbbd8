//! Creates lists and maps, and limits the time and the memory of one rendering.
//!
//! One counter of work covers both. It counts each byte that a function reads or creates, and a
//! fixed amount for each step and each item. Freed memory does not lower the counter.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use serde_json::Value as Json;

use crate::error::{Error, Result};
use crate::value::{Element, Entries, List, Map, Value};

/// The longest template, string and output, in bytes.
pub const MAX_TEXT: usize = 1 << 20;
/// The deepest nesting of lists and maps.
pub const MAX_DEPTH: usize = 50;
const MAX_WORK: usize = 32 << 20;
/// The work of one step, and of one item of a list or a map. It allows about 500,000 of them.
const STEP: usize = 64;
/// The smallest node of a `BTreeMap` takes the memory of this many steps.
const STEPS_PER_MAP: usize = 8;

#[derive(Default)]
pub struct Heap {
    work: Cell<usize>,
    maps: RefCell<Vec<Rc<Map>>>,
}

/// With `set`, a template can build a circle of maps, which would leak, or a long chain, whose
/// recursive drop would overflow the stack. So the heap keeps all maps, and empties them one by one.
impl Drop for Heap {
    fn drop(&mut self) {
        for map in self.maps.get_mut() {
            map.entries.take();
        }
    }
}

/// Fails if a string of this length is too long. Call it before the allocation.
pub fn check_length(bytes: usize) -> Result<()> {
    if bytes > MAX_TEXT {
        return Err(Error::new("text exceeds the limit of 1 MiB"));
    }
    Ok(())
}

/// Appends to a string, unless the string would become too long.
pub fn append(out: &mut String, text: &str) -> Result<()> {
    check_length(out.len() + text.len())?;
    out.push_str(text);
    Ok(())
}

pub fn check_depth(depth: usize) -> Result<()> {
    if depth > MAX_DEPTH {
        return Err(Error::new(format!("value is nested more than {MAX_DEPTH} levels deep")));
    }
    Ok(())
}

impl Heap {
    pub fn spend_bytes(&self, bytes: usize) -> Result<()> {
        self.work.set(self.work.get().saturating_add(bytes));
        if self.work.get() > MAX_WORK {
            return Err(Error::new("template exceeds the limit of steps and memory"));
        }
        Ok(())
    }

    pub fn spend_steps(&self, steps: usize) -> Result<()> {
        self.spend_bytes(steps.saturating_mul(STEP))
    }

    /// Pays for a walk through a whole value. After that, a recursion over the value is safe.
    pub fn visit(&self, value: &Value) -> Result<()> {
        self.visit_at(value, 0)
    }

    fn visit_at(&self, value: &Value, depth: usize) -> Result<()> {
        check_depth(depth)?;
        self.spend_steps(1)?;
        match value {
            Value::Text(text) => self.spend_bytes(text.len()),
            Value::List(list) => {
                list.items().iter().try_for_each(|it| self.visit_at(it, depth + 1))
            }
            Value::Map(map) => map.entries.borrow().iter().try_for_each(|(key, value)| {
                self.spend_bytes(key.len())?;
                self.visit_at(value, depth + 1)
            }),
            _ => Ok(()),
        }
    }

    /// Creates a `[]any`.
    pub fn list(&self, items: impl IntoIterator<Item = Value>) -> Result<Value> {
        self.list_of(Element::Any, items)
    }

    /// Creates a `[]string`.
    pub fn texts<'a>(&self, texts: impl IntoIterator<Item = &'a str>) -> Result<Value> {
        self.list_of(Element::Text, texts.into_iter().map(Value::from))
    }

    /// Pays for each item before it reads the next one, so `items` may be endless.
    pub fn list_of(
        &self,
        element: Element,
        items: impl IntoIterator<Item = Value>,
    ) -> Result<Value> {
        let mut stored = Vec::new();
        let mut depth = 1;
        for item in items {
            self.spend_steps(1)?;
            if let Value::List(inner) = &item {
                depth = depth.max(inner.depth + 1);
            }
            stored.push(item.stored());
        }
        check_depth(depth)?;
        let items = RefCell::new(stored.into());
        let is_sliced = Cell::new(false);
        Ok(Value::List(Rc::new(List { items, element, is_nil: false, is_sliced, depth })))
    }

    pub fn nil_list(element: Element) -> Value {
        let items = RefCell::default();
        let is_sliced = Cell::new(false);
        Value::List(Rc::new(List { items, element, is_nil: true, is_sliced, depth: 1 }))
    }

    pub fn map(&self, element: Element, entries: Entries) -> Result<Value> {
        self.spend_steps(STEPS_PER_MAP + entries.len())?;
        let map = Rc::new(Map { entries: RefCell::new(entries), element });
        self.maps.borrow_mut().push(map.clone());
        Ok(Value::Map(map))
    }

    /// Copies a map's entries, so that the caller can change the map during a loop over them.
    pub fn entries(&self, map: &Map) -> Result<Entries> {
        let entries = map.entries.borrow();
        self.spend_steps(entries.len())?;
        self.spend_bytes(entries.keys().map(|it| it.len()).sum())?;
        Ok(entries.clone())
    }

    /// Converts JSON as Go's decoder does. `string_maps` are objects within `json`.
    pub fn import(&self, json: &Json, string_maps: &[&Json]) -> Result<Value> {
        self.import_at(json, string_maps, 0)
    }

    fn import_at(&self, json: &Json, string_maps: &[&Json], depth: usize) -> Result<Value> {
        check_depth(depth)?;
        let inner = |json| self.import_at(json, string_maps, depth + 1);
        match json {
            Json::Null => Ok(Value::Nil),
            Json::Bool(truth) => Ok(Value::Bool(*truth)),
            Json::Number(number) => Ok(number.as_f64().map_or(Value::Nil, Value::Float)),
            Json::String(text) => self.spend_bytes(text.len()).map(|()| text.as_str().into()),
            Json::Array(items) => self.list(items.iter().map(inner).collect::<Result<Vec<_>>>()?),
            Json::Object(fields) => {
                let mut entries = Entries::new();
                for (key, value) in fields {
                    self.spend_bytes(key.len())?;
                    entries.insert(key.as_str().into(), inner(value)?);
                }
                let has_strings = string_maps.iter().any(|it| std::ptr::eq(*it, json))
                    && fields.values().all(Json::is_string);
                self.map(if has_strings { Element::Text } else { Element::Any }, entries)
            }
        }
    }
}
