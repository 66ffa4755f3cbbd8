//! Numbers, times and long texts for people.

use jiff::Timestamp;
use kogge_model::terminal::printable;

/// Returns `5 min ago` or `in 3 days`.
pub fn age(now: Timestamp, time: Timestamp) -> String {
    let seconds = now.as_second() - time.as_second();
    let span = match seconds.unsigned_abs() {
        it if it < 120 => format!("{it} s"),
        it if it < 2 * 3600 => format!("{} min", it / 60),
        it if it < 48 * 3600 => format!("{} h", it / 3600),
        it => format!("{} days", it / 86400),
    };
    if seconds < 0 { format!("in {span}") } else { format!("{span} ago") }
}

/// Returns `512 B` or `1.5 MiB`.
pub fn size_text(bytes: u64) -> String {
    let units = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")];
    let Some((shift, unit)) = units.into_iter().find(|(shift, _)| bytes >> shift > 0) else {
        return format!("{bytes} B");
    };
    let tenths = (u128::from(bytes) * 10) >> shift;
    format!("{}.{} {unit}", tenths / 10, tenths % 10)
}

/// Returns `1 object` or `2 objects`.
pub(crate) fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Returns one printable line of at most `limit` bytes.
pub(crate) fn shorten(text: &str, limit: usize) -> String {
    let mut line = printable(&text[..text.ceil_char_boundary(limit + 1)]);
    if line.len() > limit {
        line.truncate(line.floor_char_boundary(limit - 3));
        line.push_str("...");
    }
    line
}
