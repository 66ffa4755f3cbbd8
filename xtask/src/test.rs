//! `cargo xtask test`: runs every test that can run on this machine.

use std::fs;
use std::process::{Command, ExitCode};

use anyhow::Context as _;
use kogge_testkit::{kube, skip};

use crate::{retry, run, tools};

/// Run every test that can run here, after fetching kubectl and building kogge
///
/// Tests on real Kubernetes run where `cargo xtask kube` has built it. Elsewhere they are skipped
/// and counted. A failed test gets a second try, alone: see CONTRIBUTING.md.
#[derive(clap::Args)]
pub struct Args {
    /// Leave out the test targets named kube*, which `cargo xtask ci` runs
    #[arg(long)]
    without_kube: bool,
    /// Passed on to `cargo test --workspace`
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    cargo: Vec<String>,
}

/// Path of the built binary, for tests of other crates.
const KOGGE: &str = "KOGGE_BINARY";

/// Seed of the property tests. It is fixed, so that a failure in CI can be repeated elsewhere. Set
/// another seed, or more `PROPTEST_CASES`, to search for new failures.
const SEED: (&str, &str) = ("PROPTEST_RNG_SEED", "20261128");

pub fn run(args: &Args) -> anyhow::Result<ExitCode> {
    tools::fetch();
    if kube::binary().is_none() {
        eprintln!("real Kubernetes is not built here (cargo xtask kube): its tests are skipped");
    }
    run::checked(&mut run::cargo(&["build", "--package", "kogge"]))?;
    let mut tests = run::cargo(&["test", "--workspace", "--config", &second_try()?]);
    tests.envs(args.without_kube.then_some((retry::WITHOUT_KUBE, "1")));
    run_tests(tests.args(&args.cargo))?;
    Ok(ExitCode::SUCCESS)
}

/// A setting of cargo that gives failed tests a second try.
pub fn second_try() -> anyhow::Result<String> {
    let program = std::env::current_exe().context("could not find this program")?;
    let program = program.to_str().context("the path of this program is not UTF-8")?;
    Ok(format!("target.'cfg(all())'.runner = [{program:?}, \"retry\"]"))
}

/// Runs a test command of cargo, then lists the tests that were skipped and those that passed only
/// at their second try.
pub fn run_tests(command: &mut Command) -> anyhow::Result<()> {
    let (skipped, retried) = (tempfile::NamedTempFile::new()?, tempfile::NamedTempFile::new()?);
    command.env(skip::SKIPPED, skipped.path()).env(retry::RETRIED, retried.path());
    let target = std::env::var("CARGO_TARGET_DIR").unwrap_or_else(|_| "target".to_owned());
    command.env(KOGGE, run::root().join(target).join("debug/kogge"));
    if std::env::var_os(SEED.0).is_none() {
        command.env(SEED.0, SEED.1);
    }
    let result = run::checked(command);
    print_list("were skipped", &fs::read_to_string(skipped.path())?);
    print_list("failed, and passed when they ran alone", &fs::read_to_string(retried.path())?);
    result
}

fn print_list(what: &str, list: &str) {
    if !list.is_empty() {
        eprint!("\n{} tests {what}:\n{list}", list.lines().count());
    }
}
