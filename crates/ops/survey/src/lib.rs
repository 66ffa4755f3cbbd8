//! Reads the objects of a fleet, for checks, upgrade plans and costs.
//!
//! Every request has the caller's rights, and none writes. Reading order: `source`, `snapshot`,
//! `reader`, `list`, then `view` for a hub, or `contexts` for a kubeconfig without one.

pub mod contexts;
pub mod cost;
pub mod list;
mod page;
mod reader;
mod request;
mod snapshot;
mod source;
#[cfg(test)]
mod tests;
pub mod versions;
mod view;

use jiff::Timestamp;
use kogge_checks::{Exceptions, Group, Report, Rule, versions::Tables};

pub use request::{Error, Request};
pub use snapshot::read;
pub use source::FleetSource;

/// Checks the whole fleet with the rules of one group, or of all.
pub async fn check(
    source: &FleetSource,
    group: Option<Group>,
    now: Timestamp,
) -> Result<Report, Error> {
    let rules: Vec<&Rule> =
        kogge_checks::rules().filter(|it| group.is_none_or(|group| it.group == group)).collect();
    let request = Request::for_rules(&rules);
    let mut snapshot = read(source, &request, now).await?;
    if group.is_none_or(|it| it == Group::Versions) {
        let input =
            versions::read(source, &snapshot, Tables::default(), None, request.timeout).await;
        snapshot.set_input(input);
    }
    let report = move || kogge_checks::report(&snapshot, &rules, &Exceptions::default());
    Ok(tokio::task::spawn_blocking(report).await.expect("rules do not panic"))
}
