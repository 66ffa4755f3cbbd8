//! Reads the error messages of clouds. Pure.
//!
//! Few protocols have a field for a lack of stock or quota, so the words of a message must do.

use kogge_model::text;

use crate::ErrorKind::{self, OutOfQuota, OutOfStock, Throttled};

/// Phrases of AWS, Azure, Google Cloud, Hetzner and Oracle. The first match counts, since the message
/// of a rate limit may name a quota.
const PHRASES: [(ErrorKind, &[&str]); 3] = [
    (Throttled, &["rate limit", "request limit", "throttl", "too many requests"]),
    (
        OutOfQuota,
        &[
            "quota",
            "address limit",
            "count exceeded",
            "instance limit",
            "interface limit",
            "resource limit",
            "vcpu limit",
            "volume limit",
        ],
    ),
    (
        OutOfStock,
        &[
            "allocation failed",
            "do not have sufficient",
            "insufficient capacity",
            "insufficient instance capacity",
            "insufficient resources",
            "no spot capacity",
            "out of host capacity",
            "out of stock",
            "reservation capacity exceeded",
            "resource pool exhausted",
            "resource unavailable",
            "sku not available",
            "spot request price",
            "stockout",
            "unfulfillable capacity",
        ],
    ),
];

/// The beginnings of the ids of settings at AWS. A user needs them to correct the group.
const SETTINGS: [&str; 6] = ["ami-", "lt-", "sg-", "snap-", "subnet-", "vpc-"];

/// Leaves room for the fix in the message of an [`Error`](crate::Error).
const LONGEST: usize = 400;

/// Returns `Throttled`, `OutOfQuota` or `OutOfStock` with the phrase that shows it. Capitals and
/// separators do not count.
pub fn classify(message: &str) -> Option<(ErrorKind, &'static str)> {
    let letters =
        |text: &str| text.replace(|it: char| !it.is_ascii_alphanumeric(), "").to_ascii_lowercase();
    let message = letters(message);
    let mut all = PHRASES.iter().flat_map(|(kind, phrases)| phrases.iter().map(|it| (*kind, *it)));
    all.find(|(_, phrase)| message.contains(&letters(phrase)))
}

/// Returns a message without the words that differ between its repetitions, or may be tokens.
pub fn steady(message: &str) -> String {
    let ends = ["Encoded authorization", "(Service:"].iter().filter_map(|it| message.find(it));
    let words = message[..ends.min().unwrap_or(message.len())].split_whitespace();
    let words: Vec<&str> = words.map(|word| if varies(word) { "..." } else { word }).collect();
    text::shorten(words.join(" ").trim_end_matches([':', ' ']), LONGEST)
}

/// Whether a word is the id of an instance or a request, a time, or a token. Paths and URLs stay.
fn varies(word: &str) -> bool {
    let word = word.trim_matches(['\'', '"', '(', ')', '[', ']', ',', '.', ':']);
    let is_stamp = word.chars().all(|it| it.is_ascii_hexdigit() || "-:.TZ".contains(it));
    let is_setting = word.contains('/') || SETTINGS.iter().any(|it| word.starts_with(it));
    // The name of an instance type may have six digits.
    let many = if is_stamp { 6 } else { 8 };
    word.starts_with("i-")
        || word.contains(":assumed-role/")
        || word.len() > 80
        || (!is_setting && many <= word.bytes().filter(u8::is_ascii_digit).count())
}
