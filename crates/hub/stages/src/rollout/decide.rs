//! The rules of a staged rollout: its status and its health in, the next status out. Pure.

use jiff::Timestamp;
use kogge_api::{
    Condition, condition, find_condition,
    rollout::{Phase, Progress, RolloutRequest, RolloutStatus, StageStatus},
    set_condition,
};
use kogge_model::text::list;
use kogge_placement::stages::Stage;
use kogge_state::rollouts::Rollout;

use super::{
    checks,
    health::{FAILURE_GRACE, check, gate_of},
    observed::{Change, Observed, Step},
    undo,
};
use crate::rating::{Gate, Rating};

const NO_HEALTH_RULE: &str = "NoHealthRule";

const MAX_LISTED_CLUSTERS: usize = 5;

/// Present if a gate could not judge an object of the newest revision.
const UNJUDGED: &str = "Unjudged";

pub(super) fn decide(seen: &Observed<'_>) -> RolloutStatus {
    let Rollout { spec, status: before, metadata, .. } = seen.rollout;
    let stages = spec.stages.iter().zip(&seen.clusters).map(|(Stage { name, .. }, clusters)| {
        let revision = before.revision_of(name);
        let own = clusters.iter().map(|it| (it.clone(), before.revision_on(name, it)));
        let waiting = own.filter(|(_, current)| *current != revision).collect();
        let is_last = spec.stages.last().is_some_and(|last| last.name == *name);
        let names = if is_last { Vec::new() } else { clusters.clone() };
        StageStatus { name: name.clone(), revision, clusters: clusters.len(), names, waiting }
    });
    let mut status = RolloutStatus { stages: stages.collect(), ..before.clone() };
    release_passed(seen, &mut status);
    undo::follow(seen, &mut status);
    let stepped = step(seen, &mut status);
    hold_closed(seen, &mut status);
    undo::record_clusters(seen, &mut status);
    let is_complete = stepped.as_ref().map_or(status.phase, |it| it.0) == Phase::Complete;
    let lags = |it: &RolloutStatus| it.stages.iter().any(|stage| !stage.waiting.is_empty());
    let stepped = if is_complete && (lags(before) || lags(&status)) {
        Some(completed(&status))
    } else {
        stepped
    };
    if let Some((phase, mut message)) = stepped {
        record_unjudged(seen, &mut status);
        if let Some(it) = find_condition(&status.conditions, UNJUDGED) {
            message = format!("{message}; {}", it.message);
        }
        if !seen.ahead.is_empty() && !matches!(phase, Phase::Progressing | Phase::Complete) {
            let names = list(seen.ahead.keys(), MAX_LISTED_CLUSTERS);
            message =
                format!("{message}; since the recovery, no change of its objects reaches {names}");
        }
        let reason = format!("{phase:?}");
        let condition = |kind, holds: bool| Condition::new(kind, holds, &reason, &message);
        status.phase = phase;
        if phase.is_final() {
            checks::end(&mut status);
        }
        set_condition(
            &mut status.conditions,
            condition(condition::READY, phase == Phase::Complete),
            seen.now,
        );
        status.conditions.retain(|it| it.kind != condition::STALLED);
        if phase == Phase::Stopped {
            set_condition(&mut status.conditions, condition(condition::STALLED, true), seen.now);
        }
    }
    status.unstaged.clone_from(&seen.unstaged);
    status.observed_generation = metadata.generation;
    status
}

/// Gives the revision of a stage that has passed to its clusters that were closed then.
fn release_passed(seen: &Observed<'_>, status: &mut RolloutStatus) {
    let passed = match status.phase {
        Phase::Complete | Phase::Undone => status.stages.len(),
        Phase::Stopped => 0,
        _ => status.reached().saturating_sub(1),
    };
    for stage in &mut status.stages[..passed] {
        // A cluster with a later revision waits for its turn in an undo.
        stage.waiting.retain(|it, own| seen.closed.contains_key(it) || *own > stage.revision);
    }
}

/// A closed cluster gets no later revision. An undo still reaches it.
fn hold_closed(seen: &Observed<'_>, status: &mut RolloutStatus) {
    for (stage, clusters) in status.stages.iter_mut().zip(&seen.clusters) {
        for name in clusters.iter().filter(|it| seen.closed.contains_key(*it)) {
            let had = seen.rollout.status.revision_on(&stage.name, name);
            if had < stage.waiting.get(name).copied().unwrap_or(stage.revision) {
                stage.waiting.insert(name.clone(), had);
            }
        }
    }
}

