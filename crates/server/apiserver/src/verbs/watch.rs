//! Streams changes as JSON lines.
//!
//! A watch without a resourceVersion starts with the existing objects as ADDED events. An object
//! that starts to match the selectors is ADDED, one that stops is DELETED, with its content from before.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use bytes::Bytes;
use futures::{FutureExt, stream};
use http::Response;
use kogge_store::{Entry, Event, HistoryError, RangeQuery, Revision, Store, Watch};
use serde_json::json;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at, sleep_until};

use super::{computed, list, selector};
use crate::{
    body::Body, call::Call, draining::Draining, encode::Events, metrics::Counted, mirror,
    options::VersionMatch, response, right::Right, selector::Selector, status::Failure,
    view::Source,
};

/// The interval of bookmarks with the newest revision.
const BOOKMARK_INTERVAL: Duration = Duration::from_mins(1);
/// The shortest duration of a watch in seconds, unless the client sets one. The longest is twice
/// that.
const MIN_SECONDS: u64 = 1800;
/// Existing objects in one chunk of the body.
const CHUNK: usize = 256;
/// A chunk takes no further changes at this size.
const CHUNK_BYTES: usize = 64 << 10;

pub(super) fn watch(call: &mut Call) -> Result<Response<Body>, Failure> {
    check_options(call)?;
    if computed::entries(call).is_some() {
        let message = format!(
            "{} do not support watches, since they are computed when they are read; list them again to see changes",
            call.resource.qualified()
        );
        return Err(Failure::new(405, "MethodNotAllowed", message));
    }
    let selector = selector(call)?;
    let body = match Feed::open(call, selector) {
        Ok(feed) => Body::stream(stream::unfold(feed, |mut feed| async move {
            let piece = feed.next().await?;
            Some((piece, feed))
        })),
        // Clients expect the error in the stream.
        Err(failure) => Body::whole(error_line(&failure)),
    };
    Ok(response::typed(200, "application/json", body))
}

fn check_options(call: &Call) -> Result<(), Failure> {
    let options = &call.options;
    let forbidden =
        |field: &str, why: &str| Err(crate::options::forbidden(field, &format!("{field} {why}")));
    match (options.initial_events, options.version_match) {
        (Some(_), Some(VersionMatch::NotOlderThan)) | (None, None) => Ok(()),
        (Some(_), _) => forbidden(
            "resourceVersionMatch",
            "must be set to NotOlderThan when sendInitialEvents is set",
        ),
        (None, Some(_)) => forbidden("resourceVersionMatch", "is forbidden for watch"),
    }
}

/// The revision after which a watch starts. `None` if it starts with the existing objects.
fn start_revision(call: &Call, selector: &Selector) -> Result<Option<Revision>, Failure> {
    let revision = list::revision(&call.options.resource_version)?;
    // A get or a write returns the version at the object's origin, which has no position in a mirror.
    // If the object is gone, the version stays and is too old. The client then lists again.
    let is_foreign = |revision: &Revision| {
        matches!(call.source, Source::Mirror(_))
            && (*revision < mirror::FIRST_VERSION || *revision <= call.state.store.revision())
    };
    let exists = || call.store().get(&list::prefix(call, selector)).is_some();
    Ok(revision.filter(|it| !(is_foreign(it) && exists())))
}

pub(super) fn error_line(failure: &Failure) -> Bytes {
    let mut line = json!({"type": "ERROR", "object": failure.to_status()}).to_string();
    line.push('\n');
    line.into()
}

/// One running watch.
struct Feed {
    store: Arc<dyn Store>,
    selector: Selector,
    events: Events,
    /// Existing objects that have not been sent yet.
    initial: VecDeque<Entry>,
    /// The revision of the bookmark that ends the initial events.
    mark: Option<Revision>,
    watch: Watch,
    seen: Revision,
    bookmarks: bool,
    ticks: Interval,
    deadline: Instant,
    draining: Option<Draining>,
    right: Option<Right>,
    ended: bool,
    _counted: Counted,
    /// Keeps a mirror in use.
    _source: Source,
}

