//! Follows the health of the current stage over time: its timeout, its soak and its relapses. Pure.

use std::{mem, time::Duration};

use kogge_api::rollout::{Phase, Progress, RolloutRequest};
use kogge_model::duration;
use kogge_placement::stages::Stage;
use kogge_state::rollouts::Rollout;

use super::observed::{Observed, Step};
use crate::rating::{Gate, Rating};

/// A failure in the first moments of a stage may be left from the revision before, or may end when
/// the other objects arrive.
pub(super) const FAILURE_GRACE: Duration = Duration::from_secs(30);

/// A workload that crashes again and again is never unhealthy for a whole timeout.
const MAX_RELAPSES: u32 = 3;

/// The gate of a stage. Earlier stages have to stay healthy too, unless a user has promoted them.
pub(super) fn gate_of(seen: &Observed<'_>, index: usize) -> Gate {
    let Rollout { spec, status, metadata, .. } = seen.rollout;
    let promoted = metadata.annotations.get(RolloutRequest::Promote.annotation());
    let is_promoted = |it: &Stage| promoted == Some(&format!("{}/{}", status.revision, it.name));
    let first = spec.stages.iter().position(is_promoted).map_or(0, |it| it + 1);
    let earlier = seen.gates.iter().take(index).skip(first);
    let own = seen.gates.get(index).cloned().unwrap_or_else(Gate::unreported);
    earlier.filter(|it| Rating::Unhealthy <= it.rating).cloned().fold(own, Gate::max)
}

/// Updates the progress of a stage. Returns `None` if the stage has passed.
pub(super) fn check(
    seen: &Observed<'_>,
    stage: &Stage,
    gate: &Gate,
    progress: &mut Progress,
) -> Option<Step> {
    let Gate { rating, reason: why, is_external } = gate;
    let soak = duration::parse_go(&stage.soak).unwrap_or_default();
    let healthy = match rating {
        Rating::Empty => return None,
        Rating::Healthy | Rating::Unjudged => true,
        Rating::Unhealthy | Rating::Busy | Rating::Failed => false,
        // Time without reports is no soak.
        Rating::Skipped | Rating::Silent => progress.healthy && seen.age(progress.since) >= soak,
        Rating::Unknown | Rating::Changing => progress.healthy,
    };
    if healthy != progress.healthy {
        progress.relapses += u32::from(*rating >= Rating::Unhealthy);
        progress.healthy = healthy;
        progress.since = seen.now;
    }
    record_silence(seen, *rating, progress);
    // The timeout begins when the revision can be applied.
    if mem::replace(&mut progress.is_busy, *rating == Rating::Busy) && !progress.is_busy {
        progress.since = seen.now;
    }
    let timeout = stage.time_limit();
    let limit = duration::format_millis(timeout);
    let waited = if seen.undoes_failures() {
        seen.watched_age(progress.since)
    } else {
        seen.age(progress.since)
    };
    let failure = |state| if *is_external { (Phase::Stopped, state) } else { seen.failure(state) };
    Some(match rating {
        _ if progress.silent_since.is_some_and(|it| seen.watched_age(it) >= timeout) => {
            (Phase::Stopped, format!("has no verdict after {limit}: {why}"))
        }
        Rating::Skipped | Rating::Unknown | Rating::Silent | Rating::Busy => {
            (Phase::Progressing, format!("waits: {why}"))
        }
        _ if healthy && seen.age(progress.since) < soak => {
            (Phase::Soaking, format!("is healthy, and soaks for {}", stage.soak))
        }
        Rating::Healthy | Rating::Unjudged => {
            // An approval may take days, and rare relapses in that time must not add up.
            progress.relapses = 0;
            return None;
        }
        _ if progress.relapses >= MAX_RELAPSES => {
            failure(format!("became unhealthy {MAX_RELAPSES} times: {why}"))
        }
        Rating::Failed if waited >= FAILURE_GRACE.min(timeout) => {
            failure(format!("has failed: {why}"))
        }
        _ if !healthy && waited >= timeout => {
            failure(format!("is not healthy after {limit}: {why}"))
        }
        _ => (Phase::Progressing, format!("waits: {why}")),
    })
}

/// A cluster that returns may get the revision only then. So it has the whole timeout before an undo.
fn record_silence(seen: &Observed<'_>, rating: Rating, progress: &mut Progress) {
    if seen.undoes_failures() && matches!(rating, Rating::Skipped | Rating::Silent) {
        progress.silent_since.get_or_insert(seen.now);
    } else if progress.silent_since.take().is_some() && !progress.healthy {
        progress.since = seen.now;
    }
}
