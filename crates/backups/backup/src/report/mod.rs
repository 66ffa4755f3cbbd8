//! The report of a backup, a restore, a dry run or a drill.
//!
//! Counts are exact. Objects with the same cause are folded into one entry with a few examples, and
//! each section has a budget of bytes, so the report of any backup fits into a Restore.

mod causes;
mod results;
#[cfg(test)]
mod tests;
mod text;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use self::{
    causes::{Cause, Example},
    results::{Messages, Results},
    text::Mode,
};
use crate::{Action, Difference, ObjectRef, Problem, RestorePhase, Skip};
use causes::Causes;

const NOTHING_SELECTED: &str = "NothingSelected";

/// The result for one object.
#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    Created,
    Unchanged,
    Updated(Vec<Difference>),
    Differs(Vec<Difference>),
    Skipped(Skip),
    Failed(Problem),
}

impl From<Action> for Outcome {
    fn from(action: Action) -> Self {
        match action {
            Action::Create => Self::Created,
            Action::Unchanged => Self::Unchanged,
            Action::Leave(differences) => Self::Differs(differences),
            Action::Update { differences, .. } => Self::Updated(differences),
            Action::Skip(reason) => Self::Skipped(reason),
        }
    }
}

/// The number of objects with each [`Outcome`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Counts {
    pub created: u64,
    pub updated: u64,
    pub unchanged: u64,
    pub differing: u64,
    pub skipped: u64,
    pub failed: u64,
}

impl Counts {
    pub fn total(&self) -> u64 {
        self.created + self.updated + self.unchanged + self.differing + self.skipped + self.failed
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Section {
    Created,
    Updated,
    Skipped,
    Differing,
    Warnings,
    Errors,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    pub counts: Counts,
    #[serde(rename = "causes")]
    sections: BTreeMap<Section, Causes>,
}

impl Report {
    pub fn record(&mut self, at: &ObjectRef, outcome: Outcome) {
        let of_resource = || Problem::new(&at.resource, "");
        let counts = &mut self.counts;
        let (count, section, problem, differences) = match outcome {
            Outcome::Unchanged => return counts.unchanged += 1,
            Outcome::Created => (&mut counts.created, Section::Created, of_resource(), Vec::new()),
            Outcome::Updated(it) => (&mut counts.updated, Section::Updated, of_resource(), it),
            Outcome::Differs(it) => (&mut counts.differing, Section::Differing, of_resource(), it),
            Outcome::Skipped(it) => {
                let problem = Problem::new(it.reason(), it.to_string());
                (&mut counts.skipped, Section::Skipped, problem, Vec::new())
            }
            Outcome::Failed(it) => (&mut counts.failed, Section::Errors, it, Vec::new()),
        };
        *count += 1;
        self.add(section, Cause::new(problem, Some(at), differences));
    }

    /// Counts an object as updated that was recorded as differing.
    pub fn record_replacement(&mut self, at: &ObjectRef) {
        if self.sections.get_mut(&Section::Differing).is_some_and(|it| it.remove(at)) {
            self.sections.retain(|_, it| !it.all.is_empty());
            self.counts.differing -= 1;
            self.record(at, Outcome::Updated(Vec::new()));
        }
    }

    pub fn warn(&mut self, at: Option<&ObjectRef>, problem: Problem) {
        self.add(Section::Warnings, Cause::new(problem, at, Vec::new()));
    }

    /// Records an error that is not the outcome of an object.
    pub fn fail(&mut self, at: Option<&ObjectRef>, problem: Problem) {
        self.add(Section::Errors, Cause::new(problem, at, Vec::new()));
    }

    /// Records an error if a restore has ended without any object.
    pub fn fail_if_empty(&mut self) {
        if self.counts.total() == 0 && self.errors() == 0 {
            let message = "the restore selects no object of the backup; check the name of the \
                           backup and the filters";
            self.fail(None, Problem::new(NOTHING_SELECTED, message));
        }
    }

    pub fn merge(&mut self, other: Self) {
        self.counts.created += other.counts.created;
        self.counts.updated += other.counts.updated;
        self.counts.unchanged += other.counts.unchanged;
        self.counts.differing += other.counts.differing;
        self.counts.skipped += other.counts.skipped;
        self.counts.failed += other.counts.failed;
        for (section, causes) in other.sections {
            for cause in causes.all {
                self.add(section, cause);
            }
        }
    }

    /// Returns the causes of a section, in the order of their first object.
    pub fn causes(&self, section: Section) -> &[Cause] {
        self.sections.get(&section).map_or(&[], |it| &it.all)
    }

    pub fn errors(&self) -> u64 {
        self.causes(Section::Errors).iter().map(|it| it.count).sum()
    }

    /// As in Velero, each object that differs and is left counts as a warning.
    pub fn warnings(&self) -> u64 {
        self.counts.differing
            + self.causes(Section::Warnings).iter().map(|it| it.count).sum::<u64>()
    }

    pub fn phase(&self) -> RestorePhase {
        if self.errors() == 0 { RestorePhase::Completed } else { RestorePhase::PartiallyFailed }
    }

    fn add(&mut self, section: Section, cause: Cause) {
        let has_details = matches!(section, Section::Updated | Section::Differing);
        self.sections.entry(section).or_default().add(cause, if has_details { 20 } else { 5 });
    }
}
