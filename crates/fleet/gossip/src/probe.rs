//! Failure detection: probes the subjects of this member.
//!
//! Each probe goes through stages until one succeeds: a datagram, a stream, the help of other
//! observers. If all fail, this member votes. `answer` handles the probes of other members.
//! docs/internals/failure-detection.md has a table of the stages.

use crate::event::Channel;
use crate::frame::Frame;
use crate::health::PROBE_WAIT;
use crate::id::{MS, Micros, SECOND};
use crate::links::Vote;
use crate::node::Node;
use crate::table::State;
use crate::votes::tally;

/// Timeout of the probe by stream. Then this member asks other observers.
const STREAM_TIMEOUT: Micros = 300 * MS;
/// Timeout for the replies of other observers: one round trip more than [`QUICK_TIMEOUT`].
const INDIRECT_TIMEOUT: Micros = 650 * MS;
/// Timeout of a quick probe, which uses both channels at once.
const QUICK_TIMEOUT: Micros = 550 * MS;
/// Timeout of the one datagram that follows a failed quick probe.
const RETRY_TIMEOUT: Micros = 300 * MS;
/// The time until the next probe of a member that did not reply, and of a dead one.
const FAILED_INTERVAL: Micros = 2 * SECOND;
const DEAD_INTERVAL: Micros = 4 * SECOND;
/// The number of probes in a row that fail here but succeed from other observers. Then this member
/// votes `Cut`.
const LINK_FAILURES: u8 = 3;
/// A vote must be this old before `Reached` votes of others can change it from `Down` to `Cut`.
/// Most deaths are decided by then. If not, a later probe corrects the vote.
const MIN_VOTE_AGE: Micros = 6 * SECOND;
/// The time until the next probe, if the subject did not schedule one.
const DEFAULT_INTERVAL: Micros = 8 * SECOND;
/// The bounds of an interval that a subject may schedule.
const INTERVALS: std::ops::Range<Micros> = 200 * MS..12 * SECOND;

/// The stage of a probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    Idle,
    Datagram,
    Stream,
    Indirect,
    /// A probe by both channels, requested by another observer or caused by a sign of life.
    Quick,
    /// One more datagram after a quick probe, before this member votes.
    Retry,
}

/// A member that this member probes.
#[derive(Clone, Debug)]
pub(crate) struct Subject {
    /// The subject's index in the table.
    pub member_index: usize,
    pub due: Micros,
    pub stage: Stage,
    pub seq: u64,
    pub began: Micros,
    pub helpers_asked: u8,
    /// Probes in a row that failed here but succeeded from other observers, up to
    /// [`LINK_FAILURES`]. A probe that succeeds here or fails everywhere resets it.
    pub link_failures: u8,
    pub helpers: Vec<usize>,
    /// The observers that asked for this probe, each with the sequence number of its request.
    pub requesters: Vec<(usize, u64)>,
    /// The subject is probed only because other observers asked for it.
    pub on_request: bool,
}

impl Subject {
    pub fn new(member_index: usize, due: Micros, on_request: bool) -> Self {
        let stage = Stage::Idle;
        let requesters = Vec::new();
        let helpers = Vec::new();
        Self {
            member_index,
            due,
            stage,
            seq: 0,
            began: 0,
            helpers_asked: 0,
            link_failures: 0,
            helpers,
            requesters,
            on_request,
        }
    }
}

impl Node {
    /// Updates the subjects after a change of the ring.
    pub(crate) fn choose_subjects(&mut self) {
        let chosen = self.table.subjects(self.me);
        let mut kept = Vec::with_capacity(chosen.len());
        for it in std::mem::take(&mut self.subjects) {
            if chosen.contains(&it.member_index) {
                kept.push(Subject { on_request: false, ..it });
            } else if !it.requesters.is_empty() {
                kept.push(Subject { on_request: true, ..it });
            }
        }
        self.subjects = kept;
        for member_index in chosen {
            if !self.subjects.iter().any(|it| it.member_index == member_index) {
                let due = self.now + self.rng.within(100 * MS..SECOND);
                self.subjects.push(Subject::new(member_index, due, false));
            }
        }
        let observers: Vec<u64> =
            self.table.observers(self.me).map(|it| self.table.members[it].hash).collect();
        self.probe_schedule.retain(&observers);
        let voted_on: Vec<u64> = self.local.links.0.iter().map(|it| it.subject).collect();
        for subject in voted_on {
            let member_index = self.table.find(subject);
            let is_probed = |member_index| {
                self.subjects.iter().any(|it| it.member_index == member_index && !it.on_request)
            };
            if !member_index.is_some_and(is_probed) {
                match member_index {
                    Some(member_index) => self.vote(member_index, None),
                    None => self.local.links.set(subject, None),
                }
            }
        }
    }

