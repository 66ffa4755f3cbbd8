//! Counts for the deletion guard, updated with each change of an object. A full count before each
//! of many deletions would take quadratic time.

use crate::tracked_object::{Counted, TrackedObject};

#[derive(Debug, Default)]
pub(super) struct Tally {
    owned: usize,
    /// Owned objects that are no longer desired, although no user deleted their template.
    unrequested: usize,
}

impl Tally {
    /// Replaces the object's old count. Call it after each change of an object.
    pub fn update(&mut self, tracked: &mut TrackedObject) {
        let now = Counted::of(tracked);
        let before = std::mem::replace(&mut tracked.counted, now);
        let step = |count: usize, from: bool, to: bool| count - usize::from(from) + usize::from(to);
        self.owned = step(self.owned, before.owned, now.owned);
        self.unrequested = step(self.unrequested, before.unrequested, now.unrequested);
    }

    /// The numbers of unrequested deletions and of all owned objects.
    pub fn unrequested_of_owned(&self) -> (usize, usize) {
        (self.unrequested, self.owned)
    }
}
