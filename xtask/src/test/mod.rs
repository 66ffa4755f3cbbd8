//! `cargo xtask test`: runs one or all tiers of tests, or a part of CI.
//!
//! Reading order: `tiers` (which test belongs where), `times` (its cost), `slice` with `changes` (CI's
//! choice), `binaries` (the build), `runner`, `process` (one test), `report`. Every selection of tests
//! builds with the features of the whole workspace, so no crate is compiled twice.

mod bare;
mod binaries;
mod changes;
mod process;
mod report;
mod runner;
mod slice;
mod tiers;
pub mod times;

use std::fs;
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use kogge_model::text;
use kogge_testkit::{kube, programs::KOGGE, skip};

use self::{
    binaries::{Targets, Test},
    changes::History,
    process::Finished,
    runner::Settings,
    tiers::Tier,
    times::Times,
};
pub use self::{report::minutes, tiers::Group};
use crate::{run, tools};

/// Run the first tier of tests, which needs no other programs
///
/// With a name, --unit or --test, the matching tests of all tiers run. The tiers 2 and 3 fetch
/// kubectl and other tools. Tests on real Kubernetes run where `cargo xtask kube` has built it.
/// Elsewhere they are skipped and counted.
#[derive(clap::Args)]
pub struct Args {
    /// Run only the tests whose names contain one of these texts
    #[arg(value_name = "NAME")]
    names: Vec<String>,
    /// Run all three tiers
    #[arg(long, group = "groups")]
    all: bool,
    /// Run only this tier
    #[arg(long, value_enum, group = "groups")]
    tier: Option<Tier>,
    /// Run the tests of the tiers 2 and 3 that CI runs for every commit
    #[arg(long, group = "groups")]
    fixed: bool,
    /// Run the other tests of the tiers 2 and 3 that CI runs for this commit
    #[arg(long, group = "groups", conflicts_with_all = ["names", "unit", "test"])]
    slice: bool,
    /// Start no test of the slice later than this after its first one
    #[arg(long, value_name = "MINUTES", requires = "slice", conflicts_with_all = ["all", "tier", "fixed"])]
    deadline: Option<u16>,
    /// Also run the tests that tests/times.txt lacks, and write the times of the run into it
    #[arg(long, conflicts_with_all = ["names", "unit", "test", "tier", "fixed", "slice", "no_capture"])]
    save_times: bool,
    /// Run only the unit tests of this crate, such as hub
    #[arg(long, value_name = "CRATE", conflicts_with = "test")]
    unit: Option<String>,
    /// Run only this integration binary, such as e2e. Can be repeated
    #[arg(long, value_name = "BINARY")]
    test: Vec<String>,
    /// Print the tests with their tiers, and run none
    #[arg(long)]
    list: bool,
    /// Run one test at a time without a time limit, and print its output at once
    #[arg(long, alias = "nocapture")]
    no_capture: bool,
    /// A run never stops at a failed test, so this changes nothing
    #[arg(long, hide = true)]
    no_fail_fast: bool,
}

/// Seed of the property tests. It is fixed, so that a failure in CI can be repeated elsewhere. Set
/// another seed, or more `PROPTEST_CASES`, to search for new failures.
const SEED: &str = "20261128";
const SEED_VARIABLE: &str = "PROPTEST_RNG_SEED";

impl Args {
    /// Whether the run has only some tests of its tiers.
    fn is_partial(&self) -> bool {
        self.unit.is_some() || !self.test.is_empty() || !self.names.is_empty()
    }

    fn groups(&self) -> Vec<Group> {
        match self.tier {
            Some(tier) => vec![Group::Tier(tier)],
            None if self.fixed => vec![Group::Fixed],
            None if self.slice => vec![Group::Slice],
            None if self.all || self.is_partial() || self.save_times => {
                Tier::ALL.map(Group::Tier).into()
            }
            None => vec![Group::Tier(Tier::Quick)],
        }
    }

    /// Whether a test of the [groups](Self::groups) runs.
    fn selects(&self, test: &Test, times: &Times) -> bool {
        if self.save_times && !self.all {
            return Group::Tier(Tier::Quick).has(test) || times.lacks(test);
        }
        self.names.is_empty() || self.names.iter().any(|it| test.name.contains(it))
    }

    fn has_doc_tests(&self) -> bool {
        !self.is_partial() && (self.all || self.fixed || self.tier == Some(Tier::Full))
    }

    fn targets(&self) -> Targets {
        match &self.unit {
            Some(name) => Targets::Unit(name.clone()),
            None if !self.test.is_empty() => Targets::Integration(self.test.clone()),
            None => Targets::All,
        }
    }
}

