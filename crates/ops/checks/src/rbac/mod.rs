//! RBAC: findings, and the answer to "who may send this request?".
//!
//! Reading order: `rule` matches, `grants` reads a cluster, `who_can` and `rules` report.

mod grants;
mod indirect;
mod rule;
mod rules;
#[cfg(test)]
mod tests;
mod who_can;

pub use self::{grants::KINDS, rule::Request, who_can::who_can};
use crate::Rule;

pub const RULES: &[Rule] = &[
    rules::ANONYMOUS,
    rules::ADMIN,
    rules::ESCALATION,
    rules::SECRETS,
    rules::PODS,
    rules::TENANT,
    rules::WILDCARD,
    rules::MISSING_ROLE,
];