impl Feed {
    fn open(call: &mut Call, selector: Selector) -> Result<Self, Failure> {
        let store = call.store().clone();
        let options = &call.options;
        let prefix = list::prefix(call, &selector);
        let after = start_revision(call, &selector)?;
        let from_start = options.initial_events.unwrap_or(after.is_none());
        let (initial, seen) = if from_start {
            let page = store
                .range(&RangeQuery { prefix: prefix.clone(), ..RangeQuery::default() })
                .map_err(history_error)?;
            (page.entries.into(), page.revision)
        } else {
            (VecDeque::new(), after.unwrap_or_else(|| store.revision()))
        };
        let watch = store.watch(&prefix, seen).map_err(history_error)?;
        let now = Instant::now();
        let seconds = options.timeout_seconds.unwrap_or(MIN_SECONDS + seen % MIN_SECONDS);
        let mut ticks = interval_at(now + BOOKMARK_INTERVAL, BOOKMARK_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Ok(Self {
            store,
            events: Events::new(call),
            initial,
            mark: (options.initial_events == Some(true) && options.bookmarks).then_some(seen),
            watch,
            seen,
            bookmarks: options.bookmarks,
            ticks,
            deadline: now + Duration::from_secs(seconds),
            draining: call.draining.clone(),
            right: call.right.take(),
            ended: false,
            _counted: call.state.metrics.requests.open_watch(&call.info, &call.resource),
            selector,
            _source: std::mem::take(&mut call.source),
        })
    }

    /// The next chunk of the body. `None` at the end of the watch.
    async fn next(&mut self) -> Option<Bytes> {
        if self.ended {
            return None;
        }
        let mut out = Vec::new();
        while out.is_empty() && !self.ended {
            if !self.initial.is_empty() {
                self.send_initial(&mut out);
            } else if let Some(revision) = self.mark.take() {
                self.events.bookmark(&mut out, revision, true);
            } else {
                self.wait(&mut out).await;
            }
        }
        // Checked last, so that no event from after the loss of the right is sent.
        let refusal = self.right.as_mut().and_then(Right::refusal);
        if let Some(refusal) = refusal.filter(|it| it.code != 404) {
            self.ended = true;
            return Some(error_line(refusal));
        }
        (!out.is_empty()).then(|| out.into())
    }

    fn send_initial(&mut self, out: &mut Vec<u8>) {
        let count = self.initial.len().min(CHUNK);
        for entry in self.initial.drain(..count) {
            if self.selector.matches(&entry.value) {
                self.events.object(out, "ADDED", &entry.value, entry.modified);
            }
        }
    }

    async fn wait(&mut self, out: &mut Vec<u8>) {
        tokio::select! {
            event = self.watch.next() => match event {
                Some(event) => {
                    self.send(out, &event);
                    self.drain(out);
                }
                None => self.ended = true,
            },
            _ = self.ticks.tick(), if self.bookmarks => self.send_bookmark(out),
            () = sleep_until(self.deadline) => self.end(out),
            () = begun(self.draining.as_mut()) => self.end(out),
            // The watch of a deleted kind still gets the deletions of its objects.
            _ = Right::lost(self.right.as_mut()) => {
                if self.drain(out) {
                    self.ended = true;
                }
            }
        }
    }

    fn end(&mut self, out: &mut Vec<u8>) {
        if self.bookmarks {
            self.send_bookmark(out);
        }
        self.ended = true;
    }

    /// Adds waiting events to the chunk until it is full. Returns whether the watch is up to date.
    fn drain(&mut self, out: &mut Vec<u8>) -> bool {
        while out.len() < CHUNK_BYTES && !self.ended {
            match self.watch.next().now_or_never() {
                Some(Some(event)) => self.send(out, &event),
                Some(None) => self.ended = true,
                None => return true,
            }
        }
        false
    }

    /// Sends a bookmark: all events up to its revision have been sent. The revision is read before
    /// the remaining events are sent, because the store publishes events before their revision.
    fn send_bookmark(&mut self, out: &mut Vec<u8>) {
        let revision = self.store.revision();
        if self.drain(out) {
            self.seen = self.seen.max(revision);
        }
        self.events.bookmark(out, self.seen, false);
    }

    fn send(&mut self, out: &mut Vec<u8>, event: &Event) {
        self.seen = self.seen.max(event.revision);
        let matches = |bytes: &Bytes| self.selector.matches(bytes);
        let before = event.previous.as_ref().map(|it| &it.value).filter(|it| matches(it));
        let after = event.value.as_ref().filter(|it| matches(it));
        let (kind, bytes) = match (before, after) {
            (None, Some(now)) => ("ADDED", now),
            (Some(_), Some(now)) => ("MODIFIED", now),
            (Some(was), None) => ("DELETED", was),
            (None, None) => return,
        };
        self.events.object(out, kind, bytes, event.revision);
    }
}

/// Waits until the server stops. Never returns for requests from this process.
async fn begun(draining: Option<&mut Draining>) {
    match draining {
        Some(draining) => draining.begun().await,
        None => std::future::pending().await,
    }
}

fn history_error(error: HistoryError) -> Failure {
    match error {
        HistoryError::Compacted { wanted, oldest } => list::too_old(wanted, oldest),
        // The store was replaced, so the client must list again.
        HistoryError::Future { wanted, newest } => {
            Failure::expired(format!("too large resource version: {wanted} ({newest})"))
        }
    }
}
