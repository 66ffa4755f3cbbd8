//! The rules of a staged rollout: its status and its health in, the next status out. Pure.

use std::{collections::BTreeMap, time::Duration};

use jiff::Timestamp;
use kogge_api::{
    Condition, condition, find_condition,
    rollout::{Phase, Progress, RolloutRequest, RolloutStatus, StageStatus},
    set_condition,
};
use kogge_model::{
    ObjectKey, duration,
    text::{first_lines, list},
};
use kogge_placement::stages::Stage;

use super::gate::{Gate, Rating};
use crate::state::rollouts::{Rollout, revision::Revision};

/// The default of a Deployment's `progressDeadlineSeconds`.
const DEFAULT_TIMEOUT: Duration = Duration::from_mins(10);

/// A failure in the first moments of a stage may be left from the revision before, or may end when
/// the other objects arrive.
const FAILURE_GRACE: Duration = Duration::from_secs(30);

/// A workload that crashes again and again is never unhealthy for a whole timeout.
const MAX_RELAPSES: u32 = 3;

const MAX_LISTED_CHANGES: usize = 20;
const MAX_LISTED_CLUSTERS: usize = 5;

/// Present if a gate could not judge an object of the newest revision.
const UNJUDGED: &str = "Unjudged";

pub(super) struct Observed<'a> {
    pub rollout: &'a Rollout,
    /// `None` if the hub's objects equal the newest revision.
    pub change: Option<Change>,
    /// The names of each stage's clusters, sorted.
    pub clusters: Vec<Vec<String>>,
    /// One for each of the first stages, as far as they have the newest revision.
    pub gates: Vec<Gate>,
    /// The clusters that take no changes now, each with the reason.
    pub closed: BTreeMap<String, String>,
    /// The hub still has the templates of the stable revision.
    pub can_restore_stable: bool,
    pub now: Timestamp,
}

#[derive(Clone, Debug)]
pub(super) enum Change {
    /// Clusters have already run these objects, so they need no test.
    Proven,
    /// The newest revision has made instances read further sources. It goes on with their artifacts.
    MoreSources,
    /// The differences from the stable revision.
    Untested(Vec<String>),
}

impl Change {
    pub fn of(
        rollout: &Rollout,
        present: &Revision,
        exists: impl Fn(&ObjectKey) -> bool,
    ) -> Option<Self> {
        let status = &rollout.status;
        let since = |number| rollout.revision(number).map(|it| present.changes_since(it));
        let complete =
            rollout.revision(status.revision).filter(|_| status.phase == Phase::Complete);
        if since(status.revision).is_some_and(|it| it.is_empty()) {
            rollout.revision(status.revision).filter(|it| present.adds_sources(it))?;
            return match status.phase {
                Phase::Complete => Some(Self::Proven),
                Phase::Stopped | Phase::Undone => None,
                _ => Some(Self::MoreSources),
            };
        }
        let changes = since(status.stable_revision);
        if status.revision == 0
            || complete.is_some_and(|it| present.only_reselects(it, exists))
            || changes.as_ref().is_some_and(Vec::is_empty)
        {
            return Some(Self::Proven);
        }
        let lines = changes.iter().flatten().map(|(key, how)| format!("{key} {how}"));
        Some(Self::Untested(first_lines(lines, MAX_LISTED_CHANGES)))
    }
}

/// The next phase, and its explanation.
type Step = (Phase, String);

pub(super) fn decide(seen: &Observed<'_>) -> RolloutStatus {
    let Rollout { spec, status: before, metadata, .. } = seen.rollout;
    let stages = spec.stages.iter().zip(&seen.clusters).map(|(Stage { name, .. }, clusters)| {
        let revision = before.revision_of(name);
        let own = clusters.iter().map(|it| (it.clone(), before.revision_on(name, it)));
        let waiting = own.filter(|it| it.1 != revision).collect();
        StageStatus { name: name.clone(), revision, clusters: clusters.len(), waiting }
    });
    let mut status = RolloutStatus { stages: stages.collect(), ..before.clone() };
    release_passed(seen, &mut status);
    let stepped = step(seen, &mut status);
    hold_closed(seen, &mut status);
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
        let reason = format!("{phase:?}");
        let condition = |kind, holds: bool| Condition::new(kind, holds, &reason, &message);
        status.phase = phase;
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
        stage.waiting.retain(|it, _| seen.closed.contains_key(it));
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
        let condition = Condition::new(UNJUDGED, true, "NoHealthRule", &gate.reason);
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
        let mut causes = gate.reason.match_indices(": ").map(|it| gate.reason.split_at(it.0));
        causes.find(|it| message.ends_with(it.0)).map(|(_, cause)| format!("{message}{cause}"))
    };
    Some((Phase::Stopped, seen.gates.iter().find_map(extended)?))
}

