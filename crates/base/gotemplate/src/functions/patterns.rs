//! Sprig's functions for regular expressions.
//!
//! An invalid pattern is always an error, although Sprig's `regexMatch` returns false for it.

use std::ops::Range;

use kogge_model::go_regex;
use regex::bytes::{Captures, Regex, RegexBuilder};

use super::{Call, Function, fixed, pattern_syntax::is_portable};
use crate::error::{Error, Result};
use crate::heap::{Heap, append};
use crate::value::{Element, Value};

const MAX_PATTERN: usize = 2000;
/// The sizes in bytes of a compiled pattern that are tried in turn, so that a small pattern is cheap.
const SIZES: [usize; 4] = [1 << 12, 1 << 14, 1 << 16, 1 << 18];
/// A search costs one unit of work for each byte of the text and this many bytes of the pattern.
const SIZE_PER_WORK: usize = 128;

pub const FUNCTIONS: &[Function] = &[
    fixed(&["regexMatch", "mustRegexMatch"], 2, |call| Ok((!find(call, 1)?.is_empty()).into())),
    fixed(&["regexFind", "mustRegexFind"], 2, |call| {
        Ok(find(call, 1)?.first().map_or("", |it| it.group(0)).into())
    }),
    fixed(&["regexFindAll", "mustRegexFindAll"], 3, find_all),
    fixed(&["regexReplaceAll", "mustRegexReplaceAll"], 3, |call| replace(call, true)),
    fixed(&["regexReplaceAllLiteral", "mustRegexReplaceAllLiteral"], 3, |call| {
        replace(call, false)
    }),
    fixed(&["regexSplit", "mustRegexSplit"], 3, split),
    fixed(&["regexQuoteMeta"], 1, quote),
];

struct Match<'a> {
    text: &'a str,
    range: Range<usize>,
    groups: Captures<'a>,
}

impl<'a> Match<'a> {
    fn group(&self, index: usize) -> &'a str {
        self.groups.get(index).and_then(|it| self.text.get(it.range())).unwrap_or_default()
    }
}

/// Returns the regex and an upper bound of its size.
fn compile(pattern: &str, text: &str, heap: &Heap) -> Result<(Regex, usize)> {
    let is_ascii = pattern.is_ascii() && text.is_ascii();
    if pattern.len() > MAX_PATTERN || !is_portable(pattern, is_ascii) {
        return Err(Error::unsupported(format!("the pattern {pattern:?}")));
    }
    let mut builder = RegexBuilder::new(&go_regex::translate(pattern));
    builder.unicode(!is_ascii).nest_limit(30);
    for size in SIZES {
        heap.spend_bytes(size)?;
        heap.spend_steps(pattern.len())?;
        match builder.size_limit(size).build() {
            Ok(regex) => return Ok((regex, size)),
            Err(regex::Error::CompiledTooBig(_)) => {}
            Err(_) => return Err(Error::new(format!("cannot read the pattern {pattern:?}"))),
        }
    }
    Err(Error::new("the pattern is too large"))
}

/// Finds matches of the first argument in the second. As in Go, an empty match right after another
/// match does not count.
fn find<'a>(call: &'a Call, most: usize) -> Result<Vec<Match<'a>>> {
    let text = call.string(1)?;
    let (regex, size) = compile(call.string(0)?, text, call.heap)?;
    let mut matches: Vec<Match> = Vec::new();
    let mut position = 0;
    while matches.len() < most && position <= text.len() {
        // Each search can read the whole remaining text, even if its match is short.
        call.heap.spend_bytes((text.len() - position).saturating_mul(size / SIZE_PER_WORK))?;
        call.heap.spend_steps(1 + regex.captures_len())?;
        let Some(groups) = regex.captures_at(text.as_bytes(), position) else { break };
        let range = groups.get_match().range();
        position = range.end;
        if range.is_empty() {
            let next = text.get(position..).and_then(|it| it.chars().next());
            position += next.map_or(1, char::len_utf8);
        }
        if matches.last().is_none_or(|it| it.range.end != range.end) {
            matches.push(Match { text, range, groups });
        }
    }
    Ok(matches)
}

