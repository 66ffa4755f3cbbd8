//! `cargo xtask cluster`: real clusters with real containers. `kogge-testbed` does the work.

use std::process::ExitCode;

pub use kogge_testbed::cli::Args;

use crate::tools;

pub fn run(args: &Args) -> anyhow::Result<ExitCode> {
    if args.needs_helm() {
        tools::fetch_helm()?;
    }
    kogge_testbed::cli::run(args)
}

/// Downloads and builds all that clusters of this version of Kubernetes need, unless it is cached.
pub fn prepare(version: &str) -> anyhow::Result<()> {
    tools::fetch_helm()?;
    kogge_testbed::tools::fetch(version)
}
