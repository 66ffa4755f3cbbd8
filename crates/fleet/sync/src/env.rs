//! Duplicate environment variables of a container. Kubernetes accepts them in other writes and uses
//! the last value, but server-side apply rejects them.

use std::collections::BTreeSet;

use kogge_model::object::group;
use serde_json::Value;

/// Groups of kinds with pods. Lists in custom resources stay unchanged.
const GROUPS: [&str; 3] = ["", "apps", "batch"];

/// Keeps the last of each environment variable, in every container of `work`.
pub fn remove_duplicates(work: &mut Value) {
    if GROUPS.contains(&group(work))
        && let Some(spec) = work.get_mut("spec")
    {
        walk(spec);
    }
}

fn walk(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                match value {
                    Value::Array(items) if name == "env" => keep_last(items),
                    other => walk(other),
                }
            }
        }
        Value::Array(items) => items.iter_mut().for_each(walk),
        _ => {}
    }
}

fn keep_last(variables: &mut Vec<Value>) {
    let mut seen = BTreeSet::new();
    variables.reverse();
    variables.retain(|variable| match variable["name"].as_str() {
        Some(name) => seen.insert(name.to_owned()),
        None => true,
    });
    variables.reverse();
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(api_version: &str, names: &[(&str, u32)], want: &[(&str, u32)]) {
        let object = |variables: &[(&str, u32)]| {
            let env: Vec<Value> =
                variables.iter().map(|it| json!({"name": it.0, "value": it.1})).collect();
            json!({"apiVersion": api_version,
                "spec": {"template": {"spec": {"containers": [{"name": "a", "env": env}]}}}})
        };
        let mut work = object(names);
        remove_duplicates(&mut work);
        assert_eq!(work, object(want));
    }

    #[test]
    fn the_last_value_counts() {
        check("apps/v1", &[("a", 1), ("b", 2), ("a", 3)], &[("b", 2), ("a", 3)]);
        check("batch/v1", &[("a", 1), ("b", 2)], &[("a", 1), ("b", 2)]);
        check("example.com/v1", &[("a", 1), ("a", 3)], &[("a", 1), ("a", 3)]);
    }
}
