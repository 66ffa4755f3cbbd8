//! Drops events that an Alert has sent a short time ago.

use std::{
    collections::{BTreeSet, VecDeque},
    hash::{DefaultHasher, Hash as _, Hasher as _},
};

use jiff::{SignedDuration, Timestamp};

use crate::Event;

/// The default of Flux's `--rate-limit-interval`.
const INTERVAL: SignedDuration = SignedDuration::from_mins(5);

const REMEMBERED: usize = 50_000;

/// The hashes of recent events, and the same in the order of time.
#[derive(Debug, Default)]
pub struct Duplicates {
    known: BTreeSet<u64>,
    order: VecDeque<(Timestamp, u64)>,
}

impl Duplicates {
    /// Records an event of the Alert with this uid. False if the Alert had the same message for the
    /// same object and revision in the last five minutes.
    ///
    /// A success always counts as new, since it may end a failure.
    pub fn is_new(&mut self, alert: &str, event: &Event) -> bool {
        while let Some(&(time, hash)) = self.order.front()
            && (INTERVAL <= event.time.duration_since(time) || REMEMBERED <= self.order.len())
        {
            self.order.pop_front();
            self.known.remove(&hash);
        }
        if event.is_success() {
            return true;
        }
        let mut hasher = DefaultHasher::new();
        let facts = ["revision", "originRevision", "token"].map(|it| event.metadata.get(it));
        (alert, event.subject(), &event.message, facts).hash(&mut hasher);
        let hash = hasher.finish();
        let is_new = self.known.insert(hash);
        if is_new {
            self.order.push_back((event.time, hash));
        }
        is_new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn same_event_passes_once_in_five_minutes() {
        let mut duplicates = Duplicates::default();
        let passes = [0, 1, 299, 300, 301].map(|second| {
            let time = Timestamp::from_second(second).unwrap();
            duplicates.is_new("a", &Event { time, ..Event::failure() })
        });
        assert_eq!(passes, [true, false, false, true, false]);
    }

    #[test]
    fn other_alerts_revisions_and_successes_pass() {
        let mut duplicates = Duplicates::default();
        assert!(duplicates.is_new("a", &Event::failure()));
        assert!(duplicates.is_new("b", &Event::failure()));
        let metadata = [("revision".into(), "next".into())].into();
        assert!(duplicates.is_new("a", &Event { metadata, ..Event::failure() }));
        for _ in 0..2 {
            assert!(duplicates.is_new("a", &Event::status("ReconciliationSucceeded")));
        }
    }
}