/// `None` keeps the phase.
fn step(seen: &Observed<'_>, status: &mut RolloutStatus) -> Option<Step> {
    let asks = |it: RolloutRequest| it.refusal(status).is_none() && is_requested(seen, status, it);
    let (undo, retry) = (asks(RolloutRequest::Undo), asks(RolloutRequest::Retry));
    let is_stopped = status.phase.is_final() && !asks(RolloutRequest::Promote);
    // An undo also counts if the objects have changed since the request.
    let undone = undo.then(|| restore(status));
    let is_same = seen.change.as_ref().is_none_or(|it| undo && matches!(it, Change::MoreSources));
    if is_same && !retry {
        let next = || if is_stopped { late_cause(seen) } else { Some(advance(seen, status)) };
        return undone.or_else(next);
    }
    status.revision += 1;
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
    let (stages, reached) = (&seen.rollout.spec.stages, status.reached());
    let revision = status.revision;
    if let Some(index) = reached.checked_sub(1) {
        if is_requested(seen, status, RolloutRequest::Promote) {
            status.stages[index].waiting.clear();
        } else if let Some((phase, state)) = check_stage(seen, status, index) {
            return (phase, format!("revision {revision}: stage {} {state}", stages[index].name));
        }
    }
    let Some(next) = stages.get(reached) else {
        status.previous_revision = if seen.can_restore_stable { status.stable_revision } else { 0 };
        return complete(status);
    };
    let name = &next.name;
    if next.approval && !is_requested(seen, status, RolloutRequest::Approve) {
        let message = format!("revision {revision}: stage {name} waits for an approval");
        return (Phase::WaitingForApproval, message);
    }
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
    let (stage, gate) = (&seen.rollout.spec.stages[index], gate_of(seen, index));
    let progress = status.progress.take().filter(|it| it.stage == stage.name);
    let progress = status.progress.insert(progress.unwrap_or_else(|| begin(stage, seen.now)));
    let own = &mut status.stages[index];
    if own.waiting.is_empty() {
        return check(stage, &gate, progress, seen.now);
    }
    // The soak begins when all clusters have the revision.
    let batch = Stage { soak: String::new(), ..stage.clone() };
    if gate.rating != Rating::Skipped
        && let Some(step) = check(&batch, &gate, progress, seen.now)
    {
        return Some(step);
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

/// The gate of a stage. Earlier stages have to stay healthy too, unless a user has promoted them.
fn gate_of(seen: &Observed<'_>, index: usize) -> Gate {
    let Rollout { spec, status, metadata, .. } = seen.rollout;
    let promoted = metadata.annotations.get(RolloutRequest::Promote.annotation());
    let is_promoted = |it: &Stage| promoted == Some(&format!("{}/{}", status.revision, it.name));
    let first = spec.stages.iter().position(is_promoted).map_or(0, |it| it + 1);
    let earlier = seen.gates.iter().take(index).skip(first);
    let own = seen.gates.get(index).cloned().unwrap_or_else(Gate::unreported);
    earlier.filter(|it| Rating::Unhealthy <= it.rating).cloned().fold(own, Gate::max)
}

/// Updates the progress of a stage. Returns `None` if the stage has passed.
fn check(stage: &Stage, gate: &Gate, progress: &mut Progress, now: Timestamp) -> Option<Step> {
    let (rating, why) = (gate.rating, &gate.reason);
    let soak = duration::parse_go(&stage.soak).unwrap_or_default();
    let age = |it| Duration::try_from(now.duration_since(it)).unwrap_or_default();
    let healthy = match rating {
        Rating::Empty => return None,
        Rating::Healthy | Rating::Unjudged => true,
        Rating::Unhealthy | Rating::Failed => false,
        // Time without reports is no soak.
        Rating::Skipped | Rating::Silent => progress.healthy && soak <= age(progress.since),
        Rating::Unknown | Rating::Changing => progress.healthy,
    };
    if healthy != progress.healthy {
        progress.relapses += u32::from(Rating::Unhealthy <= rating);
        (progress.healthy, progress.since) = (healthy, now);
    }
    let elapsed = age(progress.since);
    let timeout = duration::parse_go(&stage.timeout).unwrap_or(DEFAULT_TIMEOUT);
    Some(match rating {
        Rating::Skipped | Rating::Unknown | Rating::Silent => {
            (Phase::Progressing, format!("waits: {why}"))
        }
        _ if healthy && elapsed < soak => {
            (Phase::Soaking, format!("is healthy, and soaks for {}", stage.soak))
        }
        Rating::Healthy | Rating::Unjudged => {
            // An approval may take days, and rare relapses in that time must not add up.
            progress.relapses = 0;
            return None;
        }
        _ if MAX_RELAPSES <= progress.relapses => {
            (Phase::Stopped, format!("became unhealthy {MAX_RELAPSES} times: {why}"))
        }
        Rating::Failed if FAILURE_GRACE.min(timeout) <= elapsed => {
            (Phase::Stopped, format!("has failed: {why}"))
        }
        _ if !healthy && timeout <= elapsed => (
            Phase::Stopped,
            format!("is not healthy after {}: {why}", duration::format_millis(timeout)),
        ),
        _ => (Phase::Progressing, format!("waits: {why}")),
    })
}

fn complete(status: &mut RolloutStatus) -> Step {
    assign_to_all(status, status.revision);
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

fn restore(status: &mut RolloutStatus) -> Step {
    let earlier = match status.phase {
        Phase::Complete => std::mem::take(&mut status.previous_revision),
        _ => status.stable_revision,
    };
    assign_to_all(status, earlier);
    let undone = status.revision;
    (Phase::Undone, format!("revision {undone} was undone; all stages get revision {earlier}"))
}

fn assign_to_all(status: &mut RolloutStatus, revision: u32) {
    for stage in &mut status.stages {
        stage.revision = revision;
        stage.waiting.clear();
    }
    status.stable_revision = revision;
    status.progress = None;
}
