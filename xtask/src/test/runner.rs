//! Runs the tests of one tier side by side, and gives failed ones a second try.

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
    tiers::{self, Load, Tier},
};

/// Environment variable with the number of tests that run at a time.
const THREADS: &str = "KOGGE_TEST_THREADS";

/// Most tests wait for most of their time.
const TESTS_FOR_EACH_CORE: usize = 3;

/// More failures than this are a fault of the code, and not of a busy machine.
const MOST_SECOND_TRIES: usize = 5;

const POLL: Duration = Duration::from_millis(5);

pub struct Settings {
    pub tier: Tier,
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

pub fn run<'a>(tests: &[&'a Test], settings: &Settings) -> anyhow::Result<Run<'a>> {
    let bare = (settings.tier == Tier::Quick).then(Bare::new).transpose()?;
    let with_tools = || vec![("PATH", kubectl::path_with_helm())];
    let variables = bare.as_ref().map_or_else(with_tools, Bare::variables);
    let slots = if settings.is_watched { 1 } else { slots()? };
    let mut runner = Runner { settings, slots, variables, planes: SharedPlanes::default() };
    eprintln!("\n{}: {} tests, {} at a time", settings.tier, tests.len(), runner.slots);
    let stopwatch = Stopwatch::start();
    let mut queue = tests.to_vec();
    queue.sort_by_key(|it| tiers::place(it).order);
    let mut results = runner.run_all(&queue)?;
    let failed: Vec<_> = results.iter_mut().filter(|it| it.verdict == Verdict::Failed).collect();
    if failed.len() <= MOST_SECOND_TRIES {
        for first in failed.into_iter().filter(|it| !it.is_over_limit()) {
            eprintln!("second try, alone: {}", first.test);
            if runner.run_all(&[first.test])?[0].verdict == Verdict::Passed {
                first.verdict = Verdict::Flaky;
            }
        }
    }
    Ok(Run { tier: settings.tier, results, time: stopwatch.elapsed() })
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
    /// Starts the tests in their order. A test that needs more slots than are free delays all others.
    fn run_all<'a>(&mut self, mut queue: &[&'a Test]) -> anyhow::Result<Vec<Finished<'a>>> {
        let mut running: Vec<Running<'a>> = Vec::new();
        let mut results = Vec::new();
        while !queue.is_empty() || !running.is_empty() {
            let used: usize = running.iter().map(|it| self.slots_of(it.test)).sum();
            match queue.split_first() {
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
        match tiers::place(test).load {
            Load::Light => 1,
            Load::Heavy => self.slots.min(2),
            Load::Alone => self.slots,
        }
    }

    fn start<'a>(&mut self, test: &'a Test) -> anyhow::Result<Running<'a>> {
        let mut variables = self.variables.clone();
        if let Some(plane) = tiers::place(test).plane {
            variables.extend(self.planes.lend(plane));
        }
        Running::start(test, &variables, self.settings.is_watched)
    }

    fn print(&self, finished: &Finished<'_>) {
        let shows_output = finished.verdict == Verdict::Failed && !self.settings.is_watched;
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
