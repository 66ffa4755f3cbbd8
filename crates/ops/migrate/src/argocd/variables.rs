//! Turns the parameters of a clusters generator into the variables of a parent.
//!
//! During the conversion a variable is a word of letters and digits, so it passes through YAML,
//! paths and names unchanged.

use std::{collections::BTreeSet, fmt::Write as _};

use kogge_api::policy::{ClusterVariable, VARIABLE_PREFIX};
use kogge_gotemplate::normalize;
use kogge_model::object;
use serde_json::Value;

use super::{app::App, input::Input};
use crate::parent::NAME_VARIABLE;

const START: &str = "kogge0variable0";
const END: char = 'x';

/// Puts words in place of the simple parameters of a cluster.
pub struct Words<'a> {
    input: &'a Input,
    pub notes: BTreeSet<String>,
}

impl<'a> Words<'a> {
    pub fn new(input: &'a Input) -> Self {
        Self { input, notes: BTreeSet::new() }
    }

    pub fn insert(&mut self, template: &mut Value) {
        change_texts(template, &mut |it| self.in_text(it));
    }

    fn in_text(&mut self, template: &str) -> String {
        let mut pieces = template.split("{{");
        let mut text = pieces.next().unwrap_or_default().to_owned();
        for piece in pieces {
            let replaced = piece.split_once("}}").and_then(|(action, rest)| {
                let simple = variable(action.trim()).map(|it| word(&it));
                Some(simple.or_else(|| self.with_default(action.trim()))? + rest)
            });
            text += &replaced.unwrap_or_else(|| ["{{", piece].concat());
        }
        text
    }

    /// A variable has no default. So an annotation with a default is a variable only if all of
    /// today's clusters have it.
    fn with_default(&mut self, action: &str) -> Option<String> {
        let (piped, call) = action.split_once('|').unwrap_or(("", action));
        let (default, argument) = call.trim().strip_prefix("default \"")?.split_once('"')?;
        let variable = variable([piped, argument].concat().trim())?;
        let (ClusterVariable::Annotation(key), _) = ClusterVariable::at_start(&variable)? else {
            return None;
        };
        if !self.input.has_clusters() {
            return None;
        }
        if self.input.secrets("cluster").all(|it| object::annotation(it, key).is_some()) {
            self.notes.insert(format!("spec.template: later clusters need the annotation {key}"));
            return Some(word(&variable));
        }
        self.notes.insert(format!(
            "spec.template: later clusters get the default of the annotation {key}, also if they have it"
        ));
        Some(default.to_owned())
    }
}

/// Gives an Application its variables. Fails if one is in a place that no instance can change.
pub fn restore(mut app: App, set: &str) -> Result<App, String> {
    for part in &mut app.parts {
        change_texts(&mut part.spec, &mut |text| replace_words(text, |it| Some(it.to_owned())));
        if is_in(&part.source.spec.to_string()) {
            return Err("its repository, revision or choice of files depends on the cluster".into());
        }
        if is_in(&format!("{}{}{}", part.spec, app.project, app.namespace_metadata)) {
            return Err("a key, its project or its Namespace depends on the cluster".into());
        }
    }
    if let Value::Object(labels) = &mut app.labels {
        labels.retain(|key, value| !is_in(&format!("{key}{value}")));
    }
    let name = normalize(&replace_words(&app.name, |_| Some(String::new())).replace("--", "-"));
    app.name = if name.is_empty() { set.to_owned() } else { name };
    Ok(app)
}

/// Whether a text has the word of a variable.
pub fn is_in(text: &str) -> bool {
    text.contains(START)
}

/// Whether a value has variables after [`restore`].
pub fn are_in(value: &Value) -> bool {
    value.to_string().contains(VARIABLE_PREFIX)
}

fn change_texts(value: &mut Value, change: &mut impl FnMut(&str) -> String) {
    match value {
        Value::String(text) => *text = change(text),
        Value::Array(items) => items.iter_mut().for_each(|it| change_texts(it, change)),
        Value::Object(fields) => fields.values_mut().for_each(|it| change_texts(it, change)),
        _ => {}
    }
}

/// Returns the variable for an action that is only a cluster's name, label or annotation.
fn variable(action: &str) -> Option<String> {
    let plain = action.trim_start_matches('.');
    if ["name", "nameNormalized"].contains(&plain) {
        return Some(NAME_VARIABLE.to_owned());
    }
    [("labels", "LABEL"), ("annotations", "ANNOTATION")].iter().find_map(|(map, word)| {
        let indexed = action.strip_prefix(&format!("index .metadata.{map} "));
        let key = indexed.map(|it| it.trim_matches('"'));
        let key = key.or(plain.strip_prefix(&format!("metadata.{map}.")))?;
        let is_key = key.chars().all(|it| it.is_ascii_alphanumeric() || "-_./".contains(it));
        is_key.then(|| format!("${{MEMBER-CLUSTER-{word}-KEY-{key}}}"))
    })
}

fn word(variable: &str) -> String {
    let mut word = START.to_owned();
    for byte in variable.bytes() {
        let _ = write!(word, "{byte:02x}");
    }
    word.push(END);
    word
}

/// Returns the text before the first word, the variable of that word, and the text after it.
pub fn split_at_word(text: &str) -> Option<(&str, String, &str)> {
    let (before, rest) = text.split_once(START)?;
    let (digits, after) = rest.split_once(END)?;
    let byte = |at| u8::from_str_radix(digits.get(at..at + 2)?, 16).ok();
    let bytes = (0..digits.len()).step_by(2).map(byte).collect::<Option<_>>()?;
    Some((before, String::from_utf8(bytes).ok()?, after))
}

/// Replaces each word for whose variable `with` returns a text.
pub fn replace_words(mut text: &str, mut with: impl FnMut(&str) -> Option<String>) -> String {
    let mut done = String::new();
    while let Some((before, variable, after)) = split_at_word(text) {
        done += before;
        done += &with(&variable).unwrap_or_else(|| word(&variable));
        text = after;
    }
    done + text
}
