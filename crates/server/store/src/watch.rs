//! Watches. Each is a cursor into the shared sequence of events, so that a slow reader costs no
//! memory.

use std::{
    collections::{BTreeMap, VecDeque},
    pin::Pin,
    sync::{
        Arc, Mutex, MutexGuard, RwLock, RwLockReadGuard,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    task::{Context, Poll, Waker},
};

use futures::{Stream, StreamExt};
use kogge_model::locks;
use tokio::time::Instant;

use crate::{
    state::State,
    types::{Entry, Event, HistoryError, Key, Revision},
};

/// The number of events that a watch reads under one lock.
const BATCH: usize = 64;

/// The state that the writer and the watches share.
pub(crate) struct Shared {
    state: RwLock<State>,
    sleeping: Mutex<BTreeMap<u64, Sleeper>>,
    next_watch: AtomicU64,
    closed: AtomicBool,
    /// The watches with a lower id have ended.
    first_open: AtomicU64,
}

/// A watch that has read all events and waits for more.
struct Sleeper {
    prefix: Arc<str>,
    /// Taken when an event for this watch arrives.
    waker: Option<Waker>,
    /// No unread event before this position is under its prefix. A watch of keys that rarely change
    /// therefore does not fall behind when many others change.
    seen: u64,
}

impl Shared {
    pub fn new(state: State) -> Arc<Self> {
        Arc::new(Self {
            state: RwLock::new(state),
            sleeping: Mutex::default(),
            next_watch: AtomicU64::new(0),
            closed: AtomicBool::new(false),
            first_open: AtomicU64::new(0),
        })
    }

    pub fn read(&self) -> RwLockReadGuard<'_, State> {
        locks::read(&self.state)
    }

    /// Makes durable events visible and wakes the watches of their keys.
    pub fn publish(&self, events: Vec<Event>) {
        let mut keys: Vec<Key> = events.iter().map(|it| it.key.clone()).collect();
        keys.sort_unstable();
        let next_seq = {
            let mut state = locks::write(&self.state);
            state.publish(events, Instant::now());
            state.history.next_seq()
        };
        for sleeper in self.sleeping().values_mut().filter(|it| it.waker.is_some()) {
            let first = keys.partition_point(|key| **key < *sleeper.prefix);
            if !keys.get(first).is_some_and(|key| key.starts_with(&*sleeper.prefix)) {
                sleeper.seen = next_seq;
            } else if let Some(waker) = sleeper.waker.take() {
                waker.wake();
            }
        }
    }

    pub fn compact(&self, revision: Revision) {
        let mut state = locks::write(&self.state);
        state.history.compact(revision);
    }

    /// To avoid a deadlock, lock this before the state and never after it.
    fn sleeping(&self) -> MutexGuard<'_, BTreeMap<u64, Sleeper>> {
        locks::lock(&self.sleeping)
    }

    /// Replaces the state, and ends the watches of the old one.
    pub fn reset(&self, entries: Vec<Entry>, revision: Revision) {
        {
            let mut state = locks::write(&self.state);
            *state = State::new(entries, revision, state.history.retention);
            self.first_open.store(self.next_watch.load(Ordering::SeqCst), Ordering::SeqCst);
        }
        self.wake_all();
    }

    /// Ends the watches that are open now.
    pub fn end_watches(&self) {
        self.first_open.fetch_max(self.next_watch.load(Ordering::SeqCst), Ordering::SeqCst);
        self.wake_all();
    }

    /// Ends all watches, after their last events.
    pub fn close(&self) {
        self.closed.store(true, Ordering::SeqCst);
        self.wake_all();
    }

    fn wake_all(&self) {
        for waker in self.sleeping().values_mut().filter_map(|it| it.waker.take()) {
            waker.wake();
        }
    }
}

/// A stream of events. It ends if it falls behind the history, or when the store closes.
pub struct Watch {
    shared: Arc<Shared>,
    id: u64,
    prefix: Arc<str>,
    next_seq: u64,
    read: VecDeque<Event>,
}

impl Watch {
    pub(crate) fn open(
        shared: &Arc<Shared>,
        prefix: &str,
        after: Revision,
    ) -> Result<Self, HistoryError> {
        // The lock keeps a reset from coming between the position and the id.
        let state = shared.read();
        let next_seq = state.history.seq_after(after)?;
        let id = shared.next_watch.fetch_add(1, Ordering::SeqCst);
        Ok(Self {
            shared: shared.clone(),
            id,
            prefix: prefix.into(),
            next_seq,
            read: VecDeque::new(),
        })
    }

    /// The next event; `None` when the watch has ended.
    pub async fn next(&mut self) -> Option<Event> {
        StreamExt::next(self).await
    }

    /// Returns the next event, or the end if that event was dropped from the history. Registers no
    /// waker.
    fn poll_event(&mut self) -> Poll<Option<Event>> {
        if !self.fill() {
            return Poll::Ready(None);
        }
        self.read.pop_front().map_or(Poll::Pending, |event| Poll::Ready(Some(event)))
    }

    /// Reads ahead. Returns false if the next event was dropped from the history.
    fn fill(&mut self) -> bool {
        let state = self.shared.read();
        let is_open = self.shared.first_open.load(Ordering::SeqCst) <= self.id;
        let Some(events) = state.history.starting_at(self.next_seq).filter(|_| is_open) else {
            return false;
        };
        for event in events {
            self.next_seq += 1;
            if event.key.starts_with(&*self.prefix) {
                self.read.push_back(event.clone());
                if self.read.len() >= BATCH {
                    break;
                }
            }
        }
        true
    }
}

impl Stream for Watch {
    type Item = Event;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Event>> {
        if let Some(event) = self.read.pop_front() {
            return Poll::Ready(Some(event));
        }
        let shared = self.shared.clone();
        if let Some(slept) = shared.sleeping().remove(&self.id) {
            self.next_seq = self.next_seq.max(slept.seen);
        }
        // Most events are read here, without the lock that all watches share.
        if let Poll::Ready(found) = self.poll_event() {
            return Poll::Ready(found);
        }
        // The lock covers the second poll and the registration, so that an event that is published
        // in between wakes this watch.
        let mut sleeping = shared.sleeping();
        if let Poll::Ready(found) = self.poll_event() {
            return Poll::Ready(found);
        }
        if self.shared.closed.load(Ordering::SeqCst) {
            return Poll::Ready(None);
        }
        let sleeper = Sleeper {
            prefix: self.prefix.clone(),
            waker: Some(cx.waker().clone()),
            seen: self.next_seq,
        };
        sleeping.insert(self.id, sleeper);
        Poll::Pending
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.shared.sleeping().remove(&self.id);
    }
}