fn record_unjudged(seen: &Observed<'_>, status: &mut RolloutStatus) {
    // The gates are about the revision that the rollout had before this step.
    if status.revision != seen.rollout.status.revision {
        status.conditions.retain(|it| it.kind != UNJUDGED);
    } else if let Some(gate) = seen.gates.iter().find(|it| it.rating == Rating::Unjudged) {
        let condition = Condition::new(UNJUDGED, true, NO_HEALTH_RULE, &gate.reason);
        set_condition(&mut status.conditions, condition, seen.now);
    }
}

/// Whether a rollout has just stopped. Agents report a fault of pods only after some time, which may
/// be longer than the timeout of a stage.
pub(super) fn awaits_cause(status: &RolloutStatus, now: Timestamp) -> bool {
    let stopped = find_condition(&status.conditions, condition::STALLED)
        .and_then(|it| it.last_transition_time);
    stopped.is_some_and(|it| now.duration_since(it).unsigned_abs() < FAILURE_GRACE)
}

/// Adds the cause to the message of a timeout, once a gate has it.
fn late_cause(seen: &Observed<'_>) -> Option<Step> {
    let message = &find_condition(&seen.rollout.status.conditions, condition::STALLED)?.message;
    let extended = |gate: &Gate| {
        let mut causes = gate.reason.match_indices(": ").map(|(at, _)| gate.reason.split_at(at));
        causes
            .find(|(start, _)| message.ends_with(*start))
            .map(|(_, cause)| format!("{message}{cause}"))
    };
    Some((Phase::Stopped, seen.gates.iter().find_map(extended)?))
}

/// `None` keeps the phase.
fn step(seen: &Observed<'_>, status: &mut RolloutStatus) -> Option<Step> {
    let asks = |it: RolloutRequest| it.refusal(status).is_none() && is_requested(seen, status, it);
    let undo = asks(RolloutRequest::Undo);
    let retry = asks(RolloutRequest::Retry);
    let is_stopped = status.phase.is_final() && !asks(RolloutRequest::Promote);
    // An undo also counts if the objects have changed since the request.
    let undone = undo.then(|| undo::by_request(seen, status));
    let is_same = seen.change.as_ref().is_none_or(|it| undo && matches!(it, Change::MoreSources));
    if is_same && !retry {
        let next = || if is_stopped { late_cause(seen) } else { Some(advance(seen, status)) };
        return undone.or_else(next);
    }
    status.revision += 1;
    undo::end_turns(status);
    checks::end(status);
    let progress = status.progress.take();
    match &seen.change {
        Some(Change::MoreSources) => {
            let newest = status.stages.iter_mut().filter(|it| it.revision + 1 == status.revision);
            newest.for_each(|it| it.revision += 1);
            status.progress = progress;
            return Some((
                status.phase,
                format!("revision {} has further sources", status.revision),
            ));
        }
        Some(Change::Proven) => {
            status.changes.clear();
            return Some(complete(status));
        }
        Some(Change::Done(changes)) => {
            status.changes.clone_from(changes);
            status.previous_revision = 0;
            return Some(complete(status));
        }
        Some(Change::Untested(changes)) => status.changes.clone_from(changes),
        None => {}
    }
    Some(advance(seen, status))
}

fn is_requested(seen: &Observed<'_>, status: &RolloutStatus, request: RolloutRequest) -> bool {
    seen.rollout.metadata.annotations.get(request.annotation()) == Some(&request.value(status))
}

