//! `cargo xtask judge`: scenarios on the real thing that take too long for each change.

use std::process::ExitCode;

use kogge_testbed::tools::{NEWEST, OLDEST};
use kogge_testkit::skip;

use crate::{cluster, run, test};

/// Run long scenarios against real programs
#[derive(clap::Args)]
pub struct Args {
    #[command(subcommand)]
    judge: Judge,
}

#[derive(clap::Subcommand)]
enum Judge {
    /// Upgrades, recovery, drains, lost nodes, crashes, autoscaling and Services. Needs root
    ///
    /// KOGGE_OLD_BINARY names the binary of an older kogge, from which the upgrade starts.
    Real {
        /// Run only the scenarios whose names contain this
        filter: Option<String>,
    },
}

pub fn run(args: &Args) -> anyhow::Result<ExitCode> {
    let Judge::Real { filter } = &args.judge;
    [NEWEST, OLDEST].into_iter().try_for_each(cluster::prepare)?;
    test::build()?;
    let mut tests = run::cargo(&["test", "--workspace", "--features", "kogge-testbed/judge"]);
    tests.args(["--test", "real", "--", filter.as_deref().unwrap_or("judge::")]);
    // The scenarios share a fleet, so they run in one process, and one at a time.
    tests.args(["--test-threads=1", "--nocapture"]).env(skip::REQUIRE, "1");
    test::run_tests(&mut tests)?;
    Ok(ExitCode::SUCCESS)
}
