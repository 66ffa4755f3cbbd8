//! A finding with its workload, its origin and its cause, within one cluster.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use kogge_model::ObjectKey;

use super::origin::{self, Commit, Origin};
use crate::finding::{Finding, Severity};
use crate::rule::Rule;
use crate::snapshot::{Cluster, Snapshot};

/// A longer chain of causes is a circle.
const MAX_CHAIN: usize = 16;

pub(super) struct Item<'a> {
    pub rule: &'static Rule,
    pub cluster: &'a Cluster,
    pub finding: Finding,
    pub workload: ObjectKey,
    pub origin: Origin,
}

impl<'a> Item<'a> {
    pub fn new(
        snapshot: &Snapshot,
        rule: &'static Rule,
        cluster: &'a Cluster,
        finding: Finding,
    ) -> Self {
        let workload = origin::workload(cluster, &finding.object);
        let origin = origin::origin(snapshot, cluster, &workload);
        Self { rule, cluster, finding, workload, origin }
    }

    pub fn severity(&self) -> Severity {
        self.finding.severity.unwrap_or(self.rule.severity)
    }

    pub fn commit<'s>(&self, snapshot: &'s Snapshot) -> Option<Commit<'s>> {
        let owner = origin::owner(snapshot, &self.origin)?;
        origin::commit(owner, self.rule, self.cluster, &self.finding.object, &self.workload)
    }
}

/// Returns the index of each item's first cause. Items on a circle of causes stand alone.
pub(super) fn roots(items: &[Item<'_>]) -> Vec<usize> {
    let parents = parents(items);
    let root = |index| {
        let chain = std::iter::successors(Some(index), |it: &usize| parents[*it]);
        chain.take(MAX_CHAIN).find(|it| parents[*it].is_none()).unwrap_or(index)
    };
    (0..items.len()).map(root).collect()
}

/// Returns the index of each item's cause.
///
/// A cause has the same group and at least the same severity, so that no error hides under a
/// warning, and no outage under a finding on security.
fn parents(items: &[Item<'_>]) -> Vec<Option<usize>> {
    let mut candidates: BTreeMap<_, Vec<usize>> = BTreeMap::new();
    for it in items {
        if let Some(cause) = &it.finding.caused_by {
            candidates.entry((it.rule.group, cause)).or_default();
        }
    }
    for (index, it) in items.iter().enumerate() {
        for key in [&it.finding.object, &it.workload] {
            candidates.entry((it.rule.group, key)).and_modify(|it| it.push(index));
        }
    }
    for list in candidates.values_mut() {
        list.sort_by_key(|&it| {
            (Reverse(items[it].severity()), items[it].finding.caused_by.is_some())
        });
    }
    let parent = |index: usize| {
        let item = &items[index];
        let list = candidates.get(&(item.rule.group, item.finding.caused_by.as_ref()?))?;
        let best = list.iter().copied().find(|it| *it != index)?;
        (items[best].severity() >= item.severity()).then_some(best)
    };
    (0..items.len()).map(parent).collect()
}
