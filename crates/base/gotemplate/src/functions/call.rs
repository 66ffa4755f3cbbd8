//! The arguments of one call.
//!
//! Go converts no argument: `upper 1` and `trunc .count` with a number from JSON are errors. It also
//! checks each argument before the call, so a function must read all of them before it returns.

use std::rc::Rc;

use crate::error::{Error, Result};
use crate::heap::Heap;
use crate::print;
use crate::value::{Element, Map, Value};

pub struct Call<'a> {
    pub arguments: &'a [Value],
    pub heap: &'a Heap,
}

impl Call<'_> {
    pub fn value(&self, index: usize) -> &Value {
        self.arguments.get(index).unwrap_or(&Value::Missing)
    }

    /// The arguments from this index on.
    pub fn rest(&self, index: usize) -> &[Value] {
        self.arguments.get(index..).unwrap_or_default()
    }

    pub fn string(&self, index: usize) -> Result<&str> {
        match self.value(index) {
            Value::Text(text) => Ok(text),
            _ => Err(self.wrong_type(index, "string")),
        }
    }

    /// Reads the arguments from this index on as strings.
    pub fn strings(&self, index: usize) -> Result<Vec<&str>> {
        (index..self.arguments.len()).map(|it| self.string(it)).collect()
    }

    pub fn int(&self, index: usize) -> Result<i64> {
        match self.value(index) {
            Value::Int(number) => Ok(*number),
            _ => Err(self.wrong_type(index, "int")),
        }
    }

    pub fn count(&self, index: usize) -> Result<usize> {
        usize::try_from(self.int(index)?).map_err(|_| Error::new("the count is negative"))
    }

    pub fn bool(&self, index: usize) -> Result<bool> {
        match self.value(index) {
            Value::Bool(truth) => Ok(*truth),
            _ => Err(self.wrong_type(index, "bool")),
        }
    }

    pub fn items(&self, index: usize) -> Result<Rc<[Value]>> {
        match self.value(index) {
            Value::List(list) => Ok(list.items()),
            _ => Err(self.wrong_type(index, "a list")),
        }
    }

    /// Reads a map that the function changes.
    pub fn map(&self, index: usize) -> Result<Rc<Map>> {
        match self.value(index) {
            Value::Map(map) if map.element == Element::Any => Ok(map.clone()),
            _ => Err(self.wrong_type(index, "map[string]interface {}")),
        }
    }

    /// Reads a map that the function does not change. Go passes a missing value as an empty map.
    pub fn map_or_empty(&self, index: usize) -> Result<Rc<Map>> {
        match self.value(index) {
            Value::Missing => Ok(Rc::new(Map { entries: <_>::default(), element: Element::Any })),
            _ => self.map(index),
        }
    }

    /// Prints any value as `%v` does.
    pub fn print(&self, value: &Value) -> Result<String> {
        print::plain(value, self.heap)
    }

    pub fn wrong_type(&self, index: usize, expected: &str) -> Error {
        let found = self.value(index).type_name();
        Error::new(format!("argument {} must be {expected}, but is {found}", index + 1))
    }
}
