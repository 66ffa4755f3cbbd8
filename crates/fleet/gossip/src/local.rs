//! The records of this member: its info, its votes and its services.
//!
//! Invariants: an incarnation is persisted before it is used in a signature. Versions only
//! increase. Votes are signed with the incarnation in which they were made.

use std::sync::Arc;

use crate::event::{Action, Channel};
use crate::frame::Frame;
use crate::id::{MS, Micros, SECOND};
use crate::info::{Health, MemberInfo, identity, key};
use crate::keys::Claim;
use crate::links::{Links, Vote};
use crate::node::Node;
use crate::record::{Fence, Record, RecordKind, RecordRef, Stamp};
use crate::services::Services;
use crate::table::{MAX_INCARNATION, Offer, State};

/// The minimum time between infos without urgent changes.
const INFO_INTERVAL: Micros = 10 * SECOND;

/// The minimum time between new incarnations that refute votes.
pub(crate) const REFUTE_INTERVAL: Micros = 3 * SECOND;

#[derive(Debug)]
pub(crate) struct LocalState {
    pub incarnation: u64,
    pub info: MemberInfo,
    pub links: Links,
    /// The encoded services, once they are known.
    services: Option<Vec<u8>>,
    versions: [u64; RecordKind::ALL.len()],
    pending_info: Option<MemberInfo>,
    info_due: Option<Micros>,
    info_sent: Micros,
    links_due: Option<Micros>,
    refuted_at: Option<Micros>,
}

impl LocalState {
    pub fn new(info: MemberInfo, used: u64) -> Self {
        Self {
            incarnation: used,
            info,
            links: Links::default(),
            services: None,
            versions: [0; RecordKind::ALL.len()],
            pending_info: None,
            info_due: None,
            info_sent: 0,
            links_due: None,
            refuted_at: None,
        }
    }

    pub fn due(&self) -> Option<Micros> {
        self.info_due.into_iter().chain(self.links_due).min()
    }
}

impl Node {
    /// Starts the next incarnation and publishes all records again, except for `Reached` votes. If
    /// this member was declared dead meanwhile, the subjects may have died too, and only new
    /// `Reached` votes can revive them.
    pub(crate) fn begin_incarnation(&mut self) {
        self.local.incarnation = (self.local.incarnation + 1).min(MAX_INCARNATION);
        self.actions.push(Action::Persist { incarnation: self.local.incarnation });
        let votes = self.table.members[self.me].links();
        let body = self.local.info.body();
        self.publish(RecordKind::Info, &body);
        self.local.info_sent = self.now;
        self.publish_services(true);
        self.local.links.0.retain(|it| it.vote != Vote::Reached);
        self.publish_links(&votes);
        self.update_state(self.me);
    }

    fn publish(&mut self, kind: RecordKind, body: &[u8]) {
        let version = self.local.versions[kind.index()] + 1;
        let stamp = Stamp { incarnation: self.local.incarnation, version };
        let keys = self.keys.clone();
        let bytes = Record::seal(self.name.as_str(), kind, stamp, body, |signed| keys.sign(signed));
        let Ok(record) = RecordRef::read(&bytes) else { return };
        self.local.versions[kind.index()] = version;
        if let Offer::Stored(stored) = self.table.offer(&record, &*keys, self.now) {
            self.repair.changed(self.now);
            self.actions.push(Action::Record { name: self.name.clone(), kind, stamp });
            self.disseminate(stored.at, &stored.new);
        }
    }

    /// Publishes an info: at once if the change is urgent, otherwise [`INFO_INTERVAL`] after the
    /// last one.
    pub(crate) fn publish_info(&mut self, mut info: MemberInfo) {
        info.capacity = info.capacity.rounded(&self.local.info.capacity);
        // An info that is too long omits some extended resources.
        while !info.fits() && info.capacity.extended.pop().is_some() {}
        if info == self.local.info {
            self.local.pending_info = None;
            self.local.info_due = None;
            return;
        }
        let due =
            if info.urgent(&self.local.info) { 0 } else { self.local.info_sent + INFO_INTERVAL };
        self.local.pending_info = Some(info);
        self.local.info_due = Some(due.max(self.now));
    }

    pub(crate) fn export(&mut self, services: &Services) {
        self.local.services = Some(services.body());
        self.publish_services(false);
    }

    /// Publishes the services if the table has others, and in a new incarnation.
    pub(crate) fn publish_services(&mut self, new_incarnation: bool) {
        let Some(body) = self.local.services.clone() else { return };
        let known = self.table.members[self.me].record(RecordKind::Services).map(|it| it.body());
        // A member that never exported anything needs no such record.
        let must_publish =
            known.map_or(body != Services::default().body(), |it| new_incarnation || it != body);
        if must_publish {
            self.publish(RecordKind::Services, &body);
        }
    }

    pub(crate) fn leave(&mut self) {
        // A pending info would revoke the departure.
        self.local.pending_info = None;
        self.local.info_due = None;
        self.local.info.health = Health::Left;
        let body = self.local.info.body();
        self.publish(RecordKind::Info, &body);
    }

