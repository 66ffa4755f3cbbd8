//! YAML as Kubernetes reads it, which is neither YAML 1.1 nor 1.2.
//!
//! kubectl and kustomize disagree on `on`, `yes` and `y`. Both read `0644` as octal, merge `<<`
//! keys, skip empty documents and accept JSON. [`documents`] follows a [`Reading`],
//! [`objects`] also checks that the documents are Kubernetes objects, and [`to_string`] writes text
//! that both read alike.
//!
//! Reading order: `text` (encodings), this file, `node` (numbers, duplicate keys), `memory`,
//! `objects`, `write`.

mod memory;
mod node;
mod objects;
#[cfg(test)]
mod tests;
mod text;
mod write;

use serde_json::Value;
use serde_saphyr::options::DuplicateKeyPolicy;
use serde_saphyr::{Location, MessageFormatter, Options, Spanned, UserMessageFormatter};

pub use memory::Memory;
use node::Node;
pub use objects::objects;
pub use text::decode_text;
pub use write::to_string;

/// The program whose interpretation of YAML to follow.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Reading {
    /// `yes`, `on`, `y` and the like are booleans, as for kubectl, helm and the API server.
    Kubectl,
    /// Only `true` and `false` are booleans, as for kustomize and Flux.
    Kustomize,
    /// Like `Kubectl`, but the last of equal keys wins, as when kubectl reads its own settings.
    Kubeconfig,
    /// Like `Kubectl`, but the last of equal keys wins, as when Helm reads values and the files of a chart.
    Helm,
    /// Like `Kustomize`, but the last of equal keys wins. It is for the output of a chart, which Flux passes
    /// through kustomize.
    ChartOutput,
}

impl Reading {
    fn lets_last_key_win(self) -> bool {
        !matches!(self, Self::Kubectl | Self::Kustomize)
    }
}

/// A document of a YAML stream.
#[derive(Debug, Clone, PartialEq)]
pub struct Document {
    /// The line on which it starts, from 1.
    pub line: usize,
    /// The content. Numbers without a fraction are integers if they fit into 64 bits.
    pub value: Value,
}

/// A syntax error, or a document that is not a Kubernetes object. Line and column count from 1; 0
/// is unknown.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {reason}")]
pub struct Error {
    pub line: usize,
    pub column: usize,
    /// The reason, in lower case and without the position.
    pub reason: String,
}

/// Reads the documents of `text`, in order. Skips empty ones.
///
/// Duplicate keys, numbers that JSON cannot represent, aliases that expand beyond a limit, and
/// values that need too much [`Memory`] are errors.
pub fn documents(text: &str, reading: Reading) -> Result<Vec<Document>, Error> {
    if reading.lets_last_key_win() {
        read::<true>(text, reading)
    } else {
        read::<false>(text, reading)
    }
}

fn read<const LAST_WINS: bool>(text: &str, reading: Reading) -> Result<Vec<Document>, Error> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    if text.trim_start().starts_with('{') {
        memory::start();
        if let Some(found) = json::<LAST_WINS>(text) {
            return Ok(found);
        }
        memory::check().map_err(|reason| Error { line: 0, column: 0, reason })?;
    }
    memory::start();
    let found = serde_saphyr::from_multiple_with_options::<Spanned<Node<LAST_WINS>>>(
        text,
        options(text, reading),
    )
    .map_err(|error| from_saphyr(&error))?;
    let document = |spanned: Spanned<Node<LAST_WINS>>| Document {
        line: line_of(&spanned.referenced),
        value: spanned.value.0,
    };
    Ok(found.into_iter().map(document).collect())
}

/// Reads a sequence of JSON documents. Returns `None` if the text is not JSON, since YAML's flow
/// style starts in the same way.
fn json<const LAST_WINS: bool>(text: &str) -> Option<Vec<Document>> {
    let mut found = Vec::new();
    let mut stream = serde_json::Deserializer::from_str(text).into_iter::<Node<LAST_WINS>>();
    let mut line = 1;
    let mut counted = 0;
    loop {
        let start = stream.byte_offset();
        let start = text.len() - text[start..].trim_start().len();
        match stream.next() {
            None => return Some(found),
            Some(value) => {
                line += text[counted..start].matches('\n').count();
                counted = start;
                found.push(Document { line, value: value.ok()?.0 });
            }
        }
    }
}

/// The parser's limits grow with the text, except for the limit on aliases, which stops alias
/// bombs.
fn options(text: &str, reading: Reading) -> Options {
    let size = text.len().max(64 * 1024);
    let duplicates = if reading.lets_last_key_win() {
        DuplicateKeyPolicy::LastWins
    } else {
        DuplicateKeyPolicy::Error
    };
    serde_saphyr::options! {
        budget: serde_saphyr::budget! {
            max_events: size.saturating_mul(4).max(1_000_000),
            max_nodes: size.saturating_mul(2).max(250_000),
            max_documents: size,
            max_depth: 128,
            enforce_alias_anchor_ratio: false,
        },
        alias_limits: serde_saphyr::alias_limits! { max_total_replayed_events: 250_000 },
        duplicate_keys: duplicates,
        legacy_octal_numbers: true,
        // The parser refuses a long comment that it has to keep.
        emit_comments: false,
        strict_booleans: matches!(reading, Reading::Kustomize | Reading::ChartOutput),
        with_snippet: false,
    }
}

fn line_of(location: &Location) -> usize {
    usize::try_from(location.line()).unwrap_or(0)
}

fn from_saphyr(error: &serde_saphyr::Error) -> Error {
    let location = error.location();
    Error {
        line: location.as_ref().map_or(0, line_of),
        column: location.map_or(0, |it| usize::try_from(it.column()).unwrap_or(0)),
        reason: UserMessageFormatter.format_message(error.without_snippet()).into_owned(),
    }
}
