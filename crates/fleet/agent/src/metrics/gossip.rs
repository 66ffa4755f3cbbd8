//! Sums of one member's view of the gossip. No IO.

use kogge_gossip::{Counters, MemberView, State, View};
use serde::{Deserialize, Serialize};

pub(super) const STATES: [State; 5] =
    [State::Alive, State::Suspect, State::Dead, State::Left, State::Removed];

/// The gossip as one member sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct GossipSums {
    /// In the order of [`STATES`].
    pub(super) members: [u64; STATES.len()],
    /// Live clusters that others can dial, and that they cannot.
    pub(super) dialable: u64,
    pub(super) undialable: u64,
    pub(super) local_health: u8,
    pub(super) probes: u64,
    pub(super) indirect_probes: u64,
    /// The longest round trip to a live member. `None` before the first answer.
    pub(super) round_trip_micros: Option<u64>,
}

impl GossipSums {
    pub fn of(view: &View, counters: &Counters) -> Self {
        let count = |matches: &dyn Fn(&MemberView) -> bool| {
            view.members.iter().filter(|it| matches(it)).count() as u64
        };
        let is_alive = |it: &MemberView| it.state == State::Alive;
        let is_known = |it: &MemberView| is_alive(it) && !it.hub && !it.reachability_unknown;
        let alive = view.members.iter().filter(|it| is_alive(it));
        Self {
            members: STATES.map(|state| count(&|it| it.state == state)),
            dialable: count(&|it| is_known(it) && it.dialable),
            undialable: count(&|it| is_known(it) && !it.dialable),
            local_health: view.local_health,
            probes: counters.probes,
            indirect_probes: counters.indirect_probes,
            round_trip_micros: alive.filter_map(|it| it.round_trip).max(),
        }
    }
}
