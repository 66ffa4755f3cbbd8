//! Runs one test in a process of its own, and measures it.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::Context as _;
use kogge_testkit::{skip, wait::Stopwatch};
use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};
use tempfile::NamedTempFile;

use super::binaries::Test;
use crate::run;

/// A test that takes longer is killed. Its children then end by themselves.
const TIME_LIMIT: Duration = Duration::from_mins(15);

/// The time between two lines about a test that still runs.
const REMINDER: Duration = Duration::from_mins(2);

pub struct Running<'a> {
    pub test: &'a Test,
    child: Child,
    output: NamedTempFile,
    /// Reads the output while the test runs, for a user who watches it. Such a test has no time limit.
    watcher: Option<File>,
    stopwatch: Stopwatch,
    next_reminder: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    Passed,
    /// The test lacks this tool.
    Skipped(String),
    /// The test has failed, and then passed alone.
    Flaky,
    Failed,
}

#[derive(Clone, Debug)]
pub struct Finished<'a> {
    pub test: &'a Test,
    pub verdict: Verdict,
    pub time: Duration,
    /// The time of the test and of the children that it has waited for. Zero outside Linux.
    pub cpu: Duration,
    pub output: String,
}

impl Finished<'_> {
    pub fn is_over_limit(&self) -> bool {
        self.time > TIME_LIMIT
    }
}

impl<'a> Running<'a> {
    pub fn start(
        test: &'a Test,
        variables: &[(&str, OsString)],
        is_watched: bool,
    ) -> anyhow::Result<Self> {
        let output = NamedTempFile::new()?;
        let watcher = is_watched.then(|| output.reopen()).transpose()?;
        let mut command = Command::new(&test.program);
        command.args(["--exact", &test.name, "--nocapture"]).current_dir(&test.folder);
        // Cargo sets the first. Without the second, insta would run cargo.
        command.env("CARGO_MANIFEST_DIR", &test.folder).env("INSTA_WORKSPACE_ROOT", run::root());
        super::set_variables(&mut command);
        command.envs(variables.iter().map(|(name, value)| (name, value))).stdin(Stdio::null());
        command.stdout(output.as_file().try_clone()?).stderr(output.as_file().try_clone()?);
        let child = command.spawn().with_context(|| format!("could not start {test}"))?;
        let stopwatch = Stopwatch::start();
        Ok(Self { test, child, output, watcher, stopwatch, next_reminder: REMINDER })
    }

    /// Returns the result once the test has ended.
    pub fn finished(&mut self) -> anyhow::Result<Option<Finished<'a>>> {
        let time = self.stopwatch.elapsed();
        // The process must stay until its times are read.
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        let has_ended = waitid(WaitId::Pid(Pid::from_child(&self.child)), options)?.is_some();
        if let Some(watcher) = &mut self.watcher {
            io::copy(watcher, &mut io::stderr())?;
        }
        if !has_ended {
            if time > TIME_LIMIT && self.watcher.is_none() {
                self.child.kill()?;
            } else if time > self.next_reminder {
                eprintln!("still running after {} min: {}", time.as_secs() / 60, self.test);
                self.next_reminder += REMINDER;
            }
            return Ok(None);
        }
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.child.id()));
        let cpu = cpu_time(&stat.unwrap_or_default());
        let status = self.child.wait()?;
        let mut output = String::from_utf8_lossy(&fs::read(&self.output)?).into_owned();
        if status.code().is_none() {
            output
                .push_str(&format!("the test ended with {status}; its limit is {TIME_LIMIT:?}\n"));
        }
        let verdict = verdict(status.success(), &output);
        Ok(Some(Finished { test: self.test, verdict, time, cpu, output }))
    }
}

impl Drop for Running<'_> {
    /// No test outlives a runner that ends with an error.
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn verdict(is_success: bool, output: &str) -> Verdict {
    let skipped = output.split_once(skip::MARK).and_then(|(_, rest)| rest.lines().next());
    match skipped.and_then(|it| it.split_once(": ")) {
        _ if !is_success => Verdict::Failed,
        Some((_, missing)) => Verdict::Skipped(missing.to_owned()),
        None => Verdict::Passed,
    }
}

/// Sums the fields `utime`, `stime`, `cutime` and `cstime` of `/proc/PID/stat`, which count 10 ms.
fn cpu_time(stat: &str) -> Duration {
    let fields = stat.rsplit(')').next().unwrap_or_default().split_whitespace();
    let ticks: u64 = fields.skip(11).take(4).filter_map(|it| it.parse::<u64>().ok()).sum();
    Duration::from_millis(10 * ticks)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_outweighs_a_skip() {
        let skipped = format!("running 1 test\n{}a::b: helm is missing\nok\n", skip::MARK);
        assert_eq!(verdict(true, &skipped), Verdict::Skipped("helm is missing".to_owned()));
        assert_eq!(verdict(false, &skipped), Verdict::Failed);
        assert_eq!(verdict(true, "running 1 test\n"), Verdict::Passed);
    }

    #[test]
    fn cpu_time_includes_the_children() {
        let stat = "7 (a (b) c) Z 1 7 7 0 -1 4227084 900 80 0 0 100 20 3 4 20 0 1 0";
        assert_eq!(cpu_time(stat), Duration::from_millis(1_270));
    }
}
