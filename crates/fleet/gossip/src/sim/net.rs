//! The state of the simulated network.

use crate::event::Channel;
use crate::id::{MS, Micros, Rng};

/// The size of the IP and UDP headers of a packet.
pub const HEADERS: u64 = 28;
/// The payload of a packet on a stream.
const PACKET: u64 = 1_200;

/// One-way latency.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Latency {
    /// A random value in this range for each frame.
    Uniform(Micros, Micros),
    /// In proportion to the distance between hosts on a line of this length, with a jitter of one
    /// eighth.
    Distance(Micros),
}

/// The state of the network.
#[derive(Clone, Debug)]
pub struct Net {
    /// The latency of frames.
    pub latency: Latency,
    /// The share of lost frames, in a million.
    pub loss: u64,
    /// The share of datagrams that arrive twice, in a million.
    pub duplicates: u64,
    /// The share of datagrams that are up to 300 ms late, in a million.
    pub late: u64,
    /// The group of each host. Hosts in different groups do not reach each other. Hosts beyond the
    /// end are in group 0.
    pub groups: Vec<u8>,
    /// Broken directions, as (from, to).
    pub cuts: Vec<(usize, usize)>,
}

impl Default for Net {
    fn default() -> Self {
        let latency = Latency::Uniform(10 * MS, 40 * MS);
        Self { latency, loss: 0, duplicates: 0, late: 0, groups: Vec::new(), cuts: Vec::new() }
    }
}

impl Net {
    /// Whether frames get through from one host to another.
    pub fn open(&self, from: usize, to: usize) -> bool {
        let group = |it: usize| self.groups.get(it).copied().unwrap_or(0);
        group(from) == group(to) && (self.cuts.is_empty() || !self.cuts.contains(&(from, to)))
    }

    /// Whether all hosts reach each other.
    pub fn whole(&self) -> bool {
        self.cuts.is_empty() && self.groups.windows(2).all(|it| it[0] == it[1])
    }

    /// Returns the latency of one frame.
    pub fn takes(&self, from: usize, to: usize, rng: &mut Rng) -> Micros {
        match self.latency {
            Latency::Uniform(least, most) => rng.within(least..most.max(least + 1)),
            Latency::Distance(longest) => {
                let place = |it: usize| crate::id::mix(it as u64, 77) % (longest + 1);
                let way = MS + place(from).abs_diff(place(to));
                way + rng.below(way / 8 + 1)
            }
        }
    }
}

/// Traffic of one host or of all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Frames, including each retry of a stream.
    pub frames: u64,
    /// Bytes with IP and UDP headers.
    pub bytes: u64,
}

impl Traffic {
    /// Counts one frame.
    pub fn add(&mut self, channel: Channel, bytes: usize) {
        let bytes = bytes as u64;
        let packets = match channel {
            Channel::Datagram => 1,
            Channel::Stream => bytes.div_ceil(PACKET).max(1),
        };
        self.frames += 1;
        self.bytes += bytes + packets * HEADERS;
    }
}
