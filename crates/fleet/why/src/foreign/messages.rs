//! Bounds the texts of a tool, and removes the secrets that its messages may quote.

use std::cmp::Reverse;

use kogge_model::{secrets::redacted, terminal::printable, text::cut};
use kogge_sync::fault::excerpt;
use serde_json::Value;

/// The longest name of an object has 253 characters.
const MOST_CHARACTERS: usize = 253;

/// Shorter values, such as `true` or `web`, are also ordinary words of a message.
const SHORTEST_SECRET: usize = 6;

/// These limits bound the time for one message. One beyond them is left out.
const MOST_BYTES: usize = 16 << 10;
const MOST_VALUES: usize = 4000;

const HIDDEN: &str = "(hidden)";

/// Returns a name or a revision as one line of limited length.
pub(super) fn short(text: &str) -> String {
    printable(&cut(text, MOST_CHARACTERS, "..."))
}

/// Returns a message as one short line. `inline` has the values and parameters in the spec.
pub(super) fn cleaned<'a>(message: &str, inline: impl Iterator<Item = &'a Value>) -> String {
    if message.is_empty() {
        return String::new();
    }
    let mut values = Vec::new();
    inline.for_each(|it| collect(it, &mut values));
    if message.len() > MOST_BYTES || values.len() > MOST_VALUES {
        return "the message is left out, since it may quote values".to_owned();
    }
    let mut message = without_commands(message);
    // One value may contain another.
    values.sort_by_key(|it| Reverse(it.len()));
    for value in values {
        if message.contains(value) {
            message = message.replace(value, HIDDEN);
        }
    }
    let words: Vec<String> = message.split_whitespace().map(without_credentials).collect();
    excerpt(&words.join(" ")).trim_end_matches('.').to_owned()
}

/// Argo CD quotes the command that has failed, with each parameter as `--set NAME=VALUE`.
fn without_commands(message: &str) -> String {
    let (Some(start), Some(end)) = (message.find("`helm "), message.rfind('`')) else {
        return message.to_owned();
    };
    let rest = if end > start { &message[end + 1..] } else { "" };
    format!("{}helm{rest}", &message[..start])
}

fn without_credentials(word: &str) -> String {
    if word.contains("://") { redacted(word) } else { word.to_owned() }
}

/// Finds the texts at any depth. A text may itself be YAML, so the value of each line counts too.
fn collect<'a>(value: &'a Value, found: &mut Vec<&'a str>) {
    match value {
        Value::Object(fields) => fields.values().for_each(|it| collect(it, found)),
        Value::Array(items) => items.iter().for_each(|it| collect(it, found)),
        Value::String(text) => {
            let of_line = |line: &'a str| {
                let value = line.split_once(": ").map_or(line, |(_, value)| value);
                value.trim_start_matches([' ', '-']).trim().trim_matches(['"', '\''])
            };
            let all = text.lines().map(of_line).chain([text.as_str()]);
            found.extend(all.filter(|it| it.len() >= SHORTEST_SECRET));
        }
        _ => {}
    }
}
