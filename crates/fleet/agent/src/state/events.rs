//! Events from the cluster.

use std::{
    collections::BTreeSet,
    hash::{DefaultHasher, Hash as _, Hasher as _},
};

use kogge_model::ObjectKey;
use serde_json::Value;
use tokio::time::Instant;

use super::{State, drift, is_autoscaled};
use crate::{
    autoscaled::Autoscaled,
    link::{HubLink, Outcome, Report},
    repair::PendingRepair,
    tracked_object::{Live, Meta, TrackedObject, version},
    watches::GroupKind,
};

impl State {
    /// Whether the cluster was restored or recreated, which invalidates this state. A list with an
    /// older resourceVersion than before shows it.
    pub fn is_rewound(&self) -> bool {
        self.rewound
    }

    fn record_version(&mut self, group: &str, kind: &str, version: u64) {
        let newest = self.newest.entry((group.to_owned(), kind.to_owned())).or_default();
        *newest = (*newest).max(version);
    }

    pub fn on_list(&mut self, kind: &GroupKind, items: &[Value], listed_at: u64) {
        let newest = self.newest.get(kind).copied().unwrap_or(0);
        self.rewound |= listed_at != 0 && listed_at < newest;
        let (group, name) = kind;
        self.record_version(group, name, listed_at);
        self.listed.insert(kind.clone());
        self.denied.remove(kind);
        let mut there = BTreeSet::new();
        for item in items {
            there.insert(ObjectKey::of(item));
            self.on_applied(item);
        }
        let gone: Vec<ObjectKey> = self
            .objects
            .keys()
            .filter(|key| is_of_kind(key, kind) && !there.contains(*key))
            .cloned()
            .collect();
        for key in gone {
            if let Some(tracked) = self.objects.get_mut(&key) {
                tracked.observe(Live::Absent, listed_at);
            }
            self.enqueue(&key);
        }
        self.no_longer_awaited(kind);
    }

    fn no_longer_awaited(&mut self, kind: &GroupKind) {
        if self.awaited.remove(kind) && self.awaited.is_empty() {
            self.enqueue_all();
        }
    }

    pub fn on_applied(&mut self, object: &Value) {
        let key = ObjectKey::of(object);
        let meta = Meta::of(object);
        let tracked = self.objects.entry(key.clone()).or_default();
        let Meta { version, generation, replicas, .. } = meta;
        // A deletion also ends a pod, before its work is done.
        if !meta.deleting {
            tracked.has_finished = kogge_sync::pod::has_finished(object);
        }
        tracked.observe(Live::Present(meta), version);
        self.record_version(&key.group, &key.kind, version);
        let Some(tracked) = self.objects.get_mut(&key) else { return };
        if tracked.desired.is_some() {
            report_status(&*self.link, &key, tracked, generation, replicas, object.get("status"));
            drift::record_taken_fields(tracked, object);
        }
        self.enqueue(&key);
    }

    pub fn on_deleted(&mut self, last: &Value) {
        let key = ObjectKey::of(last);
        self.record_version(&key.group, &key.kind, version(last));
        let change = self.describe_deletion(&key);
        let Some(tracked) = self.objects.get_mut(&key) else { return };
        tracked.observe(Live::Absent, version(last));
        if tracked.live != Live::Absent {
            return;
        }
        tracked.reported_status = 0;
        let is_kept_up = tracked.desired.as_ref().is_some_and(|it| !it.handling.suspended);
        if is_kept_up && tracked.applied.is_some() && !tracked.in_flight && !tracked.has_finished {
            tracked.pending_repair =
                change.map(|it| Box::new(PendingRepair { noticed_at: Instant::now(), change: it }));
        }
        tracked.is_removal_reported = false;
        self.enqueue(&key);
        self.review_held_deletions();
    }

    /// Stops waiting for a kind that the cluster keeps denying.
    pub fn on_denied(&mut self, kind: &GroupKind, message: &str) {
        if self.awaited.contains(kind) {
            self.denied.insert(kind.clone());
            // The hub may wait for the removals that it has sent until now.
            for (key, tracked) in &self.objects {
                if is_of_kind(key, kind) && tracked.desired.is_none() {
                    self.link.report(Report::Removed { key: key.clone() });
                }
            }
            self.no_longer_awaited(kind);
        }
        self.on_no_watch(kind, message, false);
    }

    /// Reports once that a kind cannot be watched, and that its objects are therefore not applied.
    /// If the kind is no longer served, it has no objects either.
    pub fn on_no_watch(&mut self, kind: &GroupKind, message: &str, is_unknown: bool) {
        if is_unknown {
            if self.awaited.contains(kind) {
                let of_kind = self.objects.iter_mut().filter(|(key, _)| is_of_kind(key, kind));
                of_kind
                    .filter(|(_, tracked)| tracked.desired.is_none())
                    .for_each(|(_, tracked)| tracked.live = Live::Absent);
            }
            self.no_longer_awaited(kind);
        }
        // Only an apply clears this report. Objects of a listed kind may need none, and suspended
        // objects get none.
        if self.listed.contains(kind) {
            return;
        }
        for (key, tracked) in &mut self.objects {
            let work = tracked.desired.as_ref().filter(|it| !it.handling.suspended);
            let Some(work) = work else { continue };
            if is_of_kind(key, kind) && tracked.failures == 0 {
                tracked.failures = 1;
                let outcome = Outcome::Failed(message.to_owned());
                let key = key.clone();
                let hash = work.hash.clone();
                let generation = 0;
                let scaled = false;
                self.link.report(Report::Applied { key, hash, generation, outcome, scaled });
            }
        }
    }

    pub fn set_autoscaled(&mut self, autoscaled: Autoscaled) {
        for (key, tracked) in &mut self.objects {
            tracked.autoscaled = is_autoscaled(&autoscaled, key);
        }
        self.autoscaled = autoscaled;
        self.enqueue_all();
    }
}

/// Reports the object's status if it has changed since the last report.
pub(super) fn report_status(
    link: &dyn HubLink,
    key: &ObjectKey,
    tracked: &mut TrackedObject,
    generation: i64,
    replicas: Option<u32>,
    status: Option<&Value>,
) {
    // The hub may still have the status of an earlier object of this name.
    let none = kogge_sync::status::is_reported(&key.group, &key.kind).then_some(&Value::Null);
    let Some(status) = status.or(none) else { return };
    let mut hasher = DefaultHasher::new();
    (status.to_string(), generation).hash(&mut hasher);
    let hash = hasher.finish();
    if tracked.reported_status != hash {
        tracked.reported_status = hash;
        let key = key.clone();
        let status = status.clone();
        link.report(Report::Status { key, generation, replicas, status });
    }
}

fn is_of_kind(key: &ObjectKey, id: &GroupKind) -> bool {
    let (group, kind) = id;
    key.group == *group && key.kind == *kind
}
