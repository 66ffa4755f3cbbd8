//! `cargo xtask test`: runs every test that can run on this machine.
//!
//! Every selection of tests builds with the features of the whole workspace, so no crate is
//! compiled twice. Cargo builds the binary for the integration tests of its own package.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, ExitCode};

use anyhow::Context as _;
use kogge_testkit::{kube, skip};

use crate::{retry, run, tools};

/// Run every test that can run here, after fetching kubectl and other tools
///
/// Tests on real Kubernetes run where `cargo xtask kube` has built it. Elsewhere they are skipped
/// and counted. With cargo-nextest, the tests of all binaries run at the same time.
#[derive(clap::Args)]
pub struct Args {
    /// Run only the unit tests of this crate, such as hub
    #[arg(long, value_name = "CRATE")]
    unit: Option<String>,
    /// Passed on to cargo: a part of the tests' names, `--test e2e`, `--no-fail-fast`
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    cargo: Vec<String>,
}

/// Path of the built binary, for tests of other crates.
const KOGGE: &str = "KOGGE_BINARY";

/// Seed of the property tests. It is fixed, so that a failure in CI can be repeated elsewhere. Set
/// another seed, or more `PROPTEST_CASES`, to search for new failures.
const SEED: (&str, &str) = ("PROPTEST_RNG_SEED", "20261128");

/// The number of tests that nextest runs at a time.
const THREADS: &str = "NEXTEST_TEST_THREADS";

pub fn run(args: &Args) -> anyhow::Result<ExitCode> {
    let mut tests = runner()?;
    match args.unit.as_deref() {
        Some("kogge") => tests.args(["--package", "kogge", "--bins"]),
        // The package `kogge` has no library. Its dependencies have the features of the workspace.
        Some(unit) => {
            tests.args(["--package", "kogge", "--lib", "--package", &format!("kogge-{unit}")])
        }
        None => tests.arg("--workspace"),
    };
    tools::fetch();
    if args.unit.is_none() && kube::binary().is_none() {
        eprintln!("real Kubernetes is not built here (cargo xtask kube): its tests are skipped");
    }
    run_tests(tests.args(&args.cargo))?;
    let is_all = args.unit.is_none() && args.cargo.iter().all(|it| it == "--no-fail-fast");
    if is_all && has_nextest() {
        run::checked(&mut run::cargo(&["test", "--workspace", "--doc"]))?;
    }
    Ok(ExitCode::SUCCESS)
}

fn has_nextest() -> bool {
    run::exists("cargo-nextest", "--version")
}

/// Returns `cargo nextest run` where it is installed, and else `cargo test`. With both, a failed
/// test gets a second try.
fn runner() -> anyhow::Result<Command> {
    if has_nextest() {
        // Most tests wait. Its configuration lets the others run alone, which cargo cannot do.
        let threads = 2 * std::thread::available_parallelism().map_or(1, usize::from);
        let mut nextest = run::cargo(&["nextest", "run"]);
        nextest.envs(std::env::var_os(THREADS).is_none().then(|| (THREADS, threads.to_string())));
        return Ok(nextest);
    }
    let program = std::env::current_exe().context("could not find this program")?;
    let program = program.to_str().context("the path of this program is not UTF-8")?;
    let second_try = format!("target.'cfg(all())'.runner = [{program:?}, \"retry\"]");
    Ok(run::cargo(&["test", "--config", &second_try]))
}

/// Builds the binary as the tests do, and returns its path.
pub fn build() -> anyhow::Result<PathBuf> {
    run::checked(&mut run::cargo(&["test", "--workspace", "--no-run", "--test", "e2e"]))?;
    Ok(binary())
}

fn binary() -> PathBuf {
    let target = std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
    run::root().join(target).join("debug/kogge")
}

/// Runs a test command of cargo, then lists the tests that were skipped and those that passed only
/// at their second try.
pub fn run_tests(command: &mut Command) -> anyhow::Result<()> {
    let (skipped, retried) = (tempfile::NamedTempFile::new()?, tempfile::NamedTempFile::new()?);
    command.env(skip::SKIPPED, skipped.path()).env(retry::RETRIED, retried.path());
    command.env(KOGGE, binary());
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
