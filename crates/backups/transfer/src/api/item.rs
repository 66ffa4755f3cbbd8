//! An object of a list as raw JSON. Only its metadata and the needed fields are parsed.

use std::{borrow::Cow, collections::BTreeMap};

use kogge_model::Resource;
use serde_json::{Value, value::RawValue};

pub struct Item<'a> {
    json: &'a [u8],
    has_api_version: bool,
    has_kind: bool,
    /// An object with the parsed fields. Its metadata has no `managedFields`.
    pub head: Value,
}

type RawFields<'a> = BTreeMap<String, &'a RawValue>;

impl<'a> Item<'a> {
    /// Parses the metadata and `fields`. Returns `None` unless `json` is an object with metadata.
    pub fn parse(json: &'a [u8], fields: &[&str]) -> Option<Self> {
        let json = json.trim_ascii();
        let all: RawFields = serde_json::from_slice(json).ok()?;
        let metadata: RawFields = serde_json::from_str(all.get("metadata")?.get()).ok()?;
        let has_api_version = all.contains_key("apiVersion");
        let has_kind = all.contains_key("kind");
        let mut head = parse_fields(all, |it| fields.contains(&it))?;
        head["metadata"] = parse_fields(metadata, |it| it != "managedFields")?;
        Some(Self { json, has_api_version, has_kind, head })
    }

    /// Returns the JSON with `apiVersion` and `kind`. Lists of built-in kinds leave them out.
    pub fn complete(&self, resource: &Resource) -> Cow<'a, [u8]> {
        if self.has_api_version && self.has_kind {
            return Cow::Borrowed(self.json);
        }
        let mut start = String::from("{");
        if !self.has_api_version {
            start.push_str(&format!("\"apiVersion\":{},", Value::from(resource.api_version())));
        }
        if !self.has_kind {
            start.push_str(&format!("\"kind\":{},", Value::from(resource.kind.as_str())));
        }
        Cow::Owned([start.as_bytes(), &self.json[1..]].concat())
    }

    /// Returns the whole object, or `None` if it has too many levels for the parser.
    pub fn value(&self, resource: &Resource) -> Option<Value> {
        serde_json::from_slice(&self.complete(resource)).ok()
    }
}

fn parse_fields(fields: RawFields, is_needed: impl Fn(&str) -> bool) -> Option<Value> {
    let needed = fields.into_iter().filter(|(name, _)| is_needed(name));
    needed.map(|(key, raw)| Some((key, serde_json::from_str::<Value>(raw.get()).ok()?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn completed(json: &str) -> Option<String> {
        let json = Item::parse(json.as_bytes(), &[])?.complete(&Resource::deployments());
        String::from_utf8(json.into_owned()).ok()
    }

    #[test]
    fn only_missing_type_fields_are_added_and_the_other_bytes_stay() {
        let whole = r#"{"apiVersion":"apps/v1","kind":"Deployment","metadata":{},"n":1e400}"#;
        assert_eq!(completed(r#" {"metadata":{},"n":1e400}"#).unwrap(), whole);
        assert_eq!(completed(r#"{"kind":"Deployment","metadata":{},"n":1e400}"#).unwrap(), whole);
        assert_eq!(completed(whole).unwrap(), whole);
    }

    #[test]
    fn an_item_needs_metadata() {
        for json in ["", "{}", "null", "[null,null,{}]", r#"{"metadata":1}"#] {
            assert_eq!(completed(json), None, "{json}");
        }
    }
}
