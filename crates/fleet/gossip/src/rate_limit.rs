//! Limits on the requests of each peer, so that a hostile peer costs little.

use std::collections::BTreeMap;

use crate::id::{MS, Micros, SECOND};

/// The most entries.
const MAX_ENTRIES: usize = 4_096;

/// Allows one request of a kind from each peer, then blocks that kind for a while. Holds the end of
/// each block by peer and kind.
#[derive(Debug, Default)]
pub(crate) struct RateLimit(BTreeMap<(u64, u8), Micros>);

impl RateLimit {
    pub const JOIN: (u8, Micros) = (0, 500 * MS);
    pub const SYNC: (u8, Micros) = (1, 200 * MS);
    pub const WANT: (u8, Micros) = (2, 200 * MS);
    pub const CHECK: (u8, Micros) = (3, 100 * MS);
    pub const FENCE: (u8, Micros) = (4, SECOND);
    pub const TABLE: (u8, Micros) = (6, SECOND);
    pub const LOST: (u8, Micros) = (7, SECOND);
    /// After a forged record, this member ignores the peer's records for a while.
    pub const FORGED: (u8, Micros) = (5, SECOND);

    /// Whether `peer` may make a request of this `kind` now. If so, blocks the next one.
    pub fn allows(&mut self, peer: u64, kind: (u8, Micros), now: Micros) -> bool {
        if self.blocks(peer, kind, now) {
            return false;
        }
        if self.0.len() >= MAX_ENTRIES {
            self.0.retain(|_, until| now < *until);
        }
        if self.0.len() >= MAX_ENTRIES {
            return false;
        }
        self.0.insert((peer, kind.0), now + kind.1);
        true
    }

    /// Whether requests of this `kind` from `peer` are blocked.
    pub fn blocks(&self, peer: u64, kind: (u8, Micros), now: Micros) -> bool {
        self.0.get(&(peer, kind.0)).is_some_and(|until| now < *until)
    }
}

/// A counter that starts again after each span of time. A span begins with the first access.
#[derive(Debug, Default)]
pub(crate) struct Window<T> {
    since: Micros,
    count: T,
}

impl<T: Default> Window<T> {
    /// Returns the counter of the current span, which is `span` long.
    pub fn current(&mut self, span: Micros, now: Micros) -> &mut T {
        if self.since + span <= now {
            *self = Self { since: now, count: T::default() };
        }
        &mut self.count
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_are_bounded() {
        let mut limit = RateLimit::default();
        let allowed = (0..10_000).filter(|it| limit.allows(*it, RateLimit::JOIN, 0)).count();
        assert_eq!(allowed, MAX_ENTRIES);
        assert!(limit.allows(1, RateLimit::JOIN, SECOND));
        assert!(!limit.allows(1, RateLimit::JOIN, SECOND));
    }
}
