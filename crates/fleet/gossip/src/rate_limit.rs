//! Limits on the requests of each peer, so that a hostile peer costs little.

use std::collections::BTreeMap;

use crate::id::{MS, Micros, SECOND};

/// The most entries.
const MAX_ENTRIES: usize = 4_096;

/// Allows one request of a kind from each peer, then blocks that kind for a while. Holds the end of
/// each block by peer and kind.
#[derive(Debug, Default)]
pub(crate) struct RateLimit(BTreeMap<(u64, u8), Micros>);

#[derive(Clone, Copy)]
pub(crate) struct RequestKind {
    id: u8,
    /// The time for which one request blocks the next.
    pause: Micros,
}

impl RateLimit {
    pub const JOIN: RequestKind = RequestKind { id: 0, pause: 500 * MS };
    pub const SYNC: RequestKind = RequestKind { id: 1, pause: 200 * MS };
    pub const WANT: RequestKind = RequestKind { id: 2, pause: 200 * MS };
    pub const CHECK: RequestKind = RequestKind { id: 3, pause: 100 * MS };
    pub const FENCE: RequestKind = RequestKind { id: 4, pause: SECOND };
    pub const TABLE: RequestKind = RequestKind { id: 6, pause: SECOND };
    pub const LOST: RequestKind = RequestKind { id: 7, pause: SECOND };
    /// After a forged record, this member ignores the peer's records for a while.
    pub const FORGED: RequestKind = RequestKind { id: 5, pause: SECOND };

    /// Whether `peer` may make a request of this `kind` now. If so, blocks the next one.
    pub fn allows(&mut self, peer: u64, kind: RequestKind, now: Micros) -> bool {
        if self.blocks(peer, kind, now) {
            return false;
        }
        if self.0.len() >= MAX_ENTRIES {
            self.0.retain(|_, until| now < *until);
        }
        if self.0.len() >= MAX_ENTRIES {
            return false;
        }
        self.0.insert((peer, kind.id), now + kind.pause);
        true
    }

    /// Whether requests of this `kind` from `peer` are blocked.
    pub fn blocks(&self, peer: u64, kind: RequestKind, now: Micros) -> bool {
        self.0.get(&(peer, kind.id)).is_some_and(|until| now < *until)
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
