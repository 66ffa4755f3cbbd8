//! The work that each case causes at two sizes, compared with the table `budgets.txt`.
//!
//! A test fails if a count grows, and also if it shrinks, so a gain is recorded where it is made. The
//! failure has the new row, and the counts by kind.
#![allow(clippy::unwrap_used, reason = "a test may end by panicking")]

mod instances;
mod policies;
mod workloads;

use std::{alloc::System, sync::Mutex, thread, time::Duration};

use kogge_rig::{Cost, Counts, Rig};
use stats_alloc::{INSTRUMENTED_SYSTEM, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// The allocator counts for the whole process, so only one rig runs at a time.
static ALONE: Mutex<()> = Mutex::new(());

const TABLE: &str = include_str!("budgets.txt");
const COLUMNS: usize = 7;

/// A count may differ from its budget by a share in percent, or else by a fixed number.
#[derive(Clone, Copy)]
struct Tolerance {
    percent: u64,
    least: u64,
}

/// By column. The order of tasks is random, and decides how many changes one run of a controller finds.
const TOLERANCES: [Tolerance; COLUMNS] = [
    Tolerance { percent: 5, least: 1 },
    Tolerance { percent: 10, least: 0 },
    Tolerance { percent: 0, least: 0 },
    Tolerance { percent: 15, least: 3 },
    Tolerance { percent: 5, least: 0 },
    Tolerance { percent: 15, least: 5 },
    Tolerance { percent: 15, least: 1_000 },
];

/// In a failover, that order also decides whether a workload's status is written before its pod is ready.
fn tolerances(case: &str) -> [Tolerance; COLUMNS] {
    let mut all = TOLERANCES;
    if case == "failover" {
        all[..2].fill(Tolerance { percent: 12, least: 0 });
    }
    all
}

fn row(cost: &Cost) -> [u64; COLUMNS] {
    let sum = |counts: &Counts| counts.values().sum();
    [
        sum(&cost.writes),
        sum(&cost.bytes),
        sum(&cost.empty_writes),
        sum(&cost.reconciles),
        sum(&cost.requests),
        cost.parses,
        cost.allocations,
    ]
}

fn budget(case: &str, size: usize) -> Option<Vec<u64>> {
    let mut rows = TABLE.lines().map(|it| it.split_whitespace().collect::<Vec<_>>());
    let found = rows.find(|it| it.starts_with(&[case, &size.to_string()]))?;
    Some(found[2..].iter().map(|it| it.parse().unwrap()).collect())
}

fn fits(case: &str, counts: [u64; COLUMNS], budget: &[u64]) -> bool {
    let mut columns = counts.iter().zip(budget).zip(tolerances(case));
    budget.len() == COLUMNS
        && columns.all(|((count, budget), Tolerance { percent, least })| {
            count.abs_diff(*budget) <= least.max(budget * percent / 100)
        })
}

#[track_caller]
fn check(case: &str, sizes: [usize; 2], play: fn(usize) -> Cost) {
    let _alone = kogge_model::locks::lock(&ALONE);
    let mut failures = Vec::new();
    for size in sizes {
        // Each rig needs its own thread.
        let cost = thread::spawn(move || play(size)).join().unwrap();
        let counts = row(&cost);
        let line = format!("{case:<20}{size:>5}{}", counts.map(|it| format!("{it:>12}")).concat());
        eprintln!("{line}");
        if !budget(case, size).is_some_and(|it| fits(case, counts, &it)) {
            failures.push(format!("{line}\n{cost:?}"));
        }
    }
    assert!(failures.is_empty(), "budgets.txt has other counts than:\n{}", failures.join("\n"));
}

#[test]
fn loss_and_gain_both_break_a_budget() {
    let budget = [100; COLUMNS];
    let with_writes = |writes| std::array::from_fn(|at| if at == 0 { writes } else { budget[at] });
    let verdicts = [90, 100, 110].map(|it| fits("any", with_writes(it), &budget));
    assert_eq!(verdicts, [false, true, false]);
}

#[test]
fn write_without_effect_counts_as_empty() {
    let _alone = kogge_model::locks::lock(&ALONE);
    let label = |rig: &mut Rig| rig.stored().label("namespace default", "team=shop");
    let mut rig = Rig::without_clusters();
    let [first, second] = [(); 2].map(|()| row(&rig.cost(Duration::from_secs(1), label)));
    assert_eq!((first[2], second[0], second[2]), (0, 0, 1));
}