    /// Changes or withdraws the vote about a member.
    pub(crate) fn vote(&mut self, at: usize, vote: Option<Vote>) {
        let member = &self.table.members[at];
        let subject = member.hash;
        let incarnation = member.incarnation();
        let before = self.local.links.get(subject).map(|it| (it.incarnation, it.vote));
        let now = vote.map(|it| (incarnation, it));
        if before == now {
            return;
        }
        self.local.links.set(subject, now);
        // Votes that decide whether a member is alive are sent soon. Others are informational and
        // may be batched.
        let delay = match (before.map(|(_, earlier)| earlier), vote) {
            (_, Some(Vote::Down | Vote::Reached)) => 20 * MS,
            (Some(Vote::Down), _) => 50 * MS,
            _ => SECOND,
        };
        let due = self.now + delay;
        self.local.links_due = Some(self.local.links_due.map_or(due, |it| it.min(due)));
    }

    /// Publishes the current votes, which replace `before`. A new incarnation starts without votes,
    /// so earlier ones need not be withdrawn.
    fn publish_links(&mut self, before: &Links) {
        self.local.links_due = None;
        if self.table.members[self.me].links() != self.local.links {
            let body = self.local.links.body();
            self.publish(RecordKind::Links, &body);
        }
        self.votes_changed(self.me, before, &self.local.links.clone());
    }

    pub(crate) fn publish_due(&mut self) {
        if self.local.links_due.is_some_and(|it| it <= self.now) {
            self.publish_links(&self.table.members[self.me].links());
        }
        if self.local.info_due.is_some_and(|it| it <= self.now) {
            self.local.info_due = None;
            if let Some(info) = self.local.pending_info.take() {
                self.local.info = info;
                let body = self.local.info.body();
                self.publish(RecordKind::Info, &body);
                self.local.info_sent = self.now;
            }
        }
    }

    /// A record of this member arrived from another one. If it is newer than the known ones, the
    /// disk has lost an incarnation, and this member must exceed it.
    pub(crate) fn on_own_record(&mut self, record: &RecordRef<'_>) {
        let known = self.table.members.get(self.me).and_then(|it| it.record(record.kind));
        let known = known.map_or((Stamp::default(), 0), |it| (it.stamp, it.digest));
        if (record.stamp, record.digest()) <= known || record.stamp.incarnation >= MAX_INCARNATION {
            return;
        }
        // The record may have another key than the present one, for example after a hub lost its
        // disk. Its info contains that key.
        let own = (self.local.info.uid, &self.local.info.credential[..]);
        let (uid, credential) = match record.kind {
            RecordKind::Info => identity(record.body).unwrap_or(own),
            _ => own,
        };
        let name = record.name;
        let signed = record.signed();
        let signature = record.signature();
        let claim = Claim { name, uid: &uid, credential, signed, signature };
        let admitted =
            record.kind != RecordKind::Info || self.table.members[self.me].admits(record.body);
        if admitted && self.keys.member_signed(&claim) {
            self.local.incarnation = self.local.incarnation.max(record.stamp.incarnation);
            self.begin_incarnation();
        }
    }

    /// The hub fenced this member.
    pub(crate) fn on_own_fence(&mut self, fence: Fence) {
        let name = self.name.clone();
        if !fence.admits(key(&self.local.info.body())) {
            self.removed = true;
            self.schedule_redial();
            let state = State::Removed;
            let incarnation = self.local.incarnation;
            self.actions.push(Action::Member { name, state, incarnation });
        } else if self.removed || self.local.incarnation <= fence.incarnation {
            self.removed = false;
            self.local.incarnation = self.local.incarnation.max(fence.incarnation);
            self.begin_incarnation();
            self.ring_changed = true;
        }
    }

    /// Refutes `Down` votes about this member. It shows their voters that it is alive. If there are
    /// enough to declare it dead, it starts a new incarnation, which all members receive. This is
    /// necessary even if other observers reach it, since some members may have declared it dead
    /// before they did.
    pub(crate) fn refute_votes(&mut self) {
        let incarnation = self.local.incarnation;
        let authors: Vec<usize> = self.table.members[self.me]
            .votes
            .iter()
            .filter(|it| it.vote == Vote::Down && it.incarnation == incarnation)
            .map(|it| it.by)
            .collect();
        self.send_sign_of_life(&authors);
        if self.table.members[self.me].down_since.is_none() {
            return;
        }
        let next_refutation = self.local.refuted_at.map_or(0, |it| it + REFUTE_INTERVAL);
        if next_refutation <= self.now {
            self.local.refuted_at = Some(self.now);
            self.begin_incarnation();
        } else {
            // No further vote may arrive, so check again when the interval is over.
            self.state_timers.insert((next_refutation, self.me));
        }
    }

    /// Sends probes that need no reply. They only show that this member is alive.
    pub(crate) fn send_sign_of_life(&mut self, to: &[usize]) {
        let frame = Frame::Ping { seq: 0, root: self.table.short_root(), suspected: false };
        for at in to {
            self.send_at(*at, Channel::Datagram, &frame);
            self.send_at(*at, Channel::Stream, &frame);
        }
    }

    /// Sends a record to all members.
    pub(crate) fn disseminate(&mut self, at: usize, record: &Arc<Record>) {
        self.forward(at, record, crate::ring::Part::WHOLE, None);
    }
}
