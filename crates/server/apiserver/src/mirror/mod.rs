//! A mirror merges the stored objects of one kind with objects of other servers, in memory.
//!
//! It has resourceVersions of its own, so lists, pages and watches work as on a store. They start
//! at the time of its creation in microseconds. A version of an earlier mirror is therefore too old,
//! and its client lists again. `contents` decides which object has a key.

mod contents;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures::FutureExt as _;
use jiff::Timestamp;
use kogge_model::{locks, well_known::CLUSTER_LABEL};
use kogge_store::{Embedded, Options, Page, RangeQuery, Revision, Store};
use serde_json::Value;
use tokio::time::{Instant, sleep};

use self::contents::Contents;
use crate::{object, registry::Resource, selector::Selector};

/// All versions of mirrors are above this one. Only a restored store reaches it: that starts at the
/// time of its restore, and so stays below the versions of later mirrors.
pub(crate) const FIRST_VERSION: Revision = 1 << 50;

/// Watchers must not fall behind the history when a large origin arrives or leaves.
const KEPT_EVENTS: usize = 100_000;

/// The pause before the mirror watches the store again.
const RETRY: Duration = Duration::from_millis(100);

pub struct Mirror {
    resource: Arc<Resource>,
    stored: Arc<dyn Store>,
    merged: Arc<dyn Store>,
    contents: Mutex<Contents>,
    usage: Mutex<Usage>,
}

struct Usage {
    readers: usize,
    last_read: Instant,
}

impl Mirror {
    pub fn new(resource: Arc<Resource>, stored: Arc<dyn Store>, now: Timestamp) -> Arc<Self> {
        let start = Revision::try_from(now.as_microsecond()).unwrap_or(0).max(FIRST_VERSION);
        let options = Options { kept_events: KEPT_EVENTS, ..Options::default() };
        let merged: Arc<dyn Store> = Arc::new(Embedded::in_memory_at(start, options));
        let contents = Mutex::new(Contents::new(merged.clone()));
        let usage = Mutex::new(Usage { readers: 0, last_read: Instant::now() });
        Arc::new(Self { resource, stored, merged, contents, usage })
    }

    /// Starts a read. It sees all writes to the store that have been acknowledged.
    pub fn reader(self: &Arc<Self>) -> MirrorReader {
        self.catch_up();
        locks::lock(&self.usage).readers += 1;
        MirrorReader(self.clone())
    }

    /// The time since the last read ended. Zero during a read or a watch.
    pub fn idle_for(&self) -> Duration {
        let usage = locks::lock(&self.usage);
        if usage.readers == 0 { usage.last_read.elapsed() } else { Duration::ZERO }
    }

    /// Adds or replaces an object of an origin. Returns the bytes of all objects of that origin.
    /// No two origins may use the same name. The object's [`CLUSTER_LABEL`] must be the origin.
    pub fn upsert(&self, origin: &str, object: &Value) -> usize {
        let bytes = self.resource.to_stored(object);
        let version = object::meta(object, "resourceVersion");
        locks::lock(&self.contents).upsert(origin, &self.key_of(object), version, bytes)
    }

    /// Lets the namespaces of each origin share these bytes. The largest then get no further objects.
    pub fn share_bytes(&self, limit: usize) {
        locks::lock(&self.contents).limit = limit;
    }

    /// The namespaces of an origin that lack objects or changes, since they are over their share.
    pub fn cut(&self, origin: &str) -> BTreeSet<String> {
        locks::lock(&self.contents).cut(origin)
    }

    /// Whether objects of an origin were left out, and enough others have gone since.
    pub fn has_space_again(&self, origin: &str) -> bool {
        locks::lock(&self.contents).has_space_again(origin)
    }

    pub fn remove(&self, origin: &str, object: &Value) {
        locks::lock(&self.contents).remove(origin, &self.key_of(object));
    }

    /// Marks all objects of an origin as stale, before it is listed again.
    pub fn mark_stale(&self, origin: &str) {
        locks::lock(&self.contents).mark_stale(origin);
    }

    /// Removes the objects of an origin that had no upsert since [`Mirror::mark_stale`].
    pub fn remove_stale(&self, origin: &str) {
        locks::lock(&self.contents).remove_stale(origin);
    }

    /// Translates an object's newest version in this mirror to its version at its origin or in the
    /// store. `None` for any other version.
    pub fn origin_version(
        &self,
        namespace: Option<&str>,
        name: &str,
        version: &str,
    ) -> Option<String> {
        let key = self.resource.key(namespace, name);
        locks::lock(&self.contents).origin_version(&key, version.parse().ok()?)
    }

    /// Copies changes of stored objects as they happen. Never returns.
    pub async fn follow_store(&self) {
        loop {
            if let Ok(mut changes) = self.stored.watch(&self.resource.prefix, self.catch_up()) {
                while changes.next().await.is_some() {
                    self.catch_up();
                }
            }
            sleep(RETRY).await;
        }
    }

    /// Copies the changes of stored objects up to now. Returns the revision that it has reached.
    fn catch_up(&self) -> Revision {
        let mut contents = locks::lock(&self.contents);
        let revision = self.replay(&mut contents).unwrap_or_else(|| {
            let all = RangeQuery { prefix: self.resource.prefix.clone(), ..RangeQuery::default() };
            let page = self.stored.range(&all).expect("the newest revision is never compacted");
            contents.replace_stored(page.entries);
            page.revision
        });
        contents.stored_revision = Some(revision);
        revision
    }

    /// Copies changes from the store's history. `None` if that does not reach back far enough.
    fn replay(&self, contents: &mut Contents) -> Option<Revision> {
        let mut reached = self.stored.revision();
        let mut changes =
            self.stored.watch(&self.resource.prefix, contents.stored_revision?).ok()?;
        while let Some(event) = changes.next().now_or_never() {
            let event = event?;
            reached = reached.max(event.revision);
            contents.set_stored(&event.key, event.entry());
        }
        Some(reached)
    }

    fn key_of(&self, object: &Value) -> String {
        self.resource.key(Some(object::meta(object, "namespace")), object::meta(object, "name"))
    }
}

/// One list or watch of a mirror. The mirror is in use until this is dropped.
pub struct MirrorReader(Arc<Mirror>);

impl MirrorReader {
    /// The present objects of a namespace, for a view that changes them for one request.
    pub fn in_namespace(&self, namespace: &str) -> Vec<Value> {
        let resource = &self.0.resource;
        let prefix = resource.range(Some(namespace));
        let query = RangeQuery { prefix, after: None, limit: 0, at: None };
        let entries = self.store().range(&query).unwrap_or_default().entries;
        let served = entries.iter().map(|it| resource.served(&it.value, it.modified));
        served.filter_map(|it| serde_json::from_slice(&it).ok()).collect()
    }

    pub(crate) fn store(&self) -> &Arc<dyn Store> {
        &self.0.merged
    }

    /// Reads a page without visiting the objects of other origins, if the selector names some.
    pub(crate) fn range_of_origins(&self, selector: &Selector, query: &RangeQuery) -> Option<Page> {
        let origins = selector.label_values(CLUSTER_LABEL)?;
        locks::lock(&self.0.contents).range_of(origins, query)
    }
}

impl Drop for MirrorReader {
    fn drop(&mut self) {
        let mut usage = locks::lock(&self.0.usage);
        usage.readers -= 1;
        usage.last_read = Instant::now();
    }
}
