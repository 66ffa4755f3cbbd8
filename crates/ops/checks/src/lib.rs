//! Checks of a fleet, as pure functions over a snapshot of its objects.
//!
//! Reading order: `snapshot`, `typed`, `rule`, `finding`, the rules of one group, `report`,
//! `output`.

pub mod answer;
mod conceal;
mod exceptions;
mod finding;
#[cfg(test)]
pub(crate) mod fixture;
mod head;
pub mod health;
pub mod kinds;
pub mod network;
mod object;
pub mod output;
mod packed;
pub mod performance;
pub mod rbac;
mod replicas;
mod report;
mod route;
mod rule;
pub mod security;
mod snapshot;
mod trim;
mod typed;
pub mod upgrade;
pub mod versions;

pub use exceptions::{Exception, Exceptions, ExceptionsError};
pub use finding::{Cause, Command, Finding, Fix, OnObject, Severity};
pub use kogge_sync::takeover::mentions_deployer;
pub use object::{Location, Object, title};
pub use packed::Packed;
pub use report::{Effect, ExceptionState, ExceptionUse, Gap, Occurrence, Problem, Report, report};
pub use route::{OwnContext, Route};
pub use rule::{Group, Rule, find as find_rule};
pub use snapshot::{Cluster, Snapshot, Target, Unread};
pub use trim::trim;
pub use typed::Typed;

/// Returns all rules.
pub fn rules() -> impl Iterator<Item = &'static Rule> {
    let security = [security::RULES, rbac::RULES, network::RULES];
    [health::RULES, performance::RULES]
        .into_iter()
        .chain(security)
        .chain([versions::RULES])
        .flatten()
}
