//! Reports the end of each removal, and the objects that need a user: those that stay for their
//! data, deletions that hang, and contested fields.

use std::{collections::BTreeMap, time::Duration};

use kogge_model::ObjectKey;
use tokio::time::Instant;

use super::State;
use crate::{
    link::{Notice, NoticeKind, Notices, Report},
    tracked_object::{Content, Live, TrackedObject},
};

/// The time after which a deletion counts as hanging.
const HANGS_AFTER: Duration = Duration::from_secs(10);

/// The failures after which an obstacle counts. They take some seconds, in which the objects of a
/// namespace usually go.
const LASTING_FAILURES: u32 = 6;

#[derive(Default)]
pub(super) struct Board {
    notices: BTreeMap<ObjectKey, (NoticeKind, String)>,
    is_reported: bool,
}

impl Board {
    fn set(&mut self, key: &ObjectKey, notice: Option<(NoticeKind, String)>) {
        self.is_reported &= self.notices.remove(key) == notice;
        self.notices.extend(notice.map(|it| (key.clone(), it)));
    }
}

impl State {
    /// Call it after each change of an object.
    pub(super) fn review(&mut self, key: &ObjectKey) {
        let now = Instant::now();
        let may_delete = self.may_delete();
        let Some(tracked) = self.objects.get_mut(key) else { return };
        if !tracked.is_removal_reported && is_removed(tracked, may_delete) {
            tracked.is_removal_reported = true;
            self.link.report(Report::Removed { key: key.clone() });
        }
        if !tracked.owned().is_some_and(|it| it.deleting) {
            tracked.deleting_since = None;
        } else if tracked.deleting_since.is_none() {
            tracked.deleting_since = Some(now);
            self.retries.insert((now + HANGS_AFTER, key.clone()));
        }
        self.board.set(key, notice(tracked, now).filter(|_| may_delete));
    }

    /// Reports the notices if they have changed.
    pub fn report_notices(&mut self) {
        if self.board.is_reported || !self.may_delete() || !self.queue.is_empty() {
            return;
        }
        self.board.is_reported = true;
        let mut report = Notices::default();
        for (key, (kind, detail)) in &self.board.notices {
            *report.totals.entry(*kind).or_default() += 1;
            report.listed.push(Notice { key: key.clone(), kind: *kind, detail: detail.clone() });
        }
        self.link.report(Report::Notices(report));
    }
}

/// Whether the hub may forget the object. A copy that has to end before the next one starts counts
/// only after its pods have ended.
fn is_removed(tracked: &TrackedObject, may_delete: bool) -> bool {
    let has_ended = match (&tracked.live, tracked.owned()) {
        (Live::Unknown, _) => false,
        (Live::Absent, _) => true,
        (Live::Present(_), None) => tracked.removal.is_some(),
        (Live::Present(_), Some(meta)) => {
            let runs =
                tracked.is_spared || matches!(meta.content, Content::Set { has_pods: true, .. });
            may_delete && tracked.is_left() && !runs
        }
    };
    tracked.desired.is_none() && !tracked.in_flight && has_ended
}

fn notice(tracked: &TrackedObject, now: Instant) -> Option<(NoticeKind, String)> {
    let meta = tracked.owned()?;
    let obstacle = tracked.obstacle.as_deref().filter(|_| tracked.failures >= LASTING_FAILURES);
    if tracked.deleting_since.is_some_and(|it| it + HANGS_AFTER <= now) {
        let detail = match &*meta.finalizers {
            "" => "its contents or its containers have not ended".to_owned(),
            names => format!("it waits for the finalizers {names}"),
        };
        Some((NoticeKind::Hangs, detail))
    } else if tracked.desired.is_some() {
        let contest = tracked.contest.as_deref().filter(|_| tracked.heal_backoff.is_active(now));
        Some((NoticeKind::Contested, contest?.to_owned()))
    } else if tracked.is_left() {
        let detail = match meta.content {
            Content::Set { has_pods: true, .. } => "kogge has scaled it to zero, but it has pods",
            Content::Set { .. } => "it is scaled to zero",
            _ if tracked.is_spared => "the next copy waits for its end",
            _ => "",
        };
        Some((NoticeKind::Left, detail.to_owned()))
    } else {
        let kind = if tracked.is_in_use() { NoticeKind::InUse } else { NoticeKind::Hangs };
        Some((kind, obstacle?.to_owned()))
    }
}
