//! The rules: from facts to findings. Pure.
//!
//! A fact that is unknown leads to a skipped check, and never to a passed one.

mod agent;
mod clusters;
mod connection;
mod hub;
mod machine;
mod replicas;
mod time;

pub use self::agent::agent;
use self::connection::Side;
use super::{
    observe::{Fact, HubMachine, User},
    report::{Finding, Outcome, section, skipped},
};

/// The version of this program.
const VERSION: &str = env!("CARGO_PKG_VERSION");

pub fn user(user: &User) -> Vec<Finding> {
    let hub = hub::usable(user);
    [
        section("connection", connection::checks(&user.connection, Side::User, user.now)),
        section("hub", hub::checks(user, &hub)),
        clusters::findings(&hub, user.now),
    ]
    .concat()
}

pub fn hub_machine(observed: &HubMachine) -> Vec<Finding> {
    let rest = match &observed.user {
        Some(observed) => user(observed),
        None => section("hub", [("all", skipped("no running hub was found"))]),
    };
    [section("machine", machine::checks(&observed.machine)), rest].concat()
}

/// Applies a rule to a fact, or skips it.
fn given<'a, T>(fact: &'a Fact<T>, rule: impl FnOnce(&'a T) -> Outcome) -> Outcome {
    fact.as_ref().map_or_else(skipped, rule)
}

/// Returns the major and minor number of a version such as `v1.37.2+x`.
fn minor(version: &str) -> Option<(u32, u32)> {
    let mut parts = version.trim_start_matches('v').split(|it: char| !it.is_ascii_digit());
    Some((parts.next()?.parse().ok()?, parts.next()?.parse().ok()?))
}

#[cfg(test)]
mod tests;
