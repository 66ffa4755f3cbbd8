//! Turns the parameters of a clusters generator into the variables of a parent.
//!
//! During the conversion a variable is a word of letters and digits, so it passes through YAML,
//! paths and names unchanged.

use std::fmt::Write as _;

use kogge_model::{labels_of, object::text};
use kogge_placement::{Cluster, variables::substitute_all};
use serde_json::Value;

use super::{
    app::{App, Application, Clusters, sanitized},
    input::{Input, data},
};
use crate::parent::NAME_VARIABLE;

const START: &str = "kogge0variable0";
const END: char = 'x';

/// Returns an ApplicationSet with words in place of its simple parameters of a cluster. `None` if
/// its sources have none.
pub fn insert(set: &Value) -> Option<Value> {
    let mut new = set.clone();
    let mut replace = |path: &str| {
        if let Some(it) = new.pointer_mut(&format!("/spec/template/{path}")) {
            change_texts(it, &with_words);
        }
    };
    replace("spec/source");
    replace("spec/sources");
    // The name of an Application is that of its release.
    replace("metadata/name");
    (new["spec"]["template"]["spec"] != set["spec"]["template"]["spec"]).then_some(new)
}

/// Gives an Application its variables. `None` if one is in a place that no instance can change.
pub fn restore(mut app: App, set: &str) -> Option<App> {
    for part in &mut app.parts {
        change_texts(&mut part.spec, &|it| replace_words(it, str::to_owned));
        let fixed = format!("{}{}", part.spec, part.source.spec);
        let lacks_values = part.obstacles.contains(super::helm::MISSING_VALUES);
        if fixed.contains(START)
            || lacks_values
            || text(&part.spec, "/targetNamespace").contains('$')
        {
            return None;
        }
    }
    let name = sanitized(&replace_words(&app.name, |_| String::new()).replace("--", "-"));
    app.name = if name.is_empty() { set.to_owned() } else { name };
    app.has_instances = true;
    matches!(app.clusters, Clusters::Selected(_)).then_some(app)
}

/// Whether a name has a variable.
pub fn is_in(name: &str) -> bool {
    name.contains(START)
}

/// Whether one of the `general` Applications gives a cluster the same as its own Application. A
/// number in a label or another name in the fleet makes a difference.
pub fn covers(general: &[App], application: &Application, own: &App, input: &Input) -> bool {
    let Clusters::Named(names) = &own.clusters else { return false };
    let destination = &application.object["spec"]["destination"];
    let is_it = |secret: &&Value| {
        ["server", "name"].iter().any(|it| destination[it] == data(secret, it).as_str())
    };
    let secret = input.secrets("cluster").find(is_it).unwrap_or(&Value::Null);
    let map = |name: &str| labels_of(&secret["metadata"][name]);
    let cluster = Cluster {
        name: names.first().cloned().unwrap_or_default(),
        labels: map("labels"),
        annotations: map("annotations"),
        ..Cluster::default()
    };
    general.iter().any(|app| {
        let mut parts = app.parts.clone();
        parts.iter_mut().all(|it| substitute_all(&mut it.spec, &cluster).is_ok())
            && parts == own.parts
    })
}

fn change_texts(value: &mut Value, change: &impl Fn(&str) -> String) {
    match value {
        Value::String(text) => *text = change(text),
        Value::Array(items) => items.iter_mut().for_each(|it| change_texts(it, change)),
        Value::Object(fields) => fields.values_mut().for_each(|it| change_texts(it, change)),
        _ => {}
    }
}

fn with_words(template: &str) -> String {
    let mut pieces = template.split("{{");
    let mut text = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        match piece.split_once("}}").and_then(|(inner, rest)| Some((variable(inner.trim())?, rest)))
        {
            Some((variable, rest)) => {
                text += START;
                for byte in variable.bytes() {
                    let _ = write!(text, "{byte:02x}");
                }
                text.push(END);
                text += rest;
            }
            None => text.extend(["{{", piece]),
        }
    }
    text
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

fn replace_words(text: &str, with: impl Fn(&str) -> String) -> String {
    let decoded = |digits: &str| {
        let byte = |at| u8::from_str_radix(digits.get(at..at + 2)?, 16).ok();
        String::from_utf8((0..digits.len()).step_by(2).map(byte).collect::<Option<_>>()?).ok()
    };
    let mut pieces = text.split(START);
    let mut text = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        match piece.split_once(END).and_then(|(inner, rest)| Some((decoded(inner)?, rest))) {
            Some((variable, rest)) => text.extend([with(&variable).as_str(), rest]),
            None => text.extend([START, piece]),
        }
    }
    text
}
