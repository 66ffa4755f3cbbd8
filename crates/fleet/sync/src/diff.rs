//! Names the fields in which two versions of an object differ. The result contains no values.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::admission::below;

const LONGEST_PATH: usize = 200;

/// Returns sorted paths such as `spec.containers[0].image`. A list whose length changed is one
/// field. A path ends before a key that has a comma or white space, or that makes it too long.
pub fn changed_fields(before: &Value, after: &Value) -> Vec<String> {
    let mut found = BTreeSet::new();
    compare(before, after, "", &mut found);
    found.into_iter().filter(|it| !it.is_empty()).collect()
}

fn compare(before: &Value, after: &Value, at: &str, found: &mut BTreeSet<String>) {
    match (before, after) {
        _ if before == after => {}
        (Value::Object(old), Value::Object(new)) => {
            let keys: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
            for key in keys.into_iter().filter(|it| before[it] != after[it]) {
                let path = below(at, key);
                let has_separator = key.contains(|it: char| it == ',' || it.is_whitespace());
                if has_separator || path.len() > LONGEST_PATH {
                    found.insert(at.to_owned());
                } else {
                    compare(&before[key], &after[key], &path, found);
                }
            }
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            for (index, (old, new)) in old.iter().zip(new).enumerate() {
                compare(old, new, &format!("{at}[{index}]"), found);
            }
        }
        _ => {
            found.insert(at.to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(before: &Value, after: &Value, want: &[&str]) {
        assert_eq!(changed_fields(&json!({"spec": before}), &json!({"spec": after})), want);
    }

    #[test]
    fn changed_added_and_removed_fields_are_named() {
        check(&json!({"a": 1}), &json!({"a": 1}), &[]);
        check(&json!({"a": 1}), &json!({"b.c": 1}), &["spec.a", "spec[b.c]"]);
        check(&json!([{"image": "a"}]), &json!([{"image": "b"}]), &["spec[0].image"]);
        check(&json!([1]), &json!([2, 1]), &["spec"]);
    }

    #[test]
    fn path_ends_before_an_unusual_key() {
        for key in ["a,b", "a\nb", &"a".repeat(300)] {
            check(&json!({}), &json!({key: 1}), &["spec"]);
        }
    }
}
