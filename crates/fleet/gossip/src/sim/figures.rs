//! Measures the speed, the traffic and the errors of a fleet.

use super::scenes::{
    Death, Join, Update, converge, fleet, kill_member, measure_idle, publish_update, split_network,
    start_all,
};
use super::world::World;
use crate::id::{Micros, SECOND};

/// The figures that `kogge sim gossip` prints. Bytes include UDP and IP headers.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Figures {
    /// Seconds until an update has reached the last member. `None` if it misses some.
    pub time_to_all_seconds: Option<f64>,
    /// Copies of the update that each member receives.
    pub copies_per_member: f64,
    /// Members that miss the update.
    pub missed: usize,
    /// Bytes per second that an idle member sends.
    pub idle_bytes_per_second: f64,
    /// Seconds until the first member detects a failure.
    pub first_detection_seconds: Option<f64>,
    /// Seconds until all members have detected it.
    pub all_know_seconds: Option<f64>,
    /// Live members declared dead while the fleet is idle, during the update and while all join.
    /// The split does not count, since each side declares the other dead.
    pub false_deaths: u64,
    /// Seconds until all members have joined by one seed.
    pub join_seconds: Option<f64>,
    /// Seconds from the end of a split until all members see each other alive. The split is 30 to
    /// 70 and lasts 120 s.
    pub heal_seconds: Option<f64>,
    /// The size of the fleet that was split.
    pub heal_members: usize,
}

/// The progress of [`fleet_figures`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The current simulation, from 1 to [`Progress::STAGES`].
    pub stage: usize,
    /// The figure's name.
    pub name: &'static str,
    /// The virtual time in this simulation.
    pub at: Micros,
}

impl Progress {
    /// The number of simulations.
    pub const STAGES: usize = 5;
}

/// A random member publishes an update. `loss` is the share of lost frames in a million, here and
/// below.
pub fn update(members: usize, loss: u64, seed: u64) -> Update {
    publish_update(&mut fleet(members, loss, seed, &mut |_| ()), &mut |_| ())
}

/// Returns the bytes per second that an idle member sends.
pub fn idle(members: usize, loss: u64, seed: u64) -> f64 {
    let mut world = fleet(members, loss, seed, &mut |_| ());
    measure_idle(&mut world, 30, &mut |_| ())
}

/// A random member loses power.
pub fn detection(members: usize, loss: u64, seed: u64) -> Death {
    kill_member(&mut fleet(members, loss, seed, &mut |_| ()), &mut |_| ())
}

/// All members start at once with the same seed.
pub fn join(members: usize, loss: u64, seed: u64) -> Join {
    start_all(members, loss, seed, &mut |_| ())
}

/// Splits the network 30 to 70 for 120 s. Returns the times from its end until all members see each
/// other alive, and until all have the same records.
pub fn heal(members: usize, loss: u64, seed: u64) -> (Option<Micros>, Option<Micros>) {
    let mut world = fleet(members, loss, seed, &mut |_| ());
    let alive = split_network(&mut world, &mut |_| ());
    let equal = converge(&mut world, &mut |_| ());
    (alive, alive.zip(equal).map(|(first, rest)| first + rest))
}

/// An idle fleet with loss as the only fault.
pub struct Soak(World);

impl Soak {
    /// Creates the fleet. `loss` is in a million.
    pub fn new(members: usize, loss: u64, seed: u64) -> Self {
        Self(fleet(members, loss, seed, &mut |_| ()))
    }

    /// Continues for this many virtual seconds. Returns the live members declared dead so far.
    pub fn run(&mut self, seconds: u64) -> u64 {
        let end = self.0.now() + seconds * SECOND;
        self.0.run_until(end);
        self.0.fault_counts.died
    }
}

/// Measures all figures of a fleet. Calls `report` several times in each virtual second.
///
/// The split uses a fleet of `heal_members`. When it heals, all members have updates for all
/// others, so the cost grows with the square of the size: 1,000 members take minutes, while
/// everything else takes seconds.
pub fn fleet_figures(
    members: usize,
    heal_members: usize,
    loss: u64,
    seed: u64,
    mut report: impl FnMut(Progress),
) -> Figures {
    #[expect(clippy::cast_precision_loss, reason = "spans of minutes")]
    let seconds = |it: Micros| it as f64 / SECOND as f64;
    let mut report = |stage, name, at| report(Progress { stage, name, at });
    let tick = &mut |at| report(1, "idle fleet", at);
    let mut world = fleet(members, loss, seed, tick);
    let idle_bytes_per_second = measure_idle(&mut world, 30, tick);
    let Update { to_all, copies, missed } =
        publish_update(&mut world, &mut |at| report(2, "update to all members", at));
    let false_deaths = world.fault_counts.died;
    let death = kill_member(&mut world, &mut |at| report(3, "failure of one member", at));
    drop(world);
    let joined = start_all(members, loss, seed, &mut |at| report(4, "all members join", at));
    let tick = &mut |at| report(5, "split of the network", at);
    let healed = split_network(&mut fleet(heal_members, loss, seed, tick), tick);
    Figures {
        time_to_all_seconds: to_all.map(seconds),
        copies_per_member: copies,
        missed,
        idle_bytes_per_second,
        first_detection_seconds: death.first.map(seconds),
        all_know_seconds: death.all.map(seconds),
        false_deaths: false_deaths + joined.false_deaths,
        join_seconds: joined.took.map(seconds),
        heal_seconds: healed.map(seconds),
        heal_members,
    }
}
