//! Composes the values of a release from ConfigMaps, Secrets and the spec.

mod path;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_api::flux::{HelmRelease, ValuesReference};
use kogge_model::{
    secrets::is_marked,
    well_known::HAS_SECRETS,
    yaml::{self, Reading},
};
use serde_json::{Map, Value, json};

/// Shorter texts of Secrets are not hidden: they are parts of many ordinary words.
const SHORTEST_HIDDEN: usize = 4;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Composed {
    pub values: Map<String, Value>,
    pub secrets: Secrets,
}

/// The texts among the values that come from Secrets.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Secrets(Vec<String>);

/// Merges `valuesFrom` in order, and then `values`. A value with a `targetPath` also replaces one
/// of `values`. `find` returns the ConfigMap or Secret of a reference. Errors contain no data.
pub fn compose(
    release: &HelmRelease,
    find: impl Fn(&ValuesReference) -> Option<Value>,
) -> Result<Composed, String> {
    let mut all = json!({});
    let mut inline = json!(release.spec.values);
    let mut secrets = Secrets::default();
    if release.metadata.annotations.get(HAS_SECRETS).is_some_and(|it| it == "true") {
        secrets.add(&inline);
    }
    for reference in &release.spec.values_from {
        let ValuesReference { kind, name, target_path, .. } = reference;
        let key = Some(reference.values_key.as_str()).filter(|it| !it.is_empty());
        let key = key.unwrap_or("values.yaml");
        let namespace = &release.metadata.namespace;
        let refuse = |reason: &str| {
            format!(
                "could not resolve {kind} chart values reference '{namespace}/{name}' with key \
                 '{key}': {reason}"
            )
        };
        let found = find(reference);
        let text = match found.as_ref().map(|it| data(it, key)) {
            Some(Some(text)) => text,
            _ if reference.optional => continue,
            Some(None) => return Err(refuse("key not found")),
            None => return Err(refuse("the object does not exist")),
        };
        let read = if target_path.is_empty() {
            let file = file(&text).map_err(|it| refuse(&it))?;
            merge(&mut all, &file);
            file
        } else {
            merge(&mut all, &inline);
            let set = path::set(&mut all, target_path, &text, reference.literal).map_err(refuse)?;
            refresh(&mut inline, &all);
            set
        };
        if kind == "Secret" || found.as_ref().is_some_and(is_marked) {
            secrets.add(&read);
        }
    }
    merge(&mut all, &inline);
    // A text must be hidden before its parts are.
    secrets.0.sort_by_key(|it| std::cmp::Reverse(it.len()));
    let Value::Object(values) = all else { return Ok(Composed::default()) };
    Ok(Composed { values, secrets })
}

fn data(object: &Value, key: &str) -> Option<String> {
    let text = object["data"][key].as_str()?;
    if object["kind"] != "Secret" {
        return Some(text.to_owned());
    }
    Some(String::from_utf8_lossy(&STANDARD.decode(text).ok()?).into_owned())
}

/// Reads a file of values.
pub(crate) fn file(text: &str) -> Result<Value, String> {
    let documents = yaml::documents(text, Reading::Helm);
    // The parser's reason may quote the text.
    let documents = documents.map_err(|it| format!("line {} is not valid YAML", it.line))?;
    match documents.into_iter().next().map(|it| it.value) {
        None | Some(Value::Null) => Ok(json!({})),
        Some(map @ Value::Object(_)) => Ok(map),
        Some(_) => Err("the data is no map of values; set targetPath for one value".to_owned()),
    }
}

/// Merges maps at any depth. Other values of `from` replace those of `into`, null too.
pub fn merge(into: &mut Value, from: &Value) {
    match (into, from) {
        (Value::Object(into), Value::Object(from)) => {
            for (key, value) in from {
                merge(into.entry(key).or_insert(Value::Null), value);
            }
        }
        (into, from) => into.clone_from(from),
    }
}

/// Gives each field of `part` the value that it has in `whole`.
fn refresh(part: &mut Value, whole: &Value) {
    match (part, whole) {
        (Value::Object(part), Value::Object(_)) => {
            for (key, value) in part {
                refresh(value, &whole[key]);
            }
        }
        (part, whole) => part.clone_from(whole),
    }
}

