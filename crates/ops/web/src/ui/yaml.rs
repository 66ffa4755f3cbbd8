//! Objects as YAML, and the difference between two of them. Neither shows a secret.

use kogge_model::{secrets, well_known::LAST_APPLIED, yaml};
use maud::{Markup, html};
use serde_json::Value;
use similar::{ChangeTag, TextDiff};

use crate::text::without_credentials;

const HIDDEN: &str = "(hidden)";

/// The limit for the search of the shortest difference. After this time, the result is only longer.
pub(super) const DIFF_TIME: std::time::Duration = std::time::Duration::from_millis(200);
const MAX_DIFF_LINES: usize = 400;

pub fn text(object: &Value) -> String {
    if object.is_null() { String::new() } else { yaml::to_string(&redacted(object.clone())) }
}

/// Removes secrets, and the fields that repeat the object.
pub fn redacted(mut object: Value) -> Value {
    for (parent, field) in [("/metadata", "managedFields"), ("/metadata/annotations", LAST_APPLIED)]
    {
        if let Some(Value::Object(fields)) = object.pointer_mut(parent) {
            fields.remove(field);
        }
    }
    secrets::hide(&mut object, HIDDEN);
    // Other operators have such a field too.
    if let Some(Value::String(url)) = object.pointer_mut("/spec/url") {
        *url = without_credentials(url);
    }
    if let Some(Value::Array(manifests)) = object.pointer_mut("/spec/workload/manifests") {
        *manifests = manifests.drain(..).map(redacted).collect();
    }
    object
}

pub fn highlighted(lines: &[&str]) -> Markup {
    html! {
        pre.code tabindex="0" {
            @for line in lines {
                @let (indent, rest) = line
                    .split_at(line.len() - line.trim_start_matches([' ', '-']).len());
                @let first = rest.split(' ').next().unwrap_or_default();
                (indent)
                @if first.ends_with(':') {
                    b { (first) }
                    (rest[first.len()..])
                } @else { (rest) }
                "\n"
            }
        }
    }
}

/// Returns the changed lines with their context. `None` if there are none.
pub fn difference(old: &Value, new: &Value) -> Option<Markup> {
    let old = text(old);
    let new = text(new);
    let diff = TextDiff::configure().timeout(DIFF_TIME).diff_lines(&old, &new);
    let mut lines = Vec::new();
    for group in diff.grouped_ops(4) {
        lines.extend((!lines.is_empty()).then_some((ChangeTag::Equal, "…\n")));
        lines.extend(
            group.iter().flat_map(|it| diff.iter_changes(it)).map(|it| (it.tag(), it.value())),
        );
    }
    let markup = html! {
        pre.code.diff tabindex="0" {
            @for (tag, line) in lines.iter().take(MAX_DIFF_LINES) {
                @match tag {
                    ChangeTag::Delete => del { "- " (line) },
                    ChangeTag::Insert => ins { "+ " (line) },
                    ChangeTag::Equal => span { "  " (line) },
                }
            }
            @if lines.len() > MAX_DIFF_LINES {
                span { "  and " (lines.len() - MAX_DIFF_LINES) " more lines" }
            }
        }
    };
    (old != new).then_some(markup)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn secrets_are_hidden() {
        let secret = json!({"kind": "Secret", "data": {"password": "s3cret"},
            "metadata": {"annotations": {LAST_APPLIED: "s3cret", "original": "s3cret"}}});
        let work = json!({"spec": {"workload": {"manifests": [secret]}}});
        let repository = json!({"spec": {"url": "https://a:s3cret@host/password"}});
        for it in [secret, work, repository].iter().map(text) {
            assert!(it.contains("password") && !it.contains("s3cret"), "{it}");
        }
    }

    #[test]
    fn difference_marks_changed_lines() {
        let old = json!({"a": 1, "b": 1});
        let new = json!({"a": 1, "b": 2});
        let shown = difference(&old, &new).unwrap().0;
        assert!(
            shown.contains("<span>  a: 1\n</span><del>- b: 1\n</del><ins>+ b: 2\n</ins>"),
            "{shown}"
        );
        assert!(difference(&old, &old).is_none());
    }
}
