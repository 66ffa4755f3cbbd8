//! The simulations behind the figures.

use super::faults::Disk;
use super::hosts::info_of;
use super::world::World;
use crate::Node;
use crate::event::Event;
use crate::id::{MS, Micros, SECOND};
use crate::record::RecordKind;
use crate::table::State;

/// An update to all members.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Update {
    /// Time until the last live member has it. `None` if some do not have it after 30 s.
    pub to_all: Option<Micros>,
    /// Mean number of copies that each member received.
    pub copies: f64,
    /// Members that do not have it after 30 s.
    pub missed: usize,
}

/// The failure of one member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Death {
    /// Time until the first member declares it dead.
    pub first: Option<Micros>,
    /// Time until all members do.
    pub all: Option<Micros>,
}

/// The start of a whole fleet by one seed.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Join {
    /// Time until all members have joined.
    pub took: Option<Micros>,
    /// Mean number of bytes that a member received.
    pub received: f64,
    /// The most bytes that a member received.
    pub most: u64,
    /// Bytes that the seed sent.
    pub by_seed: u64,
    /// Live members declared dead meanwhile.
    pub false_deaths: u64,
}

/// Called with the virtual time, several times in each virtual second.
pub(super) type Tick<'a> = &'a mut dyn FnMut(Micros);

/// Creates a fleet with complete tables, and lets it become idle.
pub(super) fn fleet(members: usize, loss: u64, seed: u64, tick: Tick<'_>) -> World {
    let mut world = World::new(members, seed);
    world.net.loss = loss;
    world.start_known();
    run(&mut world, 8 * SECOND, tick);
    world
}

fn run(world: &mut World, span: Micros, tick: Tick<'_>) {
    let end = world.now() + span;
    while world.now() < end {
        let next = world.now() + SECOND / 4;
        world.run_until(next.min(end));
        tick(world.now());
    }
}

/// The precision of the figures.
const STEP: Micros = 2 * MS;

/// Continues in small steps until `done`, but at most for `limit`. Returns the time that it took.
fn until(
    world: &mut World,
    limit: Micros,
    tick: Tick<'_>,
    mut done: impl FnMut(&World) -> bool,
) -> Option<Micros> {
    let start = world.now();
    while world.now() < start + limit {
        if done(world) {
            return Some(world.now() - start);
        }
        let next = world.now() + STEP;
        world.run_until(next);
        tick(next);
    }
    None
}

/// Returns a check whether all hosts fit. It starts with the host that failed last, which usually
/// avoids checking the others.
fn all(members: usize, fits: impl Fn(&World, usize) -> bool) -> impl FnMut(&World) -> bool {
    let mut last = 0;
    move |world| {
        let misfit = (last..members).chain(0..last).find(|it| !fits(world, *it));
        last = misfit.unwrap_or(last);
        misfit.is_none()
    }
}

/// A random member publishes an update.
pub(super) fn publish_update(world: &mut World, tick: Tick<'_>) -> Update {
    let members = world.hosts.len();
    let owner = usize::try_from(world.rng.below(members as u64)).unwrap_or(0);
    let name = world.hosts[owner].name.clone();
    let mut info = info_of(owner, 7);
    info.drifted = 1 + world.rng.below(1_000_000);
    world.deliver(owner, Event::Publish(Box::new(info)));
    let stamp = |world: &World, host: usize| {
        Some(world.node(host)?.record_of(name.as_str(), RecordKind::Info)?.stamp)
    };
    let newest = stamp(world, owner);
    let record = world.node(owner).and_then(|it| it.record_of(name.as_str(), RecordKind::Info));
    world.traced = record.map(|it| it.bytes().to_vec());
    world.copies = 0;
    let has = |world: &World, host: usize| stamp(world, host) == newest;
    let to_all = until(world, 30 * SECOND, tick, all(members, has));
    // Copies that are still on their way count too.
    let end = world.now() + SECOND;
    world.run_until(end);
    #[expect(clippy::cast_precision_loss, reason = "counts of frames")]
    let copies = world.copies as f64 / (members - 1) as f64;
    Update { to_all, copies, missed: (0..members).filter(|it| !has(world, *it)).count() }
}