/// A hash that does not depend on how numbers are written, since Helm stores them as floats.
pub(crate) fn digest(values: &Map<String, Value>) -> String {
    fn floats(value: &Value) -> Value {
        match value {
            Value::Number(value) => json!(value.as_f64()),
            Value::Array(all) => all.iter().map(floats).collect(),
            Value::Object(all) => all.iter().map(|(key, it)| (key.clone(), floats(it))).collect(),
            other => other.clone(),
        }
    }
    kogge_fetch::digest(&kogge_sync::canonical::bytes(&floats(&json!(values))))
}

impl Secrets {
    fn add(&mut self, value: &Value) {
        match value {
            Value::Object(all) => all.values().for_each(|it| self.add(it)),
            Value::Array(all) => all.iter().for_each(|it| self.add(it)),
            Value::Number(it) => self.add(&it.to_string().into()),
            Value::String(text) if text.len() >= SHORTEST_HIDDEN => {
                let quoted = value.to_string();
                self.0.extend([STANDARD.encode(text), quoted.trim_matches('"').to_owned()]);
                let lines = text.lines().map(str::trim).filter(|it| it.len() >= SHORTEST_HIDDEN);
                self.0.extend(lines.map(str::to_owned));
            }
            _ => {}
        }
    }

    /// Replaces the texts in a message of Helm, also their forms in base64 and in quotes.
    pub fn hide(&self, message: &str) -> String {
        self.0.iter().fold(message.to_owned(), |message, it| message.replace(it, "***"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each reference has its data in the field `data`, or no object without it.
    fn composed(inline: &Value, references: &Value) -> Result<Composed, String> {
        let it = json!({"metadata": {"namespace": "shop"},
            "spec": {"values": inline, "valuesFrom": references}});
        compose(&serde_json::from_value(it).unwrap(), |wanted| {
            let found = references.as_array()?.iter().find(|it| it["name"] == *wanted.name)?;
            let data = found["data"].as_str()?;
            let data = if wanted.kind == "Secret" { STANDARD.encode(data) } else { data.into() };
            Some(json!({"kind": wanted.kind, "data": {"values.yaml": data}}))
        })
    }

    #[test]
    fn later_references_win_then_inline_values_then_target_paths() {
        let references = json!([
            {"kind": "ConfigMap", "name": "a", "data": "db: {host: a, port: 1, user: a}\nl: [1, 2]"},
            {"kind": "Secret", "name": "b", "data": "db: {host: b, user: b}\nl: [3]"},
            {"kind": "Secret", "name": "c", "data": "c", "targetPath": "db.password"},
            {"kind": "Secret", "name": "d", "optional": true},
            {"kind": "Secret", "name": "e", "data": "x: 1", "valuesKey": "no", "optional": true},
        ]);
        let inline = json!({"db": {"user": "inline", "password": "inline"}, "off": null});
        let db = json!({"host": "b", "port": 1, "user": "inline", "password": "c"});
        let found = composed(&inline, &references).unwrap().values;
        assert_eq!(json!(found), json!({"db": db, "l": [3], "off": null}));
    }

    #[test]
    fn errors_name_the_reference_but_not_its_data() {
        let check = |data: Value, reason: &str| {
            let references = json!([{"kind": "Secret", "name": "db", "data": data}]);
            let start = "could not resolve Secret chart values reference 'shop/db' with key";
            let want = format!("{start} 'values.yaml': {reason}");
            assert_eq!(composed(&json!({}), &references), Err(want));
        };
        check(Value::Null, "the object does not exist");
        check("hunter2: 1\nhunter2: *hunter2".into(), "line 2 is not valid YAML");
        check("hunter2".into(), "the data is no map of values; set targetPath for one value");
    }

    #[test]
    fn texts_of_secrets_are_hidden() {
        let references = json!([{"kind": "Secret", "name": "a", "data": "a: [hunter2, 'x\"yz']"},
            {"kind": "ConfigMap", "name": "b", "data": "b: public"}]);
        let secrets = composed(&json!({}), &references).unwrap().secrets;
        assert_eq!(secrets.hide("hunter2 aHVudGVyMg== x\\\"yz public"), "*** *** *** public");
    }

    #[test]
    fn digest_ignores_the_form_of_numbers() {
        let digest = |it: Value| digest(it.as_object().unwrap());
        assert_eq!(digest(json!({"a": [1]})), digest(json!({"a": [1.0]})));
        assert_ne!(digest(json!({"a": [1]})), digest(json!({"a": ["1"]})));
    }
}
