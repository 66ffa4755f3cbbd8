//! Runs programs, and waits for conditions that are too costly to check every few milliseconds.

use std::io::{Seek as _, Write as _};
use std::process::Command;
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use kogge_testkit::Deadline;

/// The limit for a step that takes seconds on an idle machine. Tests share it with compilers.
pub const PATIENCE: Duration = Duration::from_mins(3);

const PAUSE: Duration = Duration::from_millis(500);

/// Returns the output of the command. If it fails, the error has both of its outputs.
pub fn output(command: &mut Command) -> anyhow::Result<String> {
    let line = line(command);
    let output = command.output().with_context(|| format!("could not run {line}"))?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{line} ended with {}:\n{text}{errors}", output.status);
    Ok(text)
}

/// Like [`output`], with `input` as the command's standard input.
pub fn output_with(command: &mut Command, input: &str) -> anyhow::Result<String> {
    let mut file = tempfile::tempfile()?;
    file.write_all(input.as_bytes())?;
    file.rewind()?;
    output(command.stdin(file))
}

/// Calls `check` twice a second until it succeeds. After `limit`, returns its last error.
pub fn eventually<T>(
    limit: Duration,
    condition: &str,
    mut check: impl FnMut() -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let end = Deadline::after(limit);
    loop {
        let is_last = end.is_over();
        match check() {
            Err(_) if !is_last => thread::sleep(PAUSE),
            result => return result.with_context(|| format!("{condition}: not within {limit:?}")),
        }
    }
}

/// Calls `check` twice a second for `duration`, and returns its first error.
pub fn throughout(
    duration: Duration,
    mut check: impl FnMut() -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let end = Deadline::after(duration);
    while !end.is_over() {
        check()?;
        thread::sleep(PAUSE);
    }
    check()
}

/// A command that runs `script` with bash, and stops at its first error.
pub(crate) fn bash(script: &str) -> Command {
    let mut command = Command::new("bash");
    command.args(["-euo", "pipefail", "-c", script, "testbed"]);
    command
}

/// The command as a line, without the text of scripts.
fn line(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    let words = words.map(|it| it.to_string_lossy());
    words
        .map(|it| if it.contains('\n') { "SCRIPT".into() } else { it })
        .collect::<Vec<_>>()
        .join(" ")
}