pub fn run(args: &Args) -> anyhow::Result<ExitCode> {
    if let Some(flag) = args.names.iter().find(|it| it.starts_with('-')) {
        bail!("{flag} is not the name of a test; cargo xtask test --help lists the flags");
    }
    // Cargo builds only the programs of the tests' own package.
    if args.test.iter().any(|it| it == "real" || it == "rig") {
        build()?;
    }
    let mut times = Times::read()?;
    let all = binaries::build_and_list(&args.targets())?;
    // Other systems lack some tests, and report no CPU time.
    let is_complete = matches!(args.targets(), Targets::All) && cfg!(target_os = "linux");
    ensure!(is_complete || !args.save_times, "--save-times needs Linux");
    if is_complete {
        tiers::check(&all)?;
        changes::check(&all)?;
    }
    let Selection { groups, leading, mut notes } = select(args, &all, &times)?;
    if args.list {
        for test in groups.iter().flat_map(|(_, tests)| tests) {
            run::print(format_args!("{} {test}", tiers::place(test).tier as u8))?;
        }
        return Ok(ExitCode::SUCCESS);
    }
    if groups.iter().any(|(group, _)| *group != Group::Tier(Tier::Quick)) {
        fetch_tools();
    }
    let deadline = args.deadline.map(|it| Duration::from_mins(it.into()));
    let mut runs = Vec::new();
    for (group, tests) in groups {
        runs.push(runner::run(
            &tests,
            &Settings { group, deadline, leading, is_watched: args.no_capture },
        )?);
    }
    let mut doc_tests = run::cargo(&["test", "--workspace", "--doc", "--quiet"]);
    let documented = if args.has_doc_tests() { run::checked(&mut doc_tests) } else { Ok(()) };
    let results: Vec<_> = runs.iter().flat_map(|it| &it.results).collect();
    let pace = times.pace(&results);
    notes.extend(pace.map(|it| format!("the tests took {it:.2} times their committed CPU time")));
    report::save_times(&runs, &times_path())?;
    run::print(report::summary(&runs, &times_path(), &notes))?;
    documented?;
    if args.save_times {
        let pace = pace.context("too few tests with a committed time have passed")?;
        times.update(&all, &results, pace);
        times.write()?;
    }
    if is_complete && !args.is_partial() {
        check_times(&times, &all, &results)?;
    }
    let has_passed = runs.iter().all(report::Run::has_passed);
    Ok(if has_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

struct Selection<'a> {
    /// Each group that has tests, with those in the order of their start.
    groups: Vec<(Group, Vec<&'a Test>)>,
    /// The number of the tests with which a slice starts for the latest changes.
    leading: usize,
    /// Lines for the summary.
    notes: Vec<String>,
}

fn select<'a>(args: &Args, all: &'a [Test], times: &Times) -> anyhow::Result<Selection<'a>> {
    let mut groups = Vec::new();
    let mut leading = 0;
    let mut notes = Vec::new();
    for group in args.groups() {
        let mut tests: Vec<_> =
            all.iter().filter(|it| group.has(it) && args.selects(it, times)).collect();
        if group == Group::Slice {
            let slice = slice::choose(&tests, times, &History::read()?);
            notes.push(slice.description);
            leading = slice.changed;
            tests = slice.tests;
        } else {
            tiers::sort(&mut tests);
        }
        if !tests.is_empty() {
            groups.push((group, tests));
        }
    }
    ensure!(!groups.is_empty(), "no test matches");
    Ok(Selection { groups, leading, notes })
}

fn fetch_tools() {
    tools::fetch();
    if kube::binary().is_none() {
        eprintln!("real Kubernetes is not built here (cargo xtask kube): its tests are skipped");
    }
}

/// The budgets and the slice see only the committed times.
fn check_times(times: &Times, all: &[Test], results: &[&Finished<'_>]) -> anyhow::Result<()> {
    let unseen = times.unseen(all, results).into_iter();
    let (missing, slower): (Vec<_>, Vec<_>) = unseen.partition(|it| !times.has(it));
    ensure!(
        missing.is_empty(),
        "{} has no row for {}; run cargo xtask test --save-times, or estimate the row of a test that \
         this machine skips",
        times::PATH,
        text::list(missing, 5),
    );
    ensure!(
        slower.is_empty(),
        "{} has much too short a time for {}; delete each such row, and run cargo xtask test \
         --save-times",
        times::PATH,
        text::list(slower, 5),
    );
    Ok(())
}

/// Builds the binary as the tests do, and returns its path.
pub fn build() -> anyhow::Result<PathBuf> {
    run::checked(&mut run::cargo(&["build", "--workspace", "--bin", "kogge"]))?;
    Ok(binary())
}

fn built(name: &str) -> PathBuf {
    std::env::current_exe().expect("a program has a path").with_file_name(name)
}

fn binary() -> PathBuf {
    built("kogge")
}

fn times_path() -> PathBuf {
    built("test-times.tsv")
}

/// Sets the variables that every test gets, unless the user has set them.
fn set_variables(command: &mut Command) {
    for (name, value) in [(KOGGE, binary().into_os_string()), (SEED_VARIABLE, SEED.into())] {
        if std::env::var_os(name).is_none() {
            command.env(name, value);
        }
    }
}

/// Runs a test command of cargo for a judge, then lists the tests that were skipped.
pub fn run_tests(command: &mut Command) -> anyhow::Result<()> {
    let list = tempfile::NamedTempFile::new()?;
    set_variables(command);
    let result = run::checked(command.env(skip::SKIPPED, list.path()));
    let skipped = fs::read_to_string(list.path()).context("could not read the skipped tests")?;
    if !skipped.is_empty() {
        eprint!("\n{} tests were skipped:\n{skipped}", skipped.lines().count());
    }
    result
}
