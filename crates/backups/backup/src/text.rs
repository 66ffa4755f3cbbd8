//! Shortens long texts.

use kogge_model::{terminal::printable, text::shorten};

/// Returns a message as one printable line of at most `limit` bytes, with its cause.
pub(crate) fn message_line(message: &str, limit: usize) -> String {
    shorten(&printable(message), limit)
}

/// Returns the start of a name or a value as one printable line of at most `limit` bytes.
pub(crate) fn start_of(text: &str, limit: usize) -> String {
    let mut line = printable(&text[..text.ceil_char_boundary(limit + 1)]);
    if line.len() > limit {
        line.truncate(line.floor_char_boundary(limit - 3));
        line.push_str("...");
    }
    line
}
