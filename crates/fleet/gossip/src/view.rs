//! The fleet as one member sees it, for `kogge gossip`.

use crate::Fence;
use crate::id::{Micros, Name};
use crate::info::{Capacity, Health, MemberInfo};
use crate::links::Vote;
use crate::node::Node;
use crate::record::RecordKind;
use crate::services::Services;
use crate::table::State;

/// The fleet as one member sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct View {
    /// This member.
    pub from: Name,
    /// The current incarnation of this member.
    pub incarnation: u64,
    /// The hash of all records. Members with the same records have the same root.
    pub root: u128,
    /// The local health of this member, from 0 (good) to 3 (bad).
    pub local_health: u8,
    /// All members including this one, sorted by name.
    pub members: Vec<MemberView>,
}

/// One member in a [`View`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberView {
    /// The member's name.
    pub name: Name,
    /// The state that this member sees.
    pub state: State,
    /// The health that the member reports.
    pub health: Health,
    /// The capacity that the member reports.
    pub capacity: Capacity,
    /// The services that the member exports.
    pub services: Services,
    /// Whether others can open links to it.
    pub dialable: bool,
    /// Whether the member has not yet found out if others can dial it.
    pub reachability_unknown: bool,
    /// Whether the member is a hub.
    pub hub: bool,
    /// Whether the member reports a link to a hub.
    pub hub_link: bool,
    /// Whether the hub removed it and has not admitted it again.
    pub removed: bool,
    /// The member's incarnation.
    pub incarnation: u64,
    /// The version of kogge that it runs. All zero for hubs of earlier releases.
    pub kogge: [u16; 3],
    /// The version of its info.
    pub version: u64,
    /// Time since its last frame. `None` if it never sent one to this member. Most members do not
    /// talk to each other.
    pub silent_for: Option<Micros>,
    /// Time since one of its records changed.
    pub unchanged_for: Micros,
    /// The round-trip time, if this member probes it.
    pub round_trip: Option<Micros>,
    /// The member's live observers and their votes. An observer that reaches it usually has no vote.
    pub observers: Vec<(Name, Option<Vote>)>,
}

impl MemberView {
    /// The observers that do not report a problem.
    pub fn confirmed_by(&self) -> impl Iterator<Item = &Name> {
        self.observers
            .iter()
            .filter(|(_, vote)| vote.is_none_or(|it| it == Vote::Reached))
            .map(|(name, _)| name)
    }

    /// The observers that do not reach it although it is alive, and their votes.
    pub fn broken_links(&self) -> impl Iterator<Item = (&Name, Vote)> {
        let broken =
            |(_, vote): &&(Name, Option<Vote>)| matches!(vote, Some(Vote::Cut | Vote::OneWay));
        self.observers.iter().filter(broken).filter_map(|(name, vote)| Some((name, (*vote)?)))
    }
}

impl Node {
    /// Returns the current view of this member.
    pub fn view(&self) -> View {
        let mut members: Vec<MemberView> =
            (0..self.table.members.len()).map(|at| self.view_of(at)).collect();
        members.sort_by(|a, b| a.name.cmp(&b.name));
        View {
            from: self.name.clone(),
            incarnation: self.local.incarnation,
            root: self.table.root(),
            local_health: self.local_health.score(),
            members,
        }
    }

    fn view_of(&self, at: usize) -> MemberView {
        let member = &self.table.members[at];
        let info = member.record(RecordKind::Info);
        let read = info.and_then(|it| MemberInfo::read(it.body()).ok()).unwrap_or_default();
        let services =
            member.record(RecordKind::Services).and_then(|it| Services::read(it.body()).ok());
        let vote = |by: usize| {
            let current = |it: &&crate::table::ReceivedVote| {
                it.by == by && it.incarnation == member.incarnation()
            };
            member.votes.iter().find(current).map(|it| it.vote)
        };
        let observers = self.table.observers(at);
        MemberView {
            name: member.name.clone(),
            state: member.state,
            health: read.health,
            capacity: read.capacity,
            services: services.unwrap_or_default(),
            dialable: read.dialable,
            reachability_unknown: read.reachability_unknown,
            hub: read.hub,
            hub_link: read.hub_link,
            removed: member.fence.is_some_and(|it| it.incarnation == Fence::REMOVED),
            incarnation: member.incarnation(),
            kogge: read.agent,
            version: info.map_or(0, |it| it.stamp.version),
            silent_for: member.last_seen.map(|it| self.now.saturating_sub(it)),
            unchanged_for: self.now.saturating_sub(member.changed_at),
            round_trip: member.round_trip,
            observers: observers
                .map(|by| (self.table.members[by].name.clone(), vote(by)))
                .collect(),
        }
    }

    /// The live members including this one. Empty while this member is removed.
    pub fn living(&self) -> impl Iterator<Item = &Name> {
        let living = self.table.living().filter(|_| !self.removed);
        living.map(|at| &self.table.members[at].name)
    }

    /// The peers to which this member needs open links: its subjects and its observers. A member
    /// that cannot be dialled must keep these links open itself.
    pub fn linked_peers(&self) -> Vec<Name> {
        let mut peers: Vec<usize> = self.subjects.iter().map(|it| it.member_index).collect();
        peers.extend(self.table.observers(self.me));
        peers.sort_unstable();
        peers.dedup();
        peers.into_iter().map(|at| self.table.members[at].name.clone()).collect()
    }
}
