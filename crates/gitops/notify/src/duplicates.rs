//! Drops events that an Alert has sent a short time ago.

use std::{
    collections::{BTreeMap, VecDeque, btree_map::Entry},
    hash::{DefaultHasher, Hash, Hasher as _},
};

use jiff::{SignedDuration, Timestamp};

use crate::Event;

/// The default of Flux's `--rate-limit-interval`.
const INTERVAL: SignedDuration = SignedDuration::from_mins(5);

const REMEMBERED: usize = 50_000;

/// The hash of an Alert and an object, and that of a message and its revision.
type Key = (u64, u64);

/// Recent events with their time, and the same in the order of time.
#[derive(Debug, Default)]
pub struct Duplicates {
    known: BTreeMap<Key, Timestamp>,
    order: VecDeque<(Timestamp, Key)>,
}

impl Duplicates {
    /// Records an event of the Alert with this uid. False if the Alert had the same message for the
    /// same object and revision in the last five minutes.
    ///
    /// A success always counts as new, since it may end a failure. So does the failure after it.
    pub fn is_new(&mut self, alert: &str, event: &Event) -> bool {
        while let Some(&(time, key)) = self.order.front()
            && (event.time.duration_since(time) >= INTERVAL || self.order.len() >= REMEMBERED)
        {
            self.order.pop_front();
            if self.known.get(&key) == Some(&time) {
                self.known.remove(&key);
            }
        }
        let object = hash((alert, event.subject()));
        if event.is_success() {
            self.known.extract_if((object, 0)..=(object, u64::MAX), |_, _| true).for_each(drop);
            return true;
        }
        let facts = ["revision", "originRevision", "token"].map(|it| event.metadata.get(it));
        let key = (object, hash((&event.message, facts)));
        let Entry::Vacant(entry) = self.known.entry(key) else { return false };
        entry.insert(event.time);
        self.order.push_back((event.time, key));
        true
    }
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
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
    fn failure_after_a_success_passes_again() {
        let mut duplicates = Duplicates::default();
        let failure = Event::failure();
        let success = Event::status("ReconciliationSucceeded");
        let other = Event { name: "db".into(), ..Event::failure() };
        let events = [&failure, &other, &success, &failure, &failure, &other];
        assert_eq!(
            events.map(|it| duplicates.is_new("a", it)),
            [true, true, true, true, false, false]
        );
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
