//! Counts the work that one change causes. Counts need no tuned build, and no idle machine.

use std::time::Duration;

use kogge_engine::cache::parses;
use stats_alloc::INSTRUMENTED_SYSTEM;

use crate::{Rig, counter::Counts};

const WRITING_VERBS: [&str; 4] = ["CREATE", "UPDATE", "PATCH", "DELETE"];

/// The work of the hub and of its agents.
#[derive(Clone, Debug, Default)]
pub struct Cost {
    /// The objects that the hub has stored or deleted, by resource.
    pub writes: Counts,
    /// Their size.
    pub bytes: Counts,
    /// The successful requests to write that have stored nothing, by resource.
    pub empty_writes: Counts,
    /// By controller.
    pub reconciles: Counts,
    /// The requests about objects that clusters have received, by method.
    pub requests: Counts,
    /// The parses of the hub's cached objects.
    pub parses: u64,
    /// The allocations of the whole process, with its simulated clusters. Zero unless the test binary has
    /// `stats_alloc::INSTRUMENTED_SYSTEM` as its allocator.
    pub allocations: u64,
}

impl Cost {
    fn without(&self, other: &Self) -> Self {
        Self {
            writes: difference(&self.writes, &other.writes),
            bytes: difference(&self.bytes, &other.bytes),
            empty_writes: difference(&self.empty_writes, &other.empty_writes),
            reconciles: difference(&self.reconciles, &other.reconciles),
            requests: difference(&self.requests, &other.requests),
            parses: self.parses.saturating_sub(other.parses),
            allocations: self.allocations.saturating_sub(other.allocations),
        }
    }
}

fn difference(counts: &Counts, others: &Counts) -> Counts {
    let reduced = counts.iter().map(|(kind, count)| {
        (kind.clone(), count.saturating_sub(others.get(kind).copied().unwrap_or(0)))
    });
    reduced.filter(|(_, count)| *count > 0).collect()
}

impl Rig {
    /// The cost of a change until `time` has passed, without that of the same time at rest. The change
    /// itself may let a part of that time pass.
    pub fn cost(&mut self, time: Duration, change: impl FnOnce(&mut Self)) -> Cost {
        let at_rest = self.cost_with_rest(time, |_| {});
        self.cost_with_rest(time, change).without(&at_rest)
    }

    /// Like [`Self::cost`], with the work that time alone causes.
    pub fn cost_with_rest(&mut self, time: Duration, change: impl FnOnce(&mut Self)) -> Cost {
        let mut before = self.totals();
        before.allocations = allocations();
        let end = self.now() + time;
        change(self);
        self.pass(end.duration_since(self.now()).try_into().expect("the change ends in time"));
        let allocations = allocations();
        Cost { allocations, ..self.totals() }.without(&before)
    }

    fn totals(&self) -> Cost {
        let metrics = self.host.metrics();
        let disk = self.host.disk.as_ref().expect("the hub runs");
        let writes = disk.written.counts();
        let is_write = |line: &str| {
            WRITING_VERBS.contains(&label(line, "verb")) && label(line, "code").starts_with('2')
        };
        let requested = sum_by(&metrics, "apiserver_request_total", "resource", is_write);
        Cost {
            empty_writes: difference(&requested, &writes),
            writes,
            bytes: disk.bytes.counts(),
            reconciles: sum_by(
                &metrics,
                "controller_runtime_reconcile_total",
                "controller",
                |_| true,
            ),
            requests: self.requests.counts(),
            parses: parses() as u64,
            allocations: 0,
        }
    }
}

fn allocations() -> u64 {
    INSTRUMENTED_SYSTEM.stats().allocations as u64
}

/// Sums up the `wanted` series of a metric by one of their labels.
fn sum_by(metrics: &str, name: &str, by: &str, wanted: impl Fn(&str) -> bool) -> Counts {
    let mut counts = Counts::new();
    for line in metrics.lines().filter(|it| it.starts_with(name) && wanted(it)) {
        let value: u64 = line.rsplit(' ').next().unwrap().parse().unwrap();
        *counts.entry(label(line, by).to_owned()).or_default() += value;
    }
    counts
}

fn label<'a>(series: &'a str, name: &str) -> &'a str {
    let mut pairs = series.split(['{', ',', '}']).filter_map(|it| it.split_once('='));
    pairs.find(|(key, _)| *key == name).map_or("", |(_, value)| value.trim_matches('"'))
}
