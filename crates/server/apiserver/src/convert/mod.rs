//! Converts objects of built-in versions with a different schema than the stored version.
//!
//! All steps of a request work on objects of the requested version. [`crate::registry::Resource`]
//! converts them when it reads or writes the store. All other versions differ only in `apiVersion`.

mod autoscaler;
mod metrics;

use serde_json::Value;

/// Converts between a served version and the stored one. `apiVersion` is not changed.
#[derive(Debug)]
pub(crate) struct Conversion {
    pub to_stored: fn(&mut Value),
    pub to_served: fn(&mut Value),
}

static AUTOSCALER: Conversion =
    Conversion { to_stored: autoscaler::to_v2, to_served: autoscaler::to_v1 };

/// The conversion of a version. `None` if it needs none.
pub(crate) fn of(group: &str, version: &str, kind: &str) -> Option<&'static Conversion> {
    matches!((group, version, kind), ("autoscaling", "v1", "HorizontalPodAutoscaler"))
        .then_some(&AUTOSCALER)
}
