//! Shortens long texts.

use kogge_model::terminal::printable;

/// Returns one printable line of at most `limit` bytes.
pub(crate) fn shorten(text: &str, limit: usize) -> String {
    let mut line = printable(&text[..text.ceil_char_boundary(limit + 1)]);
    if line.len() > limit {
        line.truncate(line.floor_char_boundary(limit - 3));
        line.push_str("...");
    }
    line
}
