//! The ring of hashed names. It determines the observers of each member, and the members that
//! forward an update.
//!
//! Invariants:
//! - `observers` and `subjects` agree with [`Table::watches`].
//! - The eight children of a [`Part`] are disjoint and cover it.

use crate::codec::{Malformed, Read, Reader, put_number};
use crate::table::{State, Table};

/// The number of live observers of each member.
pub const OBSERVERS: usize = 5;

/// The votes of this many predecessors count, even if five live ones are nearer. Members may
/// briefly disagree on which members are alive.
const NEAR: usize = 2 * OBSERVERS;

/// The most dead members that a member continues to probe.
const MAX_DEAD: usize = 24;

/// A part of the ring: all hashes that start with the first `bits` bits of `prefix`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Part {
    prefix: u64,
    bits: u8,
}

impl Part {
    /// All hashes.
    pub const WHOLE: Self = Self { prefix: 0, bits: 0 };

    /// A single hash.
    pub fn single(hash: u64) -> Self {
        Self { prefix: hash, bits: 64 }
    }

    /// Returns one of the eight parts of this part. A single hash returns itself.
    #[must_use]
    pub fn child(self, octant: u8) -> Self {
        let step = 3.min(64 - self.bits);
        if step == 0 {
            return self;
        }
        let bits = self.bits + step;
        let octant = u64::from(octant) & ((1 << step) - 1);
        Self { prefix: self.prefix | octant << (64 - bits), bits }
    }

    /// The number of children.
    pub fn children(self) -> u8 {
        1 << 3.min(64 - self.bits)
    }

    /// Whether the part contains a hash.
    pub fn contains(self, hash: u64) -> bool {
        self.bits == 0 || (hash ^ self.prefix) >> (64 - self.bits) == 0
    }

    /// The smallest and the largest hash.
    fn bounds(self) -> (u64, u64) {
        let free = u64::MAX.checked_shr(u32::from(self.bits)).unwrap_or(0);
        (self.prefix, self.prefix | free)
    }

    /// Appends the encoded part. A single hash takes nine bytes, a part at level n takes 1 + about
    /// n / 2.
    pub fn put(self, out: &mut Vec<u8>) {
        out.push(self.bits);
        if self.bits == 64 {
            out.extend_from_slice(&self.prefix.to_le_bytes());
        } else if self.bits > 0 {
            put_number(out, self.prefix >> (64 - self.bits));
        }
    }

    /// Decodes [`Part::put`].
    pub fn read(reader: &mut Reader<'_>) -> Read<Self> {
        let bits = reader.byte()?;
        let prefix = match bits {
            0 => 0,
            1..=63 => reader.up_to((1 << bits) - 1)? << (64 - bits),
            64 => u64::from_le_bytes(reader.array()?),
            _ => return Err(Malformed::Limit),
        };
        Ok(Self { prefix, bits })
    }
}

impl Table {
    /// Iterates backwards over the ring from `hash`, without the member at `hash`.
    fn before(&self, hash: u64) -> impl Iterator<Item = usize> {
        let at = self.ring.partition_point(|(position, _)| *position < hash);
        let (low, high) = self.ring.split_at(at);
        let others = high.iter().filter(move |(position, _)| *position != hash).rev();
        low.iter().rev().chain(others).map(|(_, member)| *member)
    }

    pub(crate) fn after(&self, hash: u64) -> impl Iterator<Item = usize> {
        let at = self.ring.partition_point(|(position, _)| *position <= hash);
        let (low, high) = self.ring.split_at(at);
        let others = low.iter().filter(move |(position, _)| *position != hash);
        high.iter().chain(others).map(|(_, member)| *member)
    }

    /// Whether one of the two can dial the other.
    fn can_probe(&self, observer: usize, subject: usize) -> bool {
        self.members[observer].dialable || self.members[subject].dialable
    }

    /// The live observers of a member, nearest first.
    pub fn observers(&self, subject: usize) -> impl Iterator<Item = usize> {
        self.before(self.members[subject].hash)
            .filter(move |it| self.members[*it].lives() && self.can_probe(*it, subject))
            .take(OBSERVERS)
    }

    /// Whether the vote of `observer` about `subject` counts.
    pub fn watches(&self, observer: usize, subject: usize) -> bool {
        let mut nearer = 0;
        for (steps, at) in self.before(self.members[subject].hash).enumerate() {
            if nearer >= OBSERVERS && steps >= NEAR {
                return false;
            }
            if at == observer {
                return self.can_probe(observer, subject);
            }
            nearer += usize::from(self.members[at].lives() && self.can_probe(at, subject));
        }
        false
    }

    /// The members that `observer` probes: its live successors, and the dead members between them.
    pub fn subjects(&self, observer: usize) -> Vec<usize> {
        let mut subjects = Vec::new();
        let mut dead = 0;
        // Members between `observer` and `at` that are nearer observers. An undialable member has
        // only dialable observers.
        let mut living = 0;
        let mut dialable = 0;
        let me = &self.members[observer];
        for at in self.after(me.hash) {
            let it = &self.members[at];
            let nearer = if it.dialable { living } else { dialable };
            if nearer < OBSERVERS && self.can_probe(observer, at) {
                match it.state {
                    State::Alive | State::Suspect => subjects.push(at),
                    State::Dead if dead < MAX_DEAD => {
                        dead += 1;
                        subjects.push(at);
                    }
                    _ => {}
                }
            }
            if it.lives() {
                living += 1;
                dialable += usize::from(it.dialable);
            }
            let counted = if me.dialable { dialable } else { living };
            if counted >= OBSERVERS {
                break;
            }
        }
        subjects
    }

    /// The members in a part, in the order of the ring.
    pub fn within(&self, part: Part) -> impl Iterator<Item = usize> {
        let (least, greatest) = part.bounds();
        let start = self.ring.partition_point(|(position, _)| *position < least);
        let end = self.ring.partition_point(|(position, _)| *position <= greatest);
        self.ring[start..end].iter().map(|(_, member)| *member)
    }

    /// The member that forwards the updates of `sender` within a part: the living and dialable one
    /// whose hash is nearest to the sender's by XOR. So a member always uses the same few links, and
    /// no member gets the updates of all others.
    pub fn delegate(&self, part: Part, sender: u64, not: [Option<usize>; 2]) -> Option<usize> {
        let fit = |at: &usize| {
            !not.contains(&Some(*at)) && self.members[*at].dialable && self.members[*at].lives()
        };
        // Suspected members come last. Unresponsive ones are omitted.
        self.within(part)
            .filter(fit)
            .filter(|at| !self.members[*at].unresponsive)
            .min_by_key(|at| (self.members[*at].state, self.members[*at].hash ^ sender))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::mix;

    #[test]
    fn children_are_disjoint_and_cover_their_part() {
        let part = Part::WHOLE.child(3).child(6);
        for hash in (0..20_000).map(|it| mix(it, 1)) {
            let holding = (0..part.children()).filter(|it| part.child(*it).contains(hash)).count();
            assert_eq!(holding, usize::from(part.contains(hash)));
        }
    }

    #[test]
    fn parts_end_at_single_hashes() {
        let hash = 0xdead_beef_dead_beef;
        let mut part = Part::WHOLE;
        for _ in 0..22 {
            let children = (0..part.children()).map(|it| part.child(it));
            part = children.into_iter().find(|it| it.contains(hash)).unwrap();
        }
        assert_eq!(part, Part::single(hash));
        assert_eq!(part.bounds(), (hash, hash));
        assert_eq!(Part::WHOLE.bounds(), (0, u64::MAX));
    }
}
