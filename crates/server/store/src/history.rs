//! The recent history: one bounded sequence of events that watches and ranges at older revisions
//! share.
//!
//! All events of a revision are dropped together. The history needs memory only for superseded
//! values, each of which is the `previous` of one event. Current values are shared with the state.

use std::{collections::VecDeque, time::Duration};

use tokio::time::Instant;

use crate::types::{Event, HistoryError, Revision};

/// The limits of the history.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Retention {
    pub events: usize,
    pub bytes: usize,
    pub age: Duration,
}

#[derive(Debug)]
pub(crate) struct History {
    /// All events after `compacted`, in order.
    events: VecDeque<Event>,
    /// The position of `events[0]` in the sequence of all events since the start.
    first_seq: u64,
    bytes: usize,
    compacted: Revision,
    newest: Revision,
    /// The times at which the revisions up to a given one became visible.
    arrivals: VecDeque<(Instant, Revision)>,
    pub retention: Retention,
}

impl History {
    /// An empty history that starts at `revision`.
    pub fn new(revision: Revision, retention: Retention) -> Self {
        Self {
            events: VecDeque::new(),
            first_seq: 0,
            bytes: 0,
            compacted: revision,
            newest: revision,
            arrivals: VecDeque::new(),
            retention,
        }
    }

    pub fn newest(&self) -> Revision {
        self.newest
    }

    pub fn push(&mut self, event: Event) {
        self.newest = self.newest.max(event.revision);
        self.bytes += weight(&event);
        self.events.push_back(event);
    }

    /// Drops revisions that exceed the limits. Must follow the pushes of each commit.
    pub fn trim(&mut self, now: Instant) {
        self.arrivals.push_back((now, self.newest));
        while self.retention.events < self.events.len() || self.retention.bytes < self.bytes {
            self.drop_oldest();
        }
        while let Some(&(arrived, revision)) = self.arrivals.front() {
            let is_recent = now.saturating_duration_since(arrived) <= self.retention.age;
            if is_recent && self.compacted < revision {
                break;
            }
            self.compact(revision);
            self.arrivals.pop_front();
        }
    }

    /// Drops all revisions up to and including `revision`.
    pub fn compact(&mut self, revision: Revision) {
        let revision = revision.min(self.newest);
        while self.events.front().is_some_and(|it| it.revision <= revision) {
            self.drop_oldest();
        }
        self.compacted = self.compacted.max(revision);
    }

    /// Drops the oldest revision with all of its events.
    fn drop_oldest(&mut self) {
        let Some(revision) = self.events.front().map(|it| it.revision) else { return };
        while let Some(event) = self.events.pop_front_if(|it| it.revision == revision) {
            self.bytes -= weight(&event);
            self.first_seq += 1;
        }
        self.compacted = self.compacted.max(revision);
    }

    /// Checks that all events after `wanted` are still kept.
    pub fn check(&self, wanted: Revision) -> Result<(), HistoryError> {
        if wanted < self.compacted {
            return Err(HistoryError::Compacted { wanted, oldest: self.compacted });
        }
        if self.newest < wanted {
            return Err(HistoryError::Future { wanted, newest: self.newest });
        }
        Ok(())
    }

    /// The events after a revision that has passed [`History::check`].
    pub fn after(&self, revision: Revision) -> impl Iterator<Item = &Event> {
        self.events.range(self.first_after(revision)..)
    }

    fn first_after(&self, revision: Revision) -> usize {
        self.events.partition_point(|it| it.revision <= revision)
    }

    /// The position of the first event after `revision` in the sequence of events.
    pub fn seq_after(&self, revision: Revision) -> Result<u64, HistoryError> {
        self.check(revision)?;
        Ok(self.first_seq + self.first_after(revision) as u64)
    }

    /// The events from a position in the sequence on; `None` if the first of them was dropped.
    pub fn starting_at(&self, seq: u64) -> Option<impl Iterator<Item = &Event>> {
        let skip = usize::try_from(seq.checked_sub(self.first_seq)?).ok()?;
        Some(self.events.iter().skip(skip))
    }

    /// The position that the next event will have.
    pub fn next_seq(&self) -> u64 {
        self.first_seq + self.events.len() as u64
    }
}

/// The memory that an event needs, in bytes.
fn weight(event: &Event) -> usize {
    let superseded = event.previous.as_ref().map_or(0, |it| it.value.len());
    size_of::<Event>() + event.key.len() + superseded
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::types::Entry;

    const LIMITS: Retention = Retention { events: 4, bytes: 10_000, age: Duration::from_mins(1) };

    fn event(revision: Revision, superseded: usize) -> Event {
        let previous = Entry {
            key: "/a".into(),
            value: Bytes::from(vec![0; superseded]),
            created: 1,
            modified: revision - 1,
        };
        Event { revision, key: "/a".into(), value: None, previous: Some(previous) }
    }

    #[track_caller]
    fn check(pushes: &[(u64, Revision, usize)], oldest: Revision) {
        let mut history = History::new(0, LIMITS);
        let start = Instant::now();
        for &(second, revision, superseded) in pushes {
            history.push(event(revision, superseded));
            history.trim(start + Duration::from_secs(second));
        }
        assert_eq!(history.compacted, oldest);
        assert!(history.events.iter().all(|it| oldest < it.revision));
        assert_eq!(history.bytes, history.events.iter().map(weight).sum::<usize>());
        assert!(history.arrivals.len() <= history.events.len() + 1, "arrivals are bounded too");
    }

    #[test]
    fn too_many_events_drop_the_oldest_revisions() {
        check(&[(0, 1, 0), (0, 2, 0), (0, 3, 0), (0, 4, 0)], 0);
        check(&[(0, 1, 0), (0, 2, 0), (0, 3, 0), (0, 4, 0), (0, 5, 0)], 1);
    }

    #[test]
    fn all_events_of_a_revision_are_dropped_together() {
        check(&[(0, 1, 0), (0, 1, 0), (0, 2, 0), (0, 2, 0), (0, 3, 0)], 1);
    }

    #[test]
    fn superseded_values_count_towards_the_limit() {
        check(&[(0, 1, 6_000), (0, 2, 6_000)], 1);
        check(&[(0, 1, 600), (0, 2, 600)], 0);
    }

    #[test]
    fn old_revisions_are_dropped_at_the_next_write() {
        check(&[(0, 1, 0), (60, 2, 0)], 0);
        check(&[(0, 1, 0), (61, 2, 0)], 1);
        check(&[(0, 1, 0), (30, 2, 0), (500, 3, 0)], 2);
    }
}
