//! The summary of a run: its slowest tests, its failures, and each tier's total against its budget.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;

use super::{
    process::{Finished, Verdict},
    tiers::Tier,
};

const SLOWEST: usize = 20;

/// The results of one tier.
pub struct Run<'a> {
    pub tier: Tier,
    pub results: Vec<Finished<'a>>,
    pub time: Duration,
}

impl Run<'_> {
    pub fn has_passed(&self) -> bool {
        self.results.iter().all(|it| it.verdict != Verdict::Failed)
    }

    fn total(&self) -> String {
        let cpu: Duration = self.results.iter().map(|it| it.cpu).sum();
        let budget = self.tier.budget();
        let mut text = format!(
            "{}: {} tests in {}, with {} of CPU time; the budget is {}\n",
            self.tier,
            self.results.len(),
            minutes(self.time),
            minutes(cpu),
            minutes(budget),
        );
        if self.time > budget {
            text.push_str(&format!(
                "warning: {} is over its budget. On a fast machine, make the slowest tests cheaper, \
                 or move them (CONTRIBUTING.md)\n",
                self.tier
            ));
        }
        text
    }
}

pub fn line(finished: &Finished<'_>) -> String {
    let word = match finished.verdict {
        Verdict::Passed => "ok",
        Verdict::Skipped(_) => "skipped",
        Verdict::Flaky => "FLAKY",
        Verdict::Failed => "FAILED",
    };
    let time = finished.time.as_secs_f64();
    let cpu = finished.cpu.as_secs_f64();
    format!("{word:>7} {time:6.1} s {cpu:6.1} s CPU  {}\n", finished.test)
}

/// `times` is the file with the times of all tests.
pub fn summary(runs: &[Run<'_>], times: &Path) -> String {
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
    let lines_of = |verdict: Verdict| -> Vec<String> {
        all.iter().filter(|it| it.verdict == verdict).map(|it| line(it)).collect()
    };
    let flaky = lines_of(Verdict::Flaky);
    let failed = lines_of(Verdict::Failed);
    for (title, lines) in [("failed, and passed alone; find the race", &flaky), ("failed", &failed)]
    {
        if !lines.is_empty() {
            text.push_str(&format!("\nThese tests {title}:\n{}", lines.concat()));
        }
    }
    text.push('\n');
    text.extend(runs.iter().map(Run::total));
    let passed = all.len() - skipped - failed.len();
    text + &format!("{passed} passed, {} failed, {skipped} skipped", failed.len())
}

pub fn save_times(runs: &[Run<'_>], path: &Path) -> anyhow::Result<()> {
    let mut table = "tier\tseconds\tCPU seconds\ttest\n".to_owned();
    for run in runs {
        for Finished { time, cpu, test, .. } in &run.results {
            let tier = run.tier as u8;
            table.push_str(&format!(
                "{tier}\t{:.2}\t{:.2}\t{test}\n",
                time.as_secs_f64(),
                cpu.as_secs_f64()
            ));
        }
    }
    fs::write(path, table).with_context(|| format!("could not write {}", path.display()))
}

fn minutes(time: Duration) -> String {
    format!("{}:{:02} min", time.as_secs() / 60, time.as_secs() % 60)
}

#[cfg(test)]
mod tests {
    use super::{super::binaries::Test, *};

    fn run_of<'a>(test: &'a Test, verdicts: &[Verdict], time: Duration) -> Run<'a> {
        let finished = |verdict: &Verdict| Finished {
            test,
            verdict: verdict.clone(),
            time: Duration::from_secs(2),
            cpu: Duration::from_secs(1),
            output: String::new(),
        };
        Run { tier: Tier::Quick, results: verdicts.iter().map(finished).collect(), time }
    }

    #[test]
    fn an_exceeded_budget_warns_and_fails_nothing() {
        let test = Test::default();
        let budget = Tier::Quick.budget();
        for (time, warns) in [(budget, false), (budget + Duration::from_secs(1), true)] {
            let run = run_of(&test, &[Verdict::Passed], time);
            assert!(run.has_passed());
            assert_eq!(summary(&[run], Path::new("times")).contains("over its budget"), warns);
        }
    }

    #[test]
    fn summary_names_each_test_that_did_not_simply_pass() {
        let test = Test { binary: "e2e".into(), name: "a::b".into(), ..Test::default() };
        let skipped = Verdict::Skipped("helm is missing".into());
        let verdicts = [Verdict::Passed, skipped, Verdict::Flaky, Verdict::Failed];
        let run = run_of(&test, &verdicts, Duration::from_secs(65));
        assert!(!run.has_passed());
        let text = summary(&[run], Path::new("times"));
        for part in [
            "skipped e2e a::b: helm is missing\n",
            "find the race:\n  FLAKY    2.0 s    1.0 s CPU  e2e a::b\n",
            "These tests failed:\n FAILED",
            "tier 1: 4 tests in 1:05 min, with 0:04 min of CPU time",
            "\n2 passed, 1 failed, 1 skipped",
        ] {
            assert!(text.contains(part), "{part:?} is missing in:\n{text}");
        }
    }
}
