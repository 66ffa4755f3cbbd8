//! The facts about removals that the hub does not store. After a start of the hub, times have whole
//! seconds, waits begin again, and writers report the names that they wait for at their next attempt.

use std::{collections::BTreeMap, sync::Mutex, time::Duration};

use jiff::Timestamp;
use kogge_api::flux::OpenRequest;
use kogge_engine::cache::Changed;
use kogge_model::{ObjectKey, locks};
use kogge_owners::owner::is_owner;
use tokio::time::Instant;

#[derive(Default)]
pub struct Requests(Mutex<BTreeMap<ObjectKey, Notes>>);

/// The facts about one owner.
#[derive(Default)]
struct Notes {
    /// The last change of its spec, or its deletion.
    edited_at: Option<Timestamp>,
    /// The request of the parent or the writer that has deleted it.
    inherited: Option<OpenRequest>,
    waiting_since: Option<Instant>,
    /// The instance in its result whose name a policy's instance still has.
    awaited_name: Option<ObjectKey>,
}

impl Requests {
    fn with<T>(&self, owner: &ObjectKey, change: impl FnOnce(&mut Notes) -> T) -> T {
        change(locks::lock(&self.0).entry(owner.clone()).or_default())
    }

    fn read<T>(&self, owner: &ObjectKey, read: impl FnOnce(&Notes) -> Option<T>) -> Option<T> {
        locks::lock(&self.0).get(owner).and_then(read)
    }

    /// Call it for each change on the hub.
    pub fn notice(&self, change: &Changed, now: Timestamp) {
        if !is_owner(&change.key) || change.is_status_only() {
            return;
        }
        let Some(owner) = change.value() else {
            return drop(locks::lock(&self.0).remove(&change.key));
        };
        let is_edited = change.previous_value().is_none_or(|before| {
            let fields = ["uid", "generation", "deletionTimestamp"];
            fields.iter().any(|it| before["metadata"][it] != owner["metadata"][it])
        });
        if is_edited {
            self.with(&change.key, |notes| notes.edited_at = Some(now));
        }
    }

    /// The time at which this process has last seen an owner arrive, change its spec, or be deleted.
    pub fn edited_at(&self, owner: &ObjectKey) -> Option<Timestamp> {
        self.read(owner, |notes| notes.edited_at)
    }

    /// Call it before the deletion of an owner, since the one that deletes it may be gone afterwards.
    pub fn pass_on(&self, owner: &ObjectKey, request: OpenRequest) {
        self.with(owner, |notes| notes.inherited = Some(request));
    }

    pub fn inherited(&self, owner: &ObjectKey) -> Option<OpenRequest> {
        self.read(owner, |notes| notes.inherited.clone())
    }

    pub fn start_clock(&self, owner: &ObjectKey) {
        self.with(owner, |notes| *notes.waiting_since.get_or_insert_with(Instant::now));
    }

    /// Call it when an owner has removed all that it had to, and while its cluster takes no removal.
    pub fn reset_clock(&self, owner: &ObjectKey) {
        locks::lock(&self.0).entry(owner.clone()).and_modify(|notes| notes.waiting_since = None);
    }

    pub fn is_waiting(&self, owner: &ObjectKey) -> bool {
        self.read(owner, |notes| notes.waiting_since).is_some()
    }

    pub fn waited(&self, owner: &ObjectKey) -> Duration {
        self.read(owner, |notes| notes.waiting_since).map(|it| it.elapsed()).unwrap_or_default()
    }

    /// `None` ends the writer's wait.
    pub fn await_name(&self, writer: &ObjectKey, child: Option<ObjectKey>) {
        self.with(writer, |notes| notes.awaited_name = child);
    }

    pub fn writers_awaiting(&self, child: &ObjectKey) -> Vec<ObjectKey> {
        let all = locks::lock(&self.0);
        let waiting = all.iter().filter(|(_, notes)| notes.awaited_name.as_ref() == Some(child));
        waiting.map(|(writer, _)| writer.clone()).collect()
    }
}