/// Checks the current stage. If it has passed, begins the next one.
fn advance(seen: &Observed<'_>, status: &mut RolloutStatus) -> Step {
    let stages = &seen.rollout.spec.stages;
    let reached = status.reached();
    let revision = status.revision;
    if let Some(index) = reached.checked_sub(1) {
        if is_requested(seen, status, RolloutRequest::Promote) {
            status.stages[index].waiting.clear();
            checks::end(status);
        } else if let Some((phase, state)) = check_stage(seen, status, index) {
            let message = format!("revision {revision}: stage {} {state}", stages[index].name);
            return if phase == Phase::Undone {
                undo::after_failure(seen, status, &message)
            } else {
                (phase, message)
            };
        }
    }
    let Some(next) = stages.get(reached) else {
        status.previous_revision = if seen.can_restore_stable { status.stable_revision } else { 0 };
        return complete(status);
    };
    let name = &next.name;
    // The approval of an empty stage also guards the stages behind it.
    let guards_clusters = seen.clusters[reached..].iter().any(|it| !it.is_empty());
    if next.approval && guards_clusters && !is_requested(seen, status, RolloutRequest::Approve) {
        let message = format!("revision {revision}: stage {name} waits for an approval");
        return (Phase::WaitingForApproval, message);
    }
    checks::end(status);
    let earlier =
        seen.clusters[reached].iter().map(|it| (it.clone(), status.revision_on(name, it)));
    status.stages[reached].waiting = earlier.collect();
    status.stages[reached].revision = revision;
    release(seen, next, &mut status.stages[reached]);
    status.progress = Some(begin(next, seen.now));
    (Phase::Progressing, format!("revision {revision}: stage {name} has begun"))
}

/// Returns `None` if all clusters of the current stage have passed.
fn check_stage(seen: &Observed<'_>, status: &mut RolloutStatus, index: usize) -> Option<Step> {
    let stage = &seen.rollout.spec.stages[index];
    let gate = gate_of(seen, index);
    let progress = status.progress.take().filter(|it| it.stage == stage.name);
    // The cluster may wait for another rollout too. That time does not count against this one.
    let mut ahead = seen.clusters[index].iter().filter_map(|it| seen.ahead.get_key_value(it));
    if let Some((_, why)) = ahead.find(|(it, _)| !status.stages[index].waiting.contains_key(*it)) {
        return Some((Phase::Progressing, format!("waits, since {why}")));
    }
    let progress = status.progress.insert(progress.unwrap_or_else(|| begin(stage, seen.now)));
    let own = &mut status.stages[index];
    let health = if own.waiting.is_empty() {
        check(seen, stage, &gate, progress)
    } else if gate.rating == Rating::Skipped {
        None
    } else {
        // The soak begins when all clusters have the revision.
        check(seen, &Stage { soak: String::new(), ..stage.clone() }, &gate, progress)
    };
    let checked = checks::advance(seen, stage, &mut status.checks);
    let step = health.into_iter().chain(checked).min_by_key(|(phase, _)| !phase.is_final());
    if step.is_some() || own.waiting.is_empty() {
        return step;
    }
    let reasons: Option<Vec<_>> =
        own.waiting.keys().map(|it| seen.closed.get_key_value(it)).collect();
    if let Some([(cluster, why), ..]) = reasons.as_deref() {
        return Some((Phase::WaitingForWindow, format!("waits for {cluster}: {why}")));
    }
    release(seen, stage, own);
    *progress = begin(stage, seen.now);
    let done = own.clusters - own.waiting.len();
    Some((Phase::Progressing, format!("has reached {done} of {} clusters", own.clusters)))
}

/// Gives the next open clusters of a stage its revision.
fn release(seen: &Observed<'_>, stage: &Stage, status: &mut StageStatus) {
    let open = status.waiting.extract_if(.., |it, _| !seen.closed.contains_key(it));
    open.take(stage.max_concurrency.unwrap_or(usize::MAX)).for_each(drop);
}

fn begin(stage: &Stage, now: Timestamp) -> Progress {
    Progress { stage: stage.name.clone(), since: now, ..Progress::default() }
}

fn complete(status: &mut RolloutStatus) -> Step {
    for stage in &mut status.stages {
        stage.revision = status.revision;
        stage.waiting.clear();
    }
    status.stable_revision = status.revision;
    status.progress = None;
    status.keeps_objects = false;
    completed(status)
}

fn completed(status: &RolloutStatus) -> Step {
    let waiting = list(status.stages.iter().flat_map(|it| it.waiting.keys()), MAX_LISTED_CLUSTERS);
    let rest = if waiting.is_empty() {
        waiting
    } else {
        format!(", and waits for the windows of {waiting}")
    };
    (Phase::Complete, format!("revision {} is on all stages{rest}", status.revision))
}
