//! The info record, in which a member describes itself, in 320 to 380 bytes.
//!
//! Small changes of capacity cause no traffic: amounts are rounded to steps of 5 %
//! ([`Capacity::rounded`]), and only urgent changes ([`MemberInfo::urgent`]) are sent at once.

use crate::codec::{Malformed, Read, Reader, put_bytes, put_number};
use crate::keys::KEY;
use crate::record::MAX_BODY;

/// The longest credential.
pub const MAX_CREDENTIAL: usize = 128;
/// The most addresses.
pub const MAX_ADDRESSES: usize = 4;
/// The longest address, which is a host name with a port.
pub const MAX_ADDRESS: usize = 260;
/// The most resources besides CPU, memory and pods.
pub const MAX_EXTENDED: usize = 4;
/// The longest name of such a resource.
pub const MAX_RESOURCE: usize = 64;

/// The health of a cluster, as its agent reports it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Health {
    /// Everything works.
    #[default]
    Serving = 0,
    /// The API server responds, but something else does not work.
    Degraded = 1,
    /// The API server does not respond.
    Down = 2,
    /// The member leaves the fleet on its own. This is no failure.
    Left = 3,
}

/// The amount of a resource.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Amount {
    /// The allocatable amount, in the base unit of the resource.
    pub total: u64,
    /// The amount that pods request.
    pub used: u64,
}

/// The capacity of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Capacity {
    /// The number of nodes.
    pub nodes: u64,
    /// The number of nodes that are ready.
    pub ready: u64,
    /// CPU in thousandths.
    pub cpu: Amount,
    /// Memory in MiB.
    pub memory: Amount,
    /// Pods.
    pub pods: Amount,
    /// Other resources by name, at most [`MAX_EXTENDED`].
    pub extended: Vec<(String, Amount)>,
    /// How many more pods of 2^i times (250m CPU, 512 MiB) fit on the nodes, for each i.
    pub largest_fit: [u16; 8],
}

/// The self-description of a member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberInfo {
    /// The identity of the member. For a cluster, the uid of its namespace kube-system.
    pub uid: [u8; 16],
    /// The hub's proof that the key belongs to this name and uid, see [`crate::Claim`].
    pub credential: Vec<u8>,
    /// The health of the cluster.
    pub health: Health,
    /// Whether others can open connections to it.
    pub dialable: bool,
    /// Whether the member has not yet found out if others can dial it.
    pub reachability_unknown: bool,
    /// Whether the member is a hub and not a cluster.
    pub hub: bool,
    /// Whether the member has a link to a hub.
    pub hub_link: bool,
    /// The addresses at which others dial the member, as host:port.
    pub addresses: Vec<String>,
    /// The version of the agent.
    pub agent: [u16; 3],
    /// The version of Kubernetes.
    pub kubernetes: [u16; 3],
    /// The capacity of the cluster.
    pub capacity: Capacity,
    /// A digest of the APIs that the cluster serves.
    pub apis: [u8; 16],
    /// A digest of the applied works.
    pub works: [u8; 16],
    /// The number of works that differ from their desired state.
    pub drifted: u64,
}

impl Amount {
    /// Rounds the used amount up to a step of 5 % of the total. Keeps `old` if it is less than a
    /// step away, so that an amount at the edge of a step does not flap.
    fn rounded(self, old: Self) -> Self {
        let near = |a: u64, b: u64| a.abs_diff(b).saturating_mul(20) < self.total;
        let step = |amount: u64| {
            let size = (self.total / 20).max(1);
            amount.div_ceil(size).saturating_mul(size).min(self.total.max(amount))
        };
        if self.total == old.total && near(self.used, old.used) {
            return old;
        }
        Self { total: self.total, used: step(self.used) }
    }
}

impl Capacity {
    /// Rounds all amounts to steps of 5 % of their totals. Keeps the amounts of `old` that are less
    /// than a step away.
    #[must_use]
    pub fn rounded(&self, old: &Self) -> Self {
        let mut new = self.clone();
        new.cpu = self.cpu.rounded(old.cpu);
        new.memory = self.memory.rounded(old.memory);
        new.pods = self.pods.rounded(old.pods);
        for (at, (name, amount)) in new.extended.iter_mut().enumerate() {
            let before = old.extended.get(at).filter(|(known, _)| known == name);
            *amount = amount.rounded(before.map(|(_, earlier)| *earlier).unwrap_or_default());
        }
        let still = (&new.cpu, &new.memory, &new.pods, &new.extended, new.nodes, new.ready);
        if still == (&old.cpu, &old.memory, &old.pods, &old.extended, old.nodes, old.ready) {
            new.largest_fit = old.largest_fit;
        }
        new
    }
}

