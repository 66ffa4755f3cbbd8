//! Drift: changes that others make to kogge's objects. The agent reports a change after it has
//! undone it.

use std::time::Duration;

use kogge_model::{ObjectKey, text::list};
use kogge_sync::drift::fields_taken;
use serde_json::Value;
use tokio::time::Instant;

use super::State;
use crate::{
    FIELD_MANAGER,
    heal_backoff::QUIET,
    link::{Drift, Mode, Report},
    repair::{ForeignChange, PendingRepair},
    tracked_object::{Live, TrackedObject},
};

impl State {
    /// The text that reports a deletion. `None` if the namespace was deleted too: one report for
    /// the namespace is enough.
    pub(super) fn describe_deletion(&self, key: &ObjectKey) -> Option<ForeignChange> {
        if self.is_namespace_deleted(key) {
            return None;
        }
        let with = match self.desired_in(key) {
            0 => String::new(),
            1 => ", with 1 object in it".to_owned(),
            more => format!(", with {more} objects in it"),
        };
        Some(ForeignChange::Deleted(format!("deleted at {:.0}{with}", (self.now)())))
    }

    /// Reports the change that the last apply has undone, if there was one.
    pub(super) fn report_repair(&mut self, key: &ObjectKey) {
        let Some(tracked) = self.objects.get_mut(key) else { return };
        let fields = tracked.applied.as_ref().and_then(|it| it.fields.as_deref());
        let repaired = tracked.pending_repair.take().and_then(|it| it.describe(fields));
        let Some(mut what) = repaired else { return };
        let has_begun = tracked.heal_backoff.record(Instant::now());
        if tracked.heal_backoff.is_active(Instant::now()) {
            tracked.contest = Some(what.as_str().into());
            self.retries.insert((Instant::now() + QUIET + Duration::from_secs(1), key.clone()));
        }
        if has_begun {
            what += " repeatedly, so kogge now waits longer before each repair";
        }
        self.report_drift(key, what, false);
    }

    /// Reports fields that the cluster's admission has changed.
    pub(super) fn report_overruled(&self, key: &ObjectKey, paths: &[String]) {
        if paths.is_empty() {
            return;
        }
        let fields = list(paths, 1);
        let what = format!(
            "{fields} changed on admission: a webhook or a policy of the cluster sets another value"
        );
        self.report_drift(key, what, true);
    }

    pub(super) fn report_ports(&self, key: &ObjectKey, others: &[String]) {
        if !others.is_empty() {
            let why = "the Service had it before, or the cluster refuses the hub's port";
            self.report_drift(key, format!("{}: {why}", list(others, 3)), true);
        }
    }

    fn report_drift(&self, key: &ObjectKey, what: String, stays: bool) {
        let at = (self.now)();
        self.link.report(Report::Drift(Drift { key: key.clone(), at, what, stays }));
    }

    /// Whether kogge created the object's namespace, and it is deleted or being deleted.
    fn is_namespace_deleted(&self, key: &ObjectKey) -> bool {
        let namespace = ObjectKey::new("", "Namespace", "", &key.namespace);
        let Some(tracked) = self.objects.get(&namespace) else { return false };
        let is_ours = tracked.applied.as_ref().is_some_and(|it| it.fields.is_some());
        let is_deleted = match &tracked.live {
            Live::Present(meta) => meta.deleting,
            Live::Absent => true,
            Live::Unknown => false,
        };
        tracked.desired.is_some() && is_ours && is_deleted
    }

    /// The number of desired objects in a namespace. 0 for other kinds.
    fn desired_in(&self, key: &ObjectKey) -> usize {
        if !key.group.is_empty() || key.kind != "Namespace" {
            return 0;
        }
        let inside = |(other, tracked): &(&ObjectKey, &TrackedObject)| {
            other.namespace == key.name && tracked.desired.is_some()
        };
        self.objects.iter().filter(inside).count()
    }
}

/// Records the fields that another field manager took from kogge with this change, if any.
pub(super) fn record_taken_fields(tracked: &mut TrackedObject, object: &Value) {
    if !tracked.in_flight {
        let noticed_at =
            tracked.pending_repair.as_ref().map_or_else(Instant::now, |it| it.noticed_at);
        let change = taken_fields(tracked, object);
        tracked.pending_repair =
            change.map(|change| Box::new(PendingRepair { noticed_at, change }));
    }
}

fn taken_fields(tracked: &TrackedObject, object: &Value) -> Option<ForeignChange> {
    let work = tracked.desired.as_ref()?;
    let applied = tracked.applied.as_ref()?;
    let Live::Present(meta) = &tracked.live else { return None };
    let is_ours =
        !work.handling.suspended && (work.mode != Mode::Ensure || applied.fields.is_some());
    if !is_ours || meta.deleting || applied.fields == meta.fields {
        return None;
    }
    let before: Value = serde_json::from_str(applied.fields.as_deref()?).ok()?;
    Some(ForeignChange::Taken(fields_taken(&before, object, FIELD_MANAGER)))
}
