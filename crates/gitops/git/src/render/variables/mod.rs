//! Substitutes the variables of `spec.postBuild`.
//!
//! Flux writes an object as YAML, replaces the variables in that text, and reads it again by the
//! rules of YAML 1.1. Quotes in the repository's file are lost before that. `"${port}"` therefore
//! becomes a number, and a value can add quotes or be a list. This module does the same, but for
//! each text of the object alone. So no value can add a field or reach another one.
//!
//! Reading order: this file, `expand` (the syntax), `operators`, `glob`.

mod expand;
mod glob;
mod operators;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, fmt};

use expand::{Expander, Fault};
use kogge_api::flux::STRICT_SUBSTITUTE;
use kogge_goyaml::{Node, Version};
use serde_json::{Value, json};

/// A label or an annotation. The value `disabled` excludes the object.
const MARK: &str = "kustomize.toolkit.fluxcd.io/substitute";
/// The bytes that all substitutions of one rendering can read and write.
const BUDGET: usize = 64 << 20;
/// The bytes that variables can add to one object. No stored object is larger.
const GROWTH: usize = 3 << 20;
/// The characters at which YAML 1.1 begins a new line.
const LINE_BREAKS: [char; 5] = ['\n', '\r', '\u{85}', '\u{2028}', '\u{2029}'];
/// The key under which a text is written and read again.
const KEY: &str = "value";

/// The variables of a Kustomization.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Variables {
    values: BTreeMap<String, Variable>,
    /// A variable that is not set is an error, unless its expression has a default.
    pub is_strict: bool,
}

#[derive(Clone, PartialEq, Eq)]
struct Variable {
    text: String,
    is_secret: bool,
}

impl Variables {
    /// Sets a variable to `text` without its line breaks. Returns false if the name is not valid.
    #[must_use]
    pub fn set(&mut self, name: &str, text: &str, is_secret: bool) -> bool {
        let is_valid = name.starts_with(|it: char| !it.is_ascii_digit())
            && name.chars().all(|it| it.is_ascii_alphanumeric() || it == '_');
        if is_valid {
            let text = text.replace(LINE_BREAKS, "");
            self.values.insert(name.to_owned(), Variable { text, is_secret });
        }
        is_valid
    }

    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }
}

impl fmt::Debug for Variables {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.values.keys()).finish()
    }
}

/// Substitutes variables in the objects of one rendering.
pub(super) struct Substitution<'a> {
    expander: Expander<'a>,
}

impl<'a> Substitution<'a> {
    pub fn new(variables: &'a Variables) -> Self {
        Self { expander: Expander::new(variables, BUDGET) }
    }

    /// Returns whether the object has a variable of a Secret. An error quotes no value of a Secret,
    /// and nothing of an object that `was_encrypted`.
    pub fn apply(&mut self, object: &mut Value, was_encrypted: bool) -> Result<bool, String> {
        let is_marked = |field: &str| object["metadata"][field][MARK] == "disabled";
        if is_marked("labels") || is_marked("annotations") {
            return Ok(false);
        }
        let expander = &mut self.expander;
        let mut walk = Walk { expander, was_encrypted, has_secrets: false, growth: 0 };
        walk.value(object, KEY, |it| json!({KEY: it}))?;
        Ok(walk.has_secrets)
    }
}

/// Visits the texts of one object.
struct Walk<'a, 'b> {
    expander: &'a mut Expander<'b>,
    was_encrypted: bool,
    has_secrets: bool,
    growth: usize,
}

