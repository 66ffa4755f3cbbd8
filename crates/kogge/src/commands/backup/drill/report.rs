//! The result of a drill, and its text.

use std::collections::BTreeMap;

use kogge_backup::{Mode, Report, Section};
use kogge_model::{terminal::printable, text::count};
use serde::Serialize;

use super::workloads::Workloads;
use crate::commands::backup::verify::Grade;

pub const LIMITS: &str = "\
A drill cannot show that images can be pulled, that programs start, that webhooks accept the
objects, or that a cluster has capacity. A drill restores no data of volumes.
";

/// The text names no more workloads. JSON has all.
const MOST_LINES: usize = 20;

#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Drilled {
    pub backup: String,
    pub result: Grade,
    /// The time to read and to restore the backup.
    pub seconds: f64,
    pub problems: Vec<String>,
    /// The outcome of the restore.
    pub restored: Option<Report>,
    /// The comparison of the restored objects with the backup.
    pub compared: Option<Report>,
    /// The number of objects of each resource that the simulation lacks.
    pub not_assessable: BTreeMap<String, u64>,
    pub excluded: Vec<String>,
    /// `None` for a hub, which runs no pods.
    pub workloads: Option<Workloads>,
}

impl Drilled {
    pub fn new(backup: &str) -> Self {
        Self { backup: backup.to_owned(), ..Self::default() }
    }

    pub fn stopped(backup: &str, error: &anyhow::Error) -> Self {
        Self { result: Grade::of(error), problems: vec![format!("{error:#}")], ..Self::new(backup) }
    }

    /// Workloads do not count, since simulated nodes and volumes differ from real ones.
    pub fn graded(self, restored: &Report, compared: &Report) -> Self {
        let result = if is_refused(restored) || compared.errors() + compared.counts.differing > 0 {
            Grade::Failed
        } else if compared.counts.unchanged == 0 || !self.not_assessable.is_empty() {
            Grade::NotAssessable
        } else {
            Grade::Passed
        };
        Self { result, restored: Some(restored.clone()), compared: Some(compared.clone()), ..self }
    }

    pub fn text(&self) -> String {
        let mut lines: Vec<String> = self.problems.iter().map(|it| printable(it)).collect();
        if let Some((restored, compared)) = self.restored.as_ref().zip(self.compared.as_ref()) {
            let target =
                if self.workloads.is_some() { "a simulated cluster" } else { "a hub in memory" };
            lines.push(format!("Restored into {target} in {:.1} s.", self.seconds));
            let report = match self.result {
                // The restore has the reason for a missing object.
                Grade::Failed if is_refused(restored) => restored.text(Mode::Restore),
                Grade::Failed => compared.text(Mode::Drill),
                _ => compared.summary(Mode::Drill) + &skipped(compared),
            };
            lines.extend(report.lines().filter(|it| !it.is_empty()).map(str::to_owned));
            lines.extend(self.gaps(compared));
            lines.extend(self.workloads.iter().flat_map(readiness));
        }
        let lines = lines.iter().map(|it| format!("  {it}\n")).collect::<Vec<_>>().concat();
        format!("{}: {}\n{lines}", printable(&self.backup), self.result)
    }

    fn gaps(&self, compared: &Report) -> Vec<String> {
        let lacking = self.not_assessable.iter().map(|(resource, number)| {
            let objects = count(number, "object");
            let resource = printable(resource);
            format!(
                "Not assessable: {objects} of {resource}. Neither the simulation nor the backup \
                 defines this kind."
            )
        });
        let mut lines: Vec<String> = lacking.collect();
        if compared.counts.total() == compared.counts.skipped {
            lines.push("Not assessable: the backup has no object that the drill restores.".into());
        }
        if !self.excluded.is_empty() {
            lines.push(format!("Left out: {}.", printable(&self.excluded.join(", "))));
        }
        lines
    }
}

/// Whether the target refused an object, or a patch of one that it had accepted. It would then
/// refuse the patches of the object's controller too.
fn is_refused(restored: &Report) -> bool {
    let mut warnings = restored.causes(Section::Warnings).iter();
    let is_patch = |it: &str| it.starts_with("could not restore its");
    // The error about an empty backup refuses no object.
    (restored.errors() > 0 && restored.counts.total() > 0)
        || warnings.any(|it| it.reason == "Invalid" && is_patch(&it.message))
}

fn skipped(report: &Report) -> String {
    let causes = report.causes(Section::Skipped).iter();
    let causes: Vec<_> = causes.map(|it| format!("{} {}", it.count, it.reason)).collect();
    if causes.is_empty() {
        return String::new();
    }
    format!("\nSkipped, as in every restore: {}.", causes.join(", "))
}

fn readiness(workloads: &Workloads) -> Vec<String> {
    let Workloads { ready, not_ready } = workloads;
    let total = ready + not_ready.len();
    if total == 0 {
        return Vec::new();
    }
    let mut lines = vec![format!("{ready} of {} became ready.", count(total as u64, "workload"))];
    lines.extend(not_ready.iter().take(MOST_LINES).map(|it| format!("  {}", printable(it))));
    if not_ready.len() > MOST_LINES {
        lines.push(format!("  and {} more; see -o json", not_ready.len() - MOST_LINES));
    }
    lines
}

#[cfg(test)]
mod tests {
    use kogge_backup::Problem;

    use super::*;

    #[test]
    fn object_that_accepts_no_patch_fails_the_drill() {
        let mut restored = Report::default();
        let mut compared = Report::default();
        compared.counts.unchanged = 1;
        assert_eq!(Drilled::new("a").graded(&restored, &compared).result, Grade::Passed);
        let message = "could not restore its managedFields: data: field is immutable";
        restored.warn(None, Problem::new("Invalid", message));
        assert_eq!(Drilled::new("a").graded(&restored, &compared).result, Grade::Failed);
    }
}
