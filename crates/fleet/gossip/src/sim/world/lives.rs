//! Starts, pauses and stops members.

use super::{ScheduledEvent, World};
use crate::event::{Event, Setup};
use crate::id::Micros;
use crate::info::MemberInfo;
use crate::node::Node;
use crate::sim::faults::Disk;
use crate::sim::hosts::{FLEET, info_of, name_of};
use crate::sim::keys::SimKeys;

impl World {
    fn setup(&mut self, host: usize) -> Setup {
        let name = self.hosts[host].name.clone();
        let info = MemberInfo { dialable: !self.hosts[host].undialable, ..info_of(host, 7) };
        Setup {
            fleet: FLEET.into(),
            keys: SimKeys::new(FLEET, &name, &info.uid),
            name,
            info,
            incarnation: self.hosts[host].incarnation,
            seed: self.rng.any(),
        }
    }

    /// Starts a member with the data on its disk.
    pub fn start(&mut self, host: usize) {
        let setup = self.setup(host);
        let now = self.now + self.hosts[host].clock_offset;
        let snapshot = std::mem::take(&mut self.hosts[host].snapshot);
        self.hosts[host].refuses.clear();
        let mut actions = std::mem::take(&mut self.actions);
        let mut node = Node::new(setup, &snapshot, now, &mut actions);
        node.table.ignores_fences = self.ignores_fences;
        let it = &mut self.hosts[host];
        it.node = Some(node);
        it.snapshot = snapshot;
        it.stopped = false;
        it.life += 1;
        it.slow = 0;
        let name = it.name.clone();
        let life = it.life;
        if let Some(checker) = &mut self.checker {
            checker.started(&name, life, self.now);
        }
        self.apply_actions(host, &mut actions);
        self.actions = actions;
        self.schedule_wake(host);
    }

    /// Starts all members with a complete table.
    pub fn start_known(&mut self) {
        for host in 0..self.hosts.len() {
            self.start(host);
        }
        let keys = SimKeys::new(FLEET, &name_of(0), &info_of(0, 7).uid);
        let mut table = crate::table::Table::new(FLEET);
        for host in &self.hosts {
            let node = host.node.as_ref().expect("all have started");
            for record in node.table.members[node.me].records() {
                let read = crate::record::RecordRef::read(record.bytes()).expect("it was sealed");
                table.offer(&read, &*keys, self.now);
            }
        }
        for host in &mut self.hosts {
            let node = host.node.as_mut().expect("all have started");
            node.table = table.clone();
            node.table.ignores_fences = self.ignores_fences;
            node.me = node.table.named(node.name.as_str()).expect("its info is there");
            node.ring_changed = true;
        }
        for host in 0..self.hosts.len() {
            self.deliver(host, Event::Timer);
        }
    }

    /// Cuts the power of a host. `disk` determines the data that remains for its next start.
    pub fn crash(&mut self, host: usize, disk: Disk) {
        let it = &mut self.hosts[host];
        if let Some(node) = it.node.take() {
            match disk {
                Disk::Kept => it.snapshot = node.snapshot(),
                Disk::Lost => (it.incarnation, it.snapshot) = (0, Vec::new()),
                Disk::Old => it.incarnation = it.old_incarnation,
            }
            it.old_incarnation = it.incarnation;
        }
        it.buffered.clear();
        it.stopped = false;
        it.wake = Micros::MAX;
        let name = it.name.clone();
        if let Some(checker) = &mut self.checker {
            checker.crashed(&name, self.now);
        }
    }

    /// Pauses the process (SIGSTOP) for a while. The kernel buffers its frames.
    pub fn stop(&mut self, host: usize, span: Micros) {
        self.hosts[host].stopped = true;
        self.disturbed(host);
        self.push(self.now + span, ScheduledEvent::Resume(host));
    }
}
