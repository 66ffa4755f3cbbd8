//! Messages from the hub.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use kogge_model::ObjectKey;

use super::{State, is_autoscaled};
use crate::{
    heal_backoff::HealBackoff,
    link::{Data, Desired, Report, Work},
    tracked_object::{Live, Removal},
};

/// Delay of deletions that no user requested, so that the deletion guard counts them together.
const DEBOUNCE: Duration = Duration::from_secs(1);

impl State {
    pub fn on_desired(&mut self, desired: Desired) {
        let cause = self.cause.take();
        let request = |key: &ObjectKey| {
            cause.filter(|(subject, _)| subject == key).map(|(_, request)| request)
        };
        match desired {
            Desired::Cause { key, request } => self.cause = Some((key, request)),
            Desired::Begin { .. } => {
                self.pass = Some(BTreeSet::new());
                self.reset_guard();
            }
            Desired::Put(work) => {
                let request = request(&work.key);
                self.put(work, request);
            }
            Desired::Remove { key, asked, propagation, data } => {
                let removal = (Removal::Delete(propagation), if asked { data } else { Data::Kept });
                self.remove(&key, asked, Some(removal), request(&key));
            }
            Desired::Release { key, asked } => {
                self.remove(&key, asked, Some((Removal::Release, Data::Kept)), request(&key));
            }
            Desired::Complete => self.complete_pass(),
            Desired::Autoscalers(autoscalers) => {
                self.autoscalers.send_replace(Some(autoscalers));
            }
            Desired::Times(times) => {
                self.set_paused(times.paused);
                self.ahead = times.ahead;
                self.update_held();
            }
            // Other tasks of the agent get these.
            Desired::Watch { .. } | Desired::Sharing(_) | Desired::ReadOnly { .. } => {}
            Desired::DeletionsApproved => {
                self.guard.approve();
                self.enqueue_all();
            }
        }
    }

    fn put(&mut self, work: Arc<Work>, request: Option<Arc<str>>) {
        self.watches.ensure(&work.api_version, &work.key.kind);
        let may_leave_claims = |it| kogge_sync::retention::is_marked(&it);
        if work.key.kind == "StatefulSet"
            && serde_json::from_slice(&work.manifest).is_ok_and(may_leave_claims)
        {
            self.watches.ensure("v1", "PersistentVolumeClaim");
        }
        if let Some(pass) = &mut self.pass {
            pass.insert(work.key.clone());
        }
        let key = work.key.clone();
        let listed = self.is_listed(&key);
        let tracked = self.objects.entry(key.clone()).or_default();
        tracked.autoscaled = is_autoscaled(&self.autoscaled, &key);
        if listed && tracked.live == Live::Unknown {
            tracked.live = Live::Absent;
        }
        let is_new = tracked.desired.as_ref().is_none_or(|it| it.hash != work.hash);
        let has_new_rules =
            tracked.desired.as_ref().is_some_and(|it| !it.handling.applies_like(&work.handling));
        if has_new_rules {
            tracked.applied.iter_mut().for_each(|it| it.hash.clear());
            tracked.heal_backoff = HealBackoff::default();
        }
        if is_new || has_new_rules {
            tracked.succeeded();
            tracked.contest = None;
        }
        // A new stream repeats all works without their causes.
        if is_new || request.is_some() {
            let is_applied = tracked.applied.as_ref().is_some_and(|it| it.hash == work.hash);
            tracked.request = request.filter(|_| !is_applied || tracked.in_flight);
        }
        tracked.removal_requested = false;
        tracked.removal = None;
        tracked.data = None;
        tracked.is_spared = false;
        tracked.desired = Some(work);
        self.enqueue(&key);
        self.review_held_deletions();
    }

    fn remove(
        &mut self,
        key: &ObjectKey,
        asked: bool,
        removal: Option<(Removal, Data)>,
        request: Option<Arc<str>>,
    ) {
        if let Some(pass) = &mut self.pass {
            pass.remove(key);
        }
        let kind = (key.group.clone(), key.kind.clone());
        // An object of a denied kind stays unknown, so that its removal is kept until it is listed.
        let is_denied = self.denied.contains(&kind);
        let tracked = self.objects.entry(key.clone()).or_default();
        if tracked.live == Live::Unknown && !is_denied && !self.awaited.contains(&kind) {
            tracked.live = Live::Absent;
        }
        // The hub may wait for this report, and a denial may never end.
        tracked.is_removal_reported = is_denied && !tracked.in_flight;
        if tracked.is_removal_reported {
            self.link.report(Report::Removed { key: key.clone() });
        }
        let last = tracked.desired.take();
        if last.is_some() || request.is_some() {
            tracked.request = request;
        }
        tracked.applied = None;
        tracked.pending_repair = None;
        tracked.removal_requested = asked;
        let of_work = last.map(|it| Removal::of_missing(it.handling.is_preserved()));
        tracked.removal = removal.map(|(removal, _)| removal).or(of_work);
        tracked.data = removal.map(|(_, data)| data);
        tracked.succeeded();
        if !asked {
            self.retry_in(key, DEBOUNCE);
        }
        self.enqueue(key);
    }

    /// The set is complete: removes the objects that are missing from it.
    fn complete_pass(&mut self) {
        if let Some(pass) = self.pass.take() {
            let missing: Vec<ObjectKey> = self
                .objects
                .iter()
                .filter(|(key, it)| it.desired.is_some() && !pass.contains(*key))
                .map(|(key, _)| key.clone())
                .collect();
            for key in missing {
                self.remove(&key, false, None, None);
            }
        }
        self.complete = true;
        self.update_held();
        self.enqueue_all();
    }
}
