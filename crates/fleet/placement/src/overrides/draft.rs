//! JSON patches for an object that lacks its defaults.
//!
//! Users write paths for the object that kubectl shows, but clusters get it without defaults. So
//! each operation changes both forms. The form with defaults decides whether a path exists.

use serde_json::{Value, json};

use super::spec::PatchOperator::{self, Add, Remove, Replace};

pub(super) struct Draft {
    /// The object for the cluster.
    pub sent: Value,
    /// The same object with its defaults.
    pub defaulted: Value,
}

impl Draft {
    pub fn text(&self, path: &str) -> Result<&str, String> {
        let found = self.defaulted.pointer(path).ok_or_else(|| format!("{path} does not exist"))?;
        found.as_str().ok_or_else(|| format!("{path} is not a string"))
    }

    /// Applies one operation. After an error the draft must not be used.
    pub fn patch(
        &mut self,
        operator: PatchOperator,
        path: &str,
        value: &Value,
    ) -> Result<(), String> {
        self.try_patch(operator, path, value).ok_or_else(|| match operator {
            Add => {
                format!("cannot add {path}: its parent does not exist, or the list is too short")
            }
            Remove | Replace => format!("{path} does not exist"),
        })
    }

    fn try_patch(&mut self, operator: PatchOperator, path: &str, value: &Value) -> Option<()> {
        let mut sent = &mut self.sent;
        let mut defaulted = &mut self.defaulted;
        let steps = steps(path)?;
        let Some((last, parents)) = steps.split_last() else {
            sent.clone_from(value);
            defaulted.clone_from(value);
            return (operator != Remove).then_some(());
        };
        for step in parents {
            align(sent, defaulted);
            if let Some(length) = defaulted.as_array().map(Vec::len) {
                let at = position(step, length)?;
                sent = sent.get_mut(at)?;
                defaulted = defaulted.get_mut(at)?;
            } else {
                defaulted = defaulted.get_mut(step)?;
                sent = sent.as_object_mut()?.entry(step).or_insert(Value::Null);
            }
        }
        align(sent, defaulted);
        if defaulted.is_object() && operator != Add {
            defaulted.get(last)?;
        }
        change(defaulted, last, operator, value)?;
        change(sent, last, operator, value)
    }
}

/// Splits a JSON pointer. `None` if the text is not one.
pub(super) fn steps(path: &str) -> Option<Vec<String>> {
    let steps = path.split('/').skip(1).map(|it| it.replace("~1", "/").replace("~0", "~"));
    (path.is_empty() || path.starts_with('/')).then(|| steps.collect())
}

/// Creates a map or list that only the defaults have. A list needs all its items.
fn align(sent: &mut Value, defaulted: &Value) {
    match defaulted {
        Value::Object(_) if !sent.is_object() => *sent = json!({}),
        Value::Array(items) if sent.as_array().map(Vec::len) != Some(items.len()) => {
            sent.clone_from(defaulted);
        }
        _ => {}
    }
}

fn change(parent: &mut Value, step: &str, operator: PatchOperator, value: &Value) -> Option<()> {
    match (parent, operator) {
        (Value::Object(fields), Remove) => drop(fields.remove(step)),
        (Value::Object(fields), _) => drop(fields.insert(step.to_owned(), value.clone())),
        (Value::Array(items), Add) if step == "-" => items.push(value.clone()),
        (Value::Array(items), Add) => items.insert(position(step, items.len() + 1)?, value.clone()),
        (Value::Array(items), Remove) => drop(items.remove(position(step, items.len())?)),
        (Value::Array(items), Replace) => {
            let at = position(step, items.len())?;
            items[at].clone_from(value);
        }
        _ => return None,
    }
    Some(())
}

/// As in Karmada, a negative index counts from the end.
fn position(step: &str, length: usize) -> Option<usize> {
    let at = match step.strip_prefix('-') {
        Some(back) => length.checked_sub(back.parse().ok()?)?,
        None => step.parse().ok()?,
    };
    (at < length).then_some(at)
}
