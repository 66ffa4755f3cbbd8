//! The limits of every report, which both the agent's outbox and the hub's memory demand by type.
//!
//! A cluster's tenants decide how long its lists and texts are. So lists that namespaces fill have a
//! [budget](kogge_model::budget) with a share for each, and the report names the namespaces that were
//! cut. `cluster` has the state of the cluster, and `lists` the other long reports.

mod cluster;
mod lists;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use kogge_model::{
    budget::{Within, json_bytes},
    terminal::printable,
    text::{cut, shorten},
};
use kogge_sync::{services::ServicesReport, status::compact};
use serde_json::Value;

pub use self::cluster::Cuts;
pub(crate) use self::cluster::essentials;
use super::{Drift, Outcome, Report};

/// The largest report in bytes: the state of a cluster with thousands of nodes.
const LARGEST_REPORT: usize = 2 << 20;

/// The largest report of an autoscaler: 5,000 nodes with the longest names, each with a message
/// of its own that names a pod.
const LARGEST_DECISIONS: usize = 4 << 20;

/// The largest report of the exports and imports in a cluster set.
const LARGEST_SERVICES: usize = 8 << 20;

/// The longest status of an object or of an autoscaler, in bytes.
const LONGEST_STATUS: usize = 256 << 10;

/// The bytes of a message. Kubernetes allows no more in an event.
const LONGEST_MESSAGE: usize = 1_024;

/// The characters of a reason, a version or a hash.
const LONGEST_NAME: usize = 128;

/// The number of events of one autoscaler in one report.
pub const MAX_EVENTS: usize = 50;

/// A report within its limits. A report that has passed them once does not change again.
#[derive(Clone, Debug, PartialEq)]
pub struct Bounded(Report);

impl Bounded {
    pub fn into_report(self) -> Report {
        self.0
    }
}

impl From<Report> for Bounded {
    fn from(report: Report) -> Self {
        Self(match report {
            Report::Applied { key, hash, generation, outcome, scaled } => {
                let outcome = match outcome {
                    Outcome::Applied => Outcome::Applied,
                    Outcome::Conflict(it) => Outcome::Conflict(message(it)),
                    Outcome::Failed(it) => Outcome::Failed(message(it)),
                };
                Report::Applied { key, hash: short_name(hash), generation, outcome, scaled }
            }
            Report::Status { key, generation, replicas, status } => {
                Report::Status { key, generation, replicas, status: short_status(status) }
            }
            Report::Drift(drift) => Report::Drift(Drift { what: message(drift.what), ..drift }),
            Report::Cluster(state) => Report::Cluster(Box::new(cluster::bound(*state))),
            Report::Autoscaler { name, status, events, decisions } => Report::Autoscaler {
                name,
                status: short_status(status),
                events: lists::events(events),
                decisions: lists::decisions(Arc::unwrap_or_clone(decisions)).into(),
            },
            Report::Metrics(mut sample) => {
                sample.limit(|_| true);
                Report::Metrics(sample)
            }
            Report::Notices(notices) => Report::Notices(lists::notices(notices)),
            Report::Services(report) => Report::Services(report.map(services)),
            Report::Entrances(all) => Report::Entrances(kogge_dns::within_budget(all)),
            Report::Instance { owner, report } => {
                let report = report.map(|it| lists::health(Arc::unwrap_or_clone(it)).into());
                Report::Instance { owner, report }
            }
            Report::Removed { .. } | Report::DeletionsHeld { .. } => report,
        })
    }
}

/// Whether the hub refuses to parse a report. Only agents of earlier releases send such a one.
pub fn is_too_large(json: &str) -> bool {
    let limit = match kind_of(json.as_bytes()) {
        b"Services" => LARGEST_SERVICES,
        b"Autoscaler" => LARGEST_DECISIONS,
        _ => LARGEST_REPORT,
    };
    json.len() > limit
}

/// The report that replaces one that is too large, where the last one must not go on counting. It needs
/// only the start of the JSON.
pub fn unknown_instead_of(json: &[u8]) -> Option<Report> {
    match kind_of(json) {
        b"Entrances" => Some(Report::Entrances(Within::unknown())),
        b"Services" => Some(Report::Services(Some(unknown_services()))),
        _ => None,
    }
}

/// The name of a report's variant, which is its first string.
fn kind_of(json: &[u8]) -> &[u8] {
    json.split(|it| *it == b'"').nth(1).unwrap_or_default()
}

fn services(report: Arc<ServicesReport>) -> Arc<ServicesReport> {
    let mut report = Arc::unwrap_or_clone(report);
    report.retain_valid();
    for text in report.fault.iter_mut().chain(&mut report.refusal) {
        *text = line(text);
    }
    if fits(&report, LARGEST_SERVICES) { report.into() } else { unknown_services() }
}

fn unknown_services() -> Arc<ServicesReport> {
    let fault = format!("the exports and imports exceed {} MiB", LARGEST_SERVICES >> 20);
    ServicesReport { fault: Some(fault), ..ServicesReport::default() }.into()
}

/// Leaves space for the name of the report's variant.
fn fits(content: &impl serde::Serialize, limit: usize) -> bool {
    json_bytes(content) + LONGEST_NAME <= limit
}

fn short_status(status: Value) -> Value {
    if json_bytes(&status) > LONGEST_STATUS { compact(status, LONGEST_STATUS) } else { status }
}

fn short_name(text: String) -> String {
    if text.len() > LONGEST_NAME { cut(&text, LONGEST_NAME, "") } else { text }
}

fn message(text: String) -> String {
    if text.len() > LONGEST_MESSAGE { shorten(&text, LONGEST_MESSAGE) } else { text }
}

/// A message without control characters.
fn line(text: &str) -> String {
    message(printable(text))
}
