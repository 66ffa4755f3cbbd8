//! The result of a check, with the sentences that the command and the console show.

use kogge_model::{
    ObjectKey,
    text::{count, list},
};
use serde::{Serialize, Serializer};

use crate::exceptions::Exception;
use crate::finding::Severity;
use crate::object::Location;
use crate::rule::Rule;

const MOST_NAMED: usize = 20;

#[derive(Debug, Clone, Default)]
pub struct Report {
    /// The selected rules.
    pub rules: Vec<&'static Rule>,
    /// The selected clusters, without the hub.
    pub clusters: Vec<String>,
    /// The plain contexts among `clusters` on which no rule could run.
    pub unreached: Vec<String>,
    /// The selected contexts that are hubs, or second contexts of a cluster.
    pub left_out: Vec<String>,
    /// The problems, by severity, then by the number of clusters, then by that of findings.
    pub problems: Vec<Problem>,
    pub not_assessable: Vec<Gap>,
    pub passed: Vec<&'static Rule>,
    /// The rules without a target, such as those that need a status and got manifests.
    pub skipped: Vec<&'static Rule>,
    pub exceptions: Vec<ExceptionUse>,
    /// The files that could not be read. The caller adds them.
    pub errors: Vec<String>,
}

/// The findings of one rule with one cause, in all clusters. It has the first finding's texts.
#[derive(Debug, Clone, Serialize)]
pub struct Problem {
    #[serde(serialize_with = "rule_id")]
    pub rule: &'static Rule,
    pub severity: Severity,
    /// `Deployment shop/web`, or `Deployment shop/web and 2 more`.
    pub subject: String,
    /// `the same in 7 clusters since commit 1a2b3c4`, `in eu-1`, or `in app.yaml:12`.
    pub reach: String,
    pub message: String,
    pub advice: String,
    pub show: Option<String>,
    #[serde(flatten, serialize_with = "advice_with_old_key")]
    pub fix: Option<String>,
    /// The clusters with an occurrence, without the hub.
    pub clusters: Vec<String>,
    /// The Git revision that the hub has applied, if all occurrences come from it.
    pub revision: Option<String>,
    pub occurrences: Vec<Occurrence>,
    /// The findings that this problem causes.
    pub effects: Vec<Effect>,
}

#[derive(Debug, Clone, Serialize)]
pub struct Occurrence {
    /// The name of a cluster, `hub` or `manifests`.
    pub cluster: String,
    pub object: ObjectKey,
    pub location: Option<Location>,
    pub message: String,
}

/// The findings of one rule on one workload that another problem causes.
#[derive(Debug, Clone, Serialize)]
pub struct Effect {
    pub rule: &'static str,
    pub title: &'static str,
    pub subject: String,
    pub objects: usize,
}

/// Rules that are not assessable in some clusters for one reason.
#[derive(Debug, Clone, Serialize)]
pub struct Gap {
    pub rules: Vec<&'static str>,
    /// The names of the clusters. Empty for manifests, and if the clusters are unknown.
    pub clusters: Vec<String>,
    pub reason: String,
    #[serde(flatten, serialize_with = "text_with_old_key")]
    pub fix: String,
    /// The API does not show the fact, so no right and no retry helps.
    pub manual: bool,
}

#[derive(Debug, Clone, Serialize)]
pub struct ExceptionUse {
    #[serde(flatten)]
    pub exception: Exception,
    pub state: ExceptionState,
    pub findings: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ExceptionState {
    Used,
    Unused,
    Expired,
}

fn rule_id<S: Serializer>(rule: &Rule, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(rule.id)
}

/// Programs that were written for 0.2 read the key `mend`.
fn advice_with_old_key<S: Serializer>(
    fix: &impl Serialize,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_map([("fix", fix), ("mend", fix)])
}

/// Programs that were written for 0.2 read the key `cure`.
fn text_with_old_key<S: Serializer>(fix: &str, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map([("fix", fix), ("cure", fix)])
}

impl Report {
    /// Returns the number of problems with exactly this severity.
    pub fn count(&self, severity: Severity) -> usize {
        self.problems.iter().filter(|it| it.severity == severity).count()
    }

    /// Returns the number of findings that exceptions have accepted.
    pub fn excepted(&self) -> usize {
        self.exceptions.iter().map(|it| it.findings).sum()
    }

    /// Returns the number of rules that are not assessable in at least one cluster.
    pub fn unassessed(&self) -> usize {
        let has_gap = |id| self.not_assessable.iter().any(|it| it.rules.contains(&id));
        self.rules.iter().filter(|it| has_gap(it.id)).count()
    }

    /// Whether a rule lacked something that rights, flags or a retry can supply.
    pub fn is_incomplete(&self) -> bool {
        self.not_assessable.iter().any(|it| !it.manual)
    }

    /// Returns the last line of the report.
    pub fn summary(&self) -> String {
        let mut text = format!(
            "{}, {}, {} info",
            count(self.count(Severity::Error), "error"),
            count(self.count(Severity::Warning), "warning"),
            self.count(Severity::Info),
        );
        if !self.clusters.is_empty() {
            let all = count(self.clusters.len(), "cluster");
            text += &match self.unreached.len() {
                0 => format!(" in {all}"),
                unreached => format!(" in {} of {all}", self.clusters.len() - unreached),
            };
        }
        let applicable = count(self.rules.len() - self.skipped.len(), "rule");
        text += &format!(". {} of {applicable} passed", self.passed.len());
        if !self.not_assessable.is_empty() {
            text += &format!(", {} not assessable", self.unassessed());
        }
        if self.excepted() > 0 {
            text += &format!(". Exceptions accept {}", count(self.excepted(), "finding"));
        }
        if !self.unreached.is_empty() {
            text += &format!(". Not read: {}", list(&self.unreached, MOST_NAMED));
        }
        if !self.left_out.is_empty() {
            text += &format!(". Left out: {}", list(&self.left_out, MOST_NAMED));
        }
        if !self.errors.is_empty() {
            text += &format!(". {} could not be read", count(self.errors.len(), "file"));
        }
        text + "."
    }
}

impl Problem {
    /// Returns the number of findings, with those that the problem causes.
    pub fn findings(&self) -> usize {
        self.occurrences.len() + self.effects.iter().map(|it| it.objects).sum::<usize>()
    }
}

impl ExceptionUse {
    /// Returns a sentence for an exception that its owner should renew or remove.
    pub fn warning(&self) -> Option<String> {
        let Exception { number, rule, owner, expires, .. } = &self.exception;
        let state = match self.state {
            ExceptionState::Used => return None,
            ExceptionState::Unused => "matched no finding".to_owned(),
            ExceptionState::Expired => format!("expired on {expires}"),
        };
        Some(format!("Exception {number} for {rule} {state}. Its owner is {owner}."))
    }
}
