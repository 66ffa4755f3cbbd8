//! The parts of a cluster's reports that their budgets have cut, as a condition.

use std::collections::BTreeSet;

use kogge_agent::link::bounds::Cuts;
use kogge_api::{Condition, condition::REPORT_INCOMPLETE, reason::RIGHTS_MISSING};
use kogge_model::{budget::ALL_SHARES, text::list};

use super::Reports;

const OVER_BUDGET: &str = "OverBudget";
const MOST_NAMED: usize = 10;

impl Reports {
    /// `None` if the hub has all that the cluster's agent has found.
    pub fn omissions(&self, cluster: &str) -> Option<Condition> {
        let inner = self.lock();
        let cuts = inner.clusters.get(cluster).map(|it| &it.cuts);
        if let Some(forbidden) = cuts.and_then(forbidden) {
            return Some(forbidden);
        }
        let lists = [
            ("DNS names", inner.entrances.get(cluster).map(|it| &*it.cut)),
            ("exports and imports", inner.services.get(cluster).map(|it| &it.cut)),
            ("faults of pods", cuts.map(|it| &it.faults)),
            ("ResourceQuotas", cuts.map(|it| &it.quotas)),
            ("new and waiting pods", cuts.map(|it| &it.workloads)),
        ];
        let describe = |(name, cut): (&str, Option<&BTreeSet<String>>)| {
            Some(format!("the {name} of {}", namespaces(cut.filter(|it| !it.is_empty())?)))
        };
        let mut parts: Vec<String> = lists.into_iter().filter_map(describe).collect();
        parts.extend(cuts.filter(|it| it.lacks_capacity).map(|_| "the capacity".to_owned()));
        let message = format!(
            "the agent reports only a part of {}, since a report has a limit; the hub counts the rest \
             as unknown, and removes nothing because of it",
            parts.join(", and of ")
        );
        (!parts.is_empty()).then(|| Condition::new(REPORT_INCOMPLETE, true, OVER_BUDGET, message))
    }
}

fn forbidden(cuts: &Cuts) -> Option<Condition> {
    let kinds = match (cuts.forbids_nodes, cuts.forbids_pods) {
        (true, true) => "nodes and pods",
        (true, false) => "nodes",
        (false, true) => "pods",
        (false, false) => return None,
    };
    let message = format!("kogge may not list the cluster's {kinds}, so its usage is unknown");
    Some(Condition::new(REPORT_INCOMPLETE, true, RIGHTS_MISSING, message))
}

fn namespaces(cut: &BTreeSet<String>) -> String {
    match cut.len() {
        _ if cut.contains(ALL_SHARES) => "all namespaces".to_owned(),
        1 => format!("namespace {}", list(cut, 1)),
        _ => format!("the namespaces {}", list(cut, MOST_NAMED)),
    }
}
