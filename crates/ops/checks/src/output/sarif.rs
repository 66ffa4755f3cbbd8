//! The report as SARIF 2.1.0, for the code scanning of Git hosts.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{pretty, text};
use crate::object::Location;
use crate::report::{ExceptionUse, Occurrence, Problem, Report};
use crate::rule::Rule;
use crate::{finding::Severity, title};

/// Returns a log with one run.
///
/// Each finding in a file is a result, so that each file gets its annotation. A problem of a fleet
/// is one result. Gaps, stale exceptions and unreadable files are notifications.
pub fn sarif(report: &Report) -> String {
    let gaps = report.not_assessable.iter().map(|it| text::gap(it, usize::MAX).join("\n"));
    let stale = report.exceptions.iter().filter_map(ExceptionUse::warning);
    let warnings = gaps.chain(stale).map(|it| json!({"level": "warning", "message": message(&it)}));
    let errors = report.errors.iter().map(|it| json!({"level": "error", "message": message(it)}));
    let mut run = json!({
        "tool": {"driver": {
            "name": "kogge",
            "version": env!("CARGO_PKG_VERSION"),
            "rules": report.rules.iter().map(|it| descriptor(it)).collect::<Value>(),
        }},
        "invocations": [{
            "executionSuccessful": report.errors.is_empty() && report.unreached.is_empty(),
            "toolExecutionNotifications": errors.chain(warnings).collect::<Value>(),
        }],
    });
    run["results"] = report.problems.iter().flat_map(results).collect();
    let schema = "https://json.schemastore.org/sarif-2.1.0.json";
    let mut log = json!({"$schema": schema, "version": "2.1.0"});
    log["runs"] = vec![run].into();
    pretty(&log)
}

fn descriptor(rule: &Rule) -> Value {
    json!({
        "id": rule.id,
        "shortDescription": {"text": rule.title},
        "defaultConfiguration": {"level": level(rule.severity)},
        "properties": {"tags": [rule.group]},
    })
}

fn results(problem: &Problem) -> Vec<Value> {
    let result = |text: String, location: Value| {
        json!({
            "ruleId": problem.rule.id,
            "level": level(problem.severity),
            "message": message(text.trim_end()),
            "locations": [location],
        })
    };
    if problem.occurrences.iter().all(|it| it.location.is_none()) {
        // The schema refuses duplicates, and a pod has a finding for each faulty container.
        let mut seen = BTreeSet::new();
        let objects =
            problem.occurrences.iter().filter(|it| seen.insert((&it.cluster, &it.object)));
        let names: Value = objects.map(logical).collect();
        let text = text::problem(problem, usize::MAX)[1..].join("\n");
        return vec![result(text.trim_start().to_owned(), json!({"logicalLocations": names}))];
    }
    let each = problem.occurrences.iter().map(|occurrence| {
        let mut location = json!({"logicalLocations": [logical(occurrence)]});
        if let Some(place) = &occurrence.location {
            location["physicalLocation"] = physical(place);
        }
        result(
            format!("{}: {} {}", title(&occurrence.object), occurrence.message, problem.advice),
            location,
        )
    });
    each.collect()
}

fn logical(occurrence: &Occurrence) -> Value {
    let Occurrence { cluster, object, .. } = occurrence;
    let parts = [cluster, &object.namespace, &object.kind, &object.name];
    let parts: Vec<&str> =
        parts.into_iter().map(String::as_str).filter(|it| !it.is_empty()).collect();
    json!({"name": object.name, "fullyQualifiedName": parts.join("/"), "kind": "resource"})
}

fn physical(location: &Location) -> Value {
    json!({
        "artifactLocation": {"uri": uri(&location.file)},
        "region": {"startLine": location.line.max(1)},
    })
}

/// Returns a relative reference for a relative path, and a file URI for an absolute one.
fn uri(path: &str) -> String {
    let mut uri = String::from(if path.starts_with('/') { "file://" } else { "" });
    for byte in path.trim_start_matches("./").bytes() {
        if byte.is_ascii_alphanumeric() || b"/-._~".contains(&byte) {
            uri.push(byte.into());
        } else {
            uri += &format!("%{byte:02X}");
        }
    }
    uri
}

/// Escapes braces, which are placeholders, and the brackets of links (sections 3.11.5 and 3.11.6).
fn message(text: &str) -> Value {
    json!({"text": text.replace('{', "{{").replace('}', "}}").replace("](", "\\](")})
}

fn level(severity: Severity) -> &'static str {
    match severity {
        Severity::Info => "note",
        other => other.name(),
    }
}