    pub(crate) fn probe_due(&mut self) {
        let mut subject_index = 0;
        while subject_index < self.subjects.len() {
            if self.subjects[subject_index].due <= self.now {
                self.step(subject_index);
            }
            // A subject on request is dropped after its requesters have their reply.
            if self.subjects[subject_index].on_request
                && self.subjects[subject_index].requesters.is_empty()
            {
                self.subjects.swap_remove(subject_index);
            } else {
                subject_index += 1;
            }
        }
    }

    fn next_seq(&mut self) -> u64 {
        self.seq += 1;
        self.seq
    }

    fn step(&mut self, subject_index: usize) {
        let member_index = self.subjects[subject_index].member_index;
        match self.subjects[subject_index].stage {
            Stage::Idle => self.send_probe(subject_index),
            Stage::Datagram if self.vote_on(member_index) == Some(Vote::Down) => {
                self.fail(subject_index);
            }
            Stage::Datagram => {
                self.probe_by_stream(subject_index);
                let wait = self.local_health.stretch(STREAM_TIMEOUT);
                self.subjects[subject_index].due = self.now + wait;
                self.subjects[subject_index].stage = Stage::Stream;
            }
            Stage::Stream => self.probe_indirectly(subject_index),
            Stage::Quick => self.retry_datagram(subject_index),
            Stage::Retry => self.finish_quick_probe(subject_index),
            Stage::Indirect => self.fail(subject_index),
        }
    }

    fn send_probe(&mut self, subject_index: usize) {
        let seq = self.next_seq();
        let wait = self.local_health.stretch(self.round_trip.wait(PROBE_WAIT));
        let subject = &mut self.subjects[subject_index];
        subject.seq = seq;
        subject.began = self.now;
        subject.helpers_asked = 0;
        subject.helpers.clear();
        subject.stage = Stage::Datagram;
        subject.due = self.now + wait;
        self.counters.probes += 1;
        let frame = Frame::Ping { seq, root: self.table.short_root(), suspected: false };
        self.send_at(self.subjects[subject_index].member_index, Channel::Datagram, &frame);
    }

    fn probe_by_stream(&mut self, subject_index: usize) {
        let member_index = self.subjects[subject_index].member_index;
        let seq = self.subjects[subject_index].seq;
        let frame = Frame::Ping { seq, root: self.table.short_root(), suspected: true };
        self.send_at(member_index, Channel::Stream, &frame);
    }

    fn probe_indirectly(&mut self, subject_index: usize) {
        let member_index = self.subjects[subject_index].member_index;
        let seq = self.subjects[subject_index].seq;
        let others: Vec<usize> =
            self.table.observers(member_index).filter(|it| *it != self.me).collect();
        let frame = Frame::Check { seq, subject: self.table.members[member_index].hash };
        for other in &others {
            self.send_at(*other, Channel::Stream, &frame);
        }
        self.counters.indirect_probes += 1;
        let wait = self.local_health.stretch(INDIRECT_TIMEOUT);
        let subject = &mut self.subjects[subject_index];
        subject.helpers_asked = u8::try_from(others.len()).unwrap_or(u8::MAX);
        subject.stage = Stage::Indirect;
        subject.due = self.now + wait;
    }

    /// Probes a subject at once, by both channels.
    pub(crate) fn probe_now(&mut self, subject_index: usize) {
        if matches!(self.subjects[subject_index].stage, Stage::Idle | Stage::Datagram) {
            self.send_probe(subject_index);
            self.probe_by_stream(subject_index);
            let wait = self.local_health.stretch(QUICK_TIMEOUT);
            self.subjects[subject_index].stage = Stage::Quick;
            self.subjects[subject_index].due = self.now + wait;
        }
    }

