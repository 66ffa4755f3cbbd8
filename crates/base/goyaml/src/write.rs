//! Writes a document in block style.

use crate::{
    Item, Node, Version,
    quoting::{Style, escape, style},
};

/// Version 2 continues a text on the next line at the first space after this column.
const WIDTH: usize = 80;

/// Writes a document that ends with a line break.
pub fn write(document: &Node, version: Version) -> String {
    let mut writer =
        Writer { out: String::new(), version, step: if version == Version::V2 { 2 } else { 4 } };
    writer.node(document, 0, true);
    writer.new_line(0);
    writer.out
}

struct Writer {
    out: String,
    version: Version,
    /// The indentation of the next node, counted from its parent's.
    step: usize,
}

impl Writer {
    /// Writes a node whose further lines start at `indent`. A list or a mapping starts on a new
    /// line, unless `continues` is true.
    fn node(&mut self, node: &Node, indent: usize, continues: bool) {
        match node {
            Node::List(items) | Node::Map(items) if has_entries(items) => {
                self.items(items, matches!(node, Node::Map(_)), indent, continues);
            }
            Node::List(_) => self.word("[]"),
            Node::Map(_) => self.word("{}"),
            Node::Null => self.word("null"),
            Node::Bool(it) => self.word(&it.to_string()),
            Node::Integer(it) => self.word(&it.to_string()),
            Node::Float(it) => self.word(&float(*it)),
            Node::Time(it) => self.word(it),
            Node::Text(it) => match style(it, self.version) {
                Style::Literal => self.literal(it, indent),
                style => self.text(it, style, (self.version == Version::V2).then_some(indent)),
            },
        }
    }

    fn items(&mut self, items: &[Item], is_map: bool, indent: usize, mut continues: bool) {
        let mut inline = None;
        for (index, item) in items.iter().enumerate() {
            if let Item::Comment(comment) = item
                && comment.is_inline
                && items.get(index + 1).is_some_and(fits_on_a_line)
            {
                inline = Some(comment);
                continue;
            }
            if !std::mem::take(&mut continues) {
                self.new_line(indent);
            }
            match item {
                Item::Comment(comment) => self.word(&format!("#{}", comment.text)),
                Item::Entry(key, node) if is_map => self.field(key, node, indent),
                Item::Entry(_, node) => {
                    self.word("-");
                    self.step = 2;
                    self.node(node, indent + 2, true);
                }
            }
            if let Some(comment) = inline.take() {
                self.word(&format!("#{}", comment.text));
            }
        }
    }

    fn field(&mut self, key: &str, node: &Node, indent: usize) {
        let style = match style(key, self.version) {
            Style::Literal => Style::DoubleQuoted,
            style => style,
        };
        self.text(key, style, None);
        self.out.push(':');
        let below = match (self.version, node) {
            (Version::V2, Node::List(_)) => indent,
            (Version::V2, _) => indent + 2,
            (Version::V3, _) => (indent / 4 + 1) * 4,
        };
        self.step = below - indent;
        self.node(node, below, false);
    }

    /// Writes a text that is not a block. With `fold`, a long one continues at that indentation.
    fn text(&mut self, text: &str, style: Style, fold: Option<usize>) {
        let quote = match style {
            Style::SingleQuoted => "'",
            Style::DoubleQuoted => "\"",
            Style::Plain | Style::Literal => "",
        };
        self.word(quote);
        for (at, character) in text.char_indices() {
            let before = &text[..at];
            let after = &text[at + character.len_utf8()..];
            let is_gap = character == ' ' && !before.is_empty() && !before.ends_with(' ');
            // Only double quotes can keep a space at the start of a line.
            let may_fold =
                !after.is_empty() && (style == Style::DoubleQuoted || !after.starts_with(' '));
            match (fold, style) {
                (Some(indent), _) if is_gap && may_fold && self.is_past_width() => {
                    self.new_line(indent);
                    self.out.extend(after.starts_with(' ').then_some('\\'));
                }
                (_, Style::SingleQuoted) if character == '\'' => self.out.push_str("''"),
                (_, Style::DoubleQuoted) => match escape(character) {
                    Some(escaped) => self.out.push_str(&escaped),
                    None => self.out.push(character),
                },
                _ => self.out.push(character),
            }
        }
        self.out.push_str(quote);
    }

    fn literal(&mut self, text: &str, indent: usize) {
        self.word("|");
        if text.starts_with([' ', '\n']) {
            // Go's version 3 always writes 4, and cannot read that in a list.
            self.out.push_str(&self.step.to_string());
        }
        match text.strip_suffix('\n') {
            None => self.out.push('-'),
            Some(rest) if rest.is_empty() || rest.ends_with('\n') => self.out.push('+'),
            Some(_) => {}
        }
        self.out.push('\n');
        for line in text.split_inclusive('\n') {
            if line != "\n" {
                self.new_line(indent);
            }
            self.out.push_str(line);
        }
    }

    /// Writes a word, with a space before it unless it is the first on its line.
    fn word(&mut self, word: &str) {
        if !self.out.is_empty() && !self.out.ends_with([' ', '\n']) {
            self.out.push(' ');
        }
        self.out.push_str(word);
    }

    fn new_line(&mut self, indent: usize) {
        if !self.out.ends_with('\n') {
            self.out.push('\n');
        }
        self.out.extend(std::iter::repeat_n(' ', indent));
    }

    fn is_past_width(&self) -> bool {
        self.out.chars().rev().take_while(|it| *it != '\n').nth(WIDTH).is_some()
    }
}

fn has_entries(items: &[Item]) -> bool {
    items.iter().any(|it| it.entry().is_some())
}

fn fits_on_a_line(item: &Item) -> bool {
    item.entry().is_some_and(|(_, node)| match node {
        Node::List(items) | Node::Map(items) => !has_entries(items),
        Node::Text(it) => !it.contains('\n'),
        _ => true,
    })
}

/// Go's shortest form. It has an exponent below 0.0001, and from a million on.
fn float(number: f64) -> String {
    let scientific = format!("{number:e}");
    let Some((digits, exponent)) = scientific.split_once('e') else {
        return scientific.to_lowercase().replace("inf", ".inf").replace("nan", ".nan");
    };
    match exponent.parse::<i32>() {
        Ok(exponent) if !(-4..6).contains(&exponent) => format!("{digits}e{exponent:+03}"),
        _ => number.to_string(),
    }
}
