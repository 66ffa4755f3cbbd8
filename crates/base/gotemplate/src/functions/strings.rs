//! Sprig's functions for strings. Positions count bytes, as in Go.

use super::{Call, Function, fixed, variadic};
use crate::error::{Error, Result};
use crate::heap::{append, check_length};
use crate::print;
use crate::value::{Element, Entries, Value};

pub const FUNCTIONS: &[Function] = &[
    fixed(&["toString"], 1, |call| Ok(call.print(call.value(0))?.into())),
    fixed(&["trim"], 1, |call| Ok(call.string(0)?.trim().into())),
    fixed(&["trimAll", "trimall"], 2, trim_all),
    fixed(&["trimPrefix"], 2, trim_prefix),
    fixed(&["trimSuffix"], 2, trim_suffix),
    fixed(&["nospace"], 1, no_space),
    fixed(&["contains"], 2, |call| Ok(call.string(1)?.contains(call.string(0)?).into())),
    fixed(&["hasPrefix"], 2, |call| Ok(call.string(1)?.starts_with(call.string(0)?).into())),
    fixed(&["hasSuffix"], 2, |call| Ok(call.string(1)?.ends_with(call.string(0)?).into())),
    fixed(&["replace"], 3, |call| {
        Ok(replace(call.string(2)?, call.string(0)?, call.string(1)?)?.into())
    }),
    fixed(&["repeat"], 2, |call| Ok(repeat(call.string(1)?, call.count(0)?)?.into())),
    fixed(&["trunc"], 2, truncate),
    fixed(&["substr"], 3, substring),
    fixed(&["indent"], 2, |call| Ok(indent(call)?.into())),
    fixed(&["nindent"], 2, |call| Ok(format!("\n{}", indent(call)?).into())),
    variadic(&["quote"], 0, |call| words(call, print::quoted)),
    variadic(&["squote"], 0, |call| words(call, |it| format!("'{it}'"))),
    variadic(&["cat"], 0, |call| words(call, str::to_owned)),
    fixed(&["splitList"], 2, |call| call.heap.texts(parts(call.string(1)?, call.string(0)?))),
    fixed(&["split"], 2, |call| numbered(call, parts(call.string(1)?, call.string(0)?))),
    fixed(&["splitn"], 3, split_at_most),
];

fn trim_all(call: &Call) -> Result<Value> {
    let letters: std::collections::BTreeSet<char> = call.string(0)?.chars().collect();
    Ok(call.string(1)?.trim_matches(|it| letters.contains(&it)).into())
}

fn trim_prefix(call: &Call) -> Result<Value> {
    let text = call.string(1)?;
    Ok(text.strip_prefix(call.string(0)?).unwrap_or(text).into())
}

fn trim_suffix(call: &Call) -> Result<Value> {
    let text = call.string(1)?;
    Ok(text.strip_suffix(call.string(0)?).unwrap_or(text).into())
}

/// Sprig treats each byte as a character here, which garbles other text than ASCII.
fn no_space(call: &Call) -> Result<Value> {
    let text = call.string(0)?;
    if !text.is_ascii() {
        return Err(Error::unsupported("text beyond ASCII here"));
    }
    Ok(text.replace(char::is_whitespace, "").into())
}

fn replace(text: &str, old: &str, new: &str) -> Result<String> {
    check_length(text.matches(old).count().saturating_mul(new.len()))?;
    Ok(text.replace(old, new))
}

fn repeat(text: &str, count: usize) -> Result<String> {
    check_length(text.len().saturating_mul(count))?;
    Ok(text.repeat(count))
}

/// A negative count keeps the end of the text.
fn truncate(call: &Call) -> Result<Value> {
    let count = call.int(0)?;
    let text = call.string(1)?;
    let kept = usize::try_from(count.unsigned_abs()).unwrap_or(usize::MAX).min(text.len());
    if count < 0 { cut(text, text.len() - kept, text.len()) } else { cut(text, 0, kept) }
}

/// A negative start means the start of the text, and a negative or large end means its end. Sprig
/// does not apply both rules at once.
fn substring(call: &Call) -> Result<Value> {
    let start = usize::try_from(call.int(0)?).ok();
    let end = usize::try_from(call.int(1)?).unwrap_or(usize::MAX);
    let text = call.string(2)?;
    match start {
        Some(start) => cut(text, start, end.min(text.len())),
        None => cut(text, 0, end),
    }
}

fn cut(text: &str, start: usize, end: usize) -> Result<Value> {
    if start > end || end > text.len() {
        return Err(Error::new("the range is outside the text"));
    }
    let part =
        text.get(start..end).ok_or_else(|| Error::unsupported("a cut within a character"))?;
    Ok(part.into())
}

fn indent(call: &Call) -> Result<String> {
    let spaces = repeat(" ", call.count(0)?)?;
    let lines = replace(call.string(1)?, "\n", &format!("\n{spaces}"))?;
    Ok(spaces + &lines)
}

/// Prints each argument that is not nil, and joins them with spaces.
fn words(call: &Call, decorate: fn(&str) -> String) -> Result<Value> {
    let mut out = String::new();
    for (index, value) in call.arguments.iter().filter(|it| !it.is_nil()).enumerate() {
        if index > 0 {
            out.push(' ');
        }
        append(&mut out, &decorate(&call.print(value)?))?;
    }
    Ok(out.into())
}

/// Splits as Go does: an empty separator gives the characters, without empty parts around them.
fn parts<'a>(text: &'a str, separator: &'a str) -> impl Iterator<Item = &'a str> {
    text.split(separator).filter(move |it| !separator.is_empty() || !it.is_empty())
}

fn split_at_most(call: &Call) -> Result<Value> {
    let separator = call.string(0)?;
    if separator.is_empty() {
        return Err(Error::unsupported("an empty separator here"));
    }
    let most = usize::try_from(call.int(1)?).unwrap_or(usize::MAX);
    numbered(call, call.string(2)?.splitn(most, separator))
}

/// Creates a map with the keys `_0`, `_1` and so on.
fn numbered<'a>(call: &Call, parts: impl Iterator<Item = &'a str>) -> Result<Value> {
    let mut entries = Entries::new();
    for (index, part) in parts.enumerate() {
        call.heap.spend_steps(2)?;
        entries.insert(format!("_{index}").into(), part.into());
    }
    call.heap.map(Element::Text, entries)
}
