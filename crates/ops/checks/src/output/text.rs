//! The report for a terminal.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use kogge_model::{
    terminal::printable,
    text::{list, table},
};

use crate::finding::Severity;
use crate::report::{ExceptionUse, Gap, Problem, Report};
use crate::rule::Rule;
use crate::snapshot::Target;

/// The number of names in one list, and of one rule's problems while other rules wait for space.
const FEW: usize = 3;

/// The number of problems up to which a short text prints those with the severity info.
const SHORT: usize = 5;

/// Returns the report. With a `limit` it has at most that many problems, and counts the others.
pub fn text(report: &Report, limit: Option<usize>) -> String {
    let names = if limit.is_some() { FEW } else { usize::MAX };
    let (shown, hidden) = match limit {
        Some(limit) => select(&report.problems, limit),
        None => (report.problems.iter().collect(), Vec::new()),
    };
    let mut blocks: Vec<Vec<String>> = shown.iter().map(|it| problem(it, names)).collect();
    blocks.push(not_shown(&hidden));
    let (manual, gaps): (Vec<&Gap>, _) =
        report.not_assessable.iter().partition(|it| it.manual && limit.is_some());
    blocks.extend(gaps.iter().map(|it| gap(it, names)));
    blocks.push(manual_checks(&manual));
    blocks.push(report.exceptions.iter().filter_map(ExceptionUse::warning).collect());
    blocks.push(report.errors.iter().map(|it| format!("Could not read {it}")).collect());
    blocks.push(vec![report.summary()]);
    let join = |lines: &Vec<String>| lines.iter().map(|it| printable(it) + "\n").collect();
    blocks.iter().filter(|it| !it.is_empty()).map(join).collect::<Vec<String>>().join("\n")
}

/// Splits the problems in their order, so that neither one rule nor hints crowd out the others.
fn select(problems: &[Problem], limit: usize) -> (Vec<&Problem>, Vec<&Problem>) {
    let rules =
        |problems: &[&Problem]| problems.iter().map(|it| it.rule.id).collect::<BTreeSet<_>>().len();
    let mut wanted: Vec<&Problem> = problems.iter().collect();
    let has_info = wanted.len() <= SHORT || rules(&wanted) == 1;
    let is_wanted = |it: &Problem| has_info || it.severity > Severity::Info;
    wanted.retain(|it| is_wanted(it));
    let share = if wanted.len() <= limit { limit } else { FEW.max(limit / rules(&wanted)) };
    let mut space = limit;
    let mut counts = BTreeMap::new();
    problems.iter().partition(|problem| {
        let shown = counts.entry(problem.rule.id).or_insert(0);
        let fits = is_wanted(problem) && space > 0 && *shown < share;
        *shown += usize::from(fits);
        space -= usize::from(fits);
        fits
    })
}

/// Returns the lines of a problem, with at most `names` names in each list.
pub(super) fn problem(problem: &Problem, names: usize) -> Vec<String> {
    let mut lines = vec![
        format!("{}: {} [{}]", problem.severity.name(), problem.rule.title, problem.rule.id),
        format!("  {}, {}", problem.subject, problem.reach),
        format!("  {}", problem.message),
    ];
    if !problem.advice.is_empty() {
        lines.push(format!("  {}", problem.advice));
    }
    if problem.clusters.len() > 1 {
        lines.push(format!("  clusters: {}", list(&problem.clusters, names)));
    }
    let effects = problem.effects.iter().take(names);
    lines.extend(effects.map(|it| format!("  causes: {}: {}", it.subject, it.title)));
    if problem.effects.len() > names {
        lines.push(format!("  causes: {} more", problem.effects.len() - names));
    }
    lines.extend(problem.show.iter().map(|it| format!("  show: {it}")));
    lines.extend(problem.fix.iter().map(|it| format!("  fix: {it}")));
    lines
}

fn not_shown(problems: &[&Problem]) -> Vec<String> {
    if problems.is_empty() {
        return Vec::new();
    }
    let mut counts = BTreeMap::new();
    for it in problems {
        *counts.entry((Reverse(it.severity), it.rule.id, it.rule.title)).or_insert(0) += 1;
    }
    let head = "Not shown (--rule ID prints the problems of one rule, and --all prints all):";
    let rows = counts.iter().map(|((severity, id, title), number)| {
        format!("{number:>7} {}: {title} [{id}]", severity.0.name())
    });
    std::iter::once(head.to_owned()).chain(rows).collect()
}

pub(super) fn gap(gap: &Gap, names: usize) -> Vec<String> {
    let place = if gap.clusters.is_empty() {
        String::new()
    } else {
        format!(" in {}", list(&gap.clusters, names))
    };
    let mut lines = vec![format!("not assessable{place}: {}", list(&gap.rules, names))];
    let sentences = [&gap.reason, &gap.fix].into_iter().filter(|it| !it.is_empty());
    lines.extend(sentences.map(|it| format!("  {it}")));
    lines
}

/// Manual checks are the same in each run, so they share two lines.
fn manual_checks(gaps: &[&Gap]) -> Vec<String> {
    let rules: BTreeSet<&str> = gaps.iter().flat_map(|it| it.rules.iter().copied()).collect();
    if rules.is_empty() {
        return Vec::new();
    }
    vec![
        format!("not assessable from the API: {}", Vec::from_iter(rules).join(", ")),
        "  --all shows how to check these by hand.".to_owned(),
    ]
}

/// Returns a table of rules.
pub fn rules_text(rules: &[&Rule]) -> String {
    let rows = rules.iter().map(|rule| {
        let files = if rule.targets.contains(&Target::Manifests) { "yes" } else { "no" };
        [rule.id, rule.group.name(), rule.severity.name(), files, rule.title]
    });
    let rows = std::iter::once(["RULE", "GROUP", "SEVERITY", "FILES", "TITLE"]).chain(rows);
    table(&rows.map(|row| row.map(str::to_owned)).collect::<Vec<_>>())
}
