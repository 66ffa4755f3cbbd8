//! The report as JUnit XML, for the test views of CI systems.

use std::collections::BTreeMap;

use kogge_model::terminal::printable;

use super::text;
use crate::finding::Severity;
use crate::report::{ExceptionUse, Report};

/// A test case. Its outcome is the name of an element, or empty if it has passed.
struct Case<'a> {
    class: &'a str,
    name: String,
    outcome: &'static str,
    lines: Vec<String>,
}

/// Returns one suite, in which problems from the severity `fail_on` are failures.
///
/// Lesser problems and gaps are skipped cases, since they have neither passed nor failed. With
/// `fails_on_gaps`, the gaps that are not manual checks are failures.
pub fn junit(report: &Report, fail_on: Option<Severity>, fails_on_gaps: bool) -> String {
    let mut cases = cases(report, fail_on, fails_on_gaps);
    number_namesakes(&mut cases);
    let count = |outcome| cases.iter().filter(|it| it.outcome == outcome).count();
    let totals = format!(
        r#"name="kogge check" tests="{}" failures="{}" errors="{}""#,
        cases.len(),
        count("failure"),
        count("error"),
    );
    let mut xml = String::from("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n");
    xml += &format!("<testsuites {totals}>\n");
    xml += &format!("  <testsuite {totals} skipped=\"{}\">\n", count("skipped"));
    xml.extend(cases.iter().map(element));
    xml + "  </testsuite>\n</testsuites>\n"
}

fn cases(report: &Report, fail_on: Option<Severity>, fails_on_gaps: bool) -> Vec<Case<'_>> {
    let case = |class, name, outcome, lines| Case { class, name, outcome, lines };
    let mut cases = Vec::new();
    for it in &report.problems {
        let fails = fail_on.is_some_and(|least| it.severity >= least);
        let name = format!("{}: {}", it.subject, it.message);
        let outcome = if fails { "failure" } else { "skipped" };
        cases.push(case(it.rule.id, name, outcome, text::problem(it, usize::MAX)));
    }
    for it in &report.not_assessable {
        let outcome = if fails_on_gaps && !it.manual { "failure" } else { "skipped" };
        cases.push(case("not-assessable", it.reason.clone(), outcome, text::gap(it, usize::MAX)));
    }
    for it in report.exceptions.iter().filter_map(ExceptionUse::warning) {
        cases.push(case("exceptions", it.clone(), "skipped", vec![it]));
    }
    cases.extend(
        report.errors.iter().map(|it| case("files", it.clone(), "error", vec![it.clone()])),
    );
    cases.extend(report.passed.iter().map(|it| case(it.id, it.title.to_owned(), "", Vec::new())));
    cases
}

/// GitLab shows only the first case with a name.
fn number_namesakes(cases: &mut [Case<'_>]) {
    let mut counts = BTreeMap::new();
    for case in cases {
        let count = counts.entry((case.class, case.name.clone())).or_insert(0);
        *count += 1;
        if *count > 1 {
            case.name += &format!(" ({count})");
        }
    }
}

fn element(Case { class, name, outcome, lines }: &Case<'_>) -> String {
    let start = format!(r#"    <testcase classname="{class}" name="{}""#, escape(name));
    let lines: Vec<String> = lines.iter().map(|it| escape(it)).collect();
    let Some(message) = lines.first() else { return start + "/>\n" };
    let body = lines.join("\n");
    format!(
        "{start}>\n      <{outcome} message=\"{message}\">{body}</{outcome}>\n    </testcase>\n"
    )
}

fn escape(text: &str) -> String {
    let text = printable(text).replace('&', "&amp;");
    text.replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}
