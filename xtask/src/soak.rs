//! `cargo xtask soak`: runs four tests for longer than CI does.

use std::process::ExitCode;

use anyhow::Context as _;
use kogge_testkit::{browser, kube, skip};

use crate::{run, test, tools};

/// Check for a long time that an idle cluster gets no write, that the console does not grow, and
/// that random histories and faults of hubs lose nothing
#[derive(clap::Args)]
pub struct Args {
    /// Run only this check
    #[arg(value_enum)]
    check: Option<Check>,
    /// Duration of the checks idle and console, in minutes
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
    minutes: u64,
    /// The seeds of the histories
    #[arg(long, default_value = "0..10000", value_name = "FIRST..END")]
    seeds: String,
    /// The number of faults in the check hubs
    #[arg(long, default_value_t = 200)]
    faults: u32,
}

#[derive(Clone, Copy, PartialEq, clap::ValueEnum)]
enum Check {
    /// kogge writes none of its objects on a real cluster where nothing changes
    Idle,
    /// The memory of a browser and of the console stays the same while pods come and go
    Console,
    /// Random histories of a fleet keep the promises about deletions, placement and status
    Histories,
    /// Three hubs over etcd lose no write under random faults, and replace their leader in time
    Hubs,
}

pub fn run(args: &Args) -> anyhow::Result<ExitCode> {
    tools::fetch();
    let seconds = (args.minutes * 60).to_string();
    let test = |target, name| {
        let mut test =
            run::cargo(&["test", "--workspace", "--test", target, name, "--", "--nocapture"]);
        test.env(skip::REQUIRE, "1");
        test
    };
    let runs = |check| args.check.is_none_or(|it| it == check);
    let control_plane = || {
        crate::kube::build()?.context("Go is not installed: there is no real Kubernetes to test on")
    };
    if runs(Check::Hubs) {
        let mut hubs = test("kube", "faults_lose_no_write");
        test::run_tests(
            hubs.env(kube::BINARY, control_plane()?)
                .env("KOGGE_HUB_FAULTS", args.faults.to_string()),
        )?;
    }
    if runs(Check::Idle) {
        let mut idle = test("kube", "idle_cluster");
        test::run_tests(
            idle.env(kube::BINARY, control_plane()?).env("KOGGE_REST_SECONDS", &seconds),
        )?;
    }
    if runs(Check::Console) {
        browser::script("live.mjs", "kogge".as_ref()).context(browser::MISSING)?;
        test::run_tests(test("e2e", "open_pages").env("KOGGE_CHURN_SECONDS", &seconds))?;
    }
    if runs(Check::Histories) {
        // The histories run `kogge plan`. One build of both packages gives them the same features.
        let packages = ["--release", "--package", "kogge", "--package", "kogge-rig"];
        run::checked(run::cargo(&["build"]).args(packages))?;
        let mut histories = run::cargo(&["test", "--test", "rig"]);
        histories.args(packages);
        histories.args(["histories::many", "--", "--nocapture"]);
        test::run_tests(histories.env("KOGGE_HISTORIES", &args.seeds))?;
    }
    Ok(ExitCode::SUCCESS)
}
