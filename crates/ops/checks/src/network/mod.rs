//! NetworkPolicies: findings, and the answer to "what can reach this workload?".
//!
//! Reading order: `policy` and `workloads` read a cluster, `flow` decides, `reach` and `rules` report.

mod block;
mod flow;
mod policy;
mod ports;
#[cfg(test)]
mod properties;
mod reach;
mod rules;
#[cfg(test)]
mod tests;
mod workloads;

pub use self::{
    flow::KINDS,
    ports::{Port, Protocol},
    reach::{Question, Source, reach, workload},
};
use crate::Rule;

pub const RULES: &[Rule] =
    &[rules::UNPROTECTED, rules::UNUSED, rules::DNS_BLOCKED, rules::ENFORCEMENT];