impl Walk<'_, '_> {
    /// `place` puts a text into a mapping or a list, since YAML reads it differently in each.
    fn value(&mut self, value: &mut Value, field: &str, place: fn(&str) -> Value) -> Outcome {
        match value {
            Value::String(text) if text.contains('$') => {
                *value = self.scalar(text, field, place)?;
            }
            Value::Array(items) => {
                for item in items {
                    self.value(item, field, |it| json!([it]))?;
                }
            }
            Value::Object(map) => {
                for (key, item) in map.iter_mut() {
                    self.value(item, key, |it| json!({KEY: it}))?;
                }
                let keys: Vec<_> = map.keys().filter(|it| it.contains('$')).cloned().collect();
                for key in keys {
                    let item = map.remove(&key).unwrap_or_default();
                    if map.insert(self.key(&key)?, item).is_some() {
                        return Err(format!(
                            "{} becomes the name of another field",
                            self.shown(&key)
                        ));
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn scalar(&mut self, text: &str, field: &str, place: fn(&str) -> Value) -> Outcome<Value> {
        let found = match self.as_yaml(&place(text))? {
            Some(Value::Array(mut items)) if items.len() == 1 => items.pop(),
            Some(Value::Object(mut map)) if map.len() == 1 => map.remove(KEY),
            _ => None,
        };
        match found {
            Some(value) if has_fields(&value) => Err(format!(
                "a variable in {} is a mapping in YAML, but no variable may add fields; give each \
                 field a variable of its own, or put the value in quotes",
                self.shown(field)
            )),
            Some(value) => Ok(value),
            None => self.expand(text).map(Value::from),
        }
    }

    fn key(&mut self, key: &str) -> Outcome<String> {
        match self.as_yaml(&json!({key: KEY}))? {
            Some(Value::Object(map)) if map.values().eq([KEY]) => {
                Ok(map.into_iter().map(|(name, _)| name).collect())
            }
            _ => self.expand(key),
        }
    }

    /// Substitutes as Flux does. `None` if the result is not one document of YAML.
    fn as_yaml(&mut self, holder: &Value) -> Outcome<Option<Value>> {
        let text = self.expand(&kogge_goyaml::write(&Node::from_json(holder), Version::V2))?;
        let read = match kogge_goyaml::read(&text, Version::V2).as_deref() {
            Ok([document]) => document.to_json(),
            _ => None,
        };
        // Aliases make a value larger than its text.
        self.grow(read.as_ref().map_or(0, size).saturating_sub(text.len()))?;
        Ok(read)
    }

    fn expand(&mut self, text: &str) -> Outcome<String> {
        let expanded = self.expander.expand(text).map_err(|it| explain(&it, self.was_encrypted))?;
        self.has_secrets |= expanded.has_secrets;
        self.grow(expanded.text.len().saturating_sub(text.len()))?;
        Ok(expanded.text)
    }

    fn grow(&mut self, bytes: usize) -> Outcome {
        self.growth += bytes;
        if self.growth > GROWTH {
            return Err(format!("its variables add more than {} MiB", GROWTH >> 20));
        }
        Ok(())
    }

    fn shown(&self, field: &str) -> String {
        if self.was_encrypted { "a field".to_owned() } else { format!("the field {field}") }
    }
}

type Outcome<T = ()> = Result<T, String>;

/// The least bytes of a value as JSON.
fn size(value: &Value) -> usize {
    match value {
        Value::Array(items) => 2 + items.iter().map(size).sum::<usize>(),
        Value::Object(map) => {
            2 + map.iter().map(|(key, item)| key.len() + size(item)).sum::<usize>()
        }
        Value::String(text) => 2 + text.len(),
        _ => 2,
    }
}

fn has_fields(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(has_fields),
        Value::Object(map) => !map.is_empty(),
        _ => false,
    }
}

fn explain(fault: &Fault, was_encrypted: bool) -> String {
    // In a password, `${` may be a part of the secret.
    let shown = |text: &str| if was_encrypted { "(not shown)".to_owned() } else { text.to_owned() };
    let keep = format!("To keep the text, write $${{ or annotate the object with {MARK}: disabled");
    match fault {
        Fault::NotSet(name) => format!(
            "variable {} is not set. {keep}. To make such variables empty, annotate the \
             Kustomization with {STRICT_SUBSTITUTE}: \"false\"",
            shown(name)
        ),
        Fault::Syntax(text) => format!("expression {} is not valid. {keep}", shown(text)),
        Fault::Range(name) => format!(
            "the substring of variable {} has a negative length or splits a character",
            shown(name)
        ),
        Fault::TooLarge => format!("the variables expand to more than {} MiB", BUDGET >> 20),
    }
}
