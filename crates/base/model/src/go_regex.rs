//! Rewrites a regular expression of Go for the crate `regex`.
//!
//! In Go `\w` and its like are ASCII, and classes know neither nesting nor operators.

use std::fmt::Write as _;

pub fn translate(pattern: &str) -> String {
    let mut out = String::new();
    let mut rest = pattern;
    while let Some(first) = rest.chars().next() {
        rest = match first {
            '[' => class(&rest[1..], &mut out),
            // Go lets groups share a name.
            '(' if rest.starts_with("(?P<") || rest.starts_with("(?<") => {
                match rest.split_once('>') {
                    Some((_, after)) => copy(after, "(", &mut out),
                    None => atom(rest, &mut out).0,
                }
            }
            '{' if !starts_with_count(&rest[1..]) => copy(&rest[1..], r"\{", &mut out),
            _ if rest.starts_with(r"\Q") => {
                let (quoted, after) = rest[2..].split_once(r"\E").unwrap_or((&rest[2..], ""));
                quoted.chars().for_each(|it| literal(it, &mut out));
                after
            }
            _ => atom(rest, &mut out).0,
        };
    }
    out
}

fn copy<'a>(rest: &'a str, text: &str, out: &mut String) -> &'a str {
    out.push_str(text);
    rest
}

fn literal(char: char, out: &mut String) {
    _ = write!(out, r"\x{{{:x}}}", u32::from(char));
}

fn starts_with_count(text: &str) -> bool {
    text.split_once('}').is_some_and(|(count, _)| {
        count.starts_with(|it: char| it.is_ascii_digit())
            && count.replacen(',', "", 1).bytes().all(|it| it.is_ascii_digit())
    })
}

/// Copies one character or escape. Returns the rest, and whether it can begin a range.
fn atom<'a>(text: &'a str, out: &mut String) -> (&'a str, bool) {
    let mut chars = text.chars();
    let escaped = if chars.next() == Some('\\') { chars.next() } else { None };
    let rest = chars.as_str();
    let is_braced = chars.next() == Some('{');
    let set = match escaped {
        Some('d') => "[0-9]",
        Some('D') => "[^0-9]",
        Some('w') => "[0-9A-Za-z_]",
        Some('W') => "[^0-9A-Za-z_]",
        Some('s') => r"[\t\n\f\r ]",
        Some('S') => r"[^\t\n\f\r ]",
        Some(it) if it.is_ascii_punctuation() => {
            literal(it, out);
            return (rest, true);
        }
        _ => {
            let rest = match escaped {
                Some('p' | 'P' | 'x') if is_braced => {
                    rest.split_once('}').map_or("", |(_, after)| after)
                }
                Some('p' | 'P') => chars.as_str(),
                _ => rest,
            };
            let is_set = matches!(escaped, Some('p' | 'P'));
            return (copy(rest, &text[..text.len() - rest.len()], out), !is_set);
        }
    };
    (copy(rest, set, out), false)
}

/// Copies a class. `rest` begins after its bracket.
fn class<'a>(rest: &'a str, out: &mut String) -> &'a str {
    let mut rest = match rest.strip_prefix('^') {
        Some(after) => copy(after, "[^", out),
        None => copy(rest, "[", out),
    };
    let length = rest.len();
    let mut may_begin = false;
    let mut is_end = false;
    while let Some(first) = rest.chars().next() {
        let is_single;
        (rest, is_single) = match (first, rest.strip_prefix("[:").and_then(|it| it.find(":]"))) {
            (']', _) if rest.len() < length => return copy(&rest[1..], "]", out),
            ('-', _) if may_begin && !rest.starts_with("-]") => {
                rest = copy(&rest[1..], "-", out);
                may_begin = false;
                is_end = true;
                continue;
            }
            (_, Some(at)) => (copy(&rest[at + 4..], &rest[..at + 4], out), false),
            ('[' | ']' | '&' | '~' | '-', _) => {
                literal(first, out);
                (&rest[1..], true)
            }
            _ => atom(rest, out),
        };
        may_begin = is_single && !is_end;
        is_end = false;
    }
    rest
}
