//! Handles the probes, requests and votes of other members.

use crate::event::Channel;
use crate::frame::Frame;
use crate::id::{MS, Micros, Name, SECOND};
use crate::links::{Links, Vote};
use crate::node::Node;
use crate::probe::{Stage, Subject};
use crate::rate_limit::RateLimit;
use crate::table::State;

/// The most subjects that are probed only on request.
const MAX_REQUESTED_SUBJECTS: usize = 16;

/// The most requesters of one probe.
const MAX_REQUESTERS: usize = 2 * crate::ring::OBSERVERS;

/// The minimum time between probes that signs of life cause.
const MIN_PROBE_INTERVAL: Micros = 500 * MS;

impl Node {
    pub(crate) fn on_ping(
        &mut self,
        from: &Name,
        peer: Option<usize>,
        seq: u64,
        root: u64,
        channel: Channel,
    ) {
        if let Some(member_index) = peer {
            self.compare_root(member_index, root);
        }
        if seq == 0 {
            return;
        }
        // Only observers get a turn. Others probe on request, or have not noticed yet that they are
        // no longer observers.
        let observes = peer
            .is_some_and(|member_index| self.table.observers(self.me).any(|it| it == member_index));
        let delay = if observes {
            self.probe_schedule.reserve(self.table.hash_of(from.as_str()), self.now)
        } else {
            0
        };
        let frame = Frame::Ack { seq, root: self.table.short_root(), next_ms: delay / MS };
        self.send(from, channel, &frame);
    }

    /// An observer does not reach a subject, and asks if this member does.
    pub(crate) fn on_check(&mut self, peer: Option<usize>, seq: u64, subject: u64) {
        let (Some(peer), Some(member_index)) = (peer, self.table.find(subject)) else { return };
        let requester = self.table.members[peer].hash;
        if member_index == self.me
            || member_index == peer
            || !self.table.watches(peer, member_index)
        {
            return;
        }
        if !self.rate_limit.allows(requester ^ subject, RateLimit::CHECK, self.now) {
            return;
        }
        let subject_index =
            match self.subjects.iter().position(|it| it.member_index == member_index) {
                Some(subject_index) => subject_index,
                None if self.subjects.iter().filter(|it| it.on_request).count()
                    < MAX_REQUESTED_SUBJECTS =>
                {
                    self.subjects.push(Subject::new(member_index, Micros::MAX, true));
                    self.subjects.len() - 1
                }
                None => return,
            };
        let requesters = &mut self.subjects[subject_index].requesters;
        requesters.retain(|(requester, _)| *requester != peer);
        if requesters.len() < MAX_REQUESTERS {
            requesters.push((peer, seq));
        }
        self.probe_now(subject_index);
    }

    pub(crate) fn on_checked(
        &mut self,
        peer: Option<usize>,
        seq: u64,
        subject: u64,
        reached: bool,
    ) {
        let (Some(peer), Some(member_index)) = (peer, self.table.find(subject)) else { return };
        let observes = self.table.observers(member_index).any(|it| it == peer);
        let probe = self.subjects.iter_mut().find(|it| {
            it.member_index == member_index && it.seq == seq && it.stage == Stage::Indirect
        });
        if let Some(probe) = probe
            && reached
            && observes
            && !probe.helpers.contains(&peer)
        {
            probe.helpers.push(peer);
        }
    }

    /// A frame arrived from a member. If this member or the table regards it as failed, probes it
    /// soon.
    pub(crate) fn on_sign_of_life(&mut self, member_index: usize) {
        if self.local.links.0.is_empty() && self.table.members[member_index].state != State::Dead {
            return;
        }
        let seems_failed = self.vote_on(member_index).is_some_and(|it| it != Vote::Reached)
            || self.table.members[member_index].state == State::Dead;
        let found = self.subjects.iter().position(|it| it.member_index == member_index);
        if let Some(subject_index) = found.filter(|_| seems_failed)
            && self.subjects[subject_index].began + MIN_PROBE_INTERVAL <= self.now
        {
            self.probe_now(subject_index);
        }
    }

    /// A member has a new incarnation. This voids the votes about the previous one, and its own
    /// earlier votes.
    pub(crate) fn on_new_incarnation(
        &mut self,
        member_index: usize,
        before: u64,
        links_before: &Links,
    ) {
        self.votes_changed(member_index, links_before, &self.table.members[member_index].links());
        if before == 0 {
            self.apply_earlier_votes(member_index);
        } else if member_index != self.me {
            self.vote(member_index, None);
            let due = self.now + self.rng.within(50 * MS..500 * MS);
            if let Some(subject) =
                self.subjects.iter_mut().find(|it| it.member_index == member_index)
                && subject.stage == Stage::Idle
            {
                subject.due = subject.due.min(due);
            }
        }
    }

    /// Applies the votes about a member that arrived before its info.
    fn apply_earlier_votes(&mut self, member_index: usize) {
        let subject = self.table.members[member_index].hash;
        for by in 0..self.table.members.len() {
            let member = &self.table.members[by];
            let record = member.record(crate::record::RecordKind::Links);
            if record.is_none_or(|it| it.body().len() < 2) {
                continue;
            }
            if let Some(link) = member.links().get(subject) {
                self.table.record_votes(by, &[], &[link], self.now);
            }
        }
    }

    /// A member, perhaps this one, changed its votes.
    pub(crate) fn votes_changed(&mut self, by: usize, before: &Links, now: &Links) {
        let changed = self.table.record_votes(by, &before.0, &now.0, self.now);
        let is_down =
            |links: &Links, subject| links.get(subject).is_some_and(|it| it.vote == Vote::Down);
        let mut withdrawn = false;
        for member_index in changed {
            let hash = self.table.members[member_index].hash;
            withdrawn |= is_down(before, hash) && !is_down(now, hash);
            self.update_state(member_index);
            if by != self.me && is_down(now, hash) && !is_down(before, hash) {
                self.on_down_vote(member_index);
            }
        }
        if withdrawn && by != self.me {
            self.probe_lost_members();
        }
    }

    /// Another observer votes a subject down. Probes it, unless this member already votes the same.
    fn on_down_vote(&mut self, member_index: usize) {
        let found = self.subjects.iter().position(|it| it.member_index == member_index);
        if let Some(subject_index) = found
            && self.vote_on(member_index) != Some(Vote::Down)
            && self.subjects[subject_index].began + MIN_PROBE_INTERVAL <= self.now
        {
            self.probe_now(subject_index);
        }
    }

    /// A member withdrew a `Down` vote, so a partition may have healed. Probes the members that
    /// this member votes down.
    fn probe_lost_members(&mut self) {
        if !self.rate_limit.allows(self.hash, RateLimit::LOST, self.now) {
            return;
        }
        for subject_index in 0..self.subjects.len() {
            let member_index = self.subjects[subject_index].member_index;
            if self.vote_on(member_index) == Some(Vote::Down)
                && self.subjects[subject_index].stage == Stage::Idle
            {
                let soon = self.now + self.rng.below(SECOND / 10);
                let subject = &mut self.subjects[subject_index];
                subject.due = subject.due.min(soon);
            }
        }
    }
}
