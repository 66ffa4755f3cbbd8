//! `cargo xtask test`: runs the tests of one or all tiers.
//!
//! Reading order: `tiers` (which test belongs where), `binaries` (the build), `runner` (the order of
//! the tests), `process` (one test), `report`. Every selection of tests builds with the features of
//! the whole workspace, so no crate is compiled twice.

mod bare;
mod binaries;
mod process;
mod report;
mod runner;
mod tiers;

use std::fs;
use std::path::PathBuf;
use std::process::{Command, ExitCode};

use anyhow::{Context as _, bail, ensure};
use kogge_testkit::{kube, programs::KOGGE, skip};

use self::{binaries::Targets, runner::Settings, tiers::Tier};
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
    #[arg(long, conflicts_with = "tier")]
    all: bool,
    /// Run only this tier
    #[arg(long, value_enum)]
    tier: Option<Tier>,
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

    fn tiers(&self) -> Vec<Tier> {
        match self.tier {
            Some(tier) => vec![tier],
            None if self.all || self.is_partial() => Tier::ALL.to_vec(),
            None => vec![Tier::Quick],
        }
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
    let mut tests = binaries::build_and_list(&args.targets())?;
    if matches!(args.targets(), Targets::All) {
        tiers::check(&tests)?;
    }
    let has_name =
        |name: &str| args.names.is_empty() || args.names.iter().any(|it| name.contains(it));
    tests.retain(|test| has_name(&test.name) && args.tiers().contains(&tiers::place(test).tier));
    ensure!(!tests.is_empty(), "no test matches");
    if args.list {
        for test in &tests {
            run::print(format_args!("{} {test}", tiers::place(test).tier as u8))?;
        }
        return Ok(ExitCode::SUCCESS);
    }
    if tests.iter().any(|it| tiers::place(it).tier != Tier::Quick) {
        tools::fetch();
        if kube::binary().is_none() {
            eprintln!(
                "real Kubernetes is not built here (cargo xtask kube): its tests are skipped"
            );
        }
    }
    let mut runs = Vec::new();
    for tier in args.tiers() {
        let own: Vec<_> = tests.iter().filter(|it| tiers::place(it).tier == tier).collect();
        if !own.is_empty() {
            runs.push(runner::run(&own, &Settings { tier, is_watched: args.no_capture })?);
        }
    }
    let has_doc_tests = !args.is_partial() && args.tiers().contains(&Tier::Ci);
    let mut doc_tests = run::cargo(&["test", "--workspace", "--doc", "--quiet"]);
    let documented = if has_doc_tests { run::checked(&mut doc_tests) } else { Ok(()) };
    report::save_times(&runs, &times_path())?;
    run::print(report::summary(&runs, &times_path()))?;
    documented?;
    let has_passed = runs.iter().all(report::Run::has_passed);
    Ok(if has_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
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
