//! The rules for one object: its state in, the next action out. Pure.

use std::sync::Arc;

use tokio::time::Instant;

use crate::{
    link::Mode,
    tracked_object::{Live, TrackedObject},
};

/// The next action on an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Action {
    /// Nothing to do.
    None,
    /// An effect is running, or its time has not come.
    Wait,
    Apply(ApplyReason),
    Delete,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ApplyReason {
    /// The object does not exist, and this agent has never applied it.
    Missing,
    /// Somebody deleted the object after kogge had applied it.
    Deleted,
    /// Another field manager took fields that kogge owned.
    Drifted,
    /// The desired state differs from the last apply.
    Changed,
    /// The object is older than this agent. Another apply corrects any difference.
    Unverified,
}

pub(crate) fn decide(tracked: &TrackedObject, set_is_complete: bool, now: Instant) -> Action {
    if tracked.in_flight || tracked.retry_at.is_some_and(|at| now < at) {
        return Action::Wait;
    }
    match &tracked.desired {
        Some(work) if work.handling.suspended => Action::None,
        Some(work) => decide_desired(tracked, &work.hash, work.mode),
        None => decide_undesired(tracked, set_is_complete),
    }
}

fn decide_desired(tracked: &TrackedObject, hash: &str, mode: Mode) -> Action {
    let meta = match &tracked.live {
        Live::Unknown => return Action::Wait,
        Live::Absent => return decide_absent(tracked, hash, mode),
        Live::Present(meta) => meta,
    };
    // An object that is being deleted is recreated only after it is gone.
    if meta.deleting {
        return Action::Wait;
    }
    match &tracked.applied {
        None => Action::Apply(ApplyReason::Unverified),
        Some(applied) if applied.hash != hash || applied.scaler != tracked.scaler() => {
            Action::Apply(ApplyReason::Changed)
        }
        Some(applied) if !same(applied.fields.as_ref(), meta.fields.as_ref()) => {
            Action::Apply(ApplyReason::Drifted)
        }
        Some(_) if meta.is_offered => Action::Apply(ApplyReason::Unverified),
        Some(_) => Action::None,
    }
}

fn decide_absent(tracked: &TrackedObject, hash: &str, mode: Mode) -> Action {
    match &tracked.applied {
        None => Action::Apply(ApplyReason::Missing),
        // The agent does not watch a namespace that somebody else created, so it stays absent here.
        Some(applied) if mode == Mode::Ensure && applied.fields.is_none() => {
            if applied.hash == hash { Action::None } else { Action::Apply(ApplyReason::Changed) }
        }
        Some(applied) if tracked.has_finished && applied.hash == hash => Action::None,
        Some(_) => Action::Apply(ApplyReason::Deleted),
    }
}

/// Removes only objects that kogge applied, and only if the set of works is complete.
fn decide_undesired(tracked: &TrackedObject, set_is_complete: bool) -> Action {
    match tracked.owned() {
        Some(meta) if set_is_complete && !meta.deleting && !tracked.is_left() => Action::Delete,
        None if tracked.live == Live::Unknown => Action::Wait,
        _ => Action::None,
    }
}

fn same(a: Option<&Arc<str>>, b: Option<&Arc<str>>) -> bool {
    a.map(AsRef::as_ref) == b.map(AsRef::as_ref)
}

#[cfg(test)]
mod tests {
    use kogge_sync::cluster_fields::Scaler;

    use super::*;
    use crate::{
        link::{Handling, Work},
        tracked_object::{Applied, Meta},
    };

    fn meta(owned: bool, deleting: bool, fields: &str) -> Live {
        let fields = (!fields.is_empty()).then(|| fields.into());
        Live::Present(Meta { uid: "u".into(), owned, deleting, fields, ..Meta::default() })
    }

    fn tracked(
        desired: Option<(&str, Mode)>,
        live: Live,
        applied: Option<(&str, &str)>,
    ) -> TrackedObject {
        let work = |(hash, mode): (&str, Mode)| {
            Arc::new(Work {
                key: kogge_model::ObjectKey::new("", "ConfigMap", "n", "c"),
                api_version: "v1".into(),
                manifest: bytes::Bytes::new(),
                hash: hash.into(),
                mode,
                handling: Handling::default(),
            })
        };
        let fields = |it: &str| (!it.is_empty()).then(|| it.into());
        TrackedObject {
            desired: desired.map(work),
            live,
            applied: applied.map(|(hash, it)| Applied {
                hash: hash.into(),
                fields: fields(it),
                scaler: Scaler::None,
            }),
            ..TrackedObject::default()
        }
    }

