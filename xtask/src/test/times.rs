//! The committed time of each test, in `tests/times.txt`. It sizes CI's slice, and `tidy` holds it
//! against the budgets.
//!
//! All times are those of the slow machine of docs/benchmarks.md. A run finds the pace of its own
//! machine by comparing its tests with their rows, so any machine can add a row.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use anyhow::{Context as _, bail};

use super::{
    binaries::Test,
    process::{Finished, Verdict},
    tiers::{self, Group, Load, Role, Tier},
};
use crate::run;

pub const PATH: &str = "tests/times.txt";

const HEADER: &str = "\
# The seconds, and the seconds of CPU, of each test on the slow machine of docs/benchmarks.md.
# `cargo xtask test --save-times` writes this file. To measure a test again, delete its row first.
# The name * stands for the sum of a binary's short tests in tier 1.
";

const SHORT_TESTS: &str = "*";

/// The machine of the times.
const CORES: u32 = 2;
const SLOTS: u32 = 6;

/// A test of a single crate gets its own row from this CPU time on.
const LONG: Duration = Duration::from_secs(1);

/// A test has outgrown its row, or the lack of one, beyond this multiple of its CPU time and this
/// margin. Both are wide, so that a busy machine fails no run.
const OUTGROWN_FACTOR: u32 = 3;
const OUTGROWN_MARGIN: Duration = Duration::from_secs(5);

/// A row changes only by more than this factor, so that noise makes no diff.
const NOISE: f64 = 1.3;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Time {
    pub wall: Duration,
    pub cpu: Duration,
}

impl Time {
    /// The time of a test on the machine of the rows. Its waits are as long there. Its work is not, and
    /// it shares a core for that.
    fn scaled(finished: &Finished<'_>, pace: f64) -> Self {
        let working = finished.time.min(finished.cpu * SLOTS / CORES);
        let wall = finished.time.saturating_sub(working) + working.div_f64(pace);
        Self { wall, cpu: finished.cpu.div_f64(pace) }
    }

    /// A test takes its part of the cores or of the slots, whichever is more.
    fn cost(self, load: Load) -> Duration {
        let slots = u32::try_from(load.slots(SLOTS as usize)).expect("a test has few slots");
        (self.wall * slots / SLOTS).max(self.cpu / CORES)
    }

    fn is_near(self, other: Self) -> bool {
        let is_near = |a: Duration, b: Duration| a.max(b) <= (a.min(b) + LONG / 2).mul_f64(NOISE);
        is_near(self.wall, other.wall) && is_near(self.cpu, other.cpu)
    }
}

/// By the binary and the name of the test.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Times(BTreeMap<(String, String), Time>);

fn key(test: &Test) -> (String, String) {
    (test.binary.clone(), test.name.clone())
}

/// Each test of the whole product has a row, since hardly any is short.
fn always_has_row(test: &Test) -> bool {
    let place = tiers::place(test);
    let is_whole_product = test.binary == "e2e" || test.binary == "rig";
    place.role != Role::ByHand && (place.tier != Tier::Quick || is_whole_product)
}

impl Times {
    pub fn read() -> anyhow::Result<Self> {
        let text = fs::read_to_string(run::root().join(PATH));
        Self::parse(&text.with_context(|| format!("could not read {PATH}"))?)
    }

    pub fn parse(text: &str) -> anyhow::Result<Self> {
        let lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
        let row = |line| parse_row(line).with_context(|| format!("{PATH}: the row {line:?}"));
        lines.map(row).collect::<anyhow::Result<_>>().map(Self)
    }

    pub fn write(&self) -> anyhow::Result<()> {
        let mut text = HEADER.to_owned();
        for ((binary, name), time) in &self.0 {
            let wall = time.wall.as_secs_f64();
            let cpu = time.cpu.as_secs_f64();
            text.push_str(&format!("{wall:6.1} {cpu:6.1} {binary} {name}\n"));
        }
        fs::write(run::root().join(PATH), text).with_context(|| format!("could not write {PATH}"))
    }

    /// The time that a test adds to a run.
    pub fn cost(&self, test: &Test) -> Duration {
        self.0.get(&key(test)).copied().unwrap_or_default().cost(tiers::place(test).load)
    }

    /// The time of a run of a group. A few long tests can take longer than their costs.
    pub fn total(&self, group: Group) -> Duration {
        let mut alone = Duration::ZERO;
        let mut side_by_side = Duration::ZERO;
        let mut longest = Duration::ZERO;
        for ((binary, name), time) in &self.0 {
            let is_sum = name == SHORT_TESTS;
            // A test that no row of the tiers names is in tier 1.
            let test = if is_sum { Test::default() } else { Test::named(binary, name) };
            match tiers::place(&test).load {
                _ if !group.has(&test) => {}
                Load::Alone => alone += time.cost(Load::Alone),
                load => {
                    side_by_side += time.cost(load);
                    longest = if is_sum { longest } else { longest.max(time.wall) };
                }
            }
        }
        alone + side_by_side.max(longest)
    }

