//! Reads scalars as kustomize does, where the YAML reader differs.
//!
//! kustomize keeps the text of a scalar until it needs the value. An annotation is therefore the
//! text in the file (`port: 8080`), a date becomes a timestamp, and a number that is too large for
//! a float is text (`12e4567`; one in a hundred short commit hashes has this form). The YAML reader
//! does not return the text of a scalar. This module therefore replaces such scalars by marks
//! before reading, and the marks by the values afterwards.

use jiff::civil::{Date, DateTime, Time};
use kogge_goyaml::Version;
use kogge_model::yaml::{self, Document, Error, Reading};
use serde_json::{Map, Value};

/// Starts and ends a mark. Files do not contain this character, since it is for private use.
const MARK: char = '\u{e0c3}';
/// Marks the end of a file within a block. The reader adds a line break there, and kustomize does not.
const END: char = '\u{e0c4}';

/// Reads the objects of a manifest or of kustomize's output.
pub(super) fn objects(text: &str) -> Result<Vec<Document>, Error> {
    objects_as(text, Reading::Kustomize)
}

/// In the output of a chart a date stays the text that Helm would send.
pub(super) fn objects_as(text: &str, reading: Reading) -> Result<Vec<Document>, Error> {
    let has_dates = reading == Reading::Kustomize;
    let is_date = |word: &str| has_dates && time(word).is_some();
    let found =
        objects_with(text, reading, |it, is_first| is_huge(it) || !is_first && is_date(it))?;
    let is_text =
        |it: &Document| annotations(&it.value).is_none_or(|map| map.values().all(Value::is_string));
    if found.iter().all(is_text) {
        return Ok(found);
    }
    drop(found);
    let mut found = objects_with(text, reading, |it, is_first| {
        is_huge(it) || !is_first && !is_word(it) && (has_dates || time(it).is_none())
    })?;
    for Document { value, .. } in &mut found {
        let annotations = value.pointer_mut("/metadata/annotations").and_then(Value::as_object_mut);
        for it in annotations.into_iter().flat_map(Map::values_mut).filter(|it| !it.is_string()) {
            *it = if it.is_null() { "".into() } else { it.to_string().into() };
        }
    }
    Ok(found)
}

/// Reads a kustomization. kustomize reads it like a configuration file: dates are text, and `yes`
/// is true.
pub(super) fn kustomization(text: &str) -> Result<Value, Error> {
    let marked = Marked::new(text, |it, _| is_huge(it));
    let first = yaml::documents(&marked.text, Reading::Kubectl)?.into_iter().next();
    let mut value = first.map_or_else(|| Value::Object(Map::new()), |it| it.value);
    marked.restore(&mut value, true);
    Ok(value)
}

/// Reads a kustomization that repeats a field. The last one counts, as in kustomize.
pub(super) fn with_repeats(text: &str) -> Option<Value> {
    // This reader has no limit of memory.
    let text = Some(text).filter(|it| it.len() <= 1 << 20)?;
    kogge_goyaml::read(text, Version::V2).ok()?.first()?.to_json()
}

/// Checks that a text is valid YAML.
pub(super) fn check(text: &str) -> Result<(), Error> {
    yaml::documents(&Marked::new(text, |it, _| is_huge(it)).text, Reading::Kustomize).map(drop)
}

fn objects_with(
    text: &str,
    reading: Reading,
    wanted: impl Fn(&str, bool) -> bool,
) -> Result<Vec<Document>, Error> {
    let marked = Marked::new(text, wanted);
    let mut found = yaml::objects(&marked.text, reading)?;
    for Document { value, .. } in &mut found {
        if let Some(annotations) = value.pointer_mut("/metadata/annotations") {
            marked.restore(annotations, true);
        }
        marked.restore(value, false);
    }
    Ok(found)
}

fn annotations(value: &Value) -> Option<&Map<String, Value>> {
    value.pointer("/metadata/annotations").and_then(Value::as_object)
}

/// A text with marks instead of some of its scalars.
struct Marked<'a> {
    text: String,
    scalars: Vec<&'a str>,
}

