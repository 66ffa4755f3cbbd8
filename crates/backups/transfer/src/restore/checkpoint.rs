//! The state of a restore, small enough for an annotation.
//!
//! Objects are known by their position in the plan. Each position is in exactly one place: in
//! `pending`, in `deferred`, or counted in the report. So the counts are right after any number of
//! interruptions.

use std::collections::VecDeque;

use jiff::Timestamp;
use kogge_backup::{ObjectRef, Report};
use serde::{Deserialize, Serialize};

use crate::limits::Progress;

/// Limits the size of a checkpoint. A refused object that needs one more range fails at once.
const MAX_RANGES: usize = 1000;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Checkpoint {
    /// The fingerprint of the plan that the positions belong to.
    plan: String,
    pub(super) started: Timestamp,
    /// The number of objects that the restore expects to count.
    pub(super) total: u64,
    /// 0 for the first pass over all objects.
    pub(super) round: u32,
    pub(super) pending: Positions,
    /// The refused objects, which the next round repeats.
    deferred: Positions,
    /// Whether the last round repeated objects, and all were refused again.
    is_stalled: bool,
    has_advanced: bool,
    /// The number of objects that RBAC denied.
    pub(super) denied: usize,
    /// A policy that the hub has refused. No object of a later wave is written without it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) refused_policy: Option<RefusedPolicy>,
    pub(super) report: Report,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RefusedPolicy {
    pub at: ObjectRef,
    /// Whether the next round repeats it.
    pub is_deferred: bool,
}

/// The condition under which a refused object gets another round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retry {
    Never,
    /// The object may need another object of the backup.
    WhileOthersAdvance,
    /// The object waits for the target, such as for the pod of a webhook.
    UntilLastRound,
}

impl Checkpoint {
    pub(super) fn new(plan: String, objects: usize, report: Report, started: Timestamp) -> Self {
        Self {
            plan,
            started,
            total: 0,
            round: 0,
            pending: Positions(VecDeque::from([(0, objects)])),
            deferred: Positions::default(),
            is_stalled: false,
            has_advanced: true,
            denied: 0,
            refused_policy: None,
            report,
        }
    }

    pub fn progress(&self) -> Progress {
        Progress { total: self.total, done: self.report.counts.total() }
    }

    /// Whether the positions are those of a plan. Users can edit a stored checkpoint.
    pub(super) fn fits(&self, plan: &str, objects: usize) -> bool {
        let mut ranges = self.pending.0.iter().chain(&self.deferred.0);
        self.plan == plan && ranges.all(|(_, end)| *end <= objects)
    }

    /// Returns the positions that have no outcome yet.
    pub(super) fn open(&self) -> impl Iterator<Item = usize> {
        self.deferred.iter().chain(self.pending.iter())
    }

    /// Ends the attempt for a position, and returns whether the next round repeats it. Attempts
    /// must end in the order of their positions.
    pub(super) fn defer(&mut self, position: usize, retry: Retry, rounds: u32) -> bool {
        self.pending.remove_through(position);
        let may_retry = match retry {
            Retry::Never => false,
            Retry::WhileOthersAdvance => !self.is_stalled,
            Retry::UntilLastRound => true,
        };
        self.has_advanced |= retry == Retry::Never;
        may_retry && self.round < rounds && self.deferred.push(position)
    }

    /// Starts the next round, and returns whether it has objects.
    pub(super) fn next_round(&mut self) -> bool {
        self.pending = std::mem::take(&mut self.deferred);
        self.is_stalled = !std::mem::take(&mut self.has_advanced);
        self.refused_policy.take_if(|it| it.is_deferred);
        self.round += 1;
        !self.pending.0.is_empty()
    }
}

/// Ascending positions, as ranges without their ends.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Positions(VecDeque<(usize, usize)>);

impl Positions {
    pub fn iter(&self) -> impl Iterator<Item = usize> {
        self.0.iter().flat_map(|(start, end)| *start..*end)
    }

    /// Appends a position, and returns whether there was space.
    fn push(&mut self, position: usize) -> bool {
        let is_full = self.0.len() >= MAX_RANGES;
        match self.0.back_mut() {
            Some((_, end)) if *end == position => *end += 1,
            _ if is_full => return false,
            _ => self.0.push_back((position, position + 1)),
        }
        true
    }

    fn remove_through(&mut self, position: usize) {
        while let Some((start, end)) = self.0.front_mut() {
            if position + 1 < *end {
                *start = (*start).max(position + 1);
                return;
            }
            self.0.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checkpoint(objects: usize) -> Checkpoint {
        Checkpoint::new(String::new(), objects, Report::default(), Timestamp::UNIX_EPOCH)
    }

    /// Returns the number of attempts for an object that is always refused.
    fn attempts(retry: Retry) -> u32 {
        let mut checkpoint = checkpoint(1);
        while checkpoint.defer(0, retry, 8) {
            assert!(checkpoint.next_round());
        }
        checkpoint.round + 1
    }

    #[test]
    fn the_kind_of_refusal_decides_the_number_of_attempts() {
        assert_eq!(attempts(Retry::Never), 1);
        assert_eq!(attempts(Retry::WhileOthersAdvance), 3);
        assert_eq!(attempts(Retry::UntilLastRound), 9);
    }

    #[test]
    fn a_round_repeats_exactly_the_deferred_positions() {
        let mut checkpoint = checkpoint(6);
        for position in [0, 1, 3] {
            assert!(checkpoint.defer(position, Retry::UntilLastRound, 8));
        }
        assert_eq!(checkpoint.open().collect::<Vec<_>>(), [0, 1, 3, 4, 5]);
        assert!(!checkpoint.defer(5, Retry::Never, 8));
        assert!(checkpoint.next_round());
        assert_eq!(checkpoint.pending.iter().collect::<Vec<_>>(), [0, 1, 3]);
    }

    #[test]
    fn scattered_refusals_leave_the_checkpoint_small() {
        let mut checkpoint = checkpoint(300_000);
        let even = (0..300_000).step_by(2);
        let deferred = even.filter(|it| checkpoint.defer(*it, Retry::UntilLastRound, 8)).count();
        assert_eq!(deferred, MAX_RANGES);
        assert!(serde_json::to_vec(&checkpoint).unwrap().len() < 20 << 10);
    }
}
