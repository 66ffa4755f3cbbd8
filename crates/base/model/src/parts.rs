//! Parses a part of an object's JSON. Skipping a field is several times quicker than building it.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};

/// The fields of a map that a reader needs. For a list, a part applies to each item.
#[derive(Clone, Copy, Debug)]
pub enum Part {
    Whole,
    Nothing,
    /// The listed fields, and no others.
    Only(&'static [(&'static str, Part)]),
    /// All fields are whole, except the listed ones.
    Except(&'static [(&'static str, Part)]),
}

impl Part {
    /// An object without `metadata.managedFields`, which are about half of its values.
    pub const UNMANAGED: Self =
        Self::Except(&[("metadata", Self::Except(&[("managedFields", Self::Nothing)]))]);

    pub const STATUS: Self = Self::Only(&[("status", Self::Whole)]);

    /// Fails if the JSON is invalid, or has a number, a text or a boolean where this part expects a map.
    pub fn parse(self, json: &[u8]) -> serde_json::Result<Value> {
        // One check of the whole text is quicker than a check of each string.
        let text = str::from_utf8(json).map_err(<serde_json::Error as serde::de::Error>::custom)?;
        let mut input = serde_json::Deserializer::from_str(text);
        let value = self.deserialize(&mut input)?;
        input.end().map(|()| value)
    }

    /// Copies this part of a parsed object.
    pub fn copy(self, value: &Value) -> Value {
        match (self, value) {
            (Self::Only(_) | Self::Except(_), Value::Object(fields)) => {
                let kept = fields.iter().filter_map(|(field, value)| match self.of_field(field) {
                    Self::Nothing => None,
                    part => Some((field.clone(), part.copy(value))),
                });
                kept.collect()
            }
            (_, Value::Array(items)) => items.iter().map(|it| self.copy(it)).collect(),
            _ => value.clone(),
        }
    }

    fn of_field(self, field: &str) -> Self {
        let (listed, otherwise) = match self {
            Self::Whole | Self::Nothing => return self,
            Self::Only(listed) => (listed, Self::Nothing),
            Self::Except(listed) => (listed, Self::Whole),
        };
        listed.iter().find(|(name, _)| *name == field).map_or(otherwise, |(_, part)| *part)
    }
}

impl<'de> DeserializeSeed<'de> for Part {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, input: D) -> Result<Value, D::Error> {
        match self {
            Self::Whole => serde::Deserialize::deserialize(input),
            Self::Nothing | Self::Only(_) | Self::Except(_) => input.deserialize_any(self),
        }
    }
}

impl<'de> Visitor<'de> for Part {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut input: A) -> Result<Value, A::Error> {
        std::iter::from_fn(|| input.next_element_seed(self).transpose()).collect()
    }

    fn visit_map<A: MapAccess<'de>>(self, mut input: A) -> Result<Value, A::Error> {
        let mut fields = Map::new();
        while let Some(field) = input.next_key::<String>()? {
            match self.of_field(&field) {
                Self::Nothing => {
                    input.next_value::<IgnoredAny>()?;
                }
                part => {
                    fields.insert(field, input.next_value_seed(part)?);
                }
            }
        }
        Ok(fields.into())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn fields_are_selected_by_their_whole_path() {
        let inner = json!({"metadata": {"managedFields": [2]}, "status": 2});
        let whole =
            json!({"metadata": {"name": "a", "managedFields": [1]}, "spec": inner, "status": 1});
        let parse = |part: Part| part.parse(whole.to_string().as_bytes()).unwrap();
        assert_eq!(parse(Part::Whole), whole);
        for part in [Part::Whole, Part::STATUS, Part::UNMANAGED] {
            assert_eq!(part.copy(&whole), parse(part));
        }
        assert_eq!(parse(Part::STATUS), json!({"status": 1}));
        assert_eq!(
            parse(Part::UNMANAGED),
            json!({"metadata": {"name": "a"}, "spec": inner, "status": 1})
        );
    }

    #[test]
    fn part_applies_to_each_item_of_a_list() {
        let list = Part::STATUS.parse(br#"[{"spec": 1, "status": 2}, null]"#).unwrap();
        assert_eq!(list, json!([{"status": 2}, null]));
    }

    #[test]
    fn invalid_json_fails_also_in_a_skipped_field() {
        for json in [&b"{\"spec\": [}"[..], b"{} {}", b"1", b"{\"spec\": \"\xff\"}"] {
            assert!(Part::STATUS.parse(json).is_err(), "{json:?}");
        }
    }
}