impl<'a> Marked<'a> {
    /// Marks the words that `wanted` selects. Its arguments are a word, and whether it is the first
    /// on its line. Such a word may belong to a block of text and only look like a scalar.
    fn new(text: &'a str, wanted: impl Fn(&str, bool) -> bool) -> Self {
        let mut marked = Self { text: String::with_capacity(text.len()), scalars: Vec::new() };
        if text.contains(MARK) {
            marked.text.push_str(text);
            return marked;
        }
        for line in text.split_inclusive('\n') {
            let mut is_first = true;
            let mut is_tagged = false;
            for piece in line.split_inclusive(is_delimiter) {
                let word = piece.trim_end_matches(is_delimiter);
                // A word with a quote is part of a longer text, and a word that ends with a colon
                // is a key.
                let is_part = word.contains(['"', '\'']) || word.ends_with(':') || is_tagged;
                if word.is_empty() || is_part || !wanted(word, is_first) {
                    marked.text.push_str(piece);
                } else {
                    marked.text.push_str(&format!("{MARK}{}{MARK}", marked.scalars.len()));
                    marked.text.push_str(&piece[word.len()..]);
                    marked.scalars.push(word);
                }
                if !word.is_empty() {
                    is_first = false;
                    is_tagged = word.starts_with('!');
                }
            }
        }
        marked.text.extend(kogge_goyaml::ends_in_block(text).then_some(END));
        marked
    }

    /// Replaces the marks by the scalars: by their text in annotations, and by their value
    /// elsewhere.
    fn restore(&self, value: &mut Value, as_text: bool) {
        if let Value::String(text) = value
            && let Some(rest) = text.trim_end_matches('\n').strip_suffix(END)
        {
            text.truncate(rest.len());
        }
        match value {
            Value::String(text) if text.contains(MARK) => {
                let starts_plain = text.starts_with(MARK);
                let text = self.unmarked(text);
                *value = if as_text || !starts_plain { text.into() } else { meaning(text) };
            }
            Value::Array(items) => items.iter_mut().for_each(|it| self.restore(it, as_text)),
            Value::Object(fields) => {
                if fields.keys().any(|it| it.contains(MARK)) {
                    let marked = std::mem::take(fields).into_iter();
                    fields.extend(marked.map(|(key, value)| (self.unmarked(&key), value)));
                }
                fields.values_mut().for_each(|it| self.restore(it, as_text));
            }
            _ => {}
        }
    }

    fn unmarked(&self, text: &str) -> String {
        let pieces = text.split(MARK).enumerate().map(|(index, piece)| {
            // Every second piece is between two mark characters.
            let scalar = piece.parse::<usize>().ok().and_then(|it| self.scalars.get(it).copied());
            if index % 2 == 1 { scalar.unwrap_or(piece) } else { piece }
        });
        pieces.collect()
    }
}

fn is_delimiter(c: char) -> bool {
    c.is_whitespace() || ",[]{}".contains(c)
}

/// The value of an unquoted scalar.
fn meaning(text: String) -> Value {
    if let Some(time) = time(&text) {
        return time.into();
    }
    let read = if is_huge(&text) { None } else { yaml::documents(&text, Reading::Kustomize).ok() };
    match read.as_deref() {
        Some([document]) => document.value.clone(),
        Some([]) => Value::Null,
        _ => text.into(),
    }
}

/// Whether a word is certainly text and not a number, a boolean or null. A single dash starts a
/// list item.
fn is_word(scalar: &str) -> bool {
    let reserved = ["true", "false", "null"].iter().any(|it| scalar.eq_ignore_ascii_case(it));
    let is_numeric = scalar.starts_with(|c: char| c.is_ascii_digit() || "+-.~".contains(c));
    !reserved && (!is_numeric || scalar.trim_matches('-').is_empty())
}

/// Whether a scalar has the form of a number but is too large for a float.
fn is_huge(scalar: &str) -> bool {
    scalar.starts_with(|c: char| c.is_ascii_digit() || c == '-' || c == '+')
        && scalar.parse::<f64>().is_ok_and(f64::is_infinite)
}

