//! The numbers of objects in each state, for the metrics.

use tokio::time::Instant;

use super::State;
use crate::{
    decide::{Action, decide},
    metrics::Objects,
    tracked_object::TrackedObject,
};

impl State {
    pub fn census(&self, now: Instant) -> Objects {
        let mut objects = Objects { queued: self.queue.len() as u64, ..Objects::default() };
        if self.guard.is_holding() {
            let (unrequested, _) = self.tally.unrequested_of_owned();
            objects.held_deletions = unrequested as u64;
        }
        for tracked in self.objects.values() {
            count(&mut objects, tracked, self.complete, now);
        }
        objects
    }
}

fn count(objects: &mut Objects, tracked: &TrackedObject, is_complete: bool, now: Instant) {
    let is_owned = tracked.owned().is_some() && !tracked.is_left();
    let state = match &tracked.desired {
        // Before the desired state is complete, the object's work may still arrive.
        None if !is_owned || !is_complete => return,
        Some(work) if work.handling.suspended => &mut objects.suspended,
        _ if tracked.failures > 0 && tracked.in_conflict => &mut objects.conflict,
        _ if tracked.failures > 0 => &mut objects.failed,
        None => &mut objects.deleting,
        Some(_) if decide(tracked, is_complete, now) == Action::None => &mut objects.applied,
        Some(_) => &mut objects.pending,
    };
    *state += 1;
    if tracked.desired.is_some() {
        objects.overruled += u64::from(tracked.is_overruled);
        objects.contested += u64::from(tracked.heal_backoff.is_active(now));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use kogge_model::ObjectKey;
    use kogge_sync::cluster_fields::Scaler;
    use serde_json::json;

    use super::*;
    use crate::tracked_object::Live;
    use crate::{
        link::{Handling, Mode, Work},
        tracked_object::{Applied, Meta},
    };

    /// Checks the counts of an applied object after a change.
    #[track_caller]
    fn check(change: fn(&mut TrackedObject), want: &Objects) {
        let work = Work {
            key: ObjectKey::new("", "ConfigMap", "shop", "settings"),
            api_version: "v1".into(),
            manifest: bytes::Bytes::new(),
            hash: "a".into(),
            mode: Mode::Abort,
            handling: Handling::default(),
        };
        let object =
            json!({"metadata": {"managedFields": [{"manager": "kogge", "operation": "Apply"}]}});
        let mut tracked = TrackedObject {
            desired: Some(Arc::new(work)),
            live: Live::Present(Meta::of(&object)),
            applied: Some(Applied {
                hash: "a".into(),
                fields: Meta::of(&object).fields,
                scaler: Scaler::None,
            }),
            ..TrackedObject::default()
        };
        change(&mut tracked);
        let mut objects = Objects::default();
        count(&mut objects, &tracked, true, Instant::now());
        assert_eq!(objects, *want);
    }

    #[test]
    fn each_object_counts_in_one_state() {
        let none = Objects::default;
        check(|_| {}, &Objects { applied: 1, ..none() });
        check(|it| it.live = Live::Absent, &Objects { pending: 1, ..none() });
        check(|it| it.failures = 1, &Objects { failed: 1, ..none() });
        check(|it| (it.failures, it.in_conflict) = (1, true), &Objects { conflict: 1, ..none() });
        check(|it| it.desired = None, &Objects { deleting: 1, ..none() });
        check(|it| (it.desired, it.live) = (None, Live::Absent), &none());
    }

    #[test]
    fn lasting_drift_counts_beside_the_state() {
        let applied = || Objects { applied: 1, ..Objects::default() };
        check(|it| it.is_overruled = true, &Objects { overruled: 1, ..applied() });
        let repair_six_times = |it: &mut TrackedObject| {
            while !it.heal_backoff.record(Instant::now()) {}
        };
        check(repair_six_times, &Objects { contested: 1, ..applied() });
    }
}
