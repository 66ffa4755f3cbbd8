//! Reads the `index.yaml` of a chart repository.
//!
//! An index may have tens of megabytes, most of them descriptions. [`condense`] reads it as a
//! stream, and writes one short line of JSON for each version. [`versions`] searches these lines.

use std::{
    cell::Cell,
    io::{self, BufRead, Read, Write},
};

use serde::{Deserialize, Serialize};
use serde_saphyr::granit_parser::{Event, Parser};

/// The characters of one value, which the parser holds in memory.
const MAX_VALUE: usize = 4 << 20;
/// The parser holds the names of all anchors. Helm writes none.
const MAX_ANCHORS: usize = 100_000;
/// The lines of one chart in the short form: about 100,000 versions.
const MAX_VERSIONS_BYTES: usize = 16 << 20;

/// One version of a chart. `name` is first, so that [`versions`] finds it at the start of a line.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub name: String,
    pub version: String,
    /// May be relative to the repository.
    pub url: String,
    pub created: String,
}

/// The position in the document, for one level of nesting.
enum Level {
    /// The key, while its value is read.
    Mapping(Option<String>),
    Sequence,
}

#[derive(Default)]
struct Reader {
    levels: Vec<Level>,
    entry: Entry,
    has_api_version: bool,
}

/// Converts an index in YAML or JSON. Skips versions without a URL. The inner error is the reason why
/// the index is not valid.
pub(crate) fn condense(index: impl BufRead, to: &mut impl Write) -> io::Result<Result<(), String>> {
    let mut reader = Reader::default();
    let mut failure = None;
    let pending = Cell::new(0);
    let pieces = characters(index).map_while(|read| read.map_err(|it| failure = Some(it)).ok());
    let pieces = pieces.take_while(|it| pending.replace(pending.get() + it.len()) <= MAX_VALUE);
    let options = serde_saphyr::granit_parser::options! { emit_comments: false };
    for event in Parser::new_from_iter_with_options(pieces.flatten(), options) {
        if pending.replace(0) > MAX_VALUE {
            return Ok(Err(format!("one of its values has more than {} MiB", MAX_VALUE >> 20)));
        }
        let event = match event {
            Ok((event, _)) if event.anchor_id().is_none_or(|it| it <= MAX_ANCHORS) => event,
            Ok(_) => return Ok(Err(format!("it has more than {MAX_ANCHORS} anchors"))),
            Err(error) => return Ok(Err(error.to_string())),
        };
        if let Some(entry) = reader.read(&event) {
            let line = serde_json::to_string(&entry).expect("an entry has only strings");
            writeln!(to, "{line}")?;
        }
    }
    match failure {
        Some(error) => Err(error),
        None if reader.has_api_version => Ok(Ok(())),
        None => Ok(Err("it has no apiVersion".to_owned())),
    }
}

/// Decodes UTF-8 in pieces. An index in JSON is a single line.
fn characters(mut input: impl BufRead) -> impl Iterator<Item = io::Result<Vec<char>>> {
    let mut piece = move || {
        let mut bytes = Vec::new();
        input.by_ref().take(16 << 10).read_to_end(&mut bytes)?;
        // A piece ends at the end of a character.
        for _ in 0..3 {
            if input.fill_buf()?.first().is_some_and(|it| it & 0xc0 == 0x80) {
                input.by_ref().take(1).read_to_end(&mut bytes)?;
            }
        }
        Ok((!bytes.is_empty()).then(|| String::from_utf8_lossy(&bytes).chars().collect()))
    };
    std::iter::from_fn(move || piece().transpose())
}

impl Reader {
    /// Returns an entry at its end.
    fn read(&mut self, event: &Event<'_>) -> Option<Entry> {
        match event {
            Event::MappingStart(..) => self.levels.push(Level::Mapping(None)),
            Event::SequenceStart(..) => self.levels.push(Level::Sequence),
            Event::Scalar(text, ..) => {
                self.record(text);
                self.end_node(text);
            }
            Event::Alias(_) => self.end_node(""),
            Event::MappingEnd | Event::SequenceEnd => {
                self.levels.pop();
                let name = self.chart().filter(|_| self.levels.len() == 3).map(str::to_owned);
                self.end_node("");
                let entry = Entry { name: name?, ..std::mem::take(&mut self.entry) };
                return Some(entry).filter(|it| !it.version.is_empty() && !it.url.is_empty());
            }
            _ => {}
        }
        None
    }

    /// The name of the chart, inside `entries.NAME[]`.
    fn chart(&self) -> Option<&str> {
        match self.levels.as_slice() {
            [Level::Mapping(Some(top)), Level::Mapping(name), Level::Sequence, ..] => {
                name.as_deref().filter(|_| top == "entries")
            }
            _ => None,
        }
    }

