//! A complete run for one seed: 20 to 50 members, or 4 to 19 for one seed in eight, for 120 virtual
//! seconds. Faults happen in the first 85, the rest is calm.

use super::check::Checker;
use super::faults::{Disk, Fault, FaultCounts, script};
use super::hosts::{FLEET, info_of, key_of};
use super::keys::SimKeys;
use super::net::Latency;
use super::world::World;
use crate::event::Event;
use crate::id::{MS, Micros, Rng, SECOND};
use crate::queue::MAX_QUEUE;
use crate::record::{Fence, RecordKind};
use crate::services::Services;

/// When the faults end, and when the run ends.
const FAULTS: Micros = 85 * SECOND;
const END: Micros = 120 * SECOND;

/// The result of a run.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// Violated invariants. Empty if all held.
    pub violations: Vec<String>,
    /// The injected faults.
    pub fault_counts: FaultCounts,
    /// A hash of all delivered frames.
    pub digest: u64,
}

/// Runs one seed.
pub fn campaign(seed: u64) -> Outcome {
    play(seed, false)
}

/// Runs one seed. `ignores_fences` breaks the members on purpose, to test the checker.
pub(super) fn play(seed: u64, ignores_fences: bool) -> Outcome {
    let mut rng = Rng::new(seed);
    let mut world = fleet(seed, &mut rng, ignores_fences);
    let hosts = world.hosts.len();
    let mut faults = script(&mut rng, hosts, FAULTS);
    // The calm phase: the network is whole, and all members run that were not removed.
    faults.push((FAULTS, Fault::Heal));
    faults.push((FAULTS, Fault::Noise { loss: 10_000, duplicates: 0, late: 0 }));
    faults.sort_by_key(|(time, _)| *time);
    let mut serial = 0;
    let mut departed = vec![false; hosts];
    for (at, fault) in faults {
        run_checked(&mut world, at);
        apply(&mut world, &fault, &mut serial, &mut departed, &mut rng);
    }
    run_checked(&mut world, FAULTS + SECOND);
    for (host, departed) in departed.iter().enumerate() {
        world.set_slow(host, 0);
        // One stopped member in ten stays down.
        if world.node(host).is_none() && !departed && !rng.chance(100_000) {
            world.start(host);
        }
    }
    run_checked(&mut world, END);
    world.check_end();
    let checker = world.checker.take().unwrap_or_default();
    let violations = checker.violations;
    let digest = world.digest();
    Outcome { violations, fault_counts: world.fault_counts, digest }
}

/// Creates and starts the fleet of a seed.
fn fleet(seed: u64, rng: &mut Rng, ignores_fences: bool) -> World {
    let small = seed % 8 == 7;
    let hosts = usize::try_from(rng.within(if small { 4..20 } else { 20..51 })).unwrap_or(20);
    let mut world = World::new(hosts, rng.any());
    world.ignores_fences = ignores_fences;
    world.fault_counts.small = u64::from(small);
    if rng.chance(300_000) {
        world.net.latency = Latency::Distance(80 * MS);
        world.fault_counts.distant = 1;
    }
    // If only a few seeds existed, all might be down at once. A member without its disk would then
    // learn its old incarnation too late.
    world.seeds = (0..if small { hosts.min(5) } else { 3 }).collect();
    // For a third of the seeds, others cannot dial some of the members.
    if rng.chance(333_333) {
        for host in world.hosts.iter_mut().skip(5) {
            host.undialable = rng.chance(300_000);
        }
    }
    if rng.chance(333_333) {
        world.hostile = Some(hosts - 1);
    }
    let mut checker = Checker::default();
    checker.network(true, world.now());
    world.checker = Some(checker);
    for host in 0..hosts {
        world.start(host);
    }
    world
}

/// Runs the simulation, and checks all views each second.
fn run_checked(world: &mut World, end: Micros) {
    while world.now() < end {
        let next = (world.now() / SECOND + 1) * SECOND;
        world.run_until(next.min(end));
        let now = world.now();
        if let Some(checker) = &mut world.checker {
            checker.check_views(now);
        }
    }
}

