//! The rules of `status.history`: an entry for each revision and spec, with its changes. Pure.
//!
//! `docs/reference/flux-kinds.md` describes the format of an entry's metadata.

use std::{collections::BTreeMap, time::Duration};

use jiff::Timestamp;
use kogge_api::{
    condition, find_condition,
    flux::{Kustomization, KustomizationStatus, Snapshot},
};
use kogge_git::Commit;
use kogge_model::duration;
use kogge_sync::canonical;
use serde_json::json;

use super::changes::{Change, Changes};

const MAX_ENTRIES: usize = 10;
const MAX_CHANGES: usize = 30;
const MAX_HELD: usize = 50;
/// The longest subject or author, in characters.
const LONGEST_TEXT: usize = 200;

type Metadata = BTreeMap<String, String>;

/// The facts about an attempt that only the history needs.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Details {
    /// `None` if the history has the commit already, or if it is unreadable.
    pub commit: Option<Commit>,
    pub changes: Changes,
    /// The ids of objects whose deletion waits for approval.
    pub held: Vec<String>,
    pub duration: Duration,
}

/// Whether an attempt at this revision has to read the commit.
pub(super) fn needs_commit(kustomization: &Kustomization, revision: &str) -> bool {
    !revision.is_empty()
        && current(kustomization, revision).is_none_or(|it| !it.metadata.contains_key("author"))
}

/// Records an attempt in `status`, which already has its other results. An attempt without any
/// effect is not recorded, so that an idle Kustomization writes nothing.
pub(super) fn record(
    status: &mut KustomizationStatus,
    before: &Kustomization,
    revision: &str,
    details: &Details,
    now: Timestamp,
) {
    let held: Vec<String> = details.held.iter().take(MAX_HELD).map(|it| escaped(it)).collect();
    let held = held.join("\n");
    let approval =
        if held.is_empty() { String::new() } else { super::prune::approval_of(&details.held) };
    let was_held = status.history.first().and_then(|it| it.metadata.get("approval"));
    let holds_same = was_held.map_or("", String::as_str) == approval;
    if *status == before.status && details.changes.is_empty() && holds_same {
        return;
    }
    for entry in &mut status.history {
        entry.metadata.remove("held");
        entry.metadata.remove("approval");
    }
    if revision.is_empty() {
        return;
    }
    let now = Timestamp::from_second(now.as_second()).unwrap_or(now);
    if current(before, revision).is_none() {
        let digest = digest(before, revision);
        status.history.insert(0, Snapshot { digest, first_reconciled: now, ..Snapshot::default() });
        status.history.truncate(MAX_ENTRIES);
    }
    let ready = find_condition(&status.conditions, condition::READY);
    let entry = &mut status.history[0];
    entry.last_reconciled = now;
    entry.last_reconciled_duration = duration::format_millis(details.duration);
    entry.last_reconciled_status = ready.map(|it| it.reason.clone()).unwrap_or_default();
    entry.total_reconciliations = entry.total_reconciliations.saturating_add(1);
    set(&mut entry.metadata, "revision", revision.to_owned());
    set(&mut entry.metadata, "held", held);
    set(&mut entry.metadata, "approval", approval);
    if let Some(commit) = &details.commit {
        set(&mut entry.metadata, "subject", commit.subject.chars().take(LONGEST_TEXT).collect());
        set(&mut entry.metadata, "author", commit.author.chars().take(LONGEST_TEXT).collect());
    }
    add_changes(&mut entry.metadata, &details.changes);
}

/// The newest entry, if it is about this revision and the present spec.
fn current<'a>(kustomization: &'a Kustomization, revision: &str) -> Option<&'a Snapshot> {
    kustomization
        .status
        .history
        .first()
        .filter(|entry| entry.digest == digest(kustomization, revision))
}

fn digest(kustomization: &Kustomization, revision: &str) -> String {
    format!("sha256:{}", canonical::hash(&canonical::bytes(&json!([revision, kustomization.spec]))))
}

/// Appends a line for each object that has none yet.
fn add_changes(metadata: &mut Metadata, changes: &Changes) {
    let known = metadata.remove("changes").unwrap_or_default();
    let is_listed = |id: &str| known.lines().any(|it| it.split(' ').nth(1) == Some(id));
    let new = changes.iter().map(|(id, it)| (escaped(id), it)).filter(|(id, _)| !is_listed(id));
    let new = new.map(|(id, change)| line(&id, change));
    let mut lines: Vec<String> = known.lines().map(str::to_owned).chain(new).collect();
    if lines.len() > MAX_CHANGES {
        let more: usize = metadata.get("more").and_then(|it| it.parse().ok()).unwrap_or(0);
        set(metadata, "more", more.saturating_add(lines.len() - MAX_CHANGES).to_string());
        lines.truncate(MAX_CHANGES);
    }
    set(metadata, "changes", lines.join("\n"));
}

fn line(id: &str, change: &Change) -> String {
    match change {
        Change::Created => format!("created {id}"),
        Change::Configured(fields) if fields.is_empty() => format!("configured {id}"),
        Change::Configured(fields) => format!("configured {id} {}", fields.join(",")),
        Change::Deleted => format!("deleted {id}"),
    }
}

/// Names of RBAC objects may contain white space, but no `%`.
fn escaped(id: &str) -> String {
    id.replace(' ', "%20").replace('\n', "%0A")
}

fn set(metadata: &mut Metadata, key: &str, value: String) {
    if !value.is_empty() {
        metadata.insert(key.to_owned(), value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn attempt(it: &mut Kustomization, revision: &str, details: &Details) {
        let mut status = it.status.clone();
        status.last_attempted_revision = revision.into();
        status.observed_generation = it.metadata.generation;
        record(&mut status, it, revision, details, Timestamp::UNIX_EPOCH);
        it.status = status;
    }

    fn created(ids: std::ops::Range<u32>) -> Details {
        let changes = ids.map(|it| (it.to_string(), Change::Created)).collect();
        Details { changes, ..Details::default() }
    }

    #[test]
    fn history_has_the_last_ten_revisions_and_specs() {
        let mut it = Kustomization::default();
        for revision in 0..12 {
            attempt(&mut it, &revision.to_string(), &Details::default());
        }
        it.spec.prune = true;
        it.metadata.generation = 2;
        attempt(&mut it, "11", &Details::default());
        let all: Vec<&str> = it.status.history.iter().map(|it| &*it.metadata["revision"]).collect();
        assert_eq!(all.join(" "), "11 11 10 9 8 7 6 5 4 3");
    }

    #[test]
    fn changes_of_retries_accumulate_up_to_a_limit() {
        let mut it = Kustomization::default();
        for ids in [0..20, 15..35, 35..37, 0..0] {
            attempt(&mut it, "a", &created(ids));
        }
        let [entry] = &it.status.history[..] else { panic!("{:?}", it.status) };
        assert_eq!(entry.metadata["changes"].lines().count(), 30);
        assert_eq!((&*entry.metadata["more"], entry.total_reconciliations), ("7", 3));
    }

    #[test]
    fn deletions_are_listed_only_while_they_are_held() {
        for next in ["a", "b", ""] {
            let mut it = Kustomization::default();
            attempt(&mut it, "a", &Details { held: vec!["id".into(); 60], ..Details::default() });
            assert_eq!(it.status.history[0].metadata["held"].lines().count(), 50);
            attempt(&mut it, next, &Details::default());
            assert!(it.status.history.iter().all(|it| !it.metadata.contains_key("held")));
        }
    }
}
