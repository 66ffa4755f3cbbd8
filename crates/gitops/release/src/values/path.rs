//! Sets one value at a `targetPath`, with the syntax of `helm --set`.

use serde_json::{Value, json};

/// The limit for the sum of a path's indexes. Each index fills a list in the hub's memory.
const MOST_ITEMS: usize = 1_000;
/// Helm's limit for a path.
const MOST_STEPS: usize = 30;

const INVALID_PATH: &str = "targetPath is not a path such as a.b[0].c, with indexes up to 1000";

enum Step {
    Key(String),
    Index(usize),
}

/// Sets the value that `text` stands for, and returns it.
pub(super) fn set(
    all: &mut Value,
    path: &str,
    text: &str,
    is_literal: bool,
) -> Result<Value, &'static str> {
    let value = if is_literal { text.into() } else { read(text)? };
    let place = steps(path).ok_or(INVALID_PATH)?.into_iter().fold(all, enter);
    place.clone_from(&value);
    Ok(value)
}

fn enter(at: &mut Value, step: Step) -> &mut Value {
    match step {
        Step::Key(key) => {
            if !at.is_object() {
                *at = json!({});
            }
            &mut at[key]
        }
        Step::Index(index) => {
            let mut items = at.as_array_mut().map(std::mem::take).unwrap_or_default();
            items.resize(items.len().max(index + 1), Value::Null);
            *at = items.into();
            &mut at[index]
        }
    }
}

fn steps(path: &str) -> Option<Vec<Step>> {
    let mut steps = Vec::new();
    let mut space = MOST_ITEMS;
    for part in split(path, '.') {
        let mut pieces = split(part, '[').into_iter();
        steps.push(Step::Key(unescape(pieces.next().filter(|it| !it.is_empty())?)));
        for index in pieces {
            let index = index.strip_suffix(']')?.parse().ok()?;
            space = space.checked_sub(index)?;
            steps.push(Step::Index(index));
        }
    }
    (steps.len() <= MOST_STEPS).then_some(steps)
}

/// Reads `{a,b}` as a list. Text in quotes stays text, even if it looks like a number.
fn read(text: &str) -> Result<Value, &'static str> {
    let is_quoted = ['"', '\''].into_iter().any(|it| text.starts_with(it) && text.ends_with(it));
    let text = if is_quoted { text.trim_matches(['"', '\'']) } else { text };
    let scalar = |it: &str| if is_quoted { unescape(it).into() } else { typed(unescape(it)) };
    if let Some(list) = text.strip_prefix('{') {
        let list = list.strip_suffix('}').ok_or("a list must end with }; or set literal: true")?;
        return Ok(split(list, ',').into_iter().map(scalar).collect());
    }
    match split(text, ',')[..] {
        [one] | [one, ""] => Ok(scalar(one)),
        _ => Err("the data has a comma; write it as \\, or set literal: true"),
    }
}

fn typed(text: String) -> Value {
    let number = text.parse::<i64>().ok().filter(|_| text == "0" || !text.starts_with('0'));
    match text.to_lowercase().as_str() {
        "true" => true.into(),
        "false" => false.into(),
        "null" => Value::Null,
        _ => number.map_or_else(|| text.into(), Value::from),
    }
}

/// Splits at each separator that no backslash escapes.
fn split(text: &str, separator: char) -> Vec<&str> {
    let mut is_escaped = false;
    let ends = |letter: char| {
        let ends = letter == separator && !is_escaped;
        is_escaped = letter == '\\' && !is_escaped;
        ends
    };
    text.split(ends).collect()
}

fn unescape(text: &str) -> String {
    let mut letters = text.chars();
    let next = || letters.next().and_then(|it| if it == '\\' { letters.next() } else { Some(it) });
    std::iter::from_fn(next).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(path: &str, text: &str, want: &Value) {
        let mut all = json!({});
        set(&mut all, path, text, false).unwrap();
        assert_eq!(all, *want);
    }

    #[test]
    fn paths_and_values_are_read_as_by_helm() {
        check("a.b", "1", &json!({"a": {"b": 1}}));
        check(r"a\.b", "007", &json!({"a.b": "007"}));
        check("a[1].b", "True", &json!({"a": [null, {"b": true}]}));
        check("a", "'1'", &json!({"a": "1"}));
        check("a", "1.5", &json!({"a": "1.5"}));
        check("a", "{x,2}", &json!({"a": ["x", 2]}));
        check("a", r"x\,y=z", &json!({"a": "x,y=z"}));
    }

    #[test]
    fn literal_data_stays_one_text() {
        let set = |is_literal| set(&mut json!({}), "a", r"{1},b=\2", is_literal);
        assert_eq!(set(true), Ok(json!(r"{1},b=\2")));
        assert!(set(false).is_err());
    }

    #[test]
    fn invalid_paths_are_refused() {
        for path in ["a..b", "[0]", "a[x]", "a[999][999]", "a[0"] {
            assert_eq!(set(&mut json!({}), path, "1", false), Err(INVALID_PATH), "{path}");
        }
    }
}
