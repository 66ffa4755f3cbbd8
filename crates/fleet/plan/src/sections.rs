//! Turns a plan into titled lists of lines, which text and Markdown share.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::text::count;
use serde_json::Value;
use similar::{ChangeTag, TextDiff};

use crate::{
    fields::Field,
    loss::{Impact, Loss, Stranded},
    parts::{Move, Remark, Share},
    plan::{Action, Change, Commits, Plan},
};

/// The number of names that a list shows.
const NAMES: usize = 8;
/// With more different clusters, each change is shown once, under all clusters that get it.
const DIFFERENT_CLUSTERS: usize = 6;
/// The number of characters of a value, and of changed lines of a text.
const VALUE_CHARS: usize = 160;
const TEXT_LINES: usize = 40;
/// Longer texts are not compared line by line, since that takes quadratic time.
const COMPARED_LINES: usize = 10_000;

pub struct Section {
    pub title: String,
    pub lines: Vec<String>,
}

/// Joins names. A long list ends with the number of the others.
pub fn list(names: &[String]) -> String {
    kogge_model::text::list(names, NAMES)
}

/// The revisions, and the changes on the hub and on clusters.
pub fn changes(plan: &Plan) -> Vec<Section> {
    let on_clusters: BTreeSet<_> =
        plan.clusters.iter().flat_map(|it| &it.changes).map(|it| &it.object).collect();
    let hub_only = plan.hub.iter().filter(|it| !on_clusters.contains(&it.object));
    let mut all = Vec::from_iter(section("Revisions", plan.revisions.iter().flat_map(remark)));
    all.extend(plan.commits.iter().filter_map(commits));
    all.extend(section("Only on the hub", hub_only.flat_map(change)));
    all.extend(
        by_cluster(plan)
            .into_iter()
            .filter_map(|(clusters, lines)| section(&list(&clusters), lines)),
    );
    let hooks = plan.hooks.iter().map(|it| format!("{} on {}", it.object, list(&it.clusters)));
    all.extend(section("Hooks that will run", hooks));
    all.extend(section("Moves", plan.moves.iter().map(moved)));
    all.extend(plan.losses.iter().flat_map(of_loss));
    all
}

fn commits(Commits { source, commits, undone, incomplete }: &Commits) -> Option<Section> {
    let title = if *undone { "Commits to take back" } else { "New commits" };
    let lines = commits
        .iter()
        .map(|it| format!("{} {} ({})", it.id.get(..7).unwrap_or(&it.id), it.title, it.author));
    let more = incomplete.then(|| "and earlier commits, which the hub cannot list".to_owned());
    section(&format!("{title} of {}/{}", source.namespace, source.name), lines.chain(more))
}

/// The worst comes last, so that it stays on the screen.
fn of_loss(loss: &Loss) -> Vec<Section> {
    let stranded = |impact, [lost, drained]: [&str; 2]| {
        let own =
            loss.stranded.iter().filter(|it| it.impact == impact && !is_drained_off(loss, it));
        let title = if loss.is_drain { drained } else { lost };
        section(title, own.map(|it| format!("{}: {}", it.object, it.reason)))
    };
    let harmed = loss.stranded.iter().filter(|it| is_drained_off(loss, it));
    let bought = loss.purchases.iter().map(|it| format!("{}: {}", it.cluster, it.cost()));
    let held =
        loss.held.iter().map(|it| format!("{it}; nothing moves before: kogge failover approve"));
    let all = [
        section(
            if loss.is_drain { "To drain" } else { "Lost" },
            (!loss.clusters.is_empty()).then(|| list(&loss.clusters)),
        ),
        section("Moves", loss.moves.iter().map(moved)),
        section("Names in DNS", loss.names.iter().flat_map(remark)),
        section("Nodes to buy", bought),
        stranded(
            Impact::Covered,
            ["Runs on other clusters too", "Stays, and runs on other clusters too"],
        ),
        section("Data that stays behind", loss.data.iter().flat_map(remark)),
        stranded(Impact::Accepted, ["May fail", "Stays, and may fail"]),
        stranded(Impact::Reduced, ["Runs with fewer replicas", "Keeps replicas here"]),
        stranded(Impact::Down, ["Runs nowhere", "Runs only here"]),
        section("Harmed by its move", harmed.map(|it| format!("{}: {}", it.object, it.reason))),
        section("Held for an approval", held),
        section(
            "The hub is lost too",
            loss.hub_lost.iter().map(|it| format!("{it}, so nothing moves")),
        ),
    ];
    all.into_iter().flatten().collect()
}

