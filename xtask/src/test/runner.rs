//! Runs the tests of one group side by side, and gives failed ones a second try.

use std::ffi::OsString;
use std::io::Write as _;
use std::time::Duration;

use anyhow::Context as _;
use kogge_testkit::{kube::SharedPlanes, kubectl, wait::Stopwatch};

use super::{
    bare::Bare,
    binaries::Test,
    process::{Finished, Running, Verdict},
    report::{self, Run},
    tiers::{self, Group, Tier},
};

/// Environment variable with the number of tests that run at a time.
const THREADS: &str = "KOGGE_TEST_THREADS";

/// Most tests wait for most of their time.
const TESTS_FOR_EACH_CORE: usize = 3;

/// More failures than this are a fault of the code, and not of a busy machine.
const MOST_SECOND_TRIES: usize = 5;

const POLL: Duration = Duration::from_millis(5);

pub struct Settings {
    pub group: Group,
    /// No test starts after this time. Second tries still do.
    pub deadline: Option<Duration>,
    /// So many of the first tests have only half of that time, which saves the other half for the rest.
    pub leading: usize,
    /// The user reads the output of each test while it runs.
    pub is_watched: bool,
}

struct Runner<'a> {
    settings: &'a Settings,
    slots: usize,
    /// The variables of every test.
    variables: Vec<(&'static str, OsString)>,
    planes: SharedPlanes,
}

/// Starts the tests in their order.
pub fn run<'a>(tests: &[&'a Test], settings: &Settings) -> anyhow::Result<Run<'a>> {
    let bare = (settings.group == Group::Tier(Tier::Quick)).then(Bare::new).transpose()?;
    let with_tools = || vec![("PATH", kubectl::path_with_helm())];
    let variables = bare.as_ref().map_or_else(with_tools, Bare::variables);
    let slots = if settings.is_watched { 1 } else { slots()? };
    let mut runner = Runner { settings, slots, variables, planes: SharedPlanes::default() };
    eprintln!("\n{}: {} tests, {} at a time", settings.group, tests.len(), runner.slots);
    let stopwatch = Stopwatch::start();
    let is_late = |index: usize| {
        let parts = if index < settings.leading { 2 } else { 1 };
        settings.deadline.is_some_and(|it| stopwatch.elapsed() >= it / parts)
    };
    let mut results = runner.run_all(tests, &is_late)?;
    let left_out = tests.len() - results.len();
    let failed: Vec<_> = results.iter_mut().filter(|it| it.verdict == Verdict::Failed).collect();
    if failed.len() <= MOST_SECOND_TRIES {
        for first in failed.into_iter().filter(|it| !it.is_over_limit()) {
            eprintln!("second try, alone: {}", first.test);
            if runner.run_all(&[first.test], &|_| false)?[0].verdict == Verdict::Passed {
                first.verdict = Verdict::Flaky;
            }
        }
    }
    Ok(Run { group: settings.group, results, left_out, time: stopwatch.elapsed() })
}

fn slots() -> anyhow::Result<usize> {
    let Ok(given) = std::env::var(THREADS) else {
        return Ok(
            TESTS_FOR_EACH_CORE * std::thread::available_parallelism().map_or(1, usize::from)
        );
    };
    let slots = given.parse::<std::num::NonZero<usize>>();
    Ok(slots.with_context(|| format!("{THREADS} must be a number above 0"))?.get())
}

impl Runner<'_> {
    /// A test that needs more slots than are free delays all others. `is_late` gets the index of a test,
    /// and leaves it out.
    fn run_all<'a>(
        &mut self,
        tests: &[&'a Test],
        is_late: &dyn Fn(usize) -> bool,
    ) -> anyhow::Result<Vec<Finished<'a>>> {
        let mut queue = tests;
        let mut running: Vec<Running<'a>> = Vec::new();
        let mut results = Vec::new();
        while !queue.is_empty() || !running.is_empty() {
            let used: usize = running.iter().map(|it| self.slots_of(it.test)).sum();
            match queue.split_first() {
                Some((_, others)) if is_late(tests.len() - queue.len()) => {
                    queue = others;
                    continue;
                }
                Some((next, others)) if used + self.slots_of(next) <= self.slots => {
                    running.push(self.start(next)?);
                    queue = others;
                    continue;
                }
                _ => std::thread::park_timeout(POLL),
            }
            for index in (0..running.len()).rev() {
                let Some(finished) = running[index].finished()? else { continue };
                running.remove(index);
                self.print(&finished);
                if tiers::place(finished.test).plane.is_some() {
                    let unfinished = queue.iter().copied().chain(running.iter().map(|it| it.test));
                    let needed = unfinished.filter_map(|it| tiers::place(it).plane);
                    self.planes.retain(&needed.collect());
                }
                results.push(finished);
            }
        }
        Ok(results)
    }

    fn slots_of(&self, test: &Test) -> usize {
        tiers::place(test).load.slots(self.slots)
    }

    fn start<'a>(&mut self, test: &'a Test) -> anyhow::Result<Running<'a>> {
        let mut variables = self.variables.clone();
        if let Some(plane) = tiers::place(test).plane {
            variables.extend(self.planes.lend(plane));
        }
        Running::start(test, &variables, self.settings.is_watched)
    }

    fn print(&self, finished: &Finished<'_>) {
        let is_wanted = finished.verdict == Verdict::Failed || tiers::place(finished.test).prints;
        let shows_output = is_wanted && !self.settings.is_watched;
        let mut text = String::new();
        // Thousands of lines for the unit tests would hide the others.
        if shows_output || finished.time >= Duration::from_secs(1) {
            text = report::line(finished);
        }
        if shows_output {
            text.push_str(&finished.output);
        }
        // If standard error is gone, nothing can report it.
        let _ = std::io::stderr().write_all(text.as_bytes());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_test_is_left_out_and_the_others_run() {
        let program = kubectl::on_path("true").unwrap();
        let test =
            |name| Test { program: program.clone(), folder: ".".into(), ..Test::named("a", name) };
        let tests = ["first", "late", "last"].map(test);
        let settings =
            Settings { group: Group::Slice, deadline: None, leading: 0, is_watched: false };
        let planes = SharedPlanes::default();
        let mut runner = Runner { settings: &settings, slots: 1, variables: Vec::new(), planes };
        let results = runner.run_all(&tests.each_ref(), &|index| index == 1).unwrap();
        assert_eq!(results.iter().map(|it| &it.test.name).collect::<Vec<_>>(), ["first", "last"]);

        let past = Settings { deadline: Some(Duration::ZERO), ..settings };
        assert_eq!(run(&tests.each_ref(), &past).unwrap().left_out, 3);
    }
}
