//! Runs one test binary, and gives failed tests a second try, alone.
//!
//! Without cargo-nextest, `cargo xtask test` sets this as cargo's runner. Many tests start servers
//! and wait for them with a deadline, which a busy machine can miss. A test that fails alone as well
//! fails the run. One that passes alone is listed at the end of the run, so that its cause is found.

use std::fs::OpenOptions;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::process::{Command, ExitCode, Stdio};

use anyhow::Context as _;

/// A file to which each test that passed at its second try adds a line.
pub const RETRIED: &str = "KOGGE_RETRIED";

/// More failures than this are a fault of the code and not of a busy machine.
const MOST: usize = 5;

/// Run a test binary for cargo
#[derive(clap::Args)]
pub struct Args {
    /// Path and arguments of the binary
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, required = true)]
    command: Vec<String>,
}

pub fn run(args: &Args) -> anyhow::Result<ExitCode> {
    let (binary, arguments) = args.command.split_first().context("no binary is given")?;
    let (passed, failed) = first_try(Command::new(binary).args(arguments), &mut io::stdout())?;
    if passed {
        return Ok(ExitCode::SUCCESS);
    }
    if failed.is_empty() || MOST < failed.len() {
        return Ok(ExitCode::FAILURE);
    }
    eprintln!("\nsecond try, one by one: {}", failed.join(", "));
    let mut again = Command::new(binary);
    let status = again.args(&failed).args(["--exact", "--test-threads=1"]).status()?;
    if !status.success() {
        return Ok(ExitCode::FAILURE);
    }
    for test in &failed {
        record(test).context("could not record a second try")?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Runs the command, passes its output on, and returns whether it succeeded and the failed tests.
fn first_try(
    command: &mut Command,
    out: &mut impl io::Write,
) -> anyhow::Result<(bool, Vec<String>)> {
    let mut child = command.stdout(Stdio::piped()).spawn().context("could not run the tests")?;
    let output = child.stdout.take().context("the tests have no output")?;
    let mut failed = Vec::new();
    for line in BufReader::new(output).split(b'\n') {
        let line = line?;
        out.write_all(&line)?;
        out.write_all(b"\n")?;
        failed.extend(failed_test(&String::from_utf8_lossy(&line)).map(str::to_owned));
    }
    Ok((child.wait()?.success(), failed))
}

/// The test that a line of the test harness reports as failed.
fn failed_test(line: &str) -> Option<&str> {
    let name = line.strip_prefix("test ")?.strip_suffix(" ... FAILED")?;
    // A test that should panic is marked behind its name.
    Some(name.strip_suffix(" - should panic").unwrap_or(name))
}

fn record(test: &str) -> io::Result<()> {
    let Some(list) = std::env::var_os(RETRIED) else { return Ok(()) };
    let mut file = OpenOptions::new().create(true).append(true).open(list)?;
    writeln!(file, "{test}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(script: &str, want: (bool, &[&str])) {
        let (passed, failed) =
            first_try(Command::new("sh").args(["-c", script]), &mut io::sink()).unwrap();
        assert_eq!(
            (passed, failed.iter().map(String::as_str).collect::<Vec<_>>()),
            (want.0, want.1.to_vec())
        );
    }

    #[test]
    fn failed_tests_are_read_from_the_output() {
        check("echo 'test a::b ... ok'", (true, &[]));
        check(
            "echo 'test a::b ... FAILED'; echo 'test c - should panic ... FAILED'; exit 101",
            (false, &["a::b", "c"]),
        );
        check("exit 1", (false, &[]));
    }
}
