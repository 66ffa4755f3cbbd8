//! The formats of a report: text for people, and JSON, SARIF and JUnit for programs.

mod junit;
mod sarif;
mod text;

use serde::Serialize;
use serde_json::{Value, json};

pub use self::junit::junit;
pub use self::sarif::sarif;
pub use self::text::{rules_text, text};
use crate::finding::Severity;
use crate::report::{ExceptionUse, Gap, Problem, Report};
use crate::rule::Rule;

/// Returns the whole report as JSON.
pub fn json(report: &Report) -> String {
    #[derive(Serialize)]
    #[serde(rename_all = "camelCase")]
    struct Document<'a> {
        summary: Value,
        clusters: &'a [String],
        #[serde(skip_serializing_if = "<[String]>::is_empty")]
        unreached: &'a [String],
        #[serde(skip_serializing_if = "<[String]>::is_empty")]
        left_out: &'a [String],
        problems: &'a [Problem],
        not_assessable: &'a [Gap],
        passed: Vec<&'a str>,
        skipped: Vec<&'a str>,
        exceptions: &'a [ExceptionUse],
        errors: &'a [String],
    }
    pretty(&Document {
        summary: json!({
            "error": report.count(Severity::Error),
            "warning": report.count(Severity::Warning),
            "info": report.count(Severity::Info),
            "notAssessable": report.unassessed(),
            "excepted": report.excepted(),
        }),
        clusters: &report.clusters,
        unreached: &report.unreached,
        left_out: &report.left_out,
        problems: &report.problems,
        not_assessable: &report.not_assessable,
        passed: report.passed.iter().map(|it| it.id).collect(),
        skipped: report.skipped.iter().map(|it| it.id).collect(),
        exceptions: &report.exceptions,
        errors: &report.errors,
    })
}

/// Returns a list of rules as JSON.
pub fn rules_json(rules: &[&Rule]) -> String {
    let entry = |rule: &&Rule| {
        let needs: Vec<String> = rule.needs.iter().map(kogge_api::Kind::qualified_plural).collect();
        json!({"id": rule.id, "group": rule.group, "severity": rule.severity, "title": rule.title,
            "targets": rule.targets, "needs": needs})
    };
    pretty(&rules.iter().map(entry).collect::<Vec<_>>())
}

fn pretty(value: &impl Serialize) -> String {
    serde_json::to_string_pretty(value).expect("a report has only strings as keys") + "\n"
}
