//! Rules for versions of Kubernetes: end of life, skew, and deprecated or removed APIs.
//!
//! Two tables hold all dates and versions. Reading order: `minor`, `calendar`, `apis`, `usage`,
//! then the rules.

mod api_rules;
mod apis;
mod calendar;
mod minor;
mod skew_rules;
mod tables;
#[cfg(test)]
mod tests;
mod tsv;
mod usage;

pub(crate) use api_rules::{input, minor_of, revision, today, unknown_version};
pub use apis::{Api, Apis};
pub use calendar::{Calendar, Support};
pub use minor::{Minor, MinorError};
pub(crate) use skew_rules::{fleet_versions, kubelet_of};
pub use tables::Tables;
pub use tsv::TableError;
pub use usage::{ApiUse, Input, Source, Usage, in_metrics, in_object, in_release, in_template};

use crate::Rule;

pub const RULES: &[Rule] = &[
    skew_rules::END_OF_LIFE,
    skew_rules::KUBELETS,
    skew_rules::FLEET,
    api_rules::OBJECTS,
    api_rules::TEMPLATES,
    api_rules::RELEASES,
    api_rules::REQUESTS,
    api_rules::MANIFESTS,
];
