//! A plan as a coloured diff. Each change appears once, with the clusters that get it.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
};

use kogge_model::{
    terminal::printable,
    text::{count, list},
    yaml,
};
use kogge_plan::{Action, Change, Field, Plan, Section};
use maud::{Markup, html};
use serde_json::Value;
use similar::{ChangeTag, TextDiff};

use super::yaml::DIFF_TIME;
use crate::{rows::Tone, text::start_of};

const MAX_CHANGES: usize = 100;
/// The lines of one change, or of one section.
const MAX_LINES: usize = 200;
const MAX_LINE_CHARS: usize = 2000;
const MOST_NAMED: usize = 8;

/// The changes have their own markup. The other sections are the lines of `kogge plan`.
pub fn plan(mut plan: Plan) -> Markup {
    let summary = kogge_plan::summary(&plan);
    let problems = kogge_plan::problems(&plan);
    let revisions = take(&mut plan.revisions);
    let origin = Plan { revisions, commits: take(&mut plan.commits), ..Plan::default() };
    let direct =
        Plan { hub: take(&mut plan.hub), clusters: take(&mut plan.clusters), ..Plan::default() };
    let changes = with_places(&direct);
    html! {
        div.plan {
            @for it in &problems { (section(it, Tone::Warn)) }
            @for it in &kogge_plan::changes(&origin) { (section(it, Tone::Idle)) }
            @for (it, places) in changes.iter().take(MAX_CHANGES) { (change(it, places)) }
            @if changes.len() > MAX_CHANGES {
                div.part { "and " (count(changes.len() - MAX_CHANGES, "more change")) }
            }
            @for it in &kogge_plan::changes(&plan) { (section(it, Tone::Idle)) }
            div.part { b { (summary) } }
        }
    }
}

/// Deletions come first, so that a long plan never hides them.
fn with_places(plan: &Plan) -> Vec<(&Change, Vec<&str>)> {
    let mut all = BTreeMap::<_, (&Change, Vec<&str>)>::new();
    for clusters in &plan.clusters {
        for it in &clusters.changes {
            let order = (it.action != Action::Delete, &it.object, format!("{it:?}"));
            let (_, places) = all.entry(order).or_insert((it, Vec::new()));
            places.extend(clusters.names.iter().map(String::as_str));
        }
    }
    let placed: BTreeSet<_> = all.values().map(|(it, _)| &it.object).collect();
    let on_hub = plan.hub.iter().filter(|it| !placed.contains(&it.object));
    all.into_values().chain(on_hub.map(|it| (it, vec!["the hub only"]))).collect()
}

fn change(change: &Change, places: &[&str]) -> Markup {
    let (tone, verb) = match change.action {
        Action::Create => (Tone::Good, "create"),
        Action::Change => (Tone::Busy, "change"),
        Action::Delete => (Tone::Bad, "delete"),
        Action::Release => (Tone::Idle, "release"),
        Action::TakeOver => (Tone::Idle, "take over"),
    };
    let lines: Vec<_> = change.fields.iter().flat_map(field).collect();
    html! {
        div.part {
            span.verb.(tone.class()) { (verb) }
            " "
            h3 { (printable(&change.object.to_string())) }
            " "
            span.muted title=(places.join(", ")) {
                "on " (list(places, MOST_NAMED))
                @if let Some(it) = change.replicas { ", with " (count(it, "replica")) }
                @if change.suspended { ", once its suspension ends" }
            }
        }
        @if !lines.is_empty() {
            pre.code.diff tabindex="0" {
                @for (tag, line) in lines.iter().take(MAX_LINES) {
                    @let line = start_of(&printable(line), MAX_LINE_CHARS);
                    @match tag {
                        ChangeTag::Delete => del { "- " (line) "\n" },
                        ChangeTag::Insert => ins { "+ " (line) "\n" },
                        ChangeTag::Equal => span { "  " (line) "\n" },
                    }
                }
                (more(lines.len()))
            }
        }
    }
}

/// The path, and the lines of the value that differ.
fn field(field: &Field) -> Vec<(ChangeTag, String)> {
    if let Some(line) = field.hidden_line() {
        return vec![(ChangeTag::Equal, line)];
    }
    let [old, new] = [&field.old, &field.new].map(|value| match value {
        Value::Null => String::new(),
        Value::String(text) if text.contains('\n') => format!("{text}\n"),
        Value::Array(_) | Value::Object(_) => yaml::to_string(value),
        _ => format!("{value}\n"),
    });
    let diff = TextDiff::configure().timeout(DIFF_TIME).diff_lines(&old, &new);
    let changed = diff.iter_all_changes().filter(|it| it.tag() != ChangeTag::Equal);
    let lines = changed.map(|it| (it.tag(), format!("  {}", it.value().trim_end_matches('\n'))));
    [(ChangeTag::Equal, format!("{}:", field.path))].into_iter().chain(lines).collect()
}

fn section(Section { title, lines }: &Section, tone: Tone) -> Markup {
    html! {
        pre.code.note.(tone.class()) tabindex="0" {
            strong { (title) "\n" }
            @for line in lines.iter().take(MAX_LINES) { span { (line) "\n" } }
            (more(lines.len()))
        }
    }
}

fn more(lines: usize) -> Markup {
    html! { @if lines > MAX_LINES { span { "  and " (count(lines - MAX_LINES, "more line")) } } }
}

#[cfg(test)]
mod tests {
    use kogge_model::ObjectKey;
    use serde_json::json;

    use super::*;

    #[test]
    fn change_has_its_old_and_new_value_once_for_all_clusters_and_stays_text() {
        let of = |name| Change::new(Action::Change, ObjectKey::new("", "ConfigMap", "shop", name));
        let fields = kogge_plan::compare(&json!({"a": "1"}), &json!({"a": "<u>\u{202e}"}));
        let shared = Change { fields, ..of("web") };
        let mut changes = Plan::default();
        changes.add_cluster("eu", vec![shared.clone()]);
        changes.add_cluster("us", vec![shared, of("other")]);
        let shown = plan(changes).0;
        assert_eq!(shown.matches("<del>-   &quot;1&quot;").count(), 1, "{shown}");
        assert!(
            shown.contains("<ins>+   &quot;&lt;u&gt;") && !shown.contains('\u{202e}'),
            "{shown}"
        );
        assert!(shown.contains("on eu, us"), "{shown}");
    }
}
