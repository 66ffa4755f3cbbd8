//! Gives the clusters the stable revision again, and follows them until they run it. Pure.
//!
//! A user's undo reaches all clusters at once. An automatic one keeps each stage's `maxConcurrency`,
//! and deletes no object.

use std::{collections::BTreeSet, mem};

use kogge_api::{
    Condition, reason,
    rollout::{BLOCKED, Phase, ROLLED_BACK, RolloutStatus, UndoStatus},
    set_condition,
};
use kogge_model::text::{first_lines, list};

use super::observed::{Observed, Step};
use crate::rating::{Gate, Rating};

const SUCCEEDED: &str = "Succeeded";

const MOST_NAMED: usize = 5;

pub(super) fn by_request(seen: &Observed<'_>, status: &mut RolloutStatus) -> Step {
    if status.phase == Phase::Complete {
        status.stable_revision = mem::take(&mut status.previous_revision);
    }
    let reached = reached_stages(status);
    let mut clusters = turn_back(seen, status);
    if mem::take(&mut status.keeps_objects) {
        clusters.extend(seen.clusters.iter().take(reached).flatten().cloned());
    }
    for stage in &mut status.stages {
        stage.waiting.clear();
    }
    begin(seen, status, clusters);
    (
        Phase::Undone,
        format!(
            "revision {} was undone; all stages get revision {}",
            status.revision, status.stable_revision
        ),
    )
}

pub(super) fn after_failure(
    seen: &Observed<'_>,
    status: &mut RolloutStatus,
    failure: &str,
) -> Step {
    let reached = reached_stages(status);
    let progress = status.progress.take();
    let clusters = turn_back(seen, status);
    // The failed stage is the last one that keeps objects, unless an earlier revision may have got further.
    let is_last =
        !status.keeps_objects && status.stages[reached..].iter().all(|it| it.waiting.is_empty());
    status.progress = progress.filter(|_| is_last);
    status.keeps_objects = true;
    begin(seen, status, clusters);
    let stable = status.stable_revision;
    let mut message = format!("{failure}; so it was undone, and all stages get revision {stable}");
    let secrets = seen.rollout.secrets_set_back(seen.rollout.status.running(), stable);
    if !secrets.is_empty() {
        message.push_str(&format!("; this sets back {}", list(secrets, MOST_NAMED)));
    }
    (Phase::Undone, message)
}

/// The number of stages up to the one in `status.progress`, or of all stages without that record.
fn reached_stages(status: &RolloutStatus) -> usize {
    let last = status.progress.as_ref().map(|it| &it.stage);
    let index = status.stages.iter().position(|it| Some(&it.name) == last);
    index.map_or(status.stages.len(), |it| it + 1)
}

/// Gives each stage the stable revision. Returns the clusters with a later one, which wait for their turn.
fn turn_back(seen: &Observed<'_>, status: &mut RolloutStatus) -> BTreeSet<String> {
    let stable = status.stable_revision;
    for (stage, clusters) in status.stages.iter_mut().zip(&seen.clusters) {
        let running = clusters
            .iter()
            .map(|it| (it.clone(), stage.waiting.get(it).copied().unwrap_or(stage.revision)));
        stage.waiting = running.filter(|(_, revision)| *revision > stable).collect();
        if stage.revision > stable {
            status.undone_stages.push(stage.name.clone());
        }
        stage.revision = stable;
    }
    status.progress = None;
    status.stages.iter().flat_map(|it| it.waiting.keys().cloned()).collect()
}

fn begin(seen: &Observed<'_>, status: &mut RolloutStatus, mut clusters: BTreeSet<String>) {
    let earlier = status.undo.take().filter(|undo| undo.revision == status.stable_revision);
    clusters.extend(earlier.into_iter().flat_map(|undo| undo.clusters));
    let message = format!(
        "revision {} is on its way to {}",
        status.stable_revision,
        list(&clusters, MOST_NAMED)
    );
    set_condition(
        &mut status.conditions,
        Condition::new(ROLLED_BACK, false, reason::PROGRESSING, message),
        seen.now,
    );
    status.undo = Some(UndoStatus {
        revision: status.stable_revision,
        keeps_objects: status.keeps_objects,
        clusters: Vec::from_iter(clusters),
        since: seen.now,
    });
    take_turns(seen, status, |_| false);
}

