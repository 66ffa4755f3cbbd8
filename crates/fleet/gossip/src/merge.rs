//! Merges received records into the table, and updates the states that depend on them.

use crate::event::Action;
use crate::info::key;
use crate::links::Links;
use crate::node::Node;
use crate::record::{Fence, Record, RecordKind, RecordRef};
use crate::table::{Offer, Refusal, State, Stored};
use crate::votes::decide;

impl Node {
    /// Offers a record to the table and handles the consequences. Returns `Ok(true)` if it was new.
    pub(crate) fn merge(&mut self, record: &RecordRef<'_>, spread: bool) -> Result<bool, Refusal> {
        // Records of an earlier incarnation, except for the info, are treated like those of any
        // other member.
        let earlier =
            record.kind != RecordKind::Info && record.stamp.incarnation < self.local.incarnation;
        if record.name == self.name.as_str() && record.kind != RecordKind::Fence && !earlier {
            self.on_own_record(record);
            return Ok(false);
        }
        let keys = self.keys.clone();
        match self.table.offer(record, &*keys, self.now) {
            Offer::Stored(stored) => {
                self.stored(&stored);
                if spread {
                    self.disseminate(stored.at, &stored.new);
                }
                Ok(true)
            }
            Offer::Known | Offer::Older => Ok(false),
            Offer::Refused(why) => {
                self.counters.refused += 1;
                Err(why)
            }
        }
    }

    /// Handles the consequences of a new record.
    fn stored(&mut self, Stored { at, new, old, was, links_before }: &Stored) {
        let at = *at;
        self.repair.changed(self.now);
        let name = self.table.members[at].name.clone();
        self.actions.push(Action::Record { name, kind: new.kind, stamp: new.stamp });
        match new.kind {
            RecordKind::Fence => self.on_fence(at, new, links_before),
            RecordKind::Info => {
                self.ring_changed = true;
                let before = old.as_ref().map_or(0, |it| it.stamp.incarnation);
                let is_another = old.as_ref().is_some_and(|it| key(it.body()) != key(new.body()));
                let new_incarnation = is_another || before < new.stamp.incarnation;
                if new_incarnation {
                    self.on_new_incarnation(at, before, links_before);
                }
                if new_incarnation || *was != self.table.members[at].state {
                    self.report_member(at);
                    self.update_neighbours(at);
                }
                self.update_state(at);
            }
            // Votes of an incarnation whose info has not arrived yet do not count until it does.
            RecordKind::Links => {
                self.votes_changed(at, links_before, &self.table.members[at].links());
            }
            // The record is from an earlier incarnation, and the exported services may have
            // changed.
            RecordKind::Services if at == self.me => self.publish_services(false),
            RecordKind::Services => {}
        }
    }

    fn on_fence(&mut self, at: usize, new: &Record, links_before: &Links) {
        let Ok(fence) = Fence::read(new.stamp, new.body()) else { return };
        self.votes_changed(at, links_before, &self.table.members[at].links());
        let member = &self.table.members[at];
        let name = member.name.clone();
        let state = member.state;
        if at == self.me {
            self.on_own_fence(fence);
            return;
        }
        self.actions.push(Action::Fence { name: name.clone(), fence });
        if state == State::Removed {
            self.table.members[at].votes.clear();
            let incarnation = fence.incarnation;
            self.actions.push(Action::Member { name, state, incarnation });
            self.ring_changed = true;
            self.update_neighbours(at);
        }
    }

    /// Updates the state of a member, and of the members that depend on it.
    pub(crate) fn update_state(&mut self, at: usize) {
        for it in self.table.update_unrefuted(at, self.now) {
            self.update_state(it);
        }
        self.state_timers.extend(self.table.unrefuted_at(at).map(|it| (it, at)));
        if at == self.me {
            self.refute_votes();
            return;
        }
        let decision = decide(&self.table, at, self.now);
        let member = &mut self.table.members[at];
        let before = member.state;
        let lived = member.lives();
        member.quorum_since = decision.quorum_since;
        member.state = decision.state;
        if let Some(check_at) = decision.check_at {
            self.state_timers.retain(|(_, index)| *index != at);
            self.state_timers.insert((check_at, at));
        }
        if decision.state == State::Dead && before != State::Dead {
            member.died_at = self.now;
            self.counters.deaths += 1;
        }
        if before != decision.state {
            self.report_member(at);
            self.ring_changed = true;
            if lived != self.table.members[at].lives() {
                self.update_neighbours(at);
            }
        }
    }

    /// Updates the members whose votes or observers changed because `at` came or went.
    fn update_neighbours(&mut self, at: usize) {
        let near = self.table.affected_by(at);
        for it in near {
            self.update_state(it);
        }
    }

    pub(crate) fn report_member(&mut self, at: usize) {
        let member = &self.table.members[at];
        let name = member.name.clone();
        let state = member.state;
        let incarnation = member.incarnation();
        self.actions.push(Action::Member { name, state, incarnation });
    }
}
