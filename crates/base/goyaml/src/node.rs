//! A document with its comments and the order of its keys.

use serde_json::{Map, Number, Value};

#[derive(Clone, Debug, PartialEq)]
pub enum Node {
    Null,
    Bool(bool),
    /// Fits into `i64` or `u64`.
    Integer(i128),
    Float(f64),
    Text(String),
    /// A date or a timestamp, as it was written.
    Time(String),
    List(Vec<Item>),
    Map(Vec<Item>),
}

/// A part of a list or a mapping.
#[derive(Clone, Debug, PartialEq)]
pub enum Item {
    /// A key and its value. In a list the key is empty.
    Entry(String, Node),
    /// Belongs to the next entry, if there is one.
    Comment(Comment),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Comment {
    /// The text after `#`.
    pub text: String,
    /// The comment stands after the value, on the same line.
    pub is_inline: bool,
}

impl Item {
    pub fn entry(&self) -> Option<(&str, &Node)> {
        match self {
            Self::Entry(key, node) => Some((key, node)),
            Self::Comment(_) => None,
        }
    }
}

impl Node {
    pub fn from_json(value: &Value) -> Self {
        let entry = |key: &str, value| Item::Entry(key.to_owned(), Self::from_json(value));
        match value {
            Value::Null => Self::Null,
            Value::Bool(it) => Self::Bool(*it),
            Value::Number(it) => match it.as_i128() {
                Some(whole) => Self::Integer(whole),
                None => it.as_f64().map_or(Self::Null, Self::Float),
            },
            Value::String(it) => Self::Text(it.clone()),
            Value::Array(items) => Self::List(items.iter().map(|it| entry("", it)).collect()),
            Value::Object(map) => Self::Map(map.iter().map(|(key, it)| entry(key, it)).collect()),
        }
    }

    /// Drops the comments. A repeated key has its last value. Returns `None` if a number is
    /// infinite or not a number.
    pub fn to_json(&self) -> Option<Value> {
        Some(match self {
            Self::Null => Value::Null,
            Self::Bool(it) => (*it).into(),
            Self::Integer(it) => Number::from_i128(*it)?.into(),
            // Go writes a float without a fraction as an integer.
            Self::Float(it) => match it.to_string().parse::<i64>() {
                Ok(whole) => whole.into(),
                Err(_) => Number::from_f64(*it)?.into(),
            },
            Self::Text(it) | Self::Time(it) => it.as_str().into(),
            Self::List(items) => {
                let values = items.iter().filter_map(Item::entry).map(|(_, it)| it.to_json());
                values.collect::<Option<Vec<_>>>()?.into()
            }
            Self::Map(items) => {
                let field = |(key, it): (&str, &Self)| Some((key.to_owned(), it.to_json()?));
                let fields = items.iter().filter_map(Item::entry).map(field);
                fields.collect::<Option<Map<_, _>>>()?.into()
            }
        })
    }
}
