//! Finds the statuses of a custom resource in which only times have changed. Pure.
//!
//! Some controllers record each of their runs. On many clusters, that would rewrite the binding for ever.

use std::time::Duration;

use jiff::Timestamp;
use kogge_health::is_custom;
use kogge_model::ObjectKey;
use serde_json::{Value, json};

use super::decide::{Observed, Plan};

/// The time between two writes that have no other news.
pub(super) const INTERVAL: Duration = Duration::from_mins(1);

pub(super) fn has_only_new_times(key: &ObjectKey, seen: &Observed, plan: &Plan) -> bool {
    let Some(binding) = seen.binding.as_ref().filter(|_| is_custom(key)) else { return false };
    let new_binding = plan.binding.as_ref();
    let new_template = plan.template.as_ref();
    (new_binding.is_some() || new_template.is_some())
        && plan.refusals.is_empty()
        && new_template.is_none_or(|it| is_same_but_for_times(it, &seen.template["status"]))
        && new_binding.is_none_or(|it| is_same_but_for_times(&json!(it), &json!(binding.status)))
}

fn is_same_but_for_times(new: &Value, old: &Value) -> bool {
    match (new, old) {
        (Value::Object(new), Value::Object(old)) => {
            let is_same =
                |(name, it)| old.get(name).is_some_and(|old| is_same_but_for_times(it, old));
            new.len() == old.len() && new.iter().all(is_same)
        }
        (Value::Array(new), Value::Array(old)) => {
            new.len() == old.len()
                && new.iter().zip(old).all(|(new, old)| is_same_but_for_times(new, old))
        }
        (Value::String(new), Value::String(old)) => {
            new == old || [new, old].iter().all(|it| it.parse::<Timestamp>().is_ok())
        }
        _ => new == old,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn anything_but_another_time_is_news() {
        let old =
            json!({"at": "2027-01-01T10:00:00Z", "conditions": [{"status": "True"}], "count": 1});
        let changed = |pointer: &str, value: Value| {
            let mut new = old.clone();
            *new.pointer_mut(pointer).unwrap() = value;
            !is_same_but_for_times(&new, &old)
        };
        assert!(!changed("/at", json!("2027-01-01T10:00:05Z")));
        assert!(changed("/at", json!("never")) && changed("/at", Value::Null));
        assert!(
            changed("/conditions/0/status", json!("False")) && changed("/conditions", json!([]))
        );
        assert!(changed("/count", json!(2)));
    }
}
