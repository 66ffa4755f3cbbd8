//! `cargo xtask soak`: runs two tests for longer than CI does.

use std::process::ExitCode;

use anyhow::Context as _;
use kogge_testkit::{browser, kube, skip};

use crate::{run, test, tools};

/// Check for a long time that an idle cluster gets no write, and that the console does not grow
#[derive(clap::Args)]
pub struct Args {
    /// Run only this check
    #[arg(value_enum)]
    check: Option<Check>,
    /// Duration of each check in minutes
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
    minutes: u64,
}

#[derive(Clone, Copy, PartialEq, clap::ValueEnum)]
enum Check {
    /// kogge writes none of its objects on a real cluster where nothing changes
    Idle,
    /// The memory of a browser and of the console stays the same while pods come and go
    Console,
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
    if args.check != Some(Check::Console) {
        let binary = crate::kube::build()?
            .context("Go is not installed: there is no real Kubernetes to test on")?;
        let mut idle = test("kube", "idle_cluster");
        test::run_tests(idle.env(kube::BINARY, binary).env("KOGGE_REST_SECONDS", &seconds))?;
    }
    if args.check != Some(Check::Idle) {
        browser::script("live.mjs", "kogge".as_ref()).context(browser::MISSING)?;
        test::run_tests(test("e2e", "open_pages").env("KOGGE_CHURN_SECONDS", &seconds))?;
    }
    Ok(ExitCode::SUCCESS)
}
