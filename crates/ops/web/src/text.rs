//! Small conversions of text: patterns, hashes, and commands for a shell.

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
pub use kogge_model::text::shorten;
use kogge_model::{command, glob, shell::Command, text::cut};
use ring::digest::{SHA256, digest};

/// Keeps the start of a text. A message needs [`shorten`], which also keeps its cause.
pub fn start_of(text: &str, most: usize) -> String {
    cut(text, most, "…")
}

/// A sort key that puts `member2` before `member10`.
pub fn natural(name: &str) -> (&str, usize, &str) {
    (name.trim_end_matches(|it: char| it.is_ascii_digit()), name.len(), name)
}

/// Whether a name matches one of the patterns in `eu-*,us-1`. An empty text matches all names.
pub fn matches(patterns: &str, name: &str) -> bool {
    patterns.is_empty() || patterns.split(',').any(|it| glob::matches(it.trim(), name))
}

/// Whether each of the words is part of one of the fields, in upper or lower case.
pub fn contains_all(words: &str, fields: &[&str]) -> bool {
    words.split_whitespace().map(str::as_bytes).all(|word| {
        let mut parts = fields.iter().flat_map(|it| it.as_bytes().windows(word.len()));
        parts.any(|it| it.eq_ignore_ascii_case(word))
    })
}

/// Returns the SHA-256 in the base64 of URLs.
pub fn hash(text: &str) -> String {
    URL_SAFE_NO_PAD.encode(digest(&SHA256, text.as_bytes()))
}

/// Returns the flag of kubectl for a namespace, or for all if it is empty.
pub fn scope(namespace: &str) -> Command {
    if namespace.is_empty() { command!("-A") } else { command!("-n {}", namespace) }
}

/// Removes the user and the password from an HTTP URL.
pub fn without_credentials(url: &str) -> String {
    let parts =
        url.split_once("://").and_then(|(scheme, rest)| Some((scheme, rest.rsplit_once('@')?)));
    match parts {
        Some((scheme, (user, rest))) if scheme.starts_with("http") || user.contains(':') => {
            format!("{scheme}://{rest}")
        }
        _ => url.to_owned(),
    }
}

/// Removes the sequences that control a terminal, and applies backspaces.
pub fn without_escapes(text: &str) -> String {
    let mut plain = String::new();
    let mut rest = text.chars();
    while let Some(next) = rest.next() {
        match next {
            '\x1b' => match rest.next() {
                Some('[') => _ = rest.find(|it| ('@'..='~').contains(it)),
                Some(']') => _ = rest.find(|it| matches!(it, '\x07' | '\\' | '\n')),
                _ => {}
            },
            '\x08' if !plain.ends_with('\n') => _ = plain.pop(),
            '\r' | '\x07' | '\x08' => {}
            _ => plain.push(next),
        }
    }
    plain
}

#[cfg(test)]
mod tests {
    use kogge_model::ObjectKey;

    use super::*;

    #[test]
    fn patterns_match_whole_names() {
        for pattern in ["", "eu-1", "eu-*", "*1", "e*-*1", "us, eu-1"] {
            assert!(matches(pattern, "eu-1"), "{pattern}");
        }
        for pattern in ["eu", "us-*", "eu-1*1", "*u"] {
            assert!(!matches(pattern, "eu-1"), "{pattern}");
        }
    }

    #[test]
    fn names_stay_text_in_a_command() {
        let key = ObjectKey::new("rbac", "Role", "shop", "it's $(x)");
        assert_eq!(command!("{}", key).to_string(), r"'role.rbac/it'\''s $(x)' -n shop");
    }

    #[test]
    fn urls_lose_their_credentials() {
        assert_eq!(without_credentials("https://t0ken@host/a"), "https://host/a");
        assert_eq!(without_credentials("ssh://git:p@ss@host/a"), "ssh://host/a");
        assert_eq!(without_credentials("ssh://git@host/a"), "ssh://git@host/a");
    }

    #[test]
    fn colours_titles_and_backspaces_of_a_terminal_are_left_out() {
        let printed =
            "\x1b]0;root@web\x07\x1b[?2004h\x1b[1;31m#\x1b[0m lx\x08s\r\nbin\r\n\x08\x1b[";
        assert_eq!(without_escapes(printed), "# ls\nbin\n");
    }
}
