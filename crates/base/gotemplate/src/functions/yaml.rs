//! Argo CD's functions for YAML. They use `sigs.k8s.io/yaml`, which converts through JSON.

use kogge_goyaml::{Item, Node, Version};
use kogge_model::yaml::{self, Reading};
use serde_json::Value as Json;

use super::{Call, Function, fixed};
use crate::error::{Error, Result};
use crate::heap::Heap;
use crate::number;
use crate::value::{Element, Entries, Value};

/// The longest key in bytes. Go writes a longer one in another syntax.
const MAX_KEY: usize = 128;

pub const FUNCTIONS: &[Function] = &[
    fixed(&["toYaml"], 1, to_yaml),
    fixed(&["fromYaml"], 1, |call| match read(call)? {
        json @ Json::Object(_) => call.heap.import(&json, &[]),
        Json::Null => call.heap.map(Element::Any, Entries::new()),
        _ => Err(Error::new("the document is not a map")),
    }),
    fixed(&["fromYamlArray"], 1, |call| match read(call)? {
        json @ Json::Array(_) => call.heap.import(&json, &[]),
        Json::Null => call.heap.list([]),
        _ => Err(Error::new("the document is not a list")),
    }),
];

fn read(call: &Call) -> Result<Json> {
    let text = call.string(0)?;
    // The parser allocates before the heap can count, and is slow to start.
    call.heap.spend_steps(100 + text.len())?;
    if kogge_goyaml::ends_in_block(text) {
        return Err(Error::unsupported("a block at the end of the text without a line break"));
    }
    if text.lines().any(has_odd_syntax) {
        return Err(Error::unsupported("tabs and unusual syntax in YAML here"));
    }
    let documents = yaml::documents(text, Reading::Helm).map_err(|it| Error::new(it.reason))?;
    // Go reads the first document even if it is empty, and `documents` skips empty ones.
    if documents.len() > 1 || text.lines().filter(|it| it.starts_with("---")).count() > 1 {
        return Err(Error::unsupported("several documents"));
    }
    let json = documents.into_iter().next().map_or(Json::Null, |it| it.value);
    if has_null_key(&json) {
        return Err(Error::unsupported("the key null"));
    }
    Ok(json)
}

/// Finds syntax of YAML 1.2 that Go's older parser rejects, and floats with underscores.
fn has_odd_syntax(line: &str) -> bool {
    let is_odd_anchor = |(at, _): (usize, &str)| {
        let before = line[..at].trim_end();
        let after = line[at + 1..]
            .trim_start_matches(|it: char| it.is_ascii_alphanumeric() || "-_".contains(it));
        (before.is_empty() || before.ends_with([':', '-', '[', '{', ',']))
            && !after.is_empty()
            && !after.starts_with(' ')
    };
    let is_odd_float = |word: &str| {
        word.contains('_')
            && word.contains(['.', 'e', 'E'])
            && word.chars().all(|it| it.is_ascii_digit() || "._+-eE".contains(it))
    };
    line.contains('\t')
        || line.starts_with("...")
        || line.split(['[', '{', ',']).any(|it| it.trim_start().starts_with(':'))
        || line.match_indices('&').any(is_odd_anchor)
        || line.split([' ', ':', ',', '[', ']', '{', '}']).any(is_odd_float)
}

/// Go rejects an empty key and the key `~`, which `documents` reads as the string `null`.
fn has_null_key(json: &Json) -> bool {
    match json {
        Json::Array(items) => items.iter().any(has_null_key),
        Json::Object(fields) => fields.contains_key("null") || fields.values().any(has_null_key),
        _ => false,
    }
}

fn to_yaml(call: &Call) -> Result<Value> {
    call.heap.visit(call.value(0))?;
    let text = match node(call.value(0), call.heap, 0)? {
        string @ Node::Text(_) => write_string(string)?,
        other => kogge_goyaml::write(&other, Version::V2),
    };
    Ok(text.strip_suffix('\n').unwrap_or(&text).into())
}

