//! `cargo xtask fuzz`: runs the targets of `crates/testing/fuzz` with `cargo fuzz`.

use std::{fs, process::ExitCode};

use anyhow::ensure;
use kogge_testkit::cache;

use crate::run;

/// Fuzz the parsers. Needs cargo-fuzz and a compiler for C++
#[derive(clap::Args)]
pub struct Args {
    /// Names of the targets [default: all]
    targets: Vec<String>,
    /// Duration of each run, in minutes
    #[arg(long, default_value_t = 10)]
    minutes: u64,
}

pub fn run(args: &Args) -> anyhow::Result<ExitCode> {
    ensure!(run::exists("cargo-fuzz", "--version"), "first run: cargo install cargo-fuzz");
    let fuzz = |command| run::cargo(&["fuzz", command, "--fuzz-dir", "crates/testing/fuzz"]);
    let all = run::output(&mut fuzz("list"))?;
    let folder = cache::root().join("fuzz");
    let mut targets: Vec<&str> = args.targets.iter().map(String::as_str).collect();
    targets.extend(all.lines().filter(|_| args.targets.is_empty()));
    for target in targets {
        let corpus = folder.join(target);
        fs::create_dir_all(&corpus)?;
        let mut command = fuzz("run");
        // The parsers have no unsafe code, and a sanitizer would need the nightly compiler.
        command.args(["--sanitizer", "none", "--features", "programs", "--target-dir"]);
        command.arg(folder.join("target")).arg(target).arg(&corpus).args(["--", "-timeout=10"]);
        command.arg(format!("-artifact_prefix={}-", corpus.display()));
        run::checked(command.arg(format!("-max_total_time={}", args.minutes * 60)))?;
    }
    Ok(ExitCode::SUCCESS)
}
