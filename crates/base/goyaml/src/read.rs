//! Reads documents. Aliases are replaced by their values, and merge keys stay keys.

use std::collections::BTreeMap;

use granit_parser::{Event, ParseResult, Parser, Placement, ScalarStyle, Span, Tag};

use crate::{Comment, Item, Node, Version, plain};

const MAX_DEPTH: usize = 128;
/// The bytes of text that all anchors and aliases together can stand for. A value counts as one
/// more.
const MAX_COPIED: usize = 1 << 18;

/// A syntax error. `reason` may quote a few characters of the text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {reason}")]
pub struct Error {
    /// From 1.
    pub line: usize,
    pub reason: String,
}

/// Reads the documents of `text`, in order.
pub fn read(text: &str, version: Version) -> Result<Vec<Node>, Error> {
    let mut reader = Reader {
        events: parser(text),
        version,
        line: 1,
        comments: Vec::new(),
        anchors: BTreeMap::new(),
        copied: 0,
    };
    let mut documents = Vec::new();
    loop {
        match reader.next()? {
            (Event::StreamEnd, _) => return Ok(documents),
            (Event::StreamStart | Event::DocumentStart(..) | Event::DocumentEnd, _) => {}
            (event, span) => documents.push(reader.node(event, span, 0)?),
        }
    }
}

/// Whether the text ends within a block after `|` or `>`, without a line break. Go then adds no
/// line break to the value, and other parsers do.
pub fn ends_in_block(text: &str) -> bool {
    let last_line = text.rsplit(['\n', '\r']).next().unwrap_or_default().trim();
    if last_line.is_empty() {
        return false;
    }
    let events = parser(text).map_while(Result::ok).map(|(event, _)| event);
    let last = events.filter(|it| matches!(it, Event::Scalar(..) | Event::Comment(..))).last();
    matches!(last, Some(Event::Scalar(value, ScalarStyle::Literal | ScalarStyle::Folded, ..))
        if value.trim_end().ends_with(last_line))
}

/// By default the parser refuses a comment of a hundred lines.
pub(crate) fn parser(text: &str) -> impl Iterator<Item = ParseResult<'_>> {
    Parser::new_from_str_with_options(
        text,
        granit_parser::options! { max_buffered_comment_events: usize::MAX },
    )
}

struct Reader<I> {
    events: I,
    version: Version,
    /// The line of the last event.
    line: usize,
    /// The comments that belong to no list or mapping yet.
    comments: Vec<(Comment, Span)>,
    anchors: BTreeMap<usize, Node>,
    copied: usize,
}

impl<'a, I: Iterator<Item = ParseResult<'a>>> Reader<I> {
    /// The next event that is not a comment.
    fn next(&mut self) -> Result<(Event<'a>, Span), Error> {
        loop {
            let next = self.events.next().ok_or_else(|| self.error("the text ends too early"))?;
            let (event, span) =
                next.map_err(|it| Error { line: it.marker().line(), reason: it.info() })?;
            self.line = span.start.line();
            let Event::Comment(text, placement) = event else { return Ok((event, span)) };
            let is_inline = placement == Placement::Right;
            self.comments.push((Comment { text: text.into_owned(), is_inline }, span));
        }
    }

    fn node(&mut self, event: Event<'a>, span: Span, depth: usize) -> Result<Node, Error> {
        if depth > MAX_DEPTH {
            return Err(self.error("it has too many levels"));
        }
        let (node, anchor) = match event {
            Event::Scalar(text, style, anchor, tag) => {
                (self.scalar(text.into_owned(), style, tag.as_deref()), anchor)
            }
            Event::SequenceStart(_, anchor, _) => {
                (Node::List(self.items(false, span.start.col(), depth)?), anchor)
            }
            Event::MappingStart(_, anchor, _) => {
                (Node::Map(self.items(true, span.start.col(), depth)?), anchor)
            }
            Event::Alias(anchor) => {
                let node = self.anchors.get(&anchor).cloned();
                let node = node.ok_or_else(|| self.error("an alias refers to itself"))?;
                return self.count(&node, depth).map(|()| node);
            }
            _ => return Err(self.error("a value is missing")),
        };
        if anchor != 0 {
            self.count(&node, depth)?;
            self.anchors.insert(anchor, node.clone());
        }
        Ok(node)
    }

    fn scalar(&self, text: String, style: ScalarStyle, tag: Option<&Tag>) -> Node {
        let is_typed = match tag {
            None => style == ScalarStyle::Plain,
            Some(tag) => matches!(tag.core_suffix(), Some("int" | "float" | "bool" | "null")),
        };
        let meaning = if is_typed { plain::meaning(&text, self.version) } else { None };
        meaning.unwrap_or(Node::Text(text))
    }

    /// Reads a list or a mapping that starts at `column`.
    fn items(&mut self, is_map: bool, column: usize, depth: usize) -> Result<Vec<Item>, Error> {
        let mut items = Vec::new();
        let mut last_line = 0;
        loop {
            let (mut event, mut span) = self.next()?;
            let inline = self.take(|it, at| it.is_inline && at.start.line() == last_line);
            let last = items.len().saturating_sub(1);
            items.splice(last..last, inline);
            if matches!(event, Event::SequenceEnd | Event::MappingEnd) {
                items.extend(self.take(|_, at| at.start.col() >= column));
                return Ok(items);
            }
            // A comment after a dash belongs to the mapping that follows it.
            items.extend(self.take(|it, _| is_map || !it.is_inline).into_iter().map(on_own_line));
            let mut key = String::new();
            if is_map {
                let node = self.node(event, span, depth + 1)?;
                key = key_text(node).ok_or_else(|| self.error("a key is not text"))?;
                (event, span) = self.next()?;
            }
            last_line = if matches!(event, Event::Scalar(..)) { span.end.line() } else { 0 };
            items.push(Item::Entry(key, self.node(event, span, depth + 1)?));
        }
    }

    fn take(&mut self, wanted: impl Fn(&Comment, &Span) -> bool) -> Vec<Item> {
        let taken = self.comments.extract_if(.., |(comment, span)| wanted(comment, span));
        taken.map(|(comment, _)| Item::Comment(comment)).collect()
    }

    /// Counts a copy of a node. A few lines of aliases could otherwise fill the memory.
    fn count(&mut self, node: &Node, depth: usize) -> Result<(), Error> {
        self.copied += 1 + if let Node::Text(text) = node { text.len() } else { 0 };
        if self.copied > MAX_COPIED || depth > MAX_DEPTH {
            return Err(self.error("its aliases stand for too much"));
        }
        let (Node::List(items) | Node::Map(items)) = node else { return Ok(()) };
        for (key, node) in items.iter().filter_map(Item::entry) {
            self.copied += key.len();
            self.count(node, depth + 1)?;
        }
        Ok(())
    }

    fn error(&self, reason: &str) -> Error {
        Error { line: self.line, reason: reason.to_owned() }
    }
}

fn on_own_line(item: Item) -> Item {
    match item {
        Item::Comment(it) => Item::Comment(Comment { is_inline: false, ..it }),
        entry @ Item::Entry(..) => entry,
    }
}

fn key_text(key: Node) -> Option<String> {
    match key {
        Node::Text(it) | Node::Time(it) => Some(it),
        Node::Bool(it) => Some(it.to_string()),
        Node::Integer(it) => Some(it.to_string()),
        Node::Float(it) => Some(it.to_string()),
        Node::Null | Node::List(_) | Node::Map(_) => None,
    }
}