impl MemberInfo {
    /// Whether the change from `old` must be sent at once. This is true for everything but
    /// capacity, and for capacity if nodes are lost or were unknown.
    pub fn urgent(&self, old: &Self) -> bool {
        let quiet = Self { capacity: old.capacity.clone(), ..self.clone() };
        let now = &self.capacity;
        let before = &old.capacity;
        quiet != *old || now.ready < before.ready || (before.nodes == 0 && now.nodes > 0)
    }

    /// Whether other members accept this info: its addresses are few and short enough, and it fits
    /// in one record.
    pub fn fits(&self) -> bool {
        let body = self.body();
        body.len() <= MAX_BODY && Self::read(&body).is_ok()
    }

    /// Encodes the info as the body of a record.
    pub fn body(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(320);
        out.extend_from_slice(&self.uid);
        put_bytes(&mut out, &self.credential);
        out.push(self.health as u8);
        let flags = [self.dialable, self.hub, self.hub_link, self.reachability_unknown];
        out.push(flags.iter().rev().fold(0, |bits, it| bits << 1 | u8::from(*it)));
        out.push(u8::try_from(self.addresses.len()).unwrap_or(u8::MAX));
        for address in &self.addresses {
            put_bytes(&mut out, address.as_bytes());
        }
        for number in self.agent.iter().chain(&self.kubernetes) {
            put_number(&mut out, u64::from(*number));
        }
        put_capacity(&mut out, &self.capacity);
        for digest in [&self.apis, &self.works] {
            out.extend_from_slice(digest);
        }
        put_number(&mut out, self.drifted);
        out
    }

    /// Decodes [`MemberInfo::body`].
    pub fn read(body: &[u8]) -> Read<Self> {
        let mut reader = Reader::new(body);
        let uid = reader.array()?;
        let credential = reader.bytes(MAX_CREDENTIAL)?.to_vec();
        let health = match reader.byte()? {
            0 => Health::Serving,
            1 => Health::Degraded,
            2 => Health::Down,
            3 => Health::Left,
            _ => return Err(Malformed::Unknown),
        };
        let flags = reader.up_to(15)?;
        let count = reader.count(MAX_ADDRESSES)?;
        let addresses = (0..count)
            .map(|_| reader.text(MAX_ADDRESS).map(ToOwned::to_owned))
            .collect::<Read<_>>()?;
        let agent = version(&mut reader)?;
        let kubernetes = version(&mut reader)?;
        let capacity = capacity(&mut reader)?;
        let apis = reader.array()?;
        let works = reader.array()?;
        let drifted = reader.number()?;
        reader.end()?;
        let flag = |bit: u64| flags >> bit & 1 == 1;
        let dialable = flag(0);
        let hub = flag(1);
        let hub_link = flag(2);
        let reachability_unknown = flag(3);
        Ok(Self {
            uid,
            credential,
            health,
            dialable,
            reachability_unknown,
            hub,
            hub_link,
            addresses,
            agent,
            kubernetes,
            capacity,
            apis,
            works,
            drifted,
        })
    }
}

/// Reads the fields that the ring needs from a valid body: health (only whether it is `Left`),
/// dialable and hub.
pub(crate) fn ring_fields(body: &[u8]) -> (Health, bool, bool) {
    let mut reader = Reader::new(body);
    let _ = (reader.array::<16>(), reader.bytes(MAX_CREDENTIAL));
    let departed = reader.byte().is_ok_and(|it| it == Health::Left as u8);
    let flags = reader.byte().unwrap_or_default();
    let health = if departed { Health::Left } else { Health::Serving };
    (health, flags & 1 == 1, flags >> 1 & 1 == 1)
}

/// Reads the uid and the credential, with which all records of a member are verified.
pub(crate) fn identity(body: &[u8]) -> Read<([u8; 16], &[u8])> {
    let mut reader = Reader::new(body);
    Ok((reader.array()?, reader.bytes(MAX_CREDENTIAL)?))
}

/// Returns the key in the credential, or an empty slice if there is none.
pub(crate) fn key(body: &[u8]) -> &[u8] {
    let credential = identity(body).map_or(&[][..], |(_, credential)| credential);
    credential.get(..KEY).unwrap_or_default()
}

