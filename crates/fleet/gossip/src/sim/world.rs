//! Simulated hosts with clocks and disks, and the event queue. `lives` starts and stops members.

mod lives;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};

use super::check::Checker;
use super::faults::FaultCounts;
use super::hosts::{host_of, key_of, name_of};
use super::net::{Net, Traffic};
use crate::event::{Action, Channel, Event};
use crate::id::{Micros, Name, Rng, SECOND, hash, mix};
use crate::node::Node;
use crate::record::{Fence, RecordKind};

/// The most frames that the kernel of a stopped host buffers.
const HELD: usize = 10_000;

pub(super) enum ScheduledEvent {
    Frame {
        from: usize,
        to: usize,
        channel: Channel,
        bytes: Vec<u8>,
    },
    /// A retry of a frame on a stream.
    Stream {
        from: usize,
        to: usize,
        bytes: Vec<u8>,
        tries: usize,
    },
    Undialable {
        at: usize,
        peer: usize,
    },
    SeedConnected {
        at: usize,
        peer: usize,
    },
    Wake(usize),
    Resume(usize),
}

/// A host, on which a member may run.
pub(super) struct Host {
    pub name: Name,
    pub node: Option<Node>,
    pub incarnation: u64,
    pub snapshot: Vec<u8>,
    pub old_incarnation: u64,
    pub stopped: bool,
    buffered: Vec<ScheduledEvent>,
    pub slow: Micros,
    /// How far its clock is ahead.
    pub clock_offset: Micros,
    wake: Micros,
    pub sent: Traffic,
    pub received: Traffic,
    pub life: u64,
    /// Others cannot open connections to it.
    pub undialable: bool,
    /// Hosts to which it has no links because the hub removed them.
    pub(super) refuses: BTreeSet<usize>,
    /// Hosts to which it has opened a connection, and when each was last used.
    pub(super) opened: BTreeMap<usize, Micros>,
}

/// A fleet and its network.
pub struct World {
    /// The current state of the network.
    pub net: Net,
    pub(super) hosts: Vec<Host>,
    pub(super) now: Micros,
    pub(super) rng: Rng,
    queue: BinaryHeap<Reverse<(Micros, u64, usize)>>,
    items: Vec<Option<ScheduledEvent>>,
    free: Vec<usize>,
    count: u64,
    actions: Vec<Action>,
    /// A hash of all delivered frames in order.
    digest: u64,
    /// A record whose copies are counted.
    pub(super) traced: Option<Vec<u8>>,
    pub(super) copies: u64,
    pub(super) checker: Option<Checker>,
    pub(super) fault_counts: FaultCounts,
    pub(super) seeds: Vec<usize>,
    /// A host that resends frames: unchanged, under its own name, or damaged.
    pub(super) hostile: Option<usize>,
    /// For tests: passed to each node that starts.
    pub(super) ignores_fences: bool,
}

impl World {
    /// Creates hosts without members. The first one is the only seed.
    pub fn new(hosts: usize, seed: u64) -> Self {
        let host = |at| Host {
            name: name_of(at),
            node: None,
            incarnation: 0,
            snapshot: Vec::new(),
            old_incarnation: 0,
            stopped: false,
            buffered: Vec::new(),
            slow: 0,
            clock_offset: 0,
            wake: Micros::MAX,
            sent: Traffic::default(),
            received: Traffic::default(),
            life: 0,
            undialable: false,
            refuses: BTreeSet::new(),
            opened: BTreeMap::new(),
        };
        Self {
            net: Net::default(),
            hosts: (0..hosts).map(host).collect(),
            now: SECOND,
            rng: Rng::new(seed),
            queue: BinaryHeap::new(),
            items: Vec::new(),
            free: Vec::new(),
            count: 0,
            actions: Vec::new(),
            digest: seed,
            traced: None,
            copies: 0,
            checker: None,
            fault_counts: FaultCounts::default(),
            seeds: vec![0],
            hostile: None,
            ignores_fences: false,
        }
    }

    /// The virtual time.
    pub fn now(&self) -> Micros {
        self.now
    }

    /// A hash of all delivered frames in order. Equal runs have equal digests.
    pub fn digest(&self) -> u64 {
        self.digest
    }

    /// The member on a host, if it is running.
    pub fn node(&self, host: usize) -> Option<&Node> {
        self.hosts[host].node.as_ref()
    }

    /// The traffic that a host sent and received.
    pub fn traffic(&self, host: usize) -> (Traffic, Traffic) {
        (self.hosts[host].sent, self.hosts[host].received)
    }

    /// Passes an event to the member on a host.
    pub fn deliver(&mut self, host: usize, event: Event<'_>) {
        let local = self.now + self.hosts[host].clock_offset;
        let mut actions = std::mem::take(&mut self.actions);
        if let Some(node) = &mut self.hosts[host].node {
            node.handle(event, local, &mut actions);
        }
        self.apply_actions(host, &mut actions);
        self.actions = actions;
        self.schedule_wake(host);
    }

    fn schedule_wake(&mut self, host: usize) {
        let it = &mut self.hosts[host];
        let Some(node) = &it.node else { return };
        let wake = node.wakes_at().saturating_sub(it.clock_offset).max(self.now);
        if wake < it.wake {
            it.wake = wake;
            let late = it.slow;
            self.push(wake + late, ScheduledEvent::Wake(host));
        }
    }