    fn retry_datagram(&mut self, subject_index: usize) {
        self.answer_requesters(subject_index, false);
        let member_index = self.subjects[subject_index].member_index;
        let seq = self.subjects[subject_index].seq;
        let frame = Frame::Ping { seq, root: self.table.short_root(), suspected: true };
        self.send_at(member_index, Channel::Datagram, &frame);
        let wait = self.local_health.stretch(RETRY_TIMEOUT);
        let subject = &mut self.subjects[subject_index];
        subject.stage = Stage::Retry;
        subject.due = self.now + wait;
    }

    pub(crate) fn vote_on(&self, member_index: usize) -> Option<Vote> {
        let link = self.local.links.get(self.table.members[member_index].hash)?;
        let current = self.table.members[member_index].incarnation() == link.incarnation;
        current.then_some(link.vote)
    }

    /// Ends a quick probe that failed. No other observers were asked yet.
    ///
    /// If only the link of this member may be broken, judging by its vote or by earlier failures,
    /// it asks the others before it votes `Down`. If nobody votes `Down`, there is nothing new to
    /// find out, and two members that ask each other would never stop.
    fn finish_quick_probe(&mut self, subject_index: usize) {
        let Subject { member_index, link_failures, .. } = self.subjects[subject_index];
        let is_link_suspect = match self.vote_on(member_index) {
            Some(Vote::Cut | Vote::OneWay) => true,
            Some(Vote::Down) => false,
            Some(Vote::Reached) | None => link_failures > 0,
        };
        if !is_link_suspect {
            self.fail(subject_index);
        } else if tally(&self.table, member_index).down > 0 {
            self.probe_indirectly(subject_index);
        } else {
            self.schedule_next(subject_index, FAILED_INTERVAL);
        }
    }

    /// Ends a probe that failed.
    fn fail(&mut self, subject_index: usize) {
        let Subject { member_index, began, helpers_asked, link_failures, on_request, .. } =
            self.subjects[subject_index];
        let current_vote = self.vote_on(member_index);
        let reached_by_others = self.others_reach(subject_index, current_vote);
        if reached_by_others && link_failures < LINK_FAILURES {
            self.local_health.degrade();
            self.subjects[subject_index].link_failures += 1;
        } else if !reached_by_others && helpers_asked > 0 {
            self.subjects[subject_index].link_failures = 0;
        }
        // One failure of a link is noise. If the member itself seems to fail, this member votes at
        // once.
        let is_noise = reached_by_others
            && self.subjects[subject_index].link_failures < LINK_FAILURES
            && current_vote != Some(Vote::Down);
        if self.is_isolated(member_index, began) {
            self.local_health.degrade();
        } else if !is_noise && !on_request {
            let seen = self.table.members[member_index].last_seen.is_some_and(|it| began <= it);
            let vote = match (seen, reached_by_others) {
                // A member that sends frames is alive, even if nobody reaches it.
                (true, _) => Vote::OneWay,
                (false, true) => Vote::Cut,
                (false, false) => Vote::Down,
            };
            self.vote(member_index, Some(vote));
        }
        let dead = self.table.members[member_index].state == State::Dead;
        self.schedule_next(subject_index, if dead { DEAD_INTERVAL } else { FAILED_INTERVAL });
    }

    /// Schedules the next probe after a failure, in about `interval`.
    fn schedule_next(&mut self, subject_index: usize, interval: Micros) {
        let jitter = self.rng.below(interval / 8);
        let subject = &mut self.subjects[subject_index];
        subject.stage = Stage::Idle;
        subject.due = self.now + interval + jitter;
        self.answer_requesters(subject_index, false);
    }