fn version(reader: &mut Reader<'_>) -> Read<[u16; 3]> {
    let mut part =
        || reader.up_to(u64::from(u16::MAX)).map(|it| u16::try_from(it).unwrap_or(u16::MAX));
    Ok([part()?, part()?, part()?])
}

fn put_amount(out: &mut Vec<u8>, amount: Amount) {
    put_number(out, amount.total);
    put_number(out, amount.used);
}

fn put_capacity(out: &mut Vec<u8>, reported: &Capacity) {
    put_number(out, reported.nodes);
    put_number(out, reported.ready);
    for amount in [reported.cpu, reported.memory, reported.pods] {
        put_amount(out, amount);
    }
    put_number(out, reported.extended.len() as u64);
    for (name, amount) in &reported.extended {
        put_bytes(out, name.as_bytes());
        put_amount(out, *amount);
    }
    for count in reported.largest_fit {
        put_number(out, u64::from(count));
    }
}

fn amount(reader: &mut Reader<'_>) -> Read<Amount> {
    Ok(Amount { total: reader.number()?, used: reader.number()? })
}

fn capacity(reader: &mut Reader<'_>) -> Read<Capacity> {
    let nodes = reader.number()?;
    let ready = reader.number()?;
    let cpu = amount(reader)?;
    let memory = amount(reader)?;
    let pods = amount(reader)?;
    let mut extended = Vec::new();
    for _ in 0..reader.count(MAX_EXTENDED)? {
        extended.push((reader.text(MAX_RESOURCE)?.to_owned(), amount(reader)?));
    }
    let mut largest_fit = [0; 8];
    for count in &mut largest_fit {
        *count = reader
            .up_to(u64::from(u16::MAX))
            .and_then(|it| u16::try_from(it).map_err(|_| Malformed::Limit))?;
    }
    Ok(Capacity { nodes, ready, cpu, memory, pods, extended, largest_fit })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn full() -> MemberInfo {
        let amount = |total| Amount { total, used: total / 3 };
        MemberInfo {
            uid: [7; 16],
            credential: vec![1; 104],
            health: Health::Degraded,
            dialable: true,
            reachability_unknown: true,
            hub: false,
            hub_link: true,
            addresses: vec!["gossip.eu-1.example.com:7946".into()],
            agent: [0, 12, 3],
            kubernetes: [1, 37, 2],
            capacity: Capacity {
                nodes: 120,
                ready: 119,
                cpu: amount(1_920_000),
                memory: amount(7_864_320),
                pods: amount(13_200),
                extended: vec![("nvidia.com/gpu".into(), amount(16))],
                largest_fit: [900, 420, 200, 90, 30, 8, 2, 0],
            },
            apis: [1; 16],
            works: [2; 16],
            drifted: 3,
        }
    }

    #[test]
    fn infos_round_trip_and_are_small() {
        let body = full().body();
        assert_eq!(MemberInfo::read(&body), Ok(full()));
        assert_eq!(identity(&body), Ok(([7; 16], &[1_u8; 104][..])));
        let record = body.len() + 64 + 20;
        assert!((310..=400).contains(&record), "{record} bytes");
    }

    #[test]
    fn truncated_infos_are_refused() {
        let body = full().body();
        assert!((0..body.len()).all(|end| MemberInfo::read(&body[..end]).is_err()));
    }

    #[test]
    fn small_changes_of_capacity_are_ignored() {
        let at = |used| Capacity { cpu: Amount { total: 1_000, used }, ..Capacity::default() };
        let settled = at(501).rounded(&Capacity::default());
        assert_eq!(settled.cpu.used, 550);
        for used in [501, 549, 551, 599] {
            assert_eq!(at(used).rounded(&settled), settled, "{used}");
        }
        assert_eq!(at(601).rounded(&settled).cpu.used, 650);
    }

    #[test]
    fn changes_are_urgent_except_for_capacity() {
        let with_ready = |ready| Capacity { ready, ..full().capacity };
        let info = |ready| MemberInfo { capacity: with_ready(ready), ..full() };
        assert!(!info(120).urgent(&info(119)));
        assert!(info(118).urgent(&info(119)));
        assert!(MemberInfo { health: Health::Down, ..full() }.urgent(&full()));
        assert!(full().urgent(&MemberInfo { capacity: Capacity::default(), ..full() }));
    }
}
