//! Counts the deletions that no user has requested, and asks the gate whether they need an approval.

use kogge_sync::{
    gate::{self, Change, Deletion, Request},
    prune::too_many,
};

/// Tracks which deletions are held and whether they were approved.
#[derive(Debug, Default)]
pub(crate) struct DeletionGuard {
    /// The remaining number of approved deletions.
    approved: Option<usize>,
    /// The number of deletions that were reported as held.
    held: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GuardDecision {
    Allow,
    /// The deletions are held, and the hub has to be notified.
    NewlyHeld,
    Held,
}

impl DeletionGuard {
    /// Approves the deletions that are held now, and no later ones.
    pub fn approve(&mut self) {
        self.approved = Some(self.held).filter(|it| *it > 0);
    }

    /// Whether deletions wait for approval.
    pub fn is_holding(&self) -> bool {
        self.held > 0 && self.approved.is_none()
    }

    /// Decides whether `unrequested` of `all` owned objects may be deleted.
    pub fn check(&mut self, unrequested: usize, all: usize) -> GuardDecision {
        // Some approved deletions may never finish. Additional ones are a new batch.
        if self.approved.is_some_and(|remaining| remaining < unrequested) {
            self.reset();
        }
        if let Some(remaining) = &mut self.approved {
            *remaining = unrequested;
        }
        let excess = too_many(unrequested, all)
            .then(|| format!("{unrequested} of {all} objects would go without a request"));
        let is_approved = self.approved.is_some();
        let deletion = Some(Deletion { excess, is_approved, ..Deletion::default() });
        if gate::obstacle(Request { deletion, ..Change::Removal.into() }).is_none() {
            return GuardDecision::Allow;
        }
        if self.held == unrequested {
            return GuardDecision::Held;
        }
        self.held = unrequested;
        GuardDecision::NewlyHeld
    }

    /// Whether a batch of deletions is held or approved.
    pub fn is_engaged(&self) -> bool {
        self.held > 0
    }

    /// Ends the batch, and its approval with it.
    pub fn reset(&mut self) {
        *self = Self::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_approval_covers_one_batch_only() {
        let mut guard = DeletionGuard::default();
        // There is nothing to approve yet.
        guard.approve();
        assert!(!guard.is_engaged());
        assert_eq!(guard.check(1, 100), GuardDecision::Allow);
        assert_eq!(guard.check(90, 100), GuardDecision::NewlyHeld);
        assert_eq!(guard.check(90, 100), GuardDecision::Held);
        guard.approve();
        // The approval holds to the end of the batch, however large the rest is.
        assert_eq!(guard.check(90, 100), GuardDecision::Allow);
        assert_eq!(guard.check(50, 60), GuardDecision::Allow);
        assert!(guard.is_engaged() && !guard.is_holding());
        // A finalizer blocks these 50. Then more objects are to be deleted.
        assert_eq!(guard.check(80, 90), GuardDecision::NewlyHeld);
        assert!(guard.is_holding());
        guard.reset();
        assert_eq!(guard.check(90, 100), GuardDecision::NewlyHeld);
    }
}