    /// The CPU time of the tests that have passed, divided by that of their rows. `None` means that the
    /// tests are too few to tell, or that the system reports no CPU time.
    pub fn pace(&self, results: &[&Finished<'_>]) -> Option<f64> {
        let mut measured = Duration::ZERO;
        let mut committed = Duration::ZERO;
        for finished in results.iter().filter(|it| it.verdict == Verdict::Passed) {
            if let Some(row) = self.0.get(&key(finished.test)) {
                measured += finished.cpu;
                committed += row.cpu;
            }
        }
        let is_enough = committed >= Duration::from_mins(1) && !measured.is_zero();
        is_enough.then(|| measured.div_duration_f64(committed))
    }

    pub fn has(&self, test: &Test) -> bool {
        self.0.contains_key(&key(test))
    }

    /// Whether a test needs a row, however short it is, and has none.
    pub fn lacks(&self, test: &Test) -> bool {
        always_has_row(test) && !self.has(test)
    }

    /// The tests that lack a row, and those within a budget that have outgrown theirs.
    pub fn unseen<'a>(&self, all: &'a [Test], results: &[&Finished<'a>]) -> Vec<&'a Test> {
        let pace = self.pace(results);
        let has_outgrown = |finished: &&&Finished<'a>| {
            let row = self.0.get(&key(finished.test)).copied().unwrap_or_default();
            let limit = row.cpu * OUTGROWN_FACTOR + OUTGROWN_MARGIN;
            finished.verdict == Verdict::Passed
                && pace.is_some_and(|pace| finished.cpu > limit.mul_f64(pace))
                && Group::BUDGETS.iter().any(|(group, _)| group.has(finished.test))
        };
        let outgrown = results.iter().filter(has_outgrown).map(|it| it.test);
        all.iter()
            .filter(|it| self.lacks(it))
            .chain(outgrown.filter(|it| !self.lacks(it)))
            .collect()
    }

    /// Takes the times of a run that had all of tier 1, and drops the rows of tests that are gone.
    pub fn update(&mut self, all: &[Test], results: &[&Finished<'_>], pace: f64) {
        let mut measured = BTreeMap::<_, Time>::new();
        for finished in results.iter().filter(|it| it.verdict == Verdict::Passed) {
            let test = finished.test;
            if tiers::place(test).role == Role::ByHand {
                continue;
            }
            let time = Time::scaled(finished, pace);
            let has_row = always_has_row(test) || time.cpu >= LONG || self.has(test);
            let name = if has_row { &test.name } else { SHORT_TESTS };
            let sum = measured.entry((test.binary.clone(), name.to_owned())).or_default();
            sum.wall += time.wall;
            sum.cpu += time.cpu;
        }
        self.0.retain(|(binary, name), _| {
            all.iter().any(|it| it.binary == *binary && (it.name == *name || name == SHORT_TESTS))
        });
        for (key, time) in measured {
            if !self.0.get(&key).is_some_and(|row| row.is_near(time)) {
                self.0.insert(key, time);
            }
        }
    }
}

fn parse_row(line: &str) -> anyhow::Result<((String, String), Time)> {
    let words: Vec<&str> = line.split_whitespace().collect();
    let [wall, cpu, binary, name] = words[..] else { bail!("it needs four columns") };
    let seconds = |text: &str| anyhow::Ok(Duration::try_from_secs_f64(text.parse()?)?);
    let time = Time { wall: seconds(wall)?, cpu: seconds(cpu)? };
    Ok(((binary.to_owned(), name.to_owned()), time))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn passed(test: &Test, wall: f64, cpu: f64) -> Finished<'_> {
        Finished {
            test,
            verdict: Verdict::Passed,
            time: Duration::from_secs_f64(wall),
            cpu: Duration::from_secs_f64(cpu),
            output: String::new(),
        }
    }

    #[test]
    fn a_test_costs_its_part_of_the_cores_or_of_the_slots() {
        let times = Times::parse("60 4 rig waits\n60 50 rig works\n60 4 real a\n").unwrap();
        let cost = |binary, name| times.cost(&Test::named(binary, name)).as_secs();
        assert_eq!([cost("rig", "waits"), cost("rig", "works"), cost("real", "a")], [10, 25, 60]);
    }

    #[test]
    fn a_run_lasts_at_least_as_long_as_its_longest_test() {
        let times = Times::parse("60 4 rig waits\n90 2 git *\n").unwrap();
        assert_eq!(times.total(Group::Tier(Tier::Quick)).as_secs(), 60);
    }

    #[test]
    fn a_fast_machine_saves_the_times_of_the_slow_one() {
        let mut times = Times::parse("200 100 rig old\n9 9 rig gone\n").unwrap();
        let all = [("rig", "old"), ("rig", "new"), ("unit/a", "b"), ("unit/a", "c")];
        let all = all.map(|(binary, name)| Test::named(binary, name));
        let results = [
            passed(&all[0], 110.0, 50.0),
            passed(&all[1], 10.0, 0.25),
            passed(&all[2], 0.5, 0.25),
            passed(&all[3], 0.5, 0.25),
        ];
        let results = results.each_ref();
        let pace = times.pace(&results).unwrap();
        times.update(&all, &results, pace);
        assert_eq!(
            times,
            Times::parse("200 100 rig old\n10.75 0.5 rig new\n2 1 unit/a *\n").unwrap()
        );
    }

    #[test]
    fn a_new_test_and_one_that_has_grown_need_a_new_row() {
        let times = Times::parse("900 900 rig old\n1 1 rig grown\n").unwrap();
        let names = ["rig old", "rig new", "rig grown", "unit/a short", "unit/a long"];
        let all = names
            .map(|it| it.split_once(' ').unwrap())
            .map(|(binary, name)| Test::named(binary, name));
        // The machine is half as fast.
        let results = [(0, 1800.0), (2, 17.0), (3, 9.0), (4, 11.0)];
        let results = results.map(|(index, cpu)| passed(&all[index], cpu, cpu));
        let unseen = times.unseen(&all, &results.each_ref());
        assert_eq!(unseen.iter().map(|it| &it.name).collect::<Vec<_>>(), ["new", "grown", "long"]);
    }

    #[test]
    fn a_mistyped_row_is_an_error() {
        for text in ["1 rig a", "1 x rig a", "-1 1 rig a"] {
            assert!(Times::parse(text).is_err(), "{text}");
        }
    }
}