    fn record(&mut self, text: &str) {
        if let [Level::Mapping(Some(key))] = self.levels.as_slice() {
            self.has_api_version |= key == "apiVersion";
        }
        let below = self.chart().map_or(&[][..], |_| &self.levels[3..]);
        let field = match below {
            [Level::Mapping(Some(key))] if key == "version" => &mut self.entry.version,
            [Level::Mapping(Some(key))] if key == "created" => &mut self.entry.created,
            [Level::Mapping(Some(key)), Level::Sequence] if key == "urls" => &mut self.entry.url,
            _ => return,
        };
        if field.is_empty() {
            field.push_str(text);
        }
    }

    /// In a mapping, keys and values alternate.
    fn end_node(&mut self, text: &str) {
        if let Some(Level::Mapping(key)) = self.levels.last_mut() {
            *key = key.is_none().then(|| text.to_owned());
        }
    }
}

/// The versions of a chart in the output of [`condense`], from the oldest to the newest. The inner
/// error is the reason why they are too many.
pub(crate) fn versions(
    condensed: impl BufRead,
    chart: &str,
) -> io::Result<Result<Vec<Entry>, String>> {
    let start = format!(r#"{{"name":{},"#, serde_json::Value::from(chart));
    let mut found = Vec::<Entry>::new();
    let mut bytes = 0;
    for line in condensed.lines() {
        let line = line?;
        if line.starts_with(&start) {
            bytes += line.len();
            if bytes > MAX_VERSIONS_BYTES {
                let limit = MAX_VERSIONS_BYTES >> 20;
                return Ok(Err(format!("the versions of '{chart}' have more than {limit} MiB")));
            }
            found.push(serde_json::from_str(&line)?);
        }
    }
    found.sort_by_cached_key(|it| it.created.parse::<jiff::Timestamp>().ok());
    Ok(Ok(found))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read(index: &str, chart: &str) -> Result<Vec<String>, String> {
        let mut condensed = Vec::new();
        condense(index.as_bytes(), &mut condensed).unwrap()?;
        let found = versions(condensed.as_slice(), chart).unwrap()?;
        Ok(found.iter().map(|it| format!("{} {}", it.version, it.url)).collect())
    }

    #[test]
    fn only_the_version_and_the_first_url_of_an_entry_are_read() {
        let index = "\u{feff}apiVersion: v1
entries:
  web:
  - created: 2026-02-01T00:00:00Z
    dependencies:
    - {name: db, version: 9.9.9, urls: [other]}
    description: |
      version: 8.8.8
    keywords: &words [version, urls]
    urls: [a.tgz, mirror.tgz]
    version: 1.10
  - {version: 3.0.0, keywords: *words}
  - null
  - {urls: [b.tgz], keywords: *words, version: 2.0.0, created: '2026-01-01T00:00:00Z'}
  web-ui:
  - {urls: [c.tgz], version: 4.0.0}
  empty:
generated: now
";
        assert_eq!(read(index, "web").unwrap(), ["2.0.0 b.tgz", "1.10 a.tgz"]);
        assert_eq!(read(index, "db").unwrap(), [""; 0]);
    }

    #[test]
    fn json_on_one_long_line_is_read() {
        let entry = |it| json!({"version": format!("1.0.{it}"), "urls": ["ü€🚢"], "description": "€".repeat(it)});
        let index = json!({"apiVersion": "v1", "entries": {"web": (0..300).map(entry).collect::<Vec<_>>()}});
        let found = read(&index.to_string(), "web").unwrap();
        assert!(found.len() == 300 && found.iter().all(|it| it.ends_with(" ü€🚢")));
    }

    #[test]
    fn parts_that_the_memory_would_hold_are_limited() {
        let long = format!("apiVersion: {}\n", "a".repeat(MAX_VALUE + (64 << 10)));
        assert_eq!(read(&long, "web").unwrap_err(), "one of its values has more than 4 MiB");
        let anchors = "- &a 1\n".repeat(MAX_ANCHORS + 1);
        assert_eq!(read(&anchors, "web").unwrap_err(), "it has more than 100000 anchors");
        let entry = Entry { name: "web".into(), url: "a".repeat(1 << 20), ..Entry::default() };
        let lines = format!("{}\n", serde_json::to_string(&entry).unwrap()).repeat(16);
        let error = versions(lines.as_bytes(), "web").unwrap().unwrap_err();
        assert_eq!(error, "the versions of 'web' have more than 16 MiB");
    }

    #[test]
    fn other_documents_are_refused() {
        assert_eq!(read("<html></html>", "web").unwrap_err(), "it has no apiVersion");
        assert_eq!(read("", "web").unwrap_err(), "it has no apiVersion");
        assert!(read("apiVersion: v1\nentries: {web: [", "web").unwrap_err().contains("line"));
    }
}
