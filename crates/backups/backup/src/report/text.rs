//! The report as plain text.

use kogge_model::text::{and_more, count};

use super::{Cause, Report, Section};

/// The run that a report describes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    Restore,
    DryRun,
    /// The comparison after a restore.
    Drill,
}

impl Report {
    /// Returns the sections with their causes, and then a line with the counts.
    pub fn text(&self, mode: Mode) -> String {
        let mut text = String::new();
        for (section, causes) in &self.sections {
            text += &format!("{}:\n", heading(*section, mode));
            for cause in &causes.all {
                text += &match section {
                    Section::Created => created(cause),
                    Section::Updated | Section::Differing => differences(cause),
                    Section::Skipped | Section::Warnings | Section::Errors => problem(cause),
                };
            }
            text.push('\n');
        }
        text + &self.summary(mode) + "\n"
    }

    /// Returns the counts as one line: `12 objects: 9 created, 3 skipped.`
    pub fn summary(&self, mode: Mode) -> String {
        let counts = &self.counts;
        let (created, updated, unchanged) = match mode {
            Mode::Restore => ("created", "updated", "unchanged"),
            Mode::DryRun => ("to create", "to update", "unchanged"),
            Mode::Drill => ("created", "updated", "equal"),
        };
        let parts = [
            (counts.created, created),
            (counts.updated, updated),
            (counts.unchanged, unchanged),
            (counts.differing, "different"),
            (counts.skipped, "skipped"),
            (counts.failed, "failed"),
        ];
        let parts = parts
            .iter()
            .filter(|(number, _)| *number > 0)
            .map(|(number, word)| format!("{number} {word}"));
        match counts.total() {
            0 => "No object was selected.".to_owned(),
            total => {
                format!("{}: {}.", count(total, "object"), parts.collect::<Vec<_>>().join(", "))
            }
        }
    }
}

fn heading(section: Section, mode: Mode) -> &'static str {
    match (section, mode) {
        (Section::Created, Mode::DryRun) => "Would create",
        (Section::Created, _) => "Created",
        (Section::Updated, Mode::DryRun) => "Would update",
        (Section::Updated, _) => "Updated",
        (Section::Skipped, Mode::DryRun) => "Would skip",
        (Section::Skipped, _) => "Skipped",
        (Section::Differing, Mode::Restore) => "Different from the backup, and not changed",
        (Section::Differing, Mode::DryRun) => "Different from the backup, and would not change",
        (Section::Differing, Mode::Drill) => "Different from the backup",
        (Section::Warnings, _) => "Warnings",
        (Section::Errors, _) => "Errors",
    }
}

fn created(cause: &Cause) -> String {
    if cause.examples.is_empty() {
        return format!("  {} ({})\n", cause.reason, cause.count);
    }
    format!("  {}\n", object_list(cause))
}

fn problem(cause: &Cause) -> String {
    let line = format!("  {} ({}): {}\n", cause.reason, cause.count, cause.text());
    if cause.examples.is_empty() { line } else { format!("{line}    {}\n", object_list(cause)) }
}

fn differences(cause: &Cause) -> String {
    let mut text = String::new();
    for example in &cause.examples {
        text += &format!("  {}\n", example.object);
        for difference in &example.differences {
            text += &format!("    {difference}\n");
        }
        if example.more_differences > 0 {
            text += &format!("    and {}\n", count(example.more_differences as u64, "more field"));
        }
    }
    if unnamed(cause) > 0 {
        text += &format!("  {}: {} more\n", cause.reason, unnamed(cause));
    }
    text
}

/// Returns `pods a/x, a/y, secrets a/z and 7 more`.
pub(super) fn object_list(cause: &Cause) -> String {
    let mut previous = "";
    let mut names = Vec::new();
    for at in cause.examples.iter().map(|it| &it.object) {
        let whole = at.to_string();
        let repeated = if at.resource == previous { previous.len() + 1 } else { 0 };
        names.push(whole[repeated..].to_owned());
        previous = &at.resource;
    }
    and_more(&names.join(", "), unnamed(cause))
}

fn unnamed(cause: &Cause) -> u64 {
    cause.count.saturating_sub(cause.examples.len() as u64)
}
