//! Go's values, with the differences between types that a template can observe.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

pub type Entries = BTreeMap<Rc<str>, Value>;

#[derive(Clone)]
pub enum Value {
    /// No value, as for a missing key. A field of it is missing too.
    Missing,
    /// A nil in a list or a map. A field of it is an error.
    Nil,
    Bool(bool),
    Int(i64),
    /// The result of Sprig's arithmetic. A parameter of type `int` rejects it.
    Int64(i64),
    Float(f64),
    Text(Rc<str>),
    List(Rc<List>),
    Map(Rc<Map>),
}

/// The Go type of the items of a list, or of the values of a map.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Element {
    Any,
    Text,
    Int,
}

pub struct List {
    /// Only `sortAlpha` replaces the items, because Sprig sorts a `[]string` in place.
    pub items: RefCell<Rc<[Value]>>,
    pub element: Element,
    /// A nil slice is empty, but its JSON is `null`.
    pub is_nil: bool,
    /// In Go, the list shares its items with another one, because of `slice`.
    pub is_sliced: Cell<bool>,
    /// The number of lists that are nested directly in each other, this one included.
    pub depth: usize,
}

/// A map is shared and mutable, as in Go: `set` changes it for each variable that has it.
pub struct Map {
    pub entries: RefCell<Entries>,
    pub element: Element,
}

impl List {
    pub fn items(&self) -> Rc<[Value]> {
        self.items.borrow().clone()
    }
}

impl Map {
    pub fn get(&self, key: &str) -> Option<Value> {
        self.entries.borrow().get(key).cloned()
    }

    /// Go's zero value for the type of the values.
    pub fn zero(&self) -> Value {
        if self.element == Element::Text { "".into() } else { Value::Nil }
    }
}

impl Value {
    pub fn is_nil(&self) -> bool {
        matches!(self, Self::Missing | Self::Nil)
    }

    /// The truth for `if`, which is also the opposite of Sprig's `empty`.
    pub fn is_true(&self) -> bool {
        match self {
            Self::Missing | Self::Nil => false,
            Self::Bool(it) => *it,
            Self::Int(it) | Self::Int64(it) => *it != 0,
            Self::Float(it) => *it != 0.0,
            Self::Text(it) => !it.is_empty(),
            Self::List(it) => !it.items().is_empty(),
            Self::Map(it) => !it.entries.borrow().is_empty(),
        }
    }

    /// The form in which a list or a map stores the value.
    pub fn stored(&self) -> Self {
        if self.is_nil() { Self::Nil } else { self.clone() }
    }

    /// The name of Go's `reflect.Kind`.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Missing | Self::Nil => "invalid",
            Self::List(_) => "slice",
            Self::Map(_) => "map",
            _ => self.type_name(),
        }
    }

    /// The name of the Go type, as `%T` prints it.
    pub fn type_name(&self) -> &'static str {
        match self {
            Self::Missing | Self::Nil => "<nil>",
            Self::Bool(_) => "bool",
            Self::Int(_) => "int",
            Self::Int64(_) => "int64",
            Self::Float(_) => "float64",
            Self::Text(_) => "string",
            Self::List(list) => match list.element {
                Element::Any => "[]interface {}",
                Element::Text => "[]string",
                Element::Int => "[]int",
            },
            Self::Map(map) if map.element == Element::Text => "map[string]string",
            Self::Map(_) => "map[string]interface {}",
        }
    }

    /// Go's `reflect.DeepEqual`. One of the values must have passed `Heap::visit`, because a map
    /// can contain itself.
    pub fn equals(&self, other: &Self) -> bool {
        if self.type_name() != other.type_name() {
            return false;
        }
        match (self, other) {
            (Self::Bool(left), Self::Bool(right)) => left == right,
            (Self::Int(left), Self::Int(right)) | (Self::Int64(left), Self::Int64(right)) => {
                left == right
            }
            (Self::Float(left), Self::Float(right)) => left.eq(right),
            (Self::Text(left), Self::Text(right)) => left == right,
            (Self::List(left), Self::List(right)) => {
                left.is_nil == right.is_nil && items_equal(&left.items(), &right.items())
            }
            (Self::Map(left), Self::Map(right)) => {
                entries_equal(&left.entries.borrow(), &right.entries.borrow())
            }
            _ => self.is_nil(),
        }
    }
}

fn items_equal(left: &[Value], right: &[Value]) -> bool {
    left.len() == right.len() && left.iter().zip(right).all(|(left, right)| left.equals(right))
}

fn entries_equal(left: &Entries, right: &Entries) -> bool {
    left.keys().eq(right.keys())
        && left.values().zip(right.values()).all(|(left, right)| left.equals(right))
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::Text(text.into())
    }
}

impl From<String> for Value {
    fn from(text: String) -> Self {
        Self::Text(text.into())
    }
}

impl From<bool> for Value {
    fn from(truth: bool) -> Self {
        Self::Bool(truth)
    }
}

impl From<usize> for Value {
    fn from(count: usize) -> Self {
        Self::Int(i64::try_from(count).unwrap_or(i64::MAX))
    }
}
