//! The exit status of a check.

use anyhow::bail;
use kogge_checks::{Report, Severity, output};
use kogge_model::terminal::printable;

#[derive(Clone, Copy, Debug, clap::Args)]
#[group(skip)]
pub struct Flags {
    /// Exit with 3 if a problem has at least this severity
    #[arg(long, value_enum, value_name = "SEVERITY", default_value_t = FailOn::Error)]
    fail_on: FailOn,
    /// Exit with 4 if a rule is not assessable, except for facts that no API shows. Without a hub,
    /// only --fail-on never turns this off
    #[arg(long)]
    fail_on_unassessed: bool,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum FailOn {
    Error,
    Warning,
    Info,
    Never,
}

/// Ends the program with its code, and without a message. Errors have 1, and wrong arguments 2.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub enum Failed {
    #[error("the check has found problems")]
    Problems = 3,
    #[error("some rules are not assessable")]
    NotAssessable = 4,
}

impl Flags {
    /// No rule reports a plain context that is down, so its gaps must fail the check.
    pub fn for_contexts(self) -> Self {
        let fails = self.least_severity().is_some();
        Self { fail_on_unassessed: self.fail_on_unassessed || fails, ..self }
    }

    pub fn junit(self, report: &Report) -> String {
        output::junit(report, self.least_severity(), self.fail_on_unassessed)
    }

    fn least_severity(self) -> Option<Severity> {
        match self.fail_on {
            FailOn::Error => Some(Severity::Error),
            FailOn::Warning => Some(Severity::Warning),
            FailOn::Info => Some(Severity::Info),
            FailOn::Never => None,
        }
    }

    pub fn judge(self, report: &Report) -> anyhow::Result<()> {
        if let Some(first) = report.errors.first() {
            bail!("could not read {}", printable(first));
        }
        let reaches = |least| report.problems.iter().any(|it| it.severity >= least);
        if self.least_severity().is_some_and(reaches) {
            bail!(Failed::Problems);
        }
        if self.fail_on_unassessed && report.is_incomplete() {
            bail!(Failed::NotAssessable);
        }
        Ok(())
    }
}
