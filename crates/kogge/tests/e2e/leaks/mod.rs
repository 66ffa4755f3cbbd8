//! Secrets that contain a mark, and a search for the mark in all output of kogge.
//!
//! Reading order: this file (the mark and the search), `objects.yaml` and `repository` (objects and
//! files that fail), `commands` (commands that fail), `fleet` (a hub and its members), `places`
//! (all output that users can read).

pub mod commands;
pub mod fleet;
pub mod places;
pub mod repository;
pub mod silent;

use std::{collections::BTreeSet, fmt::Write as _};

use base64::{Engine as _, engine::general_purpose::STANDARD};

/// A part of each secret in this test. It consists of letters and digits, so that URLs do not
/// encode it.
pub const MARK: &str = "x7Kq9Zt4Wm2B";

/// Characters around a leak that a failure prints.
const AROUND: usize = 120;

/// Leaks that a failure prints. The rest is counted.
const PRINTED: usize = 20;

/// Puts the mark into a text that has `MARK` in each of its secrets.
pub fn marked(text: &str) -> String {
    text.replace("MARK", MARK)
}

/// A text that users can read, and its place.
#[derive(Clone, Debug)]
pub struct Shown {
    pub place: String,
    pub text: String,
}

impl Shown {
    pub fn new(place: impl Into<String>, text: impl Into<String>) -> Self {
        Self { place: place.into(), text: text.into() }
    }
}

/// Returns the forms in which programs may print a secret: as text, in base64, which has three
/// forms, and as a list of bytes.
pub fn forms(secret: &str) -> Vec<String> {
    let bytes: Vec<String> = secret.bytes().map(|it| it.to_string()).collect();
    let mut forms = vec![secret.to_owned(), bytes.join(", ")];
    for before in 0..3 {
        let text = format!("{}{secret}", &"..."[..before]);
        // The first and last characters depend on the neighbours of the secret.
        let whole = text.len() * 4 / 3;
        forms.push(STANDARD.encode(&text)[(before * 4).div_ceil(3)..whole].to_owned());
    }
    forms
}

/// The place and surroundings of each secret in `all`.
pub fn leaks(secrets: &BTreeSet<String>, all: &[Shown]) -> Vec<String> {
    let forms: Vec<String> = secrets.iter().flat_map(|it| forms(it)).collect();
    let mut found = Vec::new();
    for Shown { place, text } in all {
        let first = forms.iter().filter_map(|form| text.find(form)).min();
        if let Some(at) = first {
            found.push(format!("{place}: ...{}...", around(text, at)));
        }
    }
    found
}

fn around(text: &str, at: usize) -> String {
    let start = text.floor_char_boundary(at.saturating_sub(AROUND));
    let end = text.ceil_char_boundary((at + AROUND).min(text.len()));
    text[start..end].replace('\n', " ")
}

/// Fails if a secret is in a text.
#[track_caller]
pub fn judge(secrets: &BTreeSet<String>, all: &[Shown]) {
    let bytes: usize = all.iter().map(|it| it.text.len()).sum();
    eprintln!("{} secrets, {} places, {} kB", secrets.len(), all.len(), bytes / 1024);
    let found = leaks(secrets, all);
    let mut text = String::new();
    for leak in found.iter().take(PRINTED) {
        let _ = writeln!(text, "{leak}");
    }
    assert!(found.is_empty(), "{} places show a secret:\n{text}", found.len());
}
