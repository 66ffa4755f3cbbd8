//! The definition of a rule.

use kogge_api::Kind;
use serde::Serialize;

use crate::finding::{Finding, Severity};
use crate::snapshot::{Cluster, Snapshot, Target};

/// A rule. It runs once for each cluster, hub or set of manifests among its targets.
#[derive(Debug, Clone, Copy)]
pub struct Rule {
    /// A stable name such as `pod-crash-loop`. Exceptions refer to it.
    pub id: &'static str,
    pub group: Group,
    /// The fault in a few words, without a full stop: "A container keeps crashing".
    pub title: &'static str,
    pub severity: Severity,
    pub targets: &'static [Target],
    /// If one of these kinds is unreadable, the rule does not run and is not assessable.
    pub needs: &'static [Kind],
    /// Further kinds to read. The rule also runs without them.
    pub uses: &'static [Kind],
    pub check: fn(&Snapshot, &Cluster) -> Vec<Finding>,
}

/// The argument of `kogge check` that selects a rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Group {
    Health,
    Performance,
    Security,
    Versions,
}

impl Group {
    pub fn name(self) -> &'static str {
        match self {
            Self::Health => "health",
            Self::Performance => "performance",
            Self::Security => "security",
            Self::Versions => "versions",
        }
    }
}

/// Returns the rule with an id. The error suggests a similar one.
pub fn find(rules: &[&'static Rule], id: &str) -> Result<&'static Rule, String> {
    rules.iter().copied().find(|it| it.id == id).ok_or_else(|| {
        match kogge_model::text::closest(id, rules.iter().map(|it| it.id)) {
            Some(other) => format!("unknown rule {id:?} (did you mean {other}?)"),
            None => format!("unknown rule {id:?} (kogge check rules lists them)"),
        }
    })
}
