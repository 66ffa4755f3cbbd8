//! Repairs the folded blocks that version 3 of Go's library has written.
//!
//! In a block after `>`, a line break of the value needs an empty line only between two lines that are not indented.
//! The library decides that once for the whole block, by its first character. So it writes an empty line after each
//! line that is not indented, or after none, and a reader gets other text. Helm passes each chart through that library
//! on its way to a post-renderer.

use std::borrow::Cow;

use granit_parser::{Event, ScalarStyle};

use crate::read::parser;

/// Replaces each folded block by a literal one with the value that the library was given. Invalid YAML stays invalid.
pub fn repair_folded(text: &str) -> Cow<'_, str> {
    if !text.lines().any(|it| header(it).is_some()) {
        return text.into();
    }
    let mut lines: Vec<Cow<'_, str>> = text.split_inclusive('\n').map(Cow::from).collect();
    for (event, span) in parser(text).map_while(Result::ok) {
        if matches!(event, Event::Scalar(value, ScalarStyle::Folded, ..) if !value.trim().is_empty())
        {
            repair(&mut lines, span.start.line() - 1, span.start.col());
        }
    }
    lines.concat().into()
}

/// The position of the `>` with which a line starts a block.
fn header(line: &str) -> Option<usize> {
    line.match_indices('>').map(|(at, _)| at).find(|at| {
        let rest =
            line[at + 1..].trim_start_matches(|it: char| it.is_ascii_digit() || "+-".contains(it));
        line[..*at].ends_with(' ') && (rest.trim().is_empty() || rest.starts_with(" #"))
    })
}

/// The text of a block begins in the line `first`, after `indent` spaces.
fn repair(lines: &mut [Cow<'_, str>], first: usize, indent: usize) -> Option<()> {
    let is_empty = |line: &str| line == "\n";
    let top = (0..first).rfind(|at| !is_empty(&lines[*at]))?;
    let position = header(&lines[top])?;
    let is_inside =
        |line: &str| is_empty(line) || line.bytes().take_while(|it| *it == b' ').count() >= indent;
    let end = (first..lines.len()).find(|at| !is_inside(&lines[*at])).unwrap_or(lines.len());
    let is_plain = |line: &str| !is_empty(line) && !line[indent..].starts_with([' ', '\t']);
    let mut added = Vec::new();
    if is_plain(&lines[first]) {
        added.extend((first..end).filter(|at| is_plain(&lines[*at])).map(|at| at + 1));
        let strips = lines[top][position..].split(' ').next()?.contains('-');
        added.retain(|at| *at < end || !strips);
        // A library without that fault has written this block.
        if !added.iter().all(|at| *at < end && is_empty(&lines[*at])) {
            return None;
        }
    }
    lines[top].to_mut().replace_range(position..=position, "|");
    for at in added {
        lines[at] = "".into();
    }
    Some(())
}
