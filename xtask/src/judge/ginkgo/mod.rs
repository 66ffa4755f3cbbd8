//! Runs the cases of a Go suite, each in a process of its own, and compares them with a list.

mod fleet;

use std::{
    fs::File,
    path::Path,
    process::{Command, ExitCode},
    sync::Mutex,
};

use anyhow::Context as _;
use kogge_model::locks;

pub use self::fleet::{Fleet, kubectl};
use crate::run;

#[derive(clap::Args, Default)]
pub struct Args {
    /// Run only the cases whose place, FILE:LINE as in the output, starts with one of these
    pub filters: Vec<String>,
    /// The number of cases that run at a time, by default 10
    #[arg(long, value_name = "N")]
    workers: Option<usize>,
}

pub struct Case {
    /// The file without its ending, and the line: `preemption:83`.
    pub place: String,
    /// The expected result. `None` accepts both.
    pub passes: Option<bool>,
    /// The time limit.
    pub seconds: u32,
}

impl Case {
    /// Runs the case, whose file has this ending. Returns whether it has passed.
    pub fn run(&self, suite: &mut Command, ending: &str, log: &Path) -> anyhow::Result<bool> {
        let log = File::create(log)?;
        let place = self.place.replace(':', &format!("{ending}:"));
        suite.arg(format!("--ginkgo.focus-file=/{place}"));
        suite.arg(format!("--ginkgo.timeout={}s", self.seconds));
        suite.args(["--ginkgo.grace-period=2s", "--ginkgo.no-color", "--ginkgo.fail-on-empty"]);
        Ok(suite.stdout(log.try_clone()?).stderr(log).status()?.success())
    }

    pub fn log_name(&self) -> String {
        self.place.replace([':', '/'], "-")
    }
}

/// Returns the places of a list, each with its heading. A heading is a line that starts with `# `.
pub fn listed(list: &str) -> impl Iterator<Item = (&str, &str)> {
    let groups = list.split("# ").filter_map(|it| it.split_once('\n'));
    groups.flat_map(|(heading, places)| places.split_whitespace().map(move |it| (it, heading)))
}

/// Runs the cases, the longest first. Each worker has a server of its own from `start`.
pub fn judge<S>(
    args: &Args,
    logs: &Path,
    mut cases: Vec<Case>,
    start: impl Fn() -> anyhow::Result<S> + Sync,
    play: impl Fn(&S, &Case) -> anyhow::Result<bool> + Sync,
) -> anyhow::Result<ExitCode> {
    std::fs::create_dir_all(logs)?;
    let is_chosen = |case: &Case| args.filters.iter().any(|it| case.place.starts_with(it));
    cases.retain(|it| args.filters.is_empty() || is_chosen(it));
    cases.sort_by_key(|it| it.seconds);
    let queue = Mutex::new(cases);
    let work = || -> anyhow::Result<Vec<(Case, bool)>> {
        let mut results = Vec::new();
        let mut clean = None;
        loop {
            let Some(case) = locks::lock(&queue).pop() else { return Ok(results) };
            let server = clean.take().map_or_else(&start, Ok)?;
            let passed = play(&server, &case)?;
            eprintln!("{} {}", if passed { "passed" } else { "failed" }, case.place);
            // A failed case leaves its objects and taints behind.
            clean = passed.then_some(server);
            results.push((case, passed));
        }
    };
    let results = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..args.workers.unwrap_or(10)).map(|_| scope.spawn(work)).collect();
        let results =
            workers.into_iter().map(|it| it.join().ok().context("a worker has panicked")?);
        results.collect::<anyhow::Result<Vec<_>>>()
    })?;
    report(&results.into_iter().flatten().collect::<Vec<_>>(), logs)
}

fn report(results: &[(Case, bool)], logs: &Path) -> anyhow::Result<ExitCode> {
    let surprises: Vec<_> =
        results.iter().filter(|(case, passed)| case.passes == Some(!*passed)).collect();
    for (case, passed) in &surprises {
        let result = if *passed { "passed, but is listed as failing" } else { "failed" };
        run::print(format!("{} has {result}", case.place))?;
    }
    let passed = results.iter().filter(|(_, passed)| *passed).count();
    let all = results.len();
    run::print(format!("{passed} of {all} cases passed; the logs are in {}", logs.display()))?;
    Ok(if surprises.is_empty() && all > 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Fails unless the page has a row for each heading, with the number of its cases.
#[cfg(test)]
pub fn assert_rows<'a>(page: &str, differences: impl Iterator<Item = (&'a str, &'a str)>) {
    let mut counts = std::collections::BTreeMap::<&str, usize>::new();
    for (_, difference) in differences {
        *counts.entry(difference).or_default() += 1;
    }
    for (difference, cases) in counts {
        let row = format!("| {cases} | {difference} |");
        assert!(page.contains(&row), "the page lacks: {row}");
    }
}
