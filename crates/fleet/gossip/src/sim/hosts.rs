//! Names and infos of simulated members.

use super::keys::SimKeys;
use crate::id::{Name, mix};
use crate::info::{Amount, Capacity, MemberInfo};
use crate::keys::KEY;

/// The id of the simulated fleet.
pub const FLEET: &str = "simulated";

/// The name of a host.
pub(super) fn name_of(host: usize) -> Name {
    Name::new(&format!("m{host:04}")).expect("letters and digits")
}

pub(super) fn host_of(name: &Name) -> usize {
    name.as_str()[1..].parse().unwrap_or(usize::MAX)
}

/// The key of a host's credential.
pub(super) fn key_of(host: usize) -> [u8; KEY] {
    *info_of(host, 0).credential.first_chunk().expect("a credential begins with a key")
}

/// Returns an info as large as those of real clusters.
pub(super) fn info_of(host: usize, load: u64) -> MemberInfo {
    let seed = mix(host as u64, 5);
    let mut uid = [0; 16];
    uid[..8].copy_from_slice(&seed.to_le_bytes());
    let amount = |total: u64| Amount { total, used: total * (load % 20) / 20 };
    let digest = |number: u64| {
        let mut digest = [0; 16];
        digest[..8].copy_from_slice(&mix(seed, number).to_le_bytes());
        digest[8..].copy_from_slice(&mix(seed, number + 9).to_le_bytes());
        digest
    };
    MemberInfo {
        uid,
        credential: SimKeys::credential(FLEET, &name_of(host), &uid),
        dialable: true,
        hub: host == 0,
        hub_link: true,
        addresses: vec![format!("gossip.cluster-{host}.example.com:7946")],
        agent: [0, 12, 3],
        kubernetes: [1, 37, 2],
        capacity: Capacity {
            nodes: 120,
            ready: 120,
            cpu: amount(1_920_000),
            memory: amount(7_864_320),
            pods: amount(13_200),
            extended: vec![("nvidia.com/gpu".into(), amount(16))],
            largest_fit: [900, 420, 200, 90, 30, 8, 2, 0],
        },
        apis: digest(1),
        works: digest(2),
        ..MemberInfo::default()
    }
}
