//! The log line of one apply, deletion or release on a cluster.

use std::sync::Arc;

use kogge_model::ObjectKey;

use crate::{
    effects::{EffectResult, FailureKind},
    tracked_object::{Live, Removal, TrackedObject},
};

/// The facts about a step at its start.
pub(crate) struct StepLog {
    /// The id of the hub's request that caused the step.
    pub request: Option<Arc<str>>,
    action: Action,
    /// Counts from 1.
    attempt: u32,
    /// A success is logged only at the level debug.
    is_routine: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Action {
    Apply,
    Repair,
    Delete,
    Release,
    Stop,
}

impl StepLog {
    pub fn of(key: &ObjectKey, tracked: &TrackedObject) -> Self {
        let action = match (&tracked.desired, &tracked.applied) {
            (Some(work), Some(last))
                if last.hash == work.hash && last.scaler == tracked.scaler() =>
            {
                Action::Repair
            }
            (Some(_), _) => Action::Apply,
            (None, _) if tracked.removal() == Removal::Release => Action::Release,
            (None, _) if tracked.removal() == Removal::Leave => Action::Stop,
            (None, _) => Action::Delete,
        };
        // After its start the agent applies every object again. Imported slices change with each pod.
        let verifies = action == Action::Apply
            && tracked.applied.is_none()
            && matches!(tracked.live, Live::Present(_));
        let request = tracked.request.clone().filter(|_| action != Action::Repair);
        let is_routine =
            request.is_none() && tracked.failures == 0 && (verifies || key.kind == "EndpointSlice");
        Self { request, action, attempt: tracked.failures.saturating_add(1), is_routine }
    }

    pub fn write(&self, cluster: &str, object: &ObjectKey, result: &EffectResult) {
        let request = self.request.as_deref();
        let attempt = self.attempt;
        let (done, failed) = match self.action {
            Action::Apply => ("applied an object", "could not apply an object"),
            Action::Repair => ("repaired an object", "could not repair an object"),
            Action::Delete => ("deleted an object", "could not delete an object"),
            Action::Release => ("released an object", "could not release an object"),
            Action::Stop => ("left an object", "could not scale a StatefulSet to zero"),
        };
        let (error, is_passing) = match result {
            EffectResult::Left { .. } => {
                return tracing::info!(%object, cluster, request, "left an object for its data");
            }
            EffectResult::Ensured { .. } => {
                return tracing::debug!(%object, cluster, request, "the object exists already");
            }
            EffectResult::Applied(_) | EffectResult::Deleted { .. } if self.is_routine => {
                return tracing::debug!(%object, cluster, request, "{done}");
            }
            EffectResult::Applied(_) | EffectResult::Deleted { .. } => {
                return tracing::info!(%object, cluster, request, "{done}");
            }
            EffectResult::Conflict { message, .. } | EffectResult::InUse { message } => {
                (message, false)
            }
            EffectResult::Failed { message, fault, .. } => {
                (message, matches!(fault, FailureKind::NotFound | FailureKind::Aborted))
            }
        };
        if is_warning(attempt, is_passing) {
            tracing::warn!(%object, cluster, request, attempt, error, "{failed}");
        } else {
            tracing::debug!(%object, cluster, request, attempt, error, "{failed}");
        }
    }
}

/// A lasting failure is a warning at the attempts 1, 4, 16, 64 and so on. One that usually passes,
/// such as a missing namespace, starts at 4.
fn is_warning(attempt: u32, is_passing: bool) -> bool {
    attempt.is_power_of_two() && attempt.ilog2().is_multiple_of(2) && !(is_passing && attempt == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lasting_failure_warns_ever_more_rarely() {
        let warnings = |is_passing| (1..300).filter(move |it| is_warning(*it, is_passing));
        assert!(warnings(false).eq([1, 4, 16, 64, 256]));
        assert!(warnings(true).eq([4, 16, 64, 256]));
    }
}
