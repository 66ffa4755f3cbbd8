//! Substitutes the variables of `spec.postBuild`.
//!
//! Flux writes an object as YAML, replaces the variables in that text, and reads it again by the
//! rules of YAML 1.1. Quotes in the repository's file are lost before that. `"${port}"` therefore
//! becomes a number, and a value can add quotes, a list or a mapping. This module does the same.
//!
//! Reading order: this file, `expand` (the syntax), `operators`, `glob`.

mod expand;
mod glob;
mod operators;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;

use kogge_api::flux::STRICT_SUBSTITUTE;
use kogge_goyaml::{Node, Version};
use serde_json::Value;

use expand::{Expander, Fault};

/// A label or an annotation. The value `disabled` excludes the object.
const MARK: &str = "kustomize.toolkit.fluxcd.io/substitute";
/// The bytes that all substitutions of one rendering can read and write.
const BUDGET: usize = 64 << 20;
/// The bytes that variables can add to one object. No stored object is larger.
const GROWTH: usize = 3 << 20;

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
            let text = text.replace('\n', "");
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
        if is_marked("labels") || is_marked("annotations") || !has_dollar(object) {
            return Ok(false);
        }
        let text = kogge_goyaml::write(&Node::from_json(object), Version::V2);
        let expanded = self.expander.expand(&text).map_err(|it| explain(&it, was_encrypted))?;
        if expanded.text.len() > text.len() + GROWTH {
            return Err(format!("its variables add more than {} MiB", GROWTH >> 20));
        }
        let may_quote = !was_encrypted && !expanded.has_secrets;
        *object = parse(&expanded.text).map_err(|reason| {
            let reason = if may_quote { format!(": {reason}") } else { String::new() };
            format!("it is not valid YAML with the values of its variables{reason}")
        })?;
        Ok(expanded.has_secrets)
    }
}

fn has_dollar(value: &Value) -> bool {
    match value {
        Value::String(text) => text.contains('$'),
        Value::Array(items) => items.iter().any(has_dollar),
        Value::Object(map) => map.iter().any(|(key, it)| key.contains('$') || has_dollar(it)),
        _ => false,
    }
}

fn parse(text: &str) -> Result<Value, String> {
    let documents = kogge_goyaml::read(text, Version::V2).map_err(|error| {
        let line = text.lines().nth(error.line.saturating_sub(1)).unwrap_or_default().trim();
        format!("{} in {:?}", error.reason, line.chars().take(80).collect::<String>())
    })?;
    let object = documents.first().and_then(Node::to_json);
    object.ok_or_else(|| "a number is not finite".to_owned())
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
