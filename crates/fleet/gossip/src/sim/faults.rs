//! Random faults, and counters that show which of them occurred.

use crate::id::{MS, Micros, Rng, SECOND};
use crate::table::State;

/// The disk of a host after a power failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disk {
    /// All written data is there.
    Kept,
    /// The disk is empty.
    Lost,
    /// The incarnation is an older one, as after restoring a backup.
    Old,
}

/// A fault, or its end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Sets the shares of lost, duplicated and late frames, in a million each.
    Noise { loss: u64, duplicates: u64, late: u64 },
    /// Splits the network into groups that do not reach each other.
    Split {
        /// The group of each host.
        groups: Vec<u8>,
        /// Whether the same split existed a moment ago.
        again: bool,
    },
    /// Breaks the direction from one host to another.
    OneWay(usize, usize),
    /// Ends all splits and broken directions.
    Heal,
    /// Pauses a host for a while (SIGSTOP).
    Stop(usize, Micros),
    /// Delays all actions of a host.
    Slow(usize, Micros),
    /// Moves the clock of a host ahead.
    Jump(usize, Micros),
    /// Cuts the power of a host.
    Crash(usize, Disk),
    /// Starts a host again.
    Start(usize),
    /// Changes the info of a member.
    Publish(usize),
    /// The hub removes a member, so that nobody links to it.
    Remove(usize),
    /// The hub admits a member again. If the flag is set, the member has lost its disk.
    Admit(usize, bool),
    /// A member leaves the fleet, and stops a second later.
    Leave(usize),
}

/// Counts the faults that occurred. A run without faults proves nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FaultCounts {
    /// Lost frames.
    pub lost: u64,
    /// Duplicated frames.
    pub duplicated: u64,
    /// Delayed frames, which may have arrived out of order.
    pub late: u64,
    /// Frames lost to a split or a broken direction.
    pub cut: u64,
    /// Frames buffered for a paused host.
    pub buffered: u64,
    /// Frames received by a slow host.
    pub slowed: u64,
    /// Frames resent by a hostile member.
    pub abused: u64,
    /// Splits of the network.
    pub splits: u64,
    /// Splits that repeated an earlier one.
    pub flaps: u64,
    /// Broken directions.
    pub one_way: u64,
    /// Fleets of fewer than 20 members.
    pub small: u64,
    /// Fleets in which latency depends on distance.
    pub distant: u64,
    /// Paused hosts.
    pub stops: u64,
    /// Clock jumps.
    pub jumps: u64,
    /// Power failures by [`Disk`]: kept, lost, old.
    pub crashes: [u64; 3],
    /// Restarts.
    pub starts: u64,
    /// Published infos.
    pub published: u64,
    /// Members that the hub removed.
    pub removed: u64,
    /// Members that the hub admitted again.
    pub admitted: u64,
    /// Frames not sent because the hub had removed the sender or the recipient.
    pub refused: u64,
    /// Members that left.
    pub departed: u64,
    /// Reports that a member is suspected.
    pub suspected: u64,
    /// Reports that a member is dead.
    pub died: u64,
    /// Reports that a member is alive again.
    pub alive: u64,
}

impl FaultCounts {
    pub(super) fn saw(&mut self, state: State) {
        match state {
            State::Suspect => self.suspected += 1,
            State::Dead => self.died += 1,
            State::Alive => self.alive += 1,
            State::Left | State::Removed => {}
        }
    }

    pub(super) fn count(&mut self, fault: &Fault) {
        self.flaps += u64::from(matches!(fault, Fault::Split { again: true, .. }));
        let counter = match fault {
            Fault::Split { .. } => &mut self.splits,
            Fault::OneWay(..) => &mut self.one_way,
            Fault::Stop(..) => &mut self.stops,
            Fault::Jump(..) => &mut self.jumps,
            Fault::Crash(_, disk) => &mut self.crashes[*disk as usize],
            Fault::Start(_) => &mut self.starts,
            Fault::Publish(_) => &mut self.published,
            Fault::Remove(_) => &mut self.removed,
            Fault::Admit(..) => &mut self.admitted,
            Fault::Leave(_) => &mut self.departed,
            Fault::Noise { .. } | Fault::Heal | Fault::Slow(..) => return,
        };
        *counter += 1;
    }

    /// Adds the counters of another run.
    pub fn add(&mut self, other: &Self) {
        let pairs = [
            (&mut self.lost, other.lost),
            (&mut self.duplicated, other.duplicated),
            (&mut self.late, other.late),
            (&mut self.cut, other.cut),
            (&mut self.buffered, other.buffered),
            (&mut self.slowed, other.slowed),
            (&mut self.abused, other.abused),
            (&mut self.splits, other.splits),
            (&mut self.flaps, other.flaps),
            (&mut self.one_way, other.one_way),
            (&mut self.small, other.small),
            (&mut self.distant, other.distant),
            (&mut self.stops, other.stops),
            (&mut self.jumps, other.jumps),
            (&mut self.starts, other.starts),
            (&mut self.published, other.published),
            (&mut self.removed, other.removed),
            (&mut self.admitted, other.admitted),
            (&mut self.refused, other.refused),
            (&mut self.departed, other.departed),
            (&mut self.suspected, other.suspected),
            (&mut self.died, other.died),
            (&mut self.alive, other.alive),
        ];
        for (sum, more) in pairs {
            *sum += more;
        }
        for (sum, more) in self.crashes.iter_mut().zip(other.crashes) {
            *sum += more;
        }
    }

