//! The transport of frames: connections, datagrams that may be lost, and streams that retry.

use super::world::{ScheduledEvent, World};
use crate::event::Channel;
use crate::frame::Frame;
use crate::id::{MS, Micros, SECOND};

/// The delays between the tries of a stream. After the last one it gives up.
const TRIES: [Micros; 6] = [100 * MS, 200 * MS, 400 * MS, 800 * MS, 1_600 * MS, SECOND];

/// An unused connection is closed after this time.
const IDLE: Micros = 30 * SECOND;

/// The share of received frames that a hostile host resends, in a million.
const ABUSED: u64 = 200_000;

impl World {
    /// Resends a frame: unchanged, under the name of `host`, or like that with one changed bit.
    pub(super) fn abuse(&mut self, host: usize, bytes: &[u8]) {
        if !self.rng.chance(ABUSED) {
            return;
        }
        let to = usize::try_from(self.rng.below(self.hosts.len() as u64)).unwrap_or(0);
        let mut bytes = bytes.to_vec();
        let kind = self.rng.below(3);
        if kind > 0
            && let Ok((_, frame)) = Frame::read(&bytes)
        {
            bytes = frame.bytes(self.hosts[host].name.as_str());
        }
        if kind == 2 {
            let at = usize::try_from(self.rng.below(bytes.len() as u64)).unwrap_or(0);
            bytes[at] ^= 1 << self.rng.below(8);
        }
        self.fault_counts.abused += 1;
        self.send(host, to, Channel::Stream, bytes);
    }

    pub(super) fn send(&mut self, from: usize, to: usize, channel: Channel, bytes: Vec<u8>) {
        if self.hosts.len() <= to {
            return;
        }
        if self.refuse_each_other(from, to) {
            self.fault_counts.refused += 1;
            self.push(self.now, ScheduledEvent::Undialable { at: from, peer: to });
            return;
        }
        if !self.connected(from, to) {
            self.push(self.now, ScheduledEvent::Undialable { at: from, peer: to });
            return;
        }
        match channel {
            Channel::Datagram => self.datagram(from, to, bytes),
            Channel::Stream => self.stream(from, to, bytes, 0),
        }
    }

    /// Whether one of the two refuses the other because the hub removed it.
    pub(super) fn refuse_each_other(&self, one: usize, other: usize) -> bool {
        self.hosts[one].refuses.contains(&other) || self.hosts[other].refuses.contains(&one)
    }

    /// Whether there is a connection, or one can be opened. Undialable hosts open theirs
    /// themselves.
    fn connected(&mut self, from: usize, to: usize) -> bool {
        if self.hosts[from].undialable {
            self.hosts[from].opened.insert(to, self.now);
        }
        if !self.hosts[to].undialable {
            return true;
        }
        let used = self.hosts[to].opened.get(&from).copied();
        let warm = used.is_some_and(|it| self.now < it + IDLE) || {
            let name = &self.hosts[from].name;
            self.hosts[to].node.as_ref().is_some_and(|it| it.linked_peers().contains(name))
        };
        warm && !self.hosts[from].undialable
    }

    fn datagram(&mut self, from: usize, to: usize, bytes: Vec<u8>) {
        self.hosts[from].sent.add(Channel::Datagram, bytes.len());
        if !self.net.open(from, to) {
            self.fault_counts.cut += 1;
            return;
        }
        if self.net.loss > 0 && self.rng.chance(self.net.loss) {
            self.fault_counts.lost += 1;
            return;
        }
        let channel = Channel::Datagram;
        let mut at = self.now + self.net.takes(from, to, &mut self.rng);
        if self.net.duplicates > 0 && self.rng.chance(self.net.duplicates) {
            self.fault_counts.duplicated += 1;
            let again = at + self.rng.below(50 * MS);
            self.push(again, ScheduledEvent::Frame { from, to, channel, bytes: bytes.clone() });
        }
        if self.net.late > 0 && self.rng.chance(self.net.late) {
            self.fault_counts.late += 1;
            at += self.rng.below(300 * MS);
        }
        self.push(at, ScheduledEvent::Frame { from, to, channel, bytes });
    }

    pub(super) fn stream(&mut self, from: usize, to: usize, bytes: Vec<u8>, tries: usize) {
        let channel = Channel::Stream;
        self.hosts[from].sent.add(channel, bytes.len());
        let open = self.net.open(from, to) && self.net.open(to, from);
        if open && !(self.net.loss > 0 && self.rng.chance(self.net.loss)) {
            let at = self.now + self.net.takes(from, to, &mut self.rng);
            self.push(at, ScheduledEvent::Frame { from, to, channel, bytes });
            return;
        }
        let count = if open { &mut self.fault_counts.lost } else { &mut self.fault_counts.cut };
        *count += 1;
        match TRIES.get(tries) {
            Some(wait) => {
                self.push(
                    self.now + wait,
                    ScheduledEvent::Stream { from, to, bytes, tries: tries + 1 },
                );
            }
            None => self.push(self.now, ScheduledEvent::Undialable { at: from, peer: to }),
        }
    }
}
