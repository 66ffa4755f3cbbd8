//! Formats an explanation: the summary, then one fact on each line, after its label.

use jiff::Timestamp;
use kogge_model::text::{Table, age_of};

use crate::{explain::Explanation, nodes::WaitingPods};

/// With more lines, the clusters that are omitted for one reason share a line.
const MOST_REASONS: usize = 32;

/// Returns the explanation as text. The ages of events are relative to `now`.
pub fn text(explanation: &Explanation, now: Timestamp) -> String {
    let line = |label: &str, fact: &str| (label.to_owned(), fact.to_owned());
    let lines_of = |label: &'static str, facts: &[String]| -> Vec<(String, String)> {
        facts.iter().map(|fact| line(label, fact)).collect()
    };
    let mut lines: Vec<(String, String)> =
        explanation.from.iter().map(|it| line("from", it)).collect();
    if !explanation.placed.is_empty() {
        let all = &explanation.placed;
        let is_long = all.lines().count() > MOST_REASONS;
        lines.push(line(
            "placed",
            &if is_long { kogge_model::omissions::fold(all) } else { all.clone() },
        ));
    }
    lines.extend(explanation.failover.iter().map(|it| line("failover", it)));
    lines.extend(explanation.clusters.iter().map(|it| (it.name.clone(), it.text())));
    lines.extend(explanation.dns.iter().map(|it| line("dns", &it.text())));
    lines.extend(lines_of("route", &explanation.routes));
    lines.extend(lines_of("waiting", &explanation.waits_for));
    let waiting = explanation.waiting_pods.iter().map(WaitingPods::text);
    lines.extend(waiting.map(|it| line("nodes", &it)));
    lines.extend(lines_of("wrong", &explanation.wrong));
    lines.extend(lines_of("logs", &explanation.logs));
    lines.extend(explanation.events.first().map(|newest| {
        let fact =
            format!("{} ago  {}: {}", age_of(&newest.time, now), newest.reason, newest.message);
        ("event".to_owned(), fact)
    }));
    let namespace = match explanation.namespace.as_str() {
        "" => String::new(),
        namespace => format!(" -n {namespace}"),
    };
    format!("{}{namespace} {}\n{}", explanation.object, explanation.summary, aligned(&lines))
}

/// Aligns the facts in a column. A label that equals the one above it is omitted.
pub(crate) fn aligned(lines: &[(String, String)]) -> String {
    let mut rows = Vec::new();
    let mut last = "";
    for (label, fact) in lines {
        for (index, line) in fact.lines().enumerate() {
            let shown = if index == 0 && last != label { label.as_str() } else { "" };
            rows.push([shown, line].map(str::to_owned));
            last = label;
        }
    }
    Table { indent: 2, ..Table::NARROW }.format(&rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_are_short() {
        let now = "2026-01-03T00:00:00Z".parse().unwrap();
        let ages = ["2026-01-02T23:59:01Z", "2026-01-02T23:00:00Z", "2026-01-01T12:00:00Z", "x"];
        assert_eq!(ages.map(|it| age_of(it, now)), ["59s", "60m", "36h", "?"]);
    }
}
