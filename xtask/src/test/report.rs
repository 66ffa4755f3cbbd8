//! The summary of a run: its slowest tests, the total of each group, and last the tests that failed.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use kogge_model::text::count;

use super::{
    process::{Finished, Verdict},
    tiers::{self, Group},
};

const SLOWEST: usize = 20;

/// The results of one group.
pub struct Run<'a> {
    pub group: Group,
    pub results: Vec<Finished<'a>>,
    /// The number of tests that had not started at the deadline.
    pub left_out: usize,
    pub time: Duration,
}

impl Run<'_> {
    pub fn has_passed(&self) -> bool {
        self.results.iter().all(|it| it.verdict != Verdict::Failed)
    }

    fn total(&self) -> String {
        let cpu: Duration = self.results.iter().map(|it| it.cpu).sum();
        let mut text = format!(
            "{}: {} in {}, with {} of CPU time",
            self.group,
            count(self.results.len(), "test"),
            minutes(self.time),
            minutes(cpu),
        );
        if self.group == Group::Slice {
            text.push_str(&format!("; {} left out at the deadline", count(self.left_out, "test")));
        }
        text + "\n"
    }
}

fn word(verdict: &Verdict) -> &'static str {
    match verdict {
        Verdict::Passed => "ok",
        Verdict::Skipped(_) => "skipped",
        Verdict::Flaky => "FLAKY",
        Verdict::Failed => "FAILED",
    }
}

pub fn line(finished: &Finished<'_>) -> String {
    let word = word(&finished.verdict);
    let time = finished.time.as_secs_f64();
    let cpu = finished.cpu.as_secs_f64();
    format!("{word:>7} {time:6.1} s {cpu:6.1} s CPU  {}\n", finished.test)
}

/// `times` is the file with the times of all tests. `notes` follow the totals.
pub fn summary(runs: &[Run<'_>], times: &Path, notes: &[String]) -> String {
    let mut all: Vec<&Finished<'_>> = runs.iter().flat_map(|it| &it.results).collect();
    all.sort_by_key(|it| std::cmp::Reverse(it.time));
    let mut text = format!("\nThe slowest tests ({} has all):\n", times.display());
    text.extend(all.iter().take(SLOWEST).map(|it| line(it)));
    let mut skipped = 0;
    for finished in &all {
        if let Verdict::Skipped(missing) = &finished.verdict {
            text.push_str(&format!("skipped {}: {missing}\n", finished.test));
            skipped += 1;
        }
    }
    text.push('\n');
    text.extend(runs.iter().map(Run::total));
    text.extend(notes.iter().map(|it| format!("{it}\n")));
    let lines_of = |verdict: Verdict| -> Vec<String> {
        let with_command =
            |it: &&Finished<'_>| format!("{} {}\n", word(&verdict), it.test.command());
        all.iter().filter(|it| it.verdict == verdict).map(with_command).collect()
    };
    let flaky = lines_of(Verdict::Flaky);
    let failed = lines_of(Verdict::Failed);
    for (title, lines) in [("failed, and passed alone; find the race", &flaky), ("failed", &failed)]
    {
        if !lines.is_empty() {
            text.push_str(&format!("\nThese tests {title}:\n{}", lines.concat()));
        }
    }
    let passed = all.len() - skipped - failed.len();
    text + &format!("{passed} passed, {} failed, {skipped} skipped", failed.len())
}

pub fn save_times(runs: &[Run<'_>], path: &Path) -> anyhow::Result<()> {
    let mut table = "tier\tseconds\tCPU seconds\ttest\n".to_owned();
    for run in runs {
        for Finished { time, cpu, test, .. } in &run.results {
            let tier = tiers::place(test).tier as u8;
            table.push_str(&format!(
                "{tier}\t{:.2}\t{:.2}\t{test}\n",
                time.as_secs_f64(),
                cpu.as_secs_f64()
            ));
        }
    }
    fs::write(path, table).with_context(|| format!("could not write {}", path.display()))
}

pub fn minutes(time: Duration) -> String {
    format!("{}:{:02} min", time.as_secs() / 60, time.as_secs() % 60)
}

#[cfg(test)]
mod tests {
    use super::{super::binaries::Test, *};

    #[test]
    fn summary_ends_with_the_commands_of_the_tests_that_failed() {
        let tests = [Test::named("e2e", "a::b"), Test::named("unit/hub", "c::d")];
        let finished = |test, verdict| Finished {
            test,
            verdict,
            time: Duration::from_secs(2),
            cpu: Duration::from_secs(1),
            output: String::new(),
        };
        let results = vec![
            finished(&tests[0], Verdict::Passed),
            finished(&tests[0], Verdict::Skipped("helm is missing".into())),
            finished(&tests[0], Verdict::Flaky),
            finished(&tests[1], Verdict::Failed),
        ];
        let run = Run { group: Group::Slice, results, left_out: 3, time: Duration::from_secs(65) };
        assert!(!run.has_passed());
        let text = summary(&[run], Path::new("times"), &["a note".to_owned()]);
        let end = "skipped e2e a::b: helm is missing

the slice: 4 tests in 1:05 min, with 0:04 min of CPU time; 3 tests left out at the deadline
a note

These tests failed, and passed alone; find the race:
FLAKY cargo xtask test --test e2e a::b

These tests failed:
FAILED cargo xtask test --unit hub c::d
2 passed, 1 failed, 1 skipped";
        assert!(text.ends_with(end), "{text}");
    }
}
