//! Bounds the texts of a tool, and removes the secrets that its messages may quote.

use kogge_model::{secrets::InlineValues, terminal::printable, text::cut};
use kogge_sync::fault::excerpt;
use serde_json::Value;

/// The longest name of an object has 253 characters.
const MOST_CHARACTERS: usize = 253;

/// Returns a name or a revision as one line of limited length.
pub(super) fn short(text: &str) -> String {
    printable(&cut(text, MOST_CHARACTERS, "..."))
}

/// Returns a message about an application as one short line.
pub(super) fn cleaned(message: &str, application: &Value) -> String {
    if message.is_empty() {
        return String::new();
    }
    let message = InlineValues::of(application).remove_from(message);
    excerpt(&message).trim_end_matches('.').to_owned()
}
