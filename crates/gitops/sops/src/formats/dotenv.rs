//! Files with `KEY=value` on each line. `\n` in a value stands for a line break.

use kogge_goyaml::{Comment, Item, Node};

use super::scalar_text;

/// The error is the number of a line.
pub(super) fn read(text: &str) -> Result<Vec<Item>, usize> {
    let item = |(line, number): (&str, usize)| {
        if let Some(text) = line.strip_prefix('#') {
            return Ok(Item::Comment(Comment { text: text.to_owned(), is_inline: false }));
        }
        let (key, value) = line.split_once('=').ok_or(number)?;
        Ok(Item::Entry(key.to_owned(), Node::Text(value.replace("\\n", "\n"))))
    };
    text.lines().zip(1..).filter(|(line, _)| !line.is_empty()).map(item).collect()
}

pub(super) fn write(items: &[Item]) -> Option<String> {
    let line = |item: &Item| match item {
        Item::Comment(it) => Some(format!("#{}\n", it.text)),
        Item::Entry(key, it) => Some(format!("{key}={}\n", scalar_text(it)?.replace('\n', "\\n"))),
    };
    items.iter().map(line).collect()
}