    /// Returns the name of a counter that is still zero.
    pub fn missing(&self) -> Option<&'static str> {
        let all = [
            (self.lost, "loss"),
            (self.duplicated, "duplicates"),
            (self.late, "late frames"),
            (self.cut, "frames lost to splits"),
            (self.buffered, "buffered frames"),
            (self.slowed, "slow hosts"),
            (self.abused, "hostile frames"),
            (self.splits, "splits"),
            (self.flaps, "repeated splits"),
            (self.one_way, "one-way links"),
            (self.small, "small fleets"),
            (self.distant, "latency by distance"),
            (self.stops, "stops"),
            (self.jumps, "clock jumps"),
            (self.crashes[0], "crashes, disk kept"),
            (self.crashes[1], "crashes, disk lost"),
            (self.crashes[2], "crashes, disk old"),
            (self.starts, "restarts"),
            (self.published, "publications"),
            (self.removed, "removals"),
            (self.admitted, "readmissions"),
            (self.refused, "refused links"),
            (self.departed, "departures"),
            (self.suspected, "suspicions"),
            (self.died, "deaths"),
            (self.alive, "recoveries"),
        ];
        all.into_iter().find(|(count, _)| *count == 0).map(|(_, name)| name)
    }
}

/// Returns random faults until `end`, sorted by time. Host 0 is the seed, and is never removed and
/// never leaves, since a fleet without it could not accept members.
pub(super) fn script(rng: &mut Rng, hosts: usize, end: Micros) -> Vec<(Micros, Fault)> {
    let mut script = Vec::new();
    let mut at = 5 * SECOND;
    let mut departed: Vec<usize> = Vec::new();
    while at < end {
        fault(rng, hosts, at, &mut departed, &mut script);
        at += rng.within(500 * MS..6 * SECOND);
    }
    for _ in 0..hosts {
        script.push((rng.within(SECOND..end), Fault::Publish(index(rng, hosts))));
    }
    script.sort_by_key(|(time, _)| *time);
    script
}

fn index(rng: &mut Rng, hosts: usize) -> usize {
    usize::try_from(rng.below(hosts as u64)).unwrap_or(0)
}

fn fault(
    rng: &mut Rng,
    hosts: usize,
    at: Micros,
    departed: &mut Vec<usize>,
    script: &mut Vec<(Micros, Fault)>,
) {
    let host = 1 + index(rng, hosts - 1);
    let span = rng.within(500 * MS..15 * SECOND);
    match rng.below(12) {
        0 | 1 => {
            let loss = rng.below(300_000);
            let duplicates = rng.below(50_000);
            script.push((at, Fault::Noise { loss, duplicates, late: rng.below(50_000) }));
        }
        2 => {
            let share = rng.within(100_000..600_000);
            let groups: Vec<u8> = (0..hosts).map(|_| u8::from(rng.chance(share))).collect();
            // The split may flap: it ends and returns a few times.
            let flaps = 1 + rng.below(3);
            for flap in 0..flaps {
                let begin = at + flap * span / flaps;
                let again = flap > 0;
                script.push((begin, Fault::Split { groups: groups.clone(), again }));
                script.push((begin + span / flaps * 2 / 3, Fault::Heal));
            }
        }
        3 | 4 => {
            for _ in 0..=rng.below(4) {
                script.push((at, Fault::OneWay(index(rng, hosts), host)));
            }
            script.push((at + span, Fault::Heal));
        }
        5 | 6 => script.push((at, Fault::Stop(host, span))),
        7 => {
            script.push((at, Fault::Slow(host, rng.within(50 * MS..800 * MS))));
            script.push((at + span, Fault::Slow(host, 0)));
        }
        8 => script.push((at, Fault::Jump(host, rng.within(100 * MS..3_600 * SECOND)))),
        9 | 10 => {
            let disk = *rng.choose(&[Disk::Kept, Disk::Lost, Disk::Old]).unwrap_or(&Disk::Kept);
            for _ in 0..=rng.below(3) {
                let host = index(rng, hosts);
                if !departed.contains(&host) {
                    script.push((at, Fault::Crash(host, disk)));
                    script.push((at + span, Fault::Start(host)));
                }
            }
        }
        _ => {
            // At most a quarter of the members is removed or leaves.
            if departed.len() * 4 < hosts && !departed.contains(&host) {
                departed.push(host);
                if rng.chance(333_333) {
                    script.push((at, Fault::Leave(host)));
                    return;
                }
                script.push((at, Fault::Remove(host)));
                if rng.chance(666_667) {
                    script.push((at + span, Fault::Admit(host, rng.chance(500_000))));
                }
            }
        }
    }
}
