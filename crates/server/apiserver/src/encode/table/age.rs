//! Ages in the format of Kubernetes.

use jiff::Timestamp;
use kogge_model::text::human_duration;
use serde_json::Value;

/// The time since `at`. `None` if it is not a timestamp.
pub fn since(at: &Value, now: Timestamp) -> Option<String> {
    let at: Timestamp = at.as_str()?.parse().ok()?;
    Some(human_duration(now.duration_since(at)))
}

/// The age of an object.
pub fn age(object: &Value, now: Timestamp) -> Value {
    let created = &object["metadata"]["creationTimestamp"];
    since(created, now).unwrap_or_else(|| "<unknown>".into()).into()
}