fn apply(world: &mut World, fault: &Fault, serial: &mut u64, departed: &mut [bool], rng: &mut Rng) {
    let runs = |world: &World, host: usize| world.node(host).is_some();
    let happens = match fault {
        Fault::Stop(host, _)
        | Fault::Slow(host, _)
        | Fault::Jump(host, _)
        | Fault::Crash(host, _)
        | Fault::Publish(host)
        | Fault::Leave(host) => runs(world, *host),
        Fault::Start(host) => !runs(world, *host) && !departed[*host],
        Fault::Remove(_) | Fault::Admit(..) => runs(world, 0) && !world.hosts[0].stopped,
        _ => true,
    };
    if !happens {
        return;
    }
    world.fault_counts.count(fault);
    let now = world.now();
    match fault {
        Fault::Noise { loss, duplicates, late } => {
            world.net.loss = *loss;
            world.net.duplicates = *duplicates;
            world.net.late = *late;
        }
        Fault::Split { groups, .. } => world.net.groups.clone_from(groups),
        Fault::OneWay(from, to) => world.net.cuts.push((*from, *to)),
        Fault::Heal => {
            world.net.groups.clear();
            world.net.cuts.clear();
        }
        Fault::Stop(host, span) => {
            world.stop(*host, *span);
        }
        Fault::Slow(host, late) => world.set_slow(*host, *late),
        Fault::Jump(host, by) => {
            world.jump(*host, *by);
        }
        Fault::Crash(host, disk) => world.crash(*host, *disk),
        Fault::Start(host) => world.start(*host),
        Fault::Publish(host) => {
            let mut info = info_of(*host, rng.below(20));
            info.dialable = !world.hosts[*host].undialable;
            info.drifted = rng.below(1_000);
            world.deliver(*host, Event::Publish(Box::new(info)));
            let services = (0..rng.below(3)).map(|_| format!("shop/web-{}", rng.below(9)));
            world.deliver(*host, Event::Export(&Services::new(services)));
        }
        Fault::Remove(host) => {
            *serial += 1;
            departed[*host] = true;
            world.departs(*host, true);
            let fence = Fence { serial: *serial, incarnation: Fence::REMOVED, key: None };
            world.fence(0, *host, fence);
        }
        Fault::Admit(host, disk_lost) => {
            *serial += 1;
            departed[*host] = false;
            world.admit(*host, *serial, *disk_lost);
        }
        Fault::Leave(host) => {
            departed[*host] = true;
            world.departs(*host, false);
            world.deliver(*host, Event::Leave);
        }
    }
    let calm = world.net.whole() && world.net.loss <= 100_000;
    if let Some(checker) = &mut world.checker {
        checker.network(calm, now);
    }
}

impl World {
    /// Reports to the checker whether a host is slow or stopped.
    pub(super) fn disturbed(&mut self, host: usize) {
        let it = &self.hosts[host];
        if let Some(checker) = &mut self.checker {
            checker.disturbed(&it.name, it.stopped || it.slow > 0, self.now);
        }
    }

    /// Passes a fence for one host to the member on another.
    pub(super) fn fence(&mut self, at: usize, of: usize, fence: Fence) {
        let name = self.hosts[of].name.clone();
        let record = fence.seal(name.as_str(), |signed| SimKeys::hub_sign(FLEET, signed));
        self.deliver(at, Event::Fence(&record));
    }

    /// The hub admits a host again, above all incarnations that it has used.
    fn admit(&mut self, host: usize, serial: u64, disk_lost: bool) {
        let key = Some(key_of(host));
        self.fence(0, host, Fence { serial, incarnation: 1_000_000 + serial, key });
        if disk_lost {
            self.crash(host, Disk::Lost);
        }
        if self.hosts[host].node.is_none() {
            self.start(host);
        }
        let name = self.hosts[host].name.clone();
        if let Some(checker) = &mut self.checker {
            checker.admitted(&name, self.now);
        }
    }

    fn set_slow(&mut self, host: usize, late: Micros) {
        if self.hosts[host].slow != late {
            self.hosts[host].slow = late;
            self.disturbed(host);
        }
    }

    fn jump(&mut self, host: usize, by: Micros) {
        self.hosts[host].clock_offset += by;
        self.disturbed(host);
        self.deliver(host, Event::Timer);
    }

    fn departs(&mut self, host: usize, removed: bool) {
        let name = self.hosts[host].name.clone();
        if let Some(checker) = &mut self.checker {
            checker.departs(&name, removed);
        }
    }

    /// Checks what must hold at the end of the calm phase.
    fn check_end(&mut self) {
        let Some(mut checker) = self.checker.take() else { return };
        let healthy = checker.healthy_members(self.now);
        let nodes: Vec<_> = self.hosts.iter().filter_map(|it| it.node.as_ref()).collect();
        let healthy: Vec<_> = nodes.iter().filter(|it| healthy.contains(it.name())).collect();
        let roots: Vec<_> = healthy.iter().map(|it| (it.name().clone(), it.root())).collect();
        checker.check_equal(&roots, self.now);
        for of in &healthy {
            let own = of.record_of(of.name().as_str(), RecordKind::Info).map(|it| it.stamp);
            for by in &healthy {
                let has = by.record_of(of.name().as_str(), RecordKind::Info).map(|it| it.stamp);
                checker.check_delivery(by.name(), of.name(), has, own.unwrap_or_default());
            }
        }
        for node in &nodes {
            checker.check_queue(node.name(), node.counters().longest_queue, MAX_QUEUE);
        }
        self.checker = Some(checker);
    }
}