    /// Whether other observers reach the subject.
    ///
    /// This depends on the replies of those that were asked. If this member votes `Down`, it asks
    /// nobody, and the votes of the others decide. They may be older than the failure, so they
    /// count only after [`MIN_VOTE_AGE`].
    fn others_reach(&self, subject_index: usize, current_vote: Option<Vote>) -> bool {
        let subject = &self.subjects[subject_index];
        let (reached, asked) = if current_vote == Some(Vote::Down) {
            let member = &self.table.members[subject.member_index];
            let own = member.votes.iter().find(|it| it.by == self.me);
            let is_old = own.is_some_and(|it| it.at + MIN_VOTE_AGE <= self.now);
            if member.state == State::Dead || !is_old {
                return false;
            }
            let tally = tally(&self.table, subject.member_index);
            (tally.credible, tally.observers.saturating_sub(1))
        } else {
            (subject.helpers.len(), usize::from(subject.helpers_asked))
        };
        // A single observer may lie, so two are needed if more than two can reply.
        reached >= 2 || (asked <= 2 && reached >= 1)
    }

    /// Whether this member received no frames since then from members other than the subject,
    /// although there are some. Then the fault is its own.
    fn is_isolated(&self, subject: usize, since: Micros) -> bool {
        let others = self.table.living().filter(|it| *it != self.me && *it != subject).take(1);
        let seen = self.recent_peers.iter().any(|(peer, time)| *peer != subject && since <= *time);
        others.count() > 0 && !seen
    }

    /// A subject replied.
    pub(crate) fn on_ack(&mut self, peer: Option<usize>, seq: u64, root: u64, next_ms: u64) {
        let Some(member_index) = peer else { return };
        self.compare_root(member_index, root);
        let found =
            self.subjects.iter().position(|it| it.member_index == member_index && it.seq == seq);
        let Some(subject_index) = found.filter(|_| seq != 0) else { return };
        let subject = &mut self.subjects[subject_index];
        if subject.stage == Stage::Datagram {
            let took = self.now - subject.began;
            self.round_trip.record(took);
            let known = self.table.members[member_index].round_trip.unwrap_or(took);
            self.table.members[member_index].round_trip = Some((known * 7 + took) / 8);
            self.local_health.improve();
        } else if matches!(subject.stage, Stage::Stream | Stage::Indirect | Stage::Retry)
            && self.vote_on(member_index).is_none()
        {
            // The datagram was not enough: the network loses much, or this member is slow.
            self.local_health.degrade();
        }
        let subject = &mut self.subjects[subject_index];
        let turn = if next_ms == 0 { DEFAULT_INTERVAL } else { next_ms * MS };
        subject.stage = Stage::Idle;
        subject.link_failures = 0;
        subject.due = self.now + turn.clamp(INTERVALS.start, INTERVALS.end);
        self.answer_requesters(subject_index, true);
        if self.subjects[subject_index].on_request {
            return;
        }
        self.confirm(member_index);
        if self.vote_on(member_index).is_some() {
            // Probe again soon, until no vote remains.
            let soon = self.now + SECOND;
            let subject = &mut self.subjects[subject_index];
            subject.due = subject.due.min(soon);
        }
    }

    /// Votes `Reached`, but only while other observers vote `Down`.
    fn confirm(&mut self, member_index: usize) {
        let others = tally(&self.table, member_index).down;
        let own = usize::from(self.vote_on(member_index) == Some(Vote::Down));
        self.vote(member_index, (own < others).then_some(Vote::Reached));
    }

    fn answer_requesters(&mut self, subject_index: usize, reached: bool) {
        let subject = self.table.members[self.subjects[subject_index].member_index].hash;
        for (to, seq) in std::mem::take(&mut self.subjects[subject_index].requesters) {
            self.send_at(to, Channel::Stream, &Frame::Checked { seq, subject, reached });
        }
    }

    /// This member was paused, so its running probes are meaningless. It shows its observers that
    /// it is alive, and starts all probes again.
    pub(crate) fn resumed(&mut self) {
        self.counters.pauses += 1;
        self.local_health.degrade();
        for subject in &mut self.subjects {
            subject.stage = Stage::Idle;
            subject.due = self.now + self.rng.within(50 * MS..500 * MS);
        }
        let observers: Vec<usize> = self.table.observers(self.me).collect();
        self.send_sign_of_life(&observers);
    }
}