/// Go indents the further lines of a lone string like those of an item of a list. It folds a long
/// line at another column, though.
fn write_string(string: Node) -> Result<String> {
    let list = Node::List(vec![Item::Entry(String::new(), string)]);
    let text = kogge_goyaml::write(&list, Version::V2).split_off("- ".len());
    if text.lines().count() > 1 && !text.starts_with('|') {
        return Err(Error::unsupported("a long string outside a list or a map here"));
    }
    Ok(text)
}

fn node(value: &Value, heap: &Heap, depth: usize) -> Result<Node> {
    let indent = 2 * depth;
    heap.spend_bytes(indent)?;
    let item = |key: &str, value| Ok(Item::Entry(checked(key)?, node(value, heap, depth + 1)?));
    Ok(match value {
        Value::Bool(it) => Node::Bool(*it),
        Value::Int(it) | Value::Int64(it) => Node::Integer((*it).into()),
        Value::Float(it) => float(*it),
        Value::Text(text) => {
            // Each space can become a line break, with the indentation after it.
            heap.spend_bytes(indent * text.matches([' ', '\n']).count())?;
            Node::Text(checked(text)?)
        }
        Value::List(list) if !list.is_nil => {
            Node::List(list.items().iter().map(|it| item("", it)).collect::<Result<_>>()?)
        }
        Value::Map(map) => {
            let entries = map.entries.borrow();
            let keys = sorted_keys(&entries, heap)?;
            Node::Map(keys.into_iter().map(|it| item(it, &entries[it])).collect::<Result<_>>()?)
        }
        Value::Missing | Value::Nil | Value::List(_) => Node::Null,
    })
}

/// A float becomes an integer if its JSON reads as one.
fn float(number: f64) -> Node {
    let json = number::json(number);
    let whole =
        json.parse::<i64>().map(i128::from).or_else(|_| json.parse::<u64>().map(i128::from));
    whole.map_or(Node::Float(number), Node::Integer)
}

/// Go's parser for YAML rejects or changes some characters when it reads the JSON.
fn checked(text: &str) -> Result<String> {
    let is_odd =
        |it| matches!(it, '\x7f'..='\u{9f}' | '\u{2028}' | '\u{2029}' | '\u{fffe}' | '\u{ffff}');
    match text.chars().find(|it| is_odd(*it)) {
        Some(letter) => Err(Error::unsupported(format!("the character {letter:?} here"))),
        None => Ok(text.to_owned()),
    }
}

/// Go's order is not transitive for some keys, and Rust's `sort_by` may panic then. So this
/// function inserts the keys one by one.
fn sorted_keys<'a>(entries: &'a Entries, heap: &Heap) -> Result<Vec<&'a str>> {
    let mut keys: Vec<&str> = Vec::new();
    for key in entries.keys() {
        if key.len() > MAX_KEY {
            return Err(Error::unsupported(format!("keys of more than {MAX_KEY} bytes here")));
        }
        let position = keys.partition_point(|it| precedes(it, key));
        heap.spend_bytes(keys.len() - position)?;
        keys.insert(position, key);
    }
    Ok(keys)
}

/// Go's order of keys: letters follow other characters, and `a2` precedes `a10`.
fn precedes(left: &str, right: &str) -> bool {
    let mut pairs = left.char_indices().zip(right.chars());
    let Some(((at, ours), theirs)) = pairs.find(|((_, ours), theirs)| ours != theirs) else {
        return left.len() < right.len();
    };
    if ours.is_alphabetic() || theirs.is_alphabetic() {
        return (ours.is_alphabetic(), ours) < (theirs.is_alphabetic(), theirs);
    }
    // A zero counts as a digit of the number that the common prefix has started.
    let is_in_number = (ours == '0' || theirs == '0')
        && left[..at].bytes().rev().take_while(u8::is_ascii_digit).any(|it| it != b'0');
    let rank = |key: &str| {
        let digits = key[at..].bytes().take_while(u8::is_ascii_digit);
        let add = |sum: i64, digit: u8| sum.wrapping_mul(10).wrapping_add((digit - b'0').into());
        (digits.clone().fold(is_in_number.into(), add), digits.count())
    };
    (rank(left), ours) < (rank(right), theirs)
}