/// Reads the third argument, in which a negative number means no limit.
fn limit(call: &Call) -> Result<usize> {
    Ok(usize::try_from(call.int(2)?).unwrap_or(usize::MAX))
}

fn between(text: &str, start: usize, end: usize) -> &str {
    text.get(start..end).unwrap_or_default()
}

fn find_all(call: &Call) -> Result<Value> {
    let matches = find(call, limit(call)?)?;
    if matches.is_empty() {
        return Ok(Heap::nil_list(Element::Text));
    }
    call.heap.texts(matches.iter().map(|it| it.group(0)))
}

fn split(call: &Call) -> Result<Value> {
    let most = limit(call)?;
    let text = call.string(1)?;
    let matches = find(call, most)?;
    if most == 0 {
        return Ok(Heap::nil_list(Element::Text));
    }
    if text.is_empty() && !call.string(0)?.is_empty() {
        return call.heap.texts([""]);
    }
    let mut parts = Vec::new();
    let mut last = 0..0;
    for found in matches {
        if parts.len() == most - 1 {
            break;
        }
        if found.range.end > 0 {
            parts.push(between(text, last.end, found.range.start));
        }
        last = found.range;
    }
    if last.start != text.len() {
        parts.push(between(text, last.end, text.len()));
    }
    call.heap.texts(parts)
}

fn replace(call: &Call, expands_groups: bool) -> Result<Value> {
    let text = call.string(1)?;
    let replacement = call.string(2)?;
    let mut out = String::new();
    let mut copied = 0;
    for found in find(call, usize::MAX)? {
        call.heap.spend_bytes(replacement.len())?;
        append(&mut out, between(text, copied, found.range.start))?;
        if expands_groups {
            expand(call, &found, &mut out)?;
        } else {
            append(&mut out, replacement)?;
        }
        copied = found.range.end;
    }
    append(&mut out, between(text, copied, text.len()))?;
    Ok(out.into())
}

/// Appends the replacement, with the groups for `$1` and `${1}`. As in Go, `$1x` names the group `1x`.
fn expand(call: &Call, found: &Match, out: &mut String) -> Result<()> {
    let pattern = call.string(0)?;
    let mut rest = call.string(2)?;
    while let Some((text, after)) = rest.split_once('$') {
        call.heap.spend_bytes(pattern.len())?;
        append(out, text)?;
        let Some((name, after)) = group_name(after) else {
            out.push('$');
            rest = after.strip_prefix('$').unwrap_or(after);
            continue;
        };
        // `go_regex::translate` drops the names of groups.
        if pattern.contains(&format!("<{name}>")) {
            return Err(Error::unsupported("groups by name; use their numbers"));
        }
        let index = name.parse().ok().filter(|_| name == "0" || !name.starts_with('0'));
        let index = index.filter(|it| *it < found.groups.len());
        append(out, index.map_or("", |it| found.group(it)))?;
        rest = after;
    }
    append(out, rest)
}

/// Splits the text after a `$` into the name of a group and the text after it.
fn group_name(text: &str) -> Option<(&str, &str)> {
    let braced = text.strip_prefix('{');
    let start = braced.unwrap_or(text);
    let after = start.trim_start_matches(|it: char| it.is_alphanumeric() || it == '_');
    let name = &start[..start.len() - after.len()];
    let after = if braced.is_some() { after.strip_prefix('}')? } else { after };
    (!name.is_empty()).then_some((name, after))
}

fn quote(call: &Call) -> Result<Value> {
    let mut out = String::new();
    for letter in call.string(0)?.chars() {
        if r"\.+*?()|[]{}^$".contains(letter) {
            out.push('\\');
        }
        out.push(letter);
    }
    Ok(out.into())
}
