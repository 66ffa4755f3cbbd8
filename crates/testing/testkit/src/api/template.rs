//! kubectl's JSONPath templates: text, `{.path}`, `{..name}`, `{"text"}` and `{range …}{end}`.

use std::slice::Iter;

use kogge_model::{JsonPath, go_json};
use serde_json::Value;

#[derive(Clone, Copy)]
enum Part<'a> {
    Text(&'a str),
    /// The text between braces.
    Action(&'a str),
}

pub(super) fn render(template: &str, object: &Value) -> String {
    let mut out = String::new();
    write(&mut parts(template).iter(), object, &mut out);
    out
}

fn parts(template: &str) -> Vec<Part<'_>> {
    let mut parts = Vec::new();
    let mut rest = template;
    while let Some((text, behind)) = rest.split_once('{') {
        let (action, behind) = behind.split_once('}').expect("each brace of a template is closed");
        parts.extend([Part::Text(text), Part::Action(action.trim())]);
        rest = behind;
    }
    parts.push(Part::Text(rest));
    parts
}

/// Writes the parts up to the `{end}` of the present range, and takes them from the iterator.
fn write(parts: &mut Iter<'_, Part<'_>>, object: &Value, out: &mut String) {
    while let Some(part) = parts.next() {
        match *part {
            Part::Text(text) => out.push_str(text),
            Part::Action("end") => return,
            Part::Action(text) if text.starts_with(['"', '\'']) => {
                out.push_str(&serde_json::from_str::<String>(text).expect("a quoted text"));
            }
            Part::Action(action) if action.starts_with("range") => {
                for item in find(&action["range".len()..], object) {
                    write(&mut parts.clone(), item, out);
                }
                // This pass only skips the body.
                write(parts, &Value::Null, &mut String::new());
            }
            Part::Action(path) => {
                let found: Vec<String> = find(path, object).into_iter().map(text).collect();
                out.push_str(&found.join(" "));
            }
        }
    }
}

fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| go_json::encode(value), str::to_owned)
}

/// The path behind each `..` starts at every level.
fn find<'a>(path: &str, object: &'a Value) -> Vec<&'a Value> {
    let mut found = vec![object];
    for (index, section) in path.split("..").enumerate() {
        if index > 0 {
            found = found.into_iter().flat_map(with_descendants).collect();
        }
        let section = parse(section.trim().trim_start_matches('@'));
        found = found.into_iter().flat_map(|it| section.find(it)).collect();
    }
    found
}

/// Panics for a path that only kubectl understands, since it would find nothing here.
fn parse(text: &str) -> JsonPath {
    let path = JsonPath::parse(text);
    let known = path != JsonPath::default() && !text.contains("['");
    assert!(known, "only kubectl understands the path {text}");
    path
}

fn with_descendants(value: &Value) -> Vec<&Value> {
    let children: Vec<&Value> = match value {
        Value::Array(items) => items.iter().collect(),
        Value::Object(fields) => fields.values().collect(),
        _ => Vec::new(),
    };
    [value].into_iter().chain(children.into_iter().flat_map(with_descendants)).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(template: &str, expected: &str) {
        let list = json!({"items": [
            {"name": "a", "spec": {"size": 1, "ports": [80, 443]}},
            {"name": "b", "spec": {"size": 2, "ports": []}},
        ]});
        assert_eq!(render(template, &list), expected);
    }

    #[test]
    fn results_are_printed_as_by_kubectl() {
        check("<{.items[*].name}>", "<a b>");
        check("{.items[0].spec}", r#"{"ports":[80,443],"size":1}"#);
        check("{.items[?(@.name=='b')].spec.size}", "2");
        check("<{.missing}>", "<>");
        check("{..size},{..spec.ports[1]}", "1 2,443");
    }

    #[test]
    #[should_panic = "only kubectl understands"]
    fn an_unknown_path_does_not_look_like_a_missing_field() {
        check("{.items[0:1]}", "");
    }

    #[test]
    fn ranges_repeat_their_body() {
        check(r#"{range .items[*]}{.name}={.spec.size}{"\n"}{end}."#, "a=1\nb=2\n.");
        check("{range.items[*]}{range .spec.ports[*]}{@},{end};{end}", "80,443,;;");
        check("{range .missing[*]}{.name}{end}!", "!");
    }
}
