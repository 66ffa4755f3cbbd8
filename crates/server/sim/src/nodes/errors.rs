//! Errors of node groups. Each is logged once, until the group changes.

use std::{
    collections::BTreeMap,
    mem::{Discriminant, discriminant},
    time::Duration,
};

use kogge_client::{Error, Fault};
use kogge_model::{Quantity, object};
use serde_json::Value;

use super::RETRY;

/// The reason why a group lacks nodes.
#[derive(Debug, thiserror::Error)]
pub(super) enum GroupError {
    #[error("spec.template.capacity.{resource}: {value} is not a quantity")]
    Template { resource: String, value: String },
    #[error("{}", .0.chain())]
    Request(#[from] Error),
}

impl GroupError {
    /// Returns `None` for errors that only a change of the group can fix.
    pub fn retry_after(&self) -> Option<Duration> {
        match self {
            Self::Template { .. } | Self::Request(Error { fault: Fault::Invalid(_), .. }) => None,
            Self::Request(_) => Some(RETRY),
        }
    }

    /// Returns the same value for errors that differ only in their message.
    fn fault(&self) -> Option<Discriminant<Fault>> {
        match self {
            Self::Template { .. } => None,
            Self::Request(error) => Some(discriminant(&error.fault)),
        }
    }
}

/// Checks that the capacity of a group's template consists of quantities.
pub(super) fn check_template(group: &Value) -> Result<(), GroupError> {
    let capacity = group.pointer("/spec/template/capacity").and_then(Value::as_object);
    let mut entries = capacity.into_iter().flatten();
    let invalid = entries.find(|(_, quantity)| match quantity.as_str() {
        Some(text) => text.parse::<Quantity>().map_or(true, Quantity::is_negative),
        None => !quantity.is_u64(),
    });
    invalid.map_or(Ok(()), |(resource, value)| {
        Err(GroupError::Template { resource: resource.clone(), value: value.to_string() })
    })
}

/// The last error of each group, by name: the spec that it occurred with, and its kind.
#[derive(Default)]
pub(super) struct LoggedErrors(BTreeMap<String, (Value, Option<Discriminant<Fault>>)>);

impl LoggedErrors {
    /// Records the error. Returns whether it differs from the last one of this group.
    pub fn record(&mut self, group: &Value, error: &GroupError) -> bool {
        let entry = (group["spec"].clone(), error.fault());
        self.0.insert(object::name(group).to_owned(), entry.clone()) != Some(entry)
    }

    pub fn clear(&mut self, group: &Value) {
        self.0.remove(object::name(group));
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn group(cpu: &Value) -> Value {
        json!({"metadata": {"name": "sim"}, "spec": {"template": {"capacity": {"cpu": cpu}}}})
    }

    #[test]
    fn capacities_are_quantities() {
        for good in [json!("4"), json!("500m"), json!(4)] {
            assert!(check_template(&group(&good)).is_ok(), "{good}");
        }
        for bad in [json!("lots"), json!("-1"), json!(-1), json!(true)] {
            assert!(check_template(&group(&bad)).is_err(), "{bad}");
        }
        let error = check_template(&group(&json!("lots"))).unwrap_err().to_string();
        assert_eq!(error, r#"spec.template.capacity.cpu: "lots" is not a quantity"#);
    }

    #[test]
    fn an_error_is_logged_once_until_the_group_changes() {
        let lots = group(&json!("lots"));
        let heaps = group(&json!("heaps"));
        let mut logged = LoggedErrors::default();
        let mut is_new = |group: &Value| {
            let error = check_template(group).unwrap_err();
            assert_eq!(error.retry_after(), None);
            logged.record(group, &error)
        };
        assert_eq!([&lots, &lots, &heaps, &heaps].map(&mut is_new), [true, false, true, false]);
        logged.clear(&heaps);
        assert!(logged.record(&heaps, &check_template(&heaps).unwrap_err()));
    }
}
