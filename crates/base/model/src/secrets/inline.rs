//! The Helm values and parameters that stand in an application of Argo CD or Flux, and their quotes
//! in the tool's messages.
//!
//! Argo CD repeats a source in its history and in its operation, so the fields count at any depth.

use std::{cmp::Reverse, collections::BTreeSet};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::Value;

use super::{hide_values, messages::without_quoted_secret, redacted};
use crate::{
    json,
    yaml::{Reading, documents},
};

/// Each field with values, after the name of its parent.
const FIELDS: [(&str, &str); 9] = [
    ("helm", "values"),
    ("helm", "valuesObject"),
    ("helm", "parameters"),
    ("plugin", "env"),
    ("plugin", "parameters"),
    ("jsonnet", "extVars"),
    ("jsonnet", "tlas"),
    ("spec", "values"),
    ("postBuild", "substitute"),
];

/// Shorter values, such as `true` or `web`, are also ordinary words of a message.
const SHORTEST_SECRET: usize = 6;

/// These limits bound the time for one message. One beyond them is left out.
const MOST_BYTES: usize = 16 << 10;
const MOST_VALUES: usize = 8000;

const HIDDEN: &str = "(hidden)";

/// The values of one application, in each form that a message may quote.
pub struct InlineValues {
    /// The longest come first, since one value may contain another.
    quotes: Vec<String>,
}

impl InlineValues {
    pub fn of(application: &Value) -> Self {
        let mut fields = Vec::new();
        find("", application, &mut fields);
        let mut texts = BTreeSet::new();
        for field in fields {
            collect(field, &mut texts);
            // `helm.values` is a text with YAML.
            let parsed = documents(json::text(field), Reading::Helm).unwrap_or_default();
            for document in parsed {
                collect(&document.value, &mut texts);
            }
        }
        // A chart puts a value into a Secret.
        let mut quotes: Vec<String> = texts.iter().map(|it| STANDARD.encode(it)).collect();
        quotes.extend(texts);
        quotes.retain(|it| it.len() >= SHORTEST_SECRET);
        quotes.sort_by_key(|it| Reverse(it.len()));
        Self { quotes }
    }

    /// Returns a tool's message without these values, the credentials of URLs and the data of Secrets.
    pub fn remove_from(&self, message: &str) -> String {
        if message.len() > MOST_BYTES || self.quotes.len() > MOST_VALUES {
            return "the message is left out, since it may quote values".to_owned();
        }
        let mut message = without_quoted_secret(without_commands(message));
        for quote in &self.quotes {
            if message.contains(quote) {
                message = message.replace(quote, HIDDEN);
            }
        }
        let without_credentials = |piece: &str| {
            let (word, space) = piece.split_at(piece.trim_end().len());
            if word.contains("://") { redacted(word) + space } else { piece.to_owned() }
        };
        message.split_inclusive(char::is_whitespace).map(without_credentials).collect()
    }
}

/// Hides the values, and the credentials of URLs. `name` is that of the field with `value`.
pub(super) fn hide(name: &str, value: &mut Value, text: &str) {
    match value {
        Value::Object(fields) => {
            for (field, value) in fields {
                if FIELDS.contains(&(name, field)) {
                    hide_field(value, text);
                } else {
                    hide(field, value, text);
                }
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|it| hide(name, it, text)),
        Value::String(url) if name == "repoURL" || has_user(url) => *url = redacted(url),
        _ => {}
    }
}

/// Removes the quotes from each field `message`, at any depth.
pub(super) fn hide_in_messages(value: &mut Value, values: &InlineValues) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                match value {
                    Value::String(text) if name == "message" => *text = values.remove_from(text),
                    other => hide_in_messages(other, values),
                }
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|it| hide_in_messages(it, values)),
        _ => {}
    }
}

/// The names in a list of parameters stay.
fn hide_field(field: &mut Value, text: &str) {
    let Value::Array(parameters) = field else { return hide_values(field, text) };
    for parameter in parameters {
        let name = parameter.get("name").cloned();
        hide_values(parameter, text);
        if let Some(name) = name {
            parameter["name"] = name;
        }
    }
}

fn has_user(text: &str) -> bool {
    text.contains("://") && text.contains('@') && !text.contains(char::is_whitespace)
}

/// Finds the [`FIELDS`]. Equal ones count once.
fn find<'a>(name: &str, value: &'a Value, found: &mut Vec<&'a Value>) {
    for item in json::items(value) {
        find(name, item, found);
    }
    for (field, value) in json::entries(value) {
        if !FIELDS.contains(&(name, field)) {
            find(field, value, found);
        } else if !found.contains(&value) {
            found.push(value);
        }
    }
}

/// Finds the texts and numbers at any depth. A text may be a file of settings, so the value of each
/// line counts too.
fn collect(value: &Value, found: &mut BTreeSet<String>) {
    match value {
        Value::Object(fields) => fields.values().for_each(|it| collect(it, found)),
        Value::Array(items) => items.iter().for_each(|it| collect(it, found)),
        Value::String(text) => {
            found.extend(text.lines().map(value_of_line).chain([&**text]).map(str::to_owned));
        }
        Value::Number(number) => {
            found.insert(number.to_string());
            // Helm prints 987654321 as 9.87654321e+08.
            let scientific = format!("{:e}", number.as_f64().unwrap_or_default());
            found.extend(scientific.split('e').next().map(str::to_owned));
        }
        Value::Null | Value::Bool(_) => {}
    }
}

fn value_of_line(line: &str) -> &str {
    let line = line.split_once(" #").map_or(line, |(line, _)| line);
    let value = line.split_once(": ").map_or(line, |(_, value)| value);
    value.trim_start_matches([' ', '-']).trim().trim_matches(['"', '\''])
}

/// Argo CD quotes the command that has failed, with each parameter as `--set NAME=VALUE`.
fn without_commands(message: &str) -> String {
    let (Some(start), Some(end)) = (message.find("`helm "), message.rfind('`')) else {
        return message.to_owned();
    };
    let rest = if end > start { &message[end + 1..] } else { "" };
    format!("{}helm{rest}", &message[..start])
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn message_loses_each_form_of_a_value() {
        let helm = json!({"values": "token: c0mmented # rotate\ndb: {password: in-a-flow}",
            "valuesObject": {"pin": 987_654_321}, "parameters": [{"name": "a", "value": "hunter2"}]});
        let values = InlineValues::of(&json!({"spec": {"sources": [{"helm": helm}]}}));
        for quote in ["c0mmented", "in-a-flow", "987654321", "9.87654321", "aHVudGVyMg=="] {
            assert_eq!(values.remove_from(&format!("bad {quote}\nhere")), "bad (hidden)\nhere");
        }
    }
}
