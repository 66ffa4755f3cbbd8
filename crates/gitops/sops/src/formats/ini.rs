//! INI files, as SOPS writes them. Each section is a mapping.
//!
//! In the tree, the comment of a section is its first item, and the comment of a key follows the
//! key. In the file, both stand above. Several lines are one comment.

use kogge_goyaml::{Comment, Item, Node};

use super::scalar_text;

/// The section of the keys before the first header.
const DEFAULT: &str = "DEFAULT";
const TRIPLE: &str = "\"\"\"";

/// The error is the number of a line.
pub(super) fn read(text: &str) -> Result<Vec<Item>, usize> {
    let mut sections = Vec::new();
    let mut name = DEFAULT;
    let mut items = Vec::new();
    let mut comments: Vec<&str> = Vec::new();
    let mut lines = text.lines().zip(1_usize..);
    while let Some((line, number)) = lines.next() {
        let line = line.trim_start();
        if line.is_empty() || line.starts_with([';', '#']) {
            comments.extend(Some(line).filter(|it| !it.is_empty()));
            continue;
        }
        if let Some(header) = line.strip_prefix('[') {
            sections.push(Item::Entry(name.to_owned(), Node::Map(std::mem::take(&mut items))));
            (name, _) = header.rsplit_once(']').ok_or(number)?;
        } else {
            let (key, rest) = split_key(line).ok_or(number)?;
            let value =
                value(rest.trim_start(), lines.by_ref().map(|(next, _)| next)).ok_or(number)?;
            items.push(Item::Entry(key.to_owned(), Node::Text(value)));
        }
        if !comments.is_empty() {
            let text = comments.join("\n").trim_start_matches([';', '#', ' ']).to_owned();
            items.push(Item::Comment(Comment { text, is_inline: false }));
            comments.clear();
        }
    }
    sections.push(Item::Entry(name.to_owned(), Node::Map(items)));
    Ok(sections)
}

fn split_key(line: &str) -> Option<(&str, &str)> {
    let quoted = [TRIPLE, "`"].into_iter().find_map(|it| line.strip_prefix(it)?.split_once(it));
    match quoted {
        Some((key, rest)) => rest.split_once('=').map(|(_, value)| (key, value)),
        None => line.split_once('=').map(|(key, rest)| (key.trim_end(), rest)),
    }
}

/// Reads a value. One in triple quotes may continue on the next lines.
fn value<'a>(first: &str, mut next: impl Iterator<Item = &'a str>) -> Option<String> {
    let Some(start) = first.strip_prefix(TRIPLE) else {
        let first = first.trim_end();
        let inside = ['`', '"'].into_iter().find_map(|it| first.strip_prefix(it)?.strip_suffix(it));
        return Some(inside.unwrap_or(first).to_owned());
    };
    let mut text = start.to_owned();
    while !text.ends_with(TRIPLE) {
        text.extend(["\n", next.next()?]);
    }
    text.strip_suffix(TRIPLE).map(str::to_owned)
}

pub(super) fn write(document: &[Item]) -> Option<String> {
    let mut sections = Vec::new();
    for (index, (name, node)) in document.iter().filter_map(Item::entry).enumerate() {
        let Node::Map(items) = node else { return None };
        let has_header = index > 0 || !name.eq_ignore_ascii_case(DEFAULT);
        let header = if has_header { format!("[{name}]\n") } else { String::new() };
        let section = comment(items.first()) + &header + &keys(items)?;
        sections.extend(Some(section).filter(|it| !it.is_empty()));
    }
    Some(sections.join("\n"))
}

/// Writes the keys of a section, with their equals signs in one column.
fn keys(items: &[Item]) -> Option<String> {
    let names = items.iter().filter_map(Item::entry).map(|(key, _)| quoted_key(key).len());
    let width = names.max().unwrap_or_default();
    let mut out = String::new();
    for (index, item) in items.iter().enumerate() {
        let Some((key, node)) = item.entry() else { continue };
        let key = quoted_key(key);
        let value = quoted_value(scalar_text(node)?);
        let padding = " ".repeat(width - key.len());
        out.push_str(&format!("{}{key}{padding} = {value}\n", comment(items.get(index + 1))));
    }
    Some(out)
}

fn comment(item: Option<&Item>) -> String {
    let Some(Item::Comment(comment)) = item else { return String::new() };
    let line = |line: &str| match line.strip_prefix([';', '#']) {
        Some(text) => format!("{} {}\n", &line[..1], text.trim()),
        None => format!("; {}\n", line.trim()),
    };
    comment.text.lines().map(line).collect()
}

fn quoted_key(key: &str) -> String {
    if key.contains(['"', '=', ':']) {
        format!("`{key}`")
    } else if key.contains('`') {
        format!("{TRIPLE}{key}{TRIPLE}")
    } else {
        key.to_owned()
    }
}

fn quoted_value(value: String) -> String {
    if value.contains(['\n', '`']) {
        format!("{TRIPLE}{value}{TRIPLE}")
    } else if value.contains(['#', ';']) {
        format!("`{value}`")
    } else if value.trim() == value {
        value
    } else {
        format!("\"{value}\"")
    }
}
