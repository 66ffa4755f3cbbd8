//! `cargo xtask decide`: replays recorded placement decisions.
//!
//! The `kogge` binary decides, so that xtask does not depend on the hub.

use std::path::{self, PathBuf};
use std::process::{Command, ExitCode};

use anyhow::Context as _;

use crate::test;

/// Print the placement decision for each recorded case, as one line of JSON
///
/// docs/internals/placement.md describes the input and the output.
#[derive(clap::Args)]
pub struct Args {
    /// JSON files with Karmada's objects: template, policy, clusters and binding
    #[arg(required = true, value_name = "CASE")]
    cases: Vec<PathBuf>,
}

pub fn run(args: &Args) -> anyhow::Result<ExitCode> {
    let mut kogge = Command::new(test::build()?);
    kogge.arg("decide");
    for case in &args.cases {
        kogge.arg(path::absolute(case)?);
    }
    let status = kogge.status().context("could not run kogge")?;
    Ok(if status.success() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