    #[track_caller]
    fn check(it: &TrackedObject, complete: bool, want: Action) {
        assert_eq!(decide(it, complete, Instant::now()), want);
    }

    #[test]
    fn a_desired_object_is_applied_when_it_differs_from_the_last_apply() {
        let new = Some(("h", Mode::Abort));
        check(&tracked(new, Live::Unknown, None), true, Action::Wait);
        check(&tracked(new, Live::Absent, None), false, Action::Apply(ApplyReason::Missing));
        check(
            &tracked(new, Live::Absent, Some(("h", "f"))),
            true,
            Action::Apply(ApplyReason::Deleted),
        );
        check(
            &tracked(new, meta(true, false, "f"), None),
            true,
            Action::Apply(ApplyReason::Unverified),
        );
        let same = Some(("h", "f"));
        check(&tracked(new, meta(true, false, "f"), same), true, Action::None);
        check(
            &tracked(new, meta(true, false, "g"), same),
            true,
            Action::Apply(ApplyReason::Drifted),
        );
        check(&tracked(new, meta(true, true, "g"), same), true, Action::Wait);
        let old = Some(("old", "f"));
        check(
            &tracked(new, meta(true, false, "f"), old),
            true,
            Action::Apply(ApplyReason::Changed),
        );
        // The agent does not watch a namespace that somebody else created, so it appears absent.
        let ensured = tracked(Some(("h", Mode::Ensure)), Live::Absent, Some(("h", "")));
        check(&ensured, true, Action::None);
        let relabelled = tracked(Some(("new", Mode::Ensure)), Live::Absent, Some(("h", "")));
        check(&relabelled, true, Action::Apply(ApplyReason::Changed));
    }

    #[test]
    fn an_object_is_applied_again_when_its_autoscaler_comes_or_goes() {
        let mut it = tracked(Some(("h", Mode::Abort)), meta(true, false, "f"), Some(("h", "f")));
        it.autoscaled = true;
        check(&it, true, Action::Apply(ApplyReason::Changed));
        it.applied.iter_mut().for_each(|it| it.scaler = Scaler::Autoscaler);
        check(&it, true, Action::None);
        it.autoscaled = false;
        check(&it, true, Action::Apply(ApplyReason::Changed));
    }

    #[test]
    fn a_finished_pod_is_created_again_only_for_a_changed_template() {
        for (hash, want) in [("h", Action::None), ("new", Action::Apply(ApplyReason::Deleted))] {
            let it = tracked(Some((hash, Mode::Abort)), Live::Absent, Some(("h", "f")));
            check(&TrackedObject { has_finished: true, ..it }, true, want);
        }
    }

    #[test]
    fn a_suspended_object_is_left_as_it_is() {
        for live in [Live::Absent, meta(true, false, "f"), meta(true, false, "taken")] {
            let mut it = tracked(Some(("new", Mode::Abort)), live, Some(("old", "f")));
            let work = it.desired.take().map(|it| Work {
                handling: Handling { suspended: true, ..Handling::default() },
                ..(*it).clone()
            });
            it.desired = work.map(Arc::new);
            check(&it, true, Action::None);
        }
    }

    #[test]
    fn only_owned_objects_are_deleted_and_only_when_the_set_is_complete() {
        check(&tracked(None, meta(true, false, "f"), None), true, Action::Delete);
        check(&tracked(None, meta(true, false, "f"), None), false, Action::None);
        check(&tracked(None, meta(false, false, ""), None), true, Action::None);
        check(&tracked(None, meta(true, true, "f"), None), true, Action::None);
        check(&tracked(None, Live::Absent, None), true, Action::None);
        check(&tracked(None, Live::Unknown, None), true, Action::Wait);
    }

    #[test]
    fn an_object_with_a_running_effect_or_a_later_retry_waits() {
        let mut it = tracked(Some(("h", Mode::Abort)), Live::Absent, None);
        it.in_flight = true;
        assert_eq!(decide(&it, true, Instant::now()), Action::Wait);
        it.in_flight = false;
        it.failed(Instant::now());
        assert_eq!(decide(&it, true, Instant::now()), Action::Wait);
        let later = Instant::now() + std::time::Duration::from_mins(1);
        assert_eq!(decide(&it, true, later), Action::Apply(ApplyReason::Missing));
    }
}
