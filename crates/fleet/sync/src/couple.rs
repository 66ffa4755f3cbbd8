//! Fields that must change together. Server-side apply changes one of them and keeps the other, and
//! the API server rejects the result.

use serde_json::{Map, Value};

/// Adds the other field of each pair, so that an apply changes both.
pub fn couple(mut object: Value) -> Value {
    for path in ["/spec/strategy", "/spec/updateStrategy"] {
        if let Some(strategy) = fields(&mut object, path)
            && strategy.get("type").is_some_and(|it| it != "RollingUpdate")
        {
            // Removes parameters that the cluster set by default for the previous type.
            strategy.entry("rollingUpdate").or_insert(Value::Null);
        }
    }
    object
}

fn fields<'a>(object: &'a mut Value, path: &str) -> Option<&'a mut Map<String, Value>> {
    object.pointer_mut(path)?.as_object_mut()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(spec: &Value, want: &Value) {
        assert_eq!(couple(json!({ "spec": spec }))["spec"], *want);
    }

    #[test]
    fn parameters_of_a_rolling_update_go_with_its_type() {
        let recreate = json!({"strategy": {"type": "Recreate", "rollingUpdate": null}});
        check(&json!({"strategy": {"type": "Recreate"}}), &recreate);
        let rolling = json!({"updateStrategy": {"type": "RollingUpdate"}});
        check(&rolling, &rolling);
    }
}
