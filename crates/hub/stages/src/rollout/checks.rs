//! Starts the checks of the current stage, and stores their results. A result never changes. Pure.

use std::collections::BTreeMap;

use kogge_api::rollout::{CheckResult, CheckStatus, Phase, RolloutStatus};
use kogge_model::duration;
use kogge_placement::stages::Stage;

use super::observed::{Observed, ObservedCheck, Step};

/// Returns `None` if all checks have passed on the healthy clusters of the stage.
pub(super) fn advance(
    seen: &Observed<'_>,
    stage: &Stage,
    all: &mut Vec<CheckStatus>,
) -> Option<Step> {
    let id = |it: &CheckStatus| (it.cluster.clone(), it.name.clone());
    let mut stored: BTreeMap<_, _> = all.drain(..).map(|it| (id(&it), it)).collect();
    let mut closed = None;
    for ObservedCheck { status: read, may_start } in &seen.checks {
        match (stored.remove(&id(read)), seen.closed.get(&read.cluster)) {
            (Some(known), _) => all.push(update(seen, stage, known, read)),
            (None, _) if !may_start => {}
            (None, Some(why)) => {
                closed = Some((
                    Phase::WaitingForWindow,
                    format!("waits to check {}: {why}", read.cluster),
                ));
            }
            (None, None) => all.push(read.clone()),
        }
    }
    let worst = all.iter().rev().max_by_key(|it| it.result);
    let step = worst.and_then(|it| step_of(seen, it));
    if !worst.is_some_and(is_fault) {
        all.extend(stored.into_values().filter(is_fault));
    }
    step.or(closed)
}

fn update(
    seen: &Observed<'_>,
    stage: &Stage,
    known: CheckStatus,
    read: &CheckStatus,
) -> CheckStatus {
    if known.result != CheckResult::Running {
        return known;
    }
    let mut next = CheckStatus { since: known.since, ..read.clone() };
    let timeout = stage.time_limit();
    if next.result == CheckResult::Running && seen.watched_age(next.since) >= timeout {
        next.result = CheckResult::Error;
        next.message = format!(
            "it has not ended after {}: {}",
            duration::format_millis(timeout),
            next.message
        );
    }
    next
}

fn step_of(seen: &Observed<'_>, check: &CheckStatus) -> Option<Step> {
    let about = format!("check {} on {}: {}", check.key(), check.cluster, check.message);
    match check.result {
        CheckResult::Passed => None,
        CheckResult::Running => Some((Phase::Progressing, format!("waits for its {about}"))),
        // Broken monitoring says nothing about the revision.
        CheckResult::Error => Some((Phase::Stopped, format!("has no verdict from its {about}"))),
        CheckResult::Failed => Some(seen.failure(format!("has failed its {about}"))),
    }
}

fn is_fault(check: &CheckStatus) -> bool {
    check.result > CheckResult::Running
}

/// Drops the checks of a stage or a revision that is over, except for the last ones that did not pass.
pub(super) fn end(status: &mut RolloutStatus) {
    status.checks.retain(is_fault);
}
