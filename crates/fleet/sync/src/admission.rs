//! Detects values that webhooks or policies of a cluster changed on admission. The managedFields do
//! not show such changes.

use kogge_model::Quantity;
use serde_json::Value;

/// Returns the paths of values in `sent` that the cluster stored differently, such as
/// `spec.template.spec.containers[name=web].image`. Ignores other spellings of an equal value, and
/// Secrets, because the API server encodes their values again.
pub fn overruled(sent: &Value, stored: &Value) -> Vec<String> {
    let mut found = Vec::new();
    if sent["kind"] != "Secret" {
        compare(sent, stored, "", &mut found);
    }
    found
}

fn compare(sent: &Value, stored: &Value, at: &str, found: &mut Vec<String>) {
    match (sent, stored) {
        (Value::Object(sent), Value::Object(stored)) => {
            for (name, value) in sent {
                let Some(other) = stored.get(name) else { continue };
                compare(value, other, &below(at, name), found);
            }
        }
        (Value::Array(sent), Value::Array(stored)) => {
            for (index, item) in sent.iter().enumerate() {
                let name = item.get("name").filter(|it| it.is_string());
                let other = match name {
                    Some(name) => stored.iter().find(|it| it.get("name") == Some(name)),
                    // Items without a name cannot be matched after others were added.
                    None => stored.get(index).filter(|_| sent.len() == stored.len()),
                };
                let place = match name.and_then(Value::as_str) {
                    Some(name) => format!("{at}[name={name}]"),
                    None => format!("{at}[{index}]"),
                };
                if let Some(other) = other {
                    compare(item, other, &place, found);
                }
            }
        }
        _ if is_equal(sent, stored) => {}
        _ => found.push(at.to_owned()),
    }
}

pub(crate) fn below(at: &str, name: &str) -> String {
    match (at, name.contains(['.', '/'])) {
        ("", _) => name.to_owned(),
        (_, true) => format!("{at}[{name}]"),
        (_, false) => format!("{at}.{name}"),
    }
}

/// An empty value matches any other. `1000m`, `1` and `1.0` are equal.
fn is_equal(sent: &Value, stored: &Value) -> bool {
    let quantity = |side: &Value| -> Option<Quantity> {
        match side {
            Value::String(text) => text.parse().ok(),
            Value::Number(number) => number.to_string().parse().ok(),
            _ => None,
        }
    };
    sent.is_null()
        || *sent == ""
        || sent == stored
        || quantity(sent).is_some_and(|it| quantity(stored) == Some(it))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(sent: &Value, stored: &Value, want: &[&str]) {
        assert_eq!(overruled(sent, stored), want);
    }

    #[test]
    fn changed_values_are_reported_and_additions_are_not() {
        let pod = |containers: &Value| json!({"spec": {"template": {"spec": {"containers": containers}}}});
        let sent = pod(&json!([{"args": ["x", "y"], "image": "a", "name": "web"}]));
        let stored = pod(&json!([
            {"name": "proxy", "image": "p"},
            {"name": "web", "image": "mirror/a", "args": ["x", "z"], "tty": false}]));
        let paths = [
            "spec.template.spec.containers[name=web].args[1]",
            "spec.template.spec.containers[name=web].image",
        ];
        check(&sent, &stored, &paths);
        check(
            &json!({"ports": [{"port": 1}]}),
            &json!({"ports": [{"port": 2}]}),
            &["ports[0].port"],
        );
        check(&json!({"ports": [{"port": 1}]}), &json!({"ports": [{"port": 2}, {"port": 1}]}), &[]);
        let labels = |tier: &str| json!({"labels": {"a.b/tier": tier}});
        check(&labels("x"), &labels("y"), &["labels[a.b/tier]"]);
    }

    #[test]
    fn other_spellings_and_defaults_are_not_changes() {
        let sent = json!({"cpu": 0.5, "memory": "1024Mi", "more": "1000m", "ip": "", "none": null,
            "gone": 1, "size": 1.0});
        let stored = json!({"cpu": "500m", "memory": "1Gi", "more": "1", "ip": "10.0.0.1",
            "none": "x", "size": 1});
        check(&sent, &stored, &[]);
        let secret = |data: &str| json!({"kind": "Secret", "data": {"a": data}});
        check(&secret("YQ==\n"), &secret("YQ=="), &[]);
    }
}