fn is_drained_off(loss: &Loss, workload: &Stranded) -> bool {
    loss.is_drain && loss.moves.iter().any(|it| it.object == workload.object)
}

fn loss_summary(loss: &Loss) -> String {
    let [down, reduced] = [Impact::Down, Impact::Reduced].map(|it| loss.count(it));
    let clusters = count(loss.clusters.len(), "cluster");
    let moved = loss.moved;
    if loss.is_drain {
        let staying = loss.stranded.iter().filter(|it| !is_drained_off(loss, it)).count();
        return format!("Drain of {clusters}: {moved} to move, {staying} to stay.");
    }
    let bought =
        Some(loss.bought()).filter(|it| !it.is_empty()).map(|it| format!(" To buy: {it}."));
    format!(
        "Loss of {clusters}: {}. {moved} moved, {reduced} with fewer replicas, {down} down.{}",
        loss.verdict(),
        bought.unwrap_or_default()
    )
}

pub fn problems(plan: &Plan) -> Vec<Section> {
    let all = [
        section("Warnings", plan.warnings.iter().flat_map(remark)),
        section("Data that will be deleted", deleted_data(plan)),
        section("Errors", plan.errors.iter().flat_map(remark)),
    ];
    all.into_iter().flatten().collect()
}

fn deleted_data(plan: &Plan) -> impl Iterator<Item = String> {
    let mut clusters: BTreeMap<_, BTreeSet<&String>> = BTreeMap::new();
    for equal in &plan.clusters {
        for change in equal.changes.iter().filter(|it| it.data && it.action == Action::Delete) {
            clusters.entry(&change.object).or_default().extend(&equal.names);
        }
    }
    let line = |(object, names)| format!("{object} on {}", kogge_model::text::list(names, NAMES));
    clusters.into_iter().map(line)
}

/// Counts the changes. The result has no text of users.
pub fn summary(plan: &Plan) -> String {
    let number = |wanted: &dyn Fn(&Change) -> bool| -> usize {
        let all = plan.clusters.iter();
        all.map(|clusters| {
            clusters.names.len() * clusters.changes.iter().filter(|it| wanted(it)).count()
        })
        .sum()
    };
    let due = |action| number(&|it| it.action == action && !it.suspended);
    let counts = [
        (due(Action::Create), "to create"),
        (due(Action::Change), "to change"),
        (due(Action::Delete), "to delete"),
        (due(Action::Release), "to release"),
        (due(Action::TakeOver), "to take over"),
        (number(&|it| it.suspended), "suspended"),
    ];
    let counts: Vec<_> = counts
        .iter()
        .filter(|(number, _)| *number > 0)
        .map(|(number, word)| format!("{number} {word}"))
        .collect();
    let mut text = match plan.clusters.iter().map(|it| it.names.len()).sum() {
        _ if !plan.losses.is_empty() => loss_summary(&plan.losses[0]),
        0 if plan.incomplete => "No visible changes on clusters.".to_owned(),
        0 if !plan.hooks.is_empty() => "No changes of lasting objects.".to_owned(),
        0 if plan.hub.is_empty() => "No changes.".to_owned(),
        0 => "No changes on clusters.".to_owned(),
        clusters => format!("Plan for {}: {}.", count(clusters, "cluster"), counts.join(", ")),
    };
    if !plan.hooks.is_empty() {
        text += &format!(" {} to run.", count(plan.hooks.len(), "hook"));
    }
    if !plan.errors.is_empty() {
        text += &format!(" {}.", count(plan.errors.len(), "error"));
    }
    if plan.incomplete {
        text += " Some changes are left out, since you may not get the object or its binding.";
    }
    text
}

pub(crate) fn section(title: &str, lines: impl IntoIterator<Item = String>) -> Option<Section> {
    let lines: Vec<_> = lines.into_iter().map(|it| printable(&it)).collect();
    (!lines.is_empty()).then(|| Section { title: printable(title), lines })
}

/// Escapes characters that would control a terminal, start a line or reverse the text.
fn printable(text: &str) -> String {
    let mut shown = String::new();
    for it in text.chars() {
        if it.is_control() || matches!(it, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}') {
            shown.extend(it.escape_default());
        } else {
            shown.push(it);
        }
    }
    shown
}

