//! Limits on the resources that clients can use. See docs/operations/limits.md.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex},
    time::Duration,
};

use kogge_model::locks;
use tokio::sync::oneshot;

/// Limits that the embedder can set, named like the flags of kube-apiserver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Concurrent requests that only read. 0 for no limit.
    pub max_requests_inflight: usize,
    /// Concurrent requests that change objects. 0 for no limit.
    pub max_mutating_requests_inflight: usize,
    /// The time from the headers of a request to the headers of its response. The client then has
    /// the same time to read the response, and more for a large one.
    pub request_timeout: Duration,
    pub http2_max_streams_per_connection: u32,
    /// Connections of anonymous callers.
    pub max_anonymous_connections: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            max_requests_inflight: 400,
            max_mutating_requests_inflight: 200,
            request_timeout: Duration::from_mins(1),
            http2_max_streams_per_connection: 250,
            max_anonymous_connections: 1000,
        }
    }
}

/// Concurrent TLS handshakes. This is more than a fleet of some thousand clusters needs after a
/// restart of its hub.
const MAX_HANDSHAKES: usize = 4096;

/// The limit of open files to assume where the system does not report it. It is the usual one.
const DEFAULT_OPEN_FILES: usize = 1024;

/// Limits for unauthenticated connections: those in their handshake, and those of anonymous
/// callers. Each may use a quarter of the files that the process can open. Half of them are left
/// for authenticated callers and for the store.
pub(super) fn unauthenticated(limits: &Limits) -> (Slots, Slots) {
    let system = std::fs::read_to_string("/proc/self/limits").unwrap_or_default();
    let quarter = open_files(&system).unwrap_or(DEFAULT_OPEN_FILES) / 4;
    let slots = |limit: usize| Slots::new(limit.min(quarter));
    (slots(MAX_HANDSHAKES), slots(limits.max_anonymous_connections))
}

/// The soft limit of open files from `/proc/self/limits`.
fn open_files(limits: &str) -> Option<usize> {
    let line = limits.lines().find_map(|it| it.strip_prefix("Max open files"))?;
    line.split_whitespace().next()?.parse().ok()
}

/// A limited number of slots. A new holder always gets one: the oldest holder loses its slot.
#[derive(Clone, Debug)]
pub(super) struct Slots {
    limit: usize,
    slots: Arc<Mutex<VecDeque<oneshot::Sender<()>>>>,
}

/// Held until it is dropped or lost.
#[derive(Debug)]
pub(super) struct Slot(oneshot::Receiver<()>);

impl Slot {
    pub async fn lost(self) {
        // Dropping the sender causes an error.
        let _ = self.0.await;
    }
}

impl Slots {
    pub fn new(limit: usize) -> Self {
        Self { limit, slots: Arc::default() }
    }

    pub fn enter(&self) -> Slot {
        let (held, slot) = oneshot::channel();
        let mut slots = locks::lock(&self.slots);
        slots.push_back(held);
        if slots.len() > self.limit {
            slots.retain(|it| !it.is_closed());
        }
        if slots.len() > self.limit {
            slots.pop_front();
        }
        Slot(slot)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn open_file_limit_is_parsed() {
        let limits =
            "Max processes  7  7  processes\nMax open files            1024       4096    files\n";
        assert_eq!(open_files(limits), Some(1024));
        assert_eq!(open_files("Max open files  unlimited  unlimited  files"), None);
    }

    #[test]
    fn new_holder_replaces_the_oldest() {
        let slots = Slots::new(2);
        let first = slots.enter();
        let second = slots.enter();
        drop(second);
        let third = slots.enter();
        let mut first = Box::pin(first.lost());
        assert!(first.as_mut().now_or_never().is_none(), "the second has left");
        let fourth = slots.enter();
        assert!(first.now_or_never().is_some());
        assert!(third.lost().now_or_never().is_none() && fourth.lost().now_or_never().is_none());
    }
}