/// Takes the next step of an undo that began in an earlier decision.
pub(super) fn follow(seen: &Observed<'_>, status: &mut RolloutStatus) {
    if status.phase != Phase::Undone {
        return follow_behind_new_revision(seen, status);
    }
    let Some(undo) = &mut status.undo else { return };
    let stable = status.stable_revision;
    let waits = |name: &String| status.stages.iter().any(|it| it.waiting.get(name) > Some(&stable));
    undo.clusters.retain(|it| seen.unreached.contains_key(it) || waits(it));
    let condition = if undo.clusters.is_empty() {
        status.undo = None;
        Condition::new(
            ROLLED_BACK,
            true,
            SUCCEEDED,
            format!("the clusters are back on revision {stable}"),
        )
    } else {
        let obstacle = |name: &String| seen.unreached.get(name).filter(|_| !waits(name));
        let is_blocked = undo
            .clusters
            .iter()
            .all(|name| obstacle(name).is_some_and(|it| it.rating == Rating::Skipped));
        let reasons = first_lines(
            undo.clusters.iter().filter_map(obstacle).map(|it| it.reason.clone()),
            MOST_NAMED,
        );
        let first =
            format!("revision {stable} is not back on {}", list(&undo.clusters, MOST_NAMED));
        let message = [vec![first], reasons].concat().join("; ");
        Condition::new(
            ROLLED_BACK,
            false,
            if is_blocked { BLOCKED } else { reason::PROGRESSING },
            message,
        )
    };
    set_condition(&mut status.conditions, condition, seen.now);
    let answers = |gate: &Gate| !matches!(gate.rating, Rating::Skipped | Rating::Silent);
    take_turns(seen, status, |name| seen.unreached.get(name).is_some_and(answers));
}

/// A frozen cluster does not get the new revision, so without the undo it would keep the bad one.
fn follow_behind_new_revision(seen: &Observed<'_>, status: &mut RolloutStatus) {
    let Some(mut undo) = status.undo.take() else { return };
    let is_still_undone = |name: &String| {
        let mut stages = status.stages.iter().zip(&seen.clusters);
        stages.any(|(stage, clusters)| {
            clusters.contains(name) && status.revision_on(&stage.name, name) == undo.revision
        })
    };
    undo.clusters.retain(|name| seen.unreached.contains_key(name) && is_still_undone(name));
    status.undo = Some(undo).filter(|undo| !undo.clusters.is_empty());
}

/// Gives the next clusters of each stage the stable revision, once the earlier ones are done. After the
/// stage's timeout they go on anyway, since they still run a bad revision.
fn take_turns(seen: &Observed<'_>, status: &mut RolloutStatus, is_busy: impl Fn(&String) -> bool) {
    let Some(undo) = &mut status.undo else { return };
    let stable = status.stable_revision;
    let waited = seen.watched_age(undo.since);
    for ((stage, spec), clusters) in
        status.stages.iter_mut().zip(&seen.rollout.spec.stages).zip(&seen.clusters)
    {
        let mut released = clusters.iter().filter(|it| !stage.waiting.contains_key(*it));
        if waited < spec.time_limit() && released.any(&is_busy) {
            continue;
        }
        let later = stage.waiting.extract_if(.., |_, revision| *revision > stable);
        if later.take(spec.max_concurrency.unwrap_or(usize::MAX)).count() > 0 {
            undo.since = seen.now;
        }
    }
}

/// A new revision may never reach the later stages, so their clusters stop waiting for their turn.
pub(super) fn end_turns(status: &mut RolloutStatus) {
    status.conditions.retain(|it| it.kind != ROLLED_BACK);
    status.undone_stages.clear();
    for stage in &mut status.stages {
        stage.waiting.retain(|_, revision| *revision <= stage.revision);
    }
}

/// Lists each cluster that goes back to an earlier revision, until it gets a later one.
pub(super) fn record_clusters(seen: &Observed<'_>, status: &mut RolloutStatus) {
    let before = &seen.rollout.status;
    let mut undone = Vec::new();
    for (stage, clusters) in status.stages.iter().zip(&seen.clusters) {
        for name in clusters {
            let had = before.revision_on(&stage.name, name);
            let has = status.revision_on(&stage.name, name);
            if has < had || has == had && before.undone_on.contains(name) {
                undone.push(name.clone());
            }
        }
    }
    status.undone_on = undone;
}
