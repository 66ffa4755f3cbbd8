//! The figures of a run. They show that each filter has refused nodes.

use std::{collections::BTreeMap, fmt};

use kogge_scheduling::Reason;

#[derive(Default)]
pub struct Totals {
    pub clusters: usize,
    pub pods: usize,
    pub planned_nodes: usize,
    pub planned_pods: usize,
    pub moves: usize,
    pub free: Free,
    attempts: usize,
    results: BTreeMap<Result<(), Reason>, usize>,
}

/// The figures of the clusters in which the scheduler chooses freely.
#[derive(Default)]
pub struct Free {
    /// The first plans that add nodes.
    pub plans: usize,
    /// The first plans after which the scheduler has placed as many pods as planned.
    pub complete_plans: usize,
    pub first_nodes: usize,
    pub further_nodes: usize,
    pub evictions: usize,
    pub removed_nodes: usize,
}

impl Totals {
    /// Counts a try of the scheduler, with kogge's result for each node.
    pub fn count_attempt(&mut self, results: impl Iterator<Item = Result<(), Reason>>) {
        self.attempts += 1;
        for result in results {
            *self.results.entry(result).or_default() += 1;
        }
    }
}

impl fmt::Display for Totals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { clusters, pods, planned_nodes, planned_pods, moves, free, attempts, results } =
            self;
        let compared: usize = results.values().sum();
        writeln!(
            f,
            "{clusters} clusters, {pods} pods, {attempts} tries, {compared} nodes compared"
        )?;
        for (result, count) in results {
            let filter = result.map_or_else(|it| format!("{it:?}"), |()| "fits".to_owned());
            writeln!(f, "{count:>9} {filter}")?;
        }
        writeln!(f, "as planned: {planned_nodes} new nodes, {planned_pods} pods, {moves} moves")?;
        let Free { plans, complete_plans, first_nodes, further_nodes, evictions, removed_nodes } =
            free;
        writeln!(
            f,
            "free choice: {complete_plans} of {plans} plans took all their pods at once, with \
             {first_nodes} nodes. Later rounds added {further_nodes} nodes"
        )?;
        write!(f, "free choice: {evictions} evictions, {removed_nodes} removed nodes")
    }
}