/// Returns the bytes per second that an idle member sends.
pub(super) fn measure_idle(world: &mut World, seconds: u32, tick: Tick<'_>) -> f64 {
    let sent = |world: &World| -> u64 { world.hosts.iter().map(|it| it.sent.bytes).sum() };
    let before = sent(world);
    run(world, Micros::from(seconds) * SECOND, tick);
    #[expect(clippy::cast_precision_loss, reason = "counts of bytes")]
    let each = (sent(world) - before) as f64 / world.hosts.len() as f64;
    each / f64::from(seconds)
}

/// A random member loses power.
pub(super) fn kill_member(world: &mut World, tick: Tick<'_>) -> Death {
    let members = world.hosts.len();
    let victim = usize::try_from(1 + world.rng.below(members as u64 - 1)).unwrap_or(1);
    let pause = world.rng.below(SECOND);
    let moment = world.now() + pause;
    world.run_until(moment);
    world.crash(victim, Disk::Kept);
    let name = world.hosts[victim].name.clone();
    let has_detected = |world: &World, host: usize| {
        host == victim
            || world.node(host).is_none_or(|it| it.state_of(name.as_str()) == Some(State::Dead))
    };
    let mut deaths = None;
    let first = until(world, 60 * SECOND, tick, |world| {
        // Nothing changes until a member reports another death.
        let is_new = deaths.replace(world.fault_counts.died) != Some(world.fault_counts.died);
        let others = || (0..members).filter(|it| *it != victim && world.node(*it).is_some());
        is_new && others().any(|it| has_detected(world, it))
    });
    let rest = until(world, 60 * SECOND, tick, all(members, has_detected));
    Death { first, all: first.zip(rest).map(|(first, rest)| first + rest) }
}

/// All members start at once with the same seed.
pub(super) fn start_all(members: usize, loss: u64, seed: u64, tick: Tick<'_>) -> Join {
    let mut world = World::new(members, seed);
    world.net.loss = loss;
    for host in 0..members {
        world.start(host);
    }
    let has_joined = |world: &World, host: usize| {
        let has_detected =
            |it: &Node| it.table.members.len() == members && it.table.living().count() == members;
        world.node(host).is_some_and(has_detected)
    };
    let took = until(&mut world, 120 * SECOND, tick, all(members, has_joined));
    let received: Vec<u64> = world.hosts.iter().skip(1).map(|it| it.received.bytes).collect();
    #[expect(clippy::cast_precision_loss, reason = "counts of bytes")]
    let mean = received.iter().sum::<u64>() as f64 / received.len().max(1) as f64;
    let most = received.into_iter().max().unwrap_or(0);
    let by_seed = world.hosts[0].sent.bytes;
    let false_deaths = world.fault_counts.died;
    Join { took, received: mean, most, by_seed, false_deaths }
}

/// Splits the network 30 to 70 for 120 s. Returns the time from its end until all members see each
/// other alive.
pub(super) fn split_network(world: &mut World, tick: Tick<'_>) -> Option<Micros> {
    let members = world.hosts.len();
    world.net.groups = (0..members).map(|it| u8::from(it * 10 < members * 3)).collect();
    run(world, 120 * SECOND, tick);
    world.net.groups.clear();
    let lives = |world: &World, by: usize| {
        world.node(by).is_none_or(|it| it.table.living().count() == members)
    };
    until(world, 120 * SECOND, tick, all(members, lives))
}

/// Returns the time until all members have the same records.
pub(super) fn converge(world: &mut World, tick: Tick<'_>) -> Option<Micros> {
    until(world, 120 * SECOND, tick, |world| {
        let mut roots = world.hosts.iter().filter_map(|it| it.node.as_ref()).map(Node::root);
        let first = roots.next();
        roots.all(|it| Some(it) == first)
    })
}
