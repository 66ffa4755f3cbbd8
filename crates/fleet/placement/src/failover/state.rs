//! Turns fields of a template's last status on the old cluster into labels for the new copy.

use std::collections::BTreeMap;

use kogge_api::policy::StateRule;
use serde_json::Value;

/// The labels for the new copy, and a message for each field that gave none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PreservedState {
    pub labels: BTreeMap<String, String>,
    pub missing: Vec<String>,
}

/// Reads the field of each rule from a status.
///
/// A field that is missing or is not a valid label value is reported, since the new copy then
/// starts without that state.
pub fn preserve_state(rules: &[StateRule], status: &Value) -> PreservedState {
    let mut state = PreservedState::default();
    for rule in rules {
        match find(&rule.json_path, status).map(|it| as_label(&it)) {
            Some(Some(value)) => drop(state.labels.insert(rule.alias_label_name.clone(), value)),
            Some(None) => {
                state.missing.push(format!("{} is not a valid label value", rule.json_path));
            }
            None => state.missing.push(format!("{} is not in its status", rule.json_path)),
        }
    }
    state
}

/// Returns the value at a path such as `{.a.b[0].c}`. The braces are optional. A key with a dot is
/// quoted in brackets: `['a.b']`.
fn find(path: &str, status: &Value) -> Option<Value> {
    let path = path.trim();
    let path = path.strip_prefix('{').and_then(|it| it.strip_suffix('}')).unwrap_or(path);
    let path = path.strip_prefix('$').unwrap_or(path);
    let mut here = status;
    for step in steps(path)? {
        here = match here {
            Value::Array(items) => items.get(step.parse::<usize>().ok()?)?,
            other => other.get(&step)?,
        };
    }
    Some(here.clone())
}

fn steps(path: &str) -> Option<Vec<String>> {
    let mut steps = Vec::new();
    let mut rest = path;
    while !rest.is_empty() {
        if let Some(inside) = rest.strip_prefix('[') {
            let (step, after) = inside.split_once(']')?;
            steps.push(step.trim_matches(['\'', '"']).to_owned());
            rest = after;
            continue;
        }
        rest = rest.strip_prefix('.').unwrap_or(rest);
        let end = rest.find(['.', '[']).unwrap_or(rest.len());
        if end > 0 {
            steps.push(rest[..end].to_owned());
        } else if !rest.starts_with('[') {
            return None;
        }
        rest = &rest[end..];
    }
    Some(steps)
}

/// Returns a value as text, if that is a valid label value: at most 63 letters, digits and `-_.`,
/// the first and last a letter or digit.
fn as_label(value: &Value) -> Option<String> {
    let text = match value {
        Value::String(it) => it.clone(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        _ => return None,
    };
    let inner = |it: char| it.is_ascii_alphanumeric() || "-_.".contains(it);
    let ends = |label: &String| {
        label.starts_with(|it: char| it.is_ascii_alphanumeric())
            && label.ends_with(|it: char| it.is_ascii_alphanumeric())
    };
    let fits = text.len() <= 63 && text.chars().all(inner) && (text.is_empty() || ends(&text));
    fits.then_some(text)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(path: &str, want: Result<&str, &str>) {
        let status = json!({"job": {"id": "a-1", "points": [{"n": 7}]}, "a.b": true, "x": "a b"});
        let rule = StateRule { alias_label_name: "l".into(), json_path: path.into() };
        let state = preserve_state(&[rule], &status);
        let got = state.labels.get("l").cloned().ok_or_else(|| state.missing.join(""));
        assert_eq!(got, want.map(str::to_owned).map_err(str::to_owned));
    }

    #[test]
    fn fields_are_found_by_path() {
        check("{.job.id}", Ok("a-1"));
        check(".job.points[0].n", Ok("7"));
        check("{$.job.points[0].n}", Ok("7"));
        check("{['a.b']}", Ok("true"));
        check("{.job}", Err("{.job} is not a valid label value"));
        check("{.x}", Err("{.x} is not a valid label value"));
        check("{.nope}", Err("{.nope} is not in its status"));
        check("{.job..id}", Err("{.job..id} is not in its status"));
    }
}
