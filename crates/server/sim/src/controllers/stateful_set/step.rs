//! Decides which pods of a StatefulSet are created or deleted next. Pure.

use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ObservedPod<'a> {
    pub name: &'a str,
    /// The pod has the newest revision.
    pub updated: bool,
    /// The pod is active and ready.
    pub healthy: bool,
    /// The pod has been healthy for `minReadySeconds`.
    pub available: bool,
    pub terminating: bool,
    pub finished: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Observed<'a> {
    /// The ordinals of the desired pods.
    pub desired: BTreeSet<i64>,
    /// The existing pods by ordinal.
    pub pods: BTreeMap<i64, ObservedPod<'a>>,
    /// Each pod waits until all pods before it are available. Otherwise all change at once.
    pub ordered: bool,
    /// Pods with a lower ordinal keep their revision.
    pub partition: i64,
    /// Old pods are replaced, from the highest ordinal down. Otherwise they stay.
    pub rolling: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Change {
    /// Creates a pod of the newest revision, or of the previous one if `old`.
    Create { ordinal: i64, old: bool },
    /// Deletes the pod of this name.
    Delete(String),
}

pub(super) fn decide(observed: &Observed<'_>) -> Vec<Change> {
    let mut changes = Vec::new();
    for ordinal in &observed.desired {
        let is_available = match observed.pods.get(ordinal) {
            None => {
                let old = observed.rolling && *ordinal < observed.partition;
                changes.push(Change::Create { ordinal: *ordinal, old });
                false
            }
            Some(pod) if pod.finished && !pod.terminating => {
                changes.push(Change::Delete(pod.name.to_owned()));
                false
            }
            Some(pod) => pod.available,
        };
        if !is_available && observed.ordered {
            return changes;
        }
    }
    changes.extend(shrink(observed));
    if changes.is_empty() && observed.rolling {
        changes.extend(replace(observed));
    }
    changes
}

/// Deletes surplus pods, from the highest ordinal down.
fn shrink(observed: &Observed<'_>) -> Vec<Change> {
    let mut changes = Vec::new();
    let surplus =
        observed.pods.iter().rev().filter(|(ordinal, _)| !observed.desired.contains(ordinal));
    for (_, pod) in surplus {
        if !pod.terminating {
            changes.push(Change::Delete(pod.name.to_owned()));
        }
        if observed.ordered {
            break;
        }
    }
    changes
}

/// Deletes the old pod with the highest ordinal, once all pods above it are available.
fn replace(observed: &Observed<'_>) -> Option<Change> {
    for ordinal in observed.desired.range(observed.partition..).rev() {
        let pod = observed.pods.get(ordinal)?;
        if !pod.updated && !pod.terminating {
            return Some(Change::Delete(pod.name.to_owned()));
        }
        if !pod.available {
            return None;
        }
    }
    None
}
