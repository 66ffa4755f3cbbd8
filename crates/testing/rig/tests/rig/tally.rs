//! Records the checks of histories: which promises were broken, and in how many steps each check was
//! active. A check that compares nothing, or that an excuse has switched off, passes without a proof.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::text;

pub type Promise = &'static str;

/// A promise, and the percentage of all steps in which its check must be active. A floor leaves room
/// below the usual share, since the seeds and the order of tasks move that share. 0 asks for one step.
pub type Floor = (Promise, usize);

#[derive(Default)]
pub struct Tally {
    steps: usize,
    /// The steps in which a check has compared something, and has excused nothing.
    active: BTreeMap<Promise, usize>,
    excused: BTreeMap<Promise, usize>,
    compared_now: BTreeSet<Promise>,
    excused_now: BTreeSet<Promise>,
    /// The facts of the first breach of each promise.
    pub broken: BTreeMap<Promise, String>,
}

impl Tally {
    pub fn expect(&mut self, promise: Promise, holds: bool, facts: impl FnOnce() -> String) {
        self.compared_now.insert(promise);
        if !holds {
            let step = self.steps + 1;
            self.broken.entry(promise).or_insert_with(|| format!("in step {step}, {}", facts()));
        }
    }

    /// Records that this step leaves out a part of a check, if `is_excused`. Returns `is_excused`.
    pub fn excuse(&mut self, promise: Promise, is_excused: bool) -> bool {
        self.excused_now.extend(is_excused.then_some(promise));
        is_excused
    }

    pub fn end_step(&mut self) {
        self.steps += 1;
        for promise in self.compared_now.difference(&self.excused_now) {
            *self.active.entry(promise).or_default() += 1;
        }
        for promise in &self.excused_now {
            *self.excused.entry(promise).or_default() += 1;
        }
        self.compared_now.clear();
        self.excused_now.clear();
    }

    /// Adds the steps of another history.
    pub fn add(&mut self, other: &Self) {
        self.steps += other.steps;
        for (sums, counts) in
            [(&mut self.active, &other.active), (&mut self.excused, &other.excused)]
        {
            for (promise, count) in counts {
                *sums.entry(promise).or_default() += count;
            }
        }
    }

    pub fn print(&self, floors: &[Floor]) {
        let share = |counts: &BTreeMap<Promise, usize>, promise| {
            format!("{} %", 100 * counts.get(promise).unwrap_or(&0) / self.steps.max(1))
        };
        let mut rows = vec![["ACTIVE", "FLOOR", "EXCUSED", "CHECK"].map(str::to_owned)];
        for (promise, floor) in floors {
            let active = share(&self.active, promise);
            let excused = share(&self.excused, promise);
            rows.push([active, format!("{floor} %"), excused, (*promise).to_owned()]);
        }
        eprintln!("the shares of {} steps:\n{}", self.steps, text::table(&rows));
    }

    /// The checks that were never active, or less often than their floors demand.
    pub fn below(&self, floors: &[Floor]) -> Vec<Promise> {
        let is_low = |(promise, floor): &&Floor| {
            self.active.get(promise).is_none_or(|active| 100 * active < floor * self.steps)
        };
        floors.iter().filter(is_low).map(|(promise, _)| *promise).collect()
    }

    #[track_caller]
    pub fn check_floors(&self, floors: &[Floor]) {
        assert_eq!(self.below(floors), [""; 0], "these checks were active in too few steps");
    }
}

#[test]
fn an_excused_or_idle_check_falls_below_its_floor() {
    let mut tally = Tally::default();
    for step in 0..4 {
        tally.expect("always", true, String::new);
        tally.expect("excused", true, String::new);
        tally.excuse("excused", step > 0);
        tally.end_step();
    }
    assert_eq!(tally.below(&[("always", 100), ("excused", 25)]), [""; 0]);
    assert_eq!(tally.below(&[("excused", 26), ("idle", 0)]), ["excused", "idle"]);
}
