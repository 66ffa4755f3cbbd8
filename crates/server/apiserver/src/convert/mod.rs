//! Converts objects of built-in versions with a different schema than the stored version.
//!
//! All steps of a request work on objects of the requested version. [`crate::registry::Resource`]
//! converts them when it reads or writes the store. All other versions differ only in `apiVersion`.

mod autoscaler;
pub(crate) mod event;
mod metrics;

use serde_json::Value;

/// Converts between a served version and the stored one. `apiVersion` is not changed.
#[derive(Debug)]
pub(crate) struct Conversion {
    pub to_stored: fn(&mut Value),
    pub to_served: fn(&mut Value),
    /// The group and the version of the stored objects, if they belong to another group.
    pub stored_in: Option<(&'static str, &'static str)>,
    /// The served and the stored names of fields, for field selectors.
    pub names: &'static [(&'static str, &'static str)],
}

static AUTOSCALER: Conversion = Conversion {
    to_stored: autoscaler::to_v2,
    to_served: autoscaler::to_v1,
    stored_in: None,
    names: &[],
};

static EVENT: Conversion = Conversion {
    to_stored: event::to_core,
    to_served: event::from_core,
    stored_in: Some(("", "v1")),
    names: &event::NAMES,
};

/// The conversion of a version. `None` if it needs none.
pub(crate) fn of(group: &str, version: &str, kind: &str) -> Option<&'static Conversion> {
    match (group, version, kind) {
        ("autoscaling", "v1", "HorizontalPodAutoscaler") => Some(&AUTOSCALER),
        (event::GROUP, "v1", "Event") => Some(&EVENT),
        _ => None,
    }
}