/// Returns names of clusters with their lines.
fn by_cluster(plan: &Plan) -> Vec<(Vec<String>, Vec<String>)> {
    let all = plan.clusters.iter();
    if all.len() <= DIFFERENT_CLUSTERS {
        let lines = |changes: &[Change]| changes.iter().flat_map(change).collect();
        return all.map(|it| (it.names.clone(), lines(&it.changes))).collect();
    }
    let mut receivers: BTreeMap<Vec<String>, BTreeSet<&String>> = BTreeMap::new();
    for clusters in all {
        for it in &clusters.changes {
            receivers.entry(change(it)).or_default().extend(&clusters.names);
        }
    }
    let mut shared: BTreeMap<Vec<String>, Vec<String>> = BTreeMap::new();
    for (lines, names) in receivers {
        shared.entry(names.into_iter().cloned().collect()).or_default().extend(lines);
    }
    let mut shared = Vec::from_iter(shared);
    shared.sort_by_key(|(clusters, _)| std::cmp::Reverse(clusters.len()));
    shared
}

fn change(change: &Change) -> Vec<String> {
    let action = match change.action {
        Action::Create => "+ create",
        Action::Change => "~ change",
        Action::Delete => "- delete",
        Action::Release => "= release",
        Action::TakeOver => "= take over",
    };
    let mut head = format!("{action} {}", change.object);
    if let Some(replicas) = change.replicas.and_then(|it| usize::try_from(it).ok()) {
        head += &format!(" ({})", count(replicas, "replica"));
    }
    if change.suspended {
        head += " (waits: dispatching is suspended)";
    }
    let fields = change.fields.iter().flat_map(field).map(|it| format!("    {it}"));
    [head].into_iter().chain(fields).collect()
}

fn field(field: &Field) -> Vec<String> {
    let path = &field.path;
    if let Some(line) = field.hidden_line() {
        return vec![line];
    }
    let lines = changed_lines(&field.old, &field.new);
    if !lines.is_empty() {
        return [vec![format!("{path}:")], lines].concat();
    }
    let shown = |it: &Value| if it.is_null() { "(none)".to_owned() } else { it.to_string() };
    let old = shown(&field.old);
    let new = shown(&field.new);
    // Long values start shortly before their first difference.
    let equal = old.chars().zip(new.chars()).take_while(|(a, b)| a == b).count();
    let start = if old.len().max(new.len()) > VALUE_CHARS { equal.saturating_sub(40) } else { 0 };
    vec![format!("{path}: {} -> {}", excerpt(&old, start), excerpt(&new, start))]
}

/// Compares two texts of several lines. Empty for other values.
fn changed_lines(old: &Value, new: &Value) -> Vec<String> {
    let (Some(old), Some(new)) = (old.as_str(), new.as_str()) else { return Vec::new() };
    if !(2..COMPARED_LINES).contains(&old.lines().count().max(new.lines().count())) {
        return Vec::new();
    }
    let diff = TextDiff::from_lines(old, new);
    let changed = diff.iter_all_changes().filter(|it| it.tag() != ChangeTag::Equal);
    let mut lines: Vec<_> = changed
        .map(|it| format!("  {} {}", it.tag(), excerpt(it.value().trim_end_matches('\n'), 0)))
        .collect();
    if lines.len() > TEXT_LINES {
        let more = lines.split_off(TEXT_LINES).len();
        lines.push(format!("  and {}", count(more, "more line")));
    }
    lines
}

fn excerpt(text: &str, start: usize) -> String {
    let mut rest = text.chars().skip(start);
    let shown: String = rest.by_ref().take(VALUE_CHARS).collect();
    let dots = |is_cut| if is_cut { "..." } else { "" };
    format!("{}{shown}{}", dots(start > 0), dots(rest.next().is_some()))
}

fn moved(moved: &Move) -> String {
    let shares = |all: &[Share], sign: char| {
        let share = |share: &Share| match share.replicas {
            Some(replicas) => format!("{} ({sign}{replicas})", share.cluster),
            None => share.cluster.clone(),
        };
        list(&all.iter().map(share).collect::<Vec<_>>())
    };
    format!("{}: from {} to {}", moved.object, shares(&moved.from, '-'), shares(&moved.to, '+'))
}

fn remark(remark: &Remark) -> Vec<String> {
    let mut lines = remark.message.lines();
    let head = format!("{}: {}", remark.about, lines.next().unwrap_or_default());
    [head].into_iter().chain(lines.map(|it| format!("    {it}"))).collect()
}
