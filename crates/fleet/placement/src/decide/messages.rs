//! The messages of a decision that failed.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use super::Reason;
use crate::filter::Omitted;
use crate::spread::TooFew;

/// Explains why the spread constraints cannot be met. `needed` is the number of divided replicas.
pub(super) fn unmet_spread(too_few: TooFew, needed: Option<u64>) -> (Reason, String) {
    let needs = |want: usize, things: &str, have: usize| {
        let is = if have == 1 { "is" } else { "are" };
        format!("the spread constraint needs {want} {things}, {have} {is} available")
    };
    let why = match too_few {
        TooFew::Capacity { want, have } => {
            return (Reason::Unschedulable, too_little_capacity(want, "", have));
        }
        TooFew::Clusters { want, have } => needs(want, "clusters", have),
        TooFew::Groups { key, want, have } => needs(want, &format!("values of {key}"), have),
        TooFew::Combinations => {
            let free = if needed.is_some() { " and has capacity for the replicas" } else { "" };
            format!("no set of clusters meets all spread constraints{free}")
        }
        TooFew::Steps => "the spread constraints have too many combinations to check; remove a \
                          constraint or select fewer clusters"
            .to_owned(),
    };
    (Reason::NoClusterFit, why)
}

/// Returns `2 more replicas do not fit: the clusters have capacity for 1`.
pub(super) fn too_little_capacity(wanted: u64, more: &str, free: u64) -> String {
    let replicas = if wanted == 1 { "replica does" } else { "replicas do" };
    format!("{wanted} {more}{replicas} not fit: the clusters have capacity for {free}")
}

/// `0/3 clusters are available: 2 did not match the cluster affinity, 1 not ready`
pub(super) fn summary(
    all: usize,
    fit: usize,
    omitted: &BTreeMap<String, Omitted>,
    why: &str,
) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for it in omitted.values() {
        *counts.entry(it.in_short()).or_default() += 1;
    }
    let mut counts: Vec<(&str, usize)> = counts.into_iter().collect();
    counts.sort_by_key(|(reason, n)| (std::cmp::Reverse(*n), *reason));
    let mut parts: Vec<String> = counts.iter().map(|(reason, n)| format!("{n} {reason}")).collect();
    if !why.is_empty() {
        parts.insert(0, why.to_owned());
    }
    let mut message = format!("{fit}/{all} clusters are available");
    if !parts.is_empty() {
        let _ = write!(message, ": {}", parts.join(", "));
    }
    message
}
