//! `cargo xtask cluster` as a program of its own, for the tests of this crate.

use std::process::ExitCode;

use clap::Parser;
use kogge_testbed::cli;

#[derive(Parser)]
enum Program {
    Cluster(cli::Args),
}

fn main() -> anyhow::Result<ExitCode> {
    let Program::Cluster(args) = Program::parse();
    cli::run(&args)
}