    fn apply_actions(&mut self, host: usize, actions: &mut Vec<Action>) {
        for action in actions.drain(..) {
            match action {
                Action::Send { to, channel, bytes } => {
                    self.send(host, host_of(&to), channel, bytes);
                }
                Action::Persist { incarnation } => self.hosts[host].incarnation = incarnation,
                Action::DialSeeds => {
                    let peer = *self.rng.choose(&self.seeds).unwrap_or(&0);
                    let open = self.net.open(host, peer) && self.net.open(peer, host);
                    let open = open && !self.refuse_each_other(host, peer);
                    if peer != host && open && self.hosts[peer].node.is_some() {
                        let trip = 2 * self.net.takes(host, peer, &mut self.rng);
                        self.push(
                            self.now + trip,
                            ScheduledEvent::SeedConnected { at: host, peer },
                        );
                    }
                }
                Action::Member { name, state, incarnation } => {
                    self.fault_counts.saw(state);
                    let by = &self.hosts[host];
                    if let Some(checker) = &mut self.checker {
                        checker.member(&by.name, by.life, &name, state, incarnation, self.now);
                    }
                }
                Action::Record { name, kind, stamp } => {
                    let by = &self.hosts[host];
                    if let Some(checker) = &mut self.checker {
                        let fence = (kind == RecordKind::Fence)
                            .then(|| by.node.as_ref()?.record_of(name.as_str(), kind).cloned())
                            .flatten()
                            .and_then(|it| Fence::read(it.stamp, it.body()).ok());
                        checker.record(&by.name, by.life, &name, kind, stamp, fence);
                    }
                }
                Action::Fence { name, fence } => {
                    let peer = host_of(&name);
                    let refuses = &mut self.hosts[host].refuses;
                    if fence.admits(&key_of(peer)) {
                        refuses.remove(&peer);
                    } else {
                        refuses.insert(peer);
                    }
                }
            }
        }
    }

    pub(super) fn push(&mut self, at: Micros, item: ScheduledEvent) {
        let place = if let Some(place) = self.free.pop() {
            self.items[place] = Some(item);
            place
        } else {
            self.items.push(Some(item));
            self.items.len() - 1
        };
        self.count += 1;
        self.queue.push(Reverse((at, self.count, place)));
    }

    /// Runs the simulation until `end`.
    pub fn run_until(&mut self, end: Micros) {
        while let Some(Reverse((at, ..))) = self.queue.peek()
            && *at <= end
        {
            let Some(Reverse((at, _, place))) = self.queue.pop() else { break };
            self.now = at;
            self.free.push(place);
            if let Some(item) = self.items[place].take() {
                self.process_event(item);
            }
        }
        self.now = self.now.max(end);
    }

    fn process_event(&mut self, item: ScheduledEvent) {
        match item {
            ScheduledEvent::Frame { from, to, channel, bytes } => {
                self.arrive(from, to, channel, bytes);
            }
            ScheduledEvent::Stream { from, to, bytes, tries } => {
                if self.hosts[from].node.is_some() {
                    self.stream(from, to, bytes, tries);
                }
            }
            ScheduledEvent::Undialable { at, peer } => {
                let name = self.hosts[peer].name.clone();
                if !self.hosts[at].stopped {
                    self.deliver(at, Event::Undialable(name));
                }
            }
            ScheduledEvent::SeedConnected { at, peer } => {
                let name = self.hosts[peer].name.clone();
                if !self.hosts[at].stopped {
                    self.deliver(at, Event::SeedConnected(name));
                }
            }
            ScheduledEvent::Wake(host) => {
                let it = &mut self.hosts[host];
                // Another timer has replaced this one, or it already fired.
                if it.stopped || self.now < it.wake {
                    return;
                }
                it.wake = Micros::MAX;
                self.deliver(host, Event::Timer);
            }
            ScheduledEvent::Resume(host) => {
                if self.hosts[host].stopped {
                    self.hosts[host].stopped = false;
                    self.disturbed(host);
                    self.hosts[host].wake = Micros::MAX;
                    for item in std::mem::take(&mut self.hosts[host].buffered) {
                        self.process_event(item);
                    }
                    self.deliver(host, Event::Timer);
                }
            }
        }
    }

    fn arrive(&mut self, from: usize, to: usize, channel: Channel, bytes: Vec<u8>) {
        let it = &mut self.hosts[to];
        if it.node.is_none() {
            return;
        }
        if it.stopped {
            self.fault_counts.buffered += 1;
            if it.buffered.len() < HELD {
                it.buffered.push(ScheduledEvent::Frame { from, to, channel, bytes });
            }
            return;
        }
        if it.slow > 0 {
            self.fault_counts.slowed += 1;
        }
        it.received.add(channel, bytes.len());
        if self.traced.as_ref().is_some_and(|it| bytes.ends_with(it)) {
            self.copies += 1;
        }
        let place = (from as u64) << 32 | to as u64;
        self.digest = mix(mix(self.digest, self.now), hash(place, &bytes));
        if self.hostile == Some(to) {
            self.abuse(to, &bytes);
        }
        let name = self.hosts[from].name.clone();
        self.deliver(to, Event::Frame { from: &name, bytes: &bytes });
    }
}