/// The timestamp of a scalar such as `2024-01-15` or `2024-01-15 10:30:00`.
fn time(scalar: &str) -> Option<String> {
    let year = scalar.split('-').next().filter(|it| it.len() == 4)?;
    if !year.bytes().all(|it| it.is_ascii_digit()) {
        return None;
    }
    let date = Date::strptime("%Y-%m-%d", scalar).map(|it| it.to_datetime(Time::midnight()));
    let time = date.or_else(|_| DateTime::strptime("%Y-%m-%d %H:%M:%S%.f", scalar));
    let time = time.or_else(|_| DateTime::strptime("%Y-%m-%dT%H:%M:%S%.fZ", scalar)).ok()?;
    Some(time.strftime("%Y-%m-%dT%H:%M:%S%.fZ").to_string())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(scalar: &str, expected: impl Into<Value>) {
        let text = format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: a, annotations: {{a: {scalar}}}}}\n\
             data:\n  a: {scalar}\n  b: [{scalar}, x]\n  c: 'x {scalar}'\n  d: |-\n    {scalar}\n"
        );
        let found = objects(&text).unwrap().remove(0).value;
        let value: Value = expected.into();
        let text = Value::from(scalar);
        assert_eq!(found["data"]["a"], value, "a value");
        assert_eq!(found["data"]["b"], json!([value, "x"]), "an item");
        assert_eq!(found["data"]["c"], format!("x {scalar}"), "a part of a text");
        assert_eq!(found["data"]["d"], text, "a block");
        assert_eq!(found["metadata"]["annotations"]["a"], text, "an annotation");
    }

    #[test]
    fn scalars_have_the_same_values_as_in_kustomize() {
        check("12e4567", "12e4567");
        check("12e4", 120_000);
        check("2024-01-15", "2024-01-15T00:00:00Z");
        check("2024-1-5", "2024-01-05T00:00:00Z");
        check("2024-13-45", "2024-13-45");
        check("2024-01-15 10:30:00", "2024-01-15T10:30:00Z");
        check("2024-01-15T10:30:00Z", "2024-01-15T10:30:00Z");
        check("2024-01-15T10:30:00.500Z", "2024-01-15T10:30:00.5Z");
        check("1.10", 1.1);
        check("8080", 8080);
        check("true", true);
        check("yes", "yes");
        check("~", Value::Null);
        check("5 apples", "5 apples");
        check("-c", "-c");
    }

    #[test]
    fn a_kustomization_is_read_like_a_configuration_file() {
        let text = "images: [{newTag: 12e4567}, {newTag: 2024-01-15}]\nx: yes\n";
        let tags = json!([{"newTag": "12e4567"}, {"newTag": "2024-01-15"}]);
        assert_eq!(kustomization(text), Ok(json!({"images": tags, "x": true})));
        assert_eq!(kustomization("# nothing yet\n"), Ok(json!({})));
    }

    #[test]
    fn a_block_at_the_end_of_a_file_gets_no_line_break() {
        for (end, expected) in
            [("|\n  x", "x"), (">\n  x\n  y", "x y"), ("|\n  x\n# x", "x\n"), ("x", "x")]
        {
            let text = format!("apiVersion: v1\nkind: X\nmetadata: {{name: a}}\na: {end}");
            assert_eq!(objects(&text).unwrap()[0].value["a"], expected, "{end}");
        }
    }

    #[test]
    fn only_annotations_become_text() {
        let text = "apiVersion: v1\nkind: X\nmetadata:\n  name: a\n  annotations: {port: 8080, none: }\n\
                    spec:\n- 1\n- - -2\n- 8080: !!str 5\n- \"5\"\n- x: {y: 0644, z: [.5, 1e3]}\n";
        let found = objects(text).unwrap().remove(0).value;
        assert_eq!(found["metadata"]["annotations"], json!({"port": "8080", "none": ""}));
        let spec = json!([1, [-2], {"8080": "5"}, "5", {"x": {"y": 420, "z": [0.5, 1000]}}]);
        assert_eq!(found["spec"], spec);
    }
}
