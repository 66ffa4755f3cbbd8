//! Keeps the values of Secrets out of differences and messages.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_model::{json::text, object::label};
use serde_json::Value;

pub(super) const CONCEALED: &str = "(concealed)";

/// A shorter value also occurs in ordinary words, so it is concealed only between quotes.
const SHORTEST: usize = 4;

/// Whether the object is a Secret, or a ConfigMap in which Helm stores a release with its Secrets.
pub(super) fn is_secret(object: &Value) -> bool {
    object["kind"] == "Secret"
        || (object["kind"] == "ConfigMap" && label(object, "owner") == Some("helm"))
}

/// Removes the values of `object` from a server's message about it, if it is a Secret.
pub fn conceal_message(message: &str, object: &Value) -> String {
    if !is_secret(object) {
        return message.to_owned();
    }
    let maps = ["data", "stringData"].into_iter().filter_map(|it| object[it].as_object());
    let mut values = Vec::new();
    for stored in maps.flat_map(|it| it.values()).map(text) {
        let decoded = STANDARD.decode(stored).unwrap_or_default();
        for plain in [stored, &String::from_utf8_lossy(&decoded)] {
            let quoted = Value::from(plain).to_string();
            values.push(quoted[1..quoted.len() - 1].to_owned());
            values.extend(plain.lines().map(|it| it.trim().to_owned()));
        }
    }
    // A value may contain another one.
    values.sort_by_key(|it| std::cmp::Reverse(it.len()));
    values.iter().filter(|it| !it.is_empty()).fold(message.to_owned(), |message, value| {
        if value.len() < SHORTEST {
            message.replace(&format!("\"{value}\""), CONCEALED)
        } else {
            message.replace(value, CONCEALED)
        }
    })
}
