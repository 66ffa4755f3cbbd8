//! The addresses that tenants cannot reach. A process has one gate, so no request can miss it.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket},
    str::FromStr,
    sync::Mutex,
};

use kogge_model::locks;

const LOCAL: &str =
    "it is a loopback or link-local address of the hub's machine, which is closed to tenants";
const METADATA: &str =
    "it is the address of a cloud's metadata service, which is closed to tenants";
const OWN: &str = "it is a port of the hub itself, which is closed to tenants";
const LISTED: &str =
    "it is in a network of the hub's --closed-networks, which is closed to tenants";

const LOCAL_NETWORKS: [&str; 5] =
    ["0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "::/127", "fe80::/10"];

/// The metadata services that are not link-local: Alibaba, Azure, Oracle (two), AWS, Google, Linode
/// and Scaleway.
const METADATA_NETWORKS: [&str; 8] = [
    "100.100.100.200",
    "168.63.129.16",
    "192.0.0.192",
    "fd00:c1::a9fe:a9fe",
    "fd00:ec2::/112",
    "fd20:ce::254",
    "fd00:a9fe:a9fe::1",
    "fd00:42::42",
];

static GATE: Mutex<Gate> = Mutex::new(Gate {
    closed: Vec::new(),
    open: Vec::new(),
    own_ports: Vec::new(),
    own_addresses: BTreeMap::new(),
});

/// Local addresses and metadata services are closed without any setting.
#[derive(Debug, Clone, Default)]
pub struct Gate {
    pub closed: Vec<Network>,
    /// Exceptions to all other rules.
    pub open: Vec<SocketAddr>,
    /// Ports that are closed on every address of this machine.
    pub own_ports: Vec<u16>,
    /// The addresses of etcd, of other replicas and of the hub's Services, by their names.
    pub own_addresses: BTreeMap<String, Vec<SocketAddr>>,
}

impl Gate {
    /// Changes the gate of this process.
    pub fn change(change: impl FnOnce(&mut Self)) {
        change(&mut locks::lock(&GATE));
    }

    /// The reason why the gate of this process closes an address. Sends nothing.
    pub fn refusal(address: SocketAddr) -> Option<&'static str> {
        // Only an address of this machine can be bound.
        locks::lock(&GATE).check(address, |it| UdpSocket::bind((it, 0)).is_ok())
    }

    fn check(&self, address: SocketAddr, is_own: impl Fn(IpAddr) -> bool) -> Option<&'static str> {
        let given = address.ip().to_canonical();
        let port = address.port();
        let is_in = |it: &Network| it.contains(given) || it.contains(behind_nat64(given));
        let is_in_any =
            |all: &[&str]| all.iter().any(|range| range.parse().is_ok_and(|it| is_in(&it)));
        if self.open.contains(&SocketAddr::new(given, port)) {
            None
        } else if is_in_any(&LOCAL_NETWORKS) {
            Some(LOCAL)
        } else if is_in_any(&METADATA_NETWORKS) {
            Some(METADATA)
        } else if self.closed.iter().any(is_in) {
            Some(LISTED)
        } else {
            let is_listed = |own: &SocketAddr| {
                own.port() == port
                    && [given, behind_nat64(given)].contains(&own.ip().to_canonical())
            };
            let is_server = self.own_addresses.values().flatten().any(is_listed);
            (is_server || self.own_ports.contains(&port) && is_own(given)).then_some(OWN)
        }
    }
}

/// The IPv4 address to which a router translates an address in `64:ff9b::/96` (RFC 6052).
fn behind_nat64(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V6(it) if it.segments()[..6] == [0x64, 0xff9b, 0, 0, 0, 0] => {
            let [.., a, b, c, d] = it.octets();
            Ipv4Addr::new(a, b, c, d).into()
        }
        other => other,
    }
}

/// A network such as `10.0.0.0/8`, or one address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Network {
    address: IpAddr,
    /// The number of bits after the prefix.
    free_bits: u32,
}

impl Network {
    pub(crate) fn contains(&self, address: IpAddr) -> bool {
        let difference = match (address, self.address) {
            (IpAddr::V4(a), IpAddr::V4(b)) => u128::from(a.to_bits() ^ b.to_bits()),
            (IpAddr::V6(a), IpAddr::V6(b)) => a.to_bits() ^ b.to_bits(),
            _ => return false,
        };
        difference.checked_shr(self.free_bits).unwrap_or(0) == 0
    }
}

impl FromStr for Network {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let read = || {
            let (address, length) = text.split_once('/').unzip();
            let address: IpAddr = address.unwrap_or(text).parse().ok()?;
            let bits: u32 = if address.is_ipv4() { 32 } else { 128 };
            let free_bits = bits.checked_sub(length.map_or(Some(bits), |it| it.parse().ok())?)?;
            let address = if free_bits <= 32 { address.to_canonical() } else { address };
            Some(Self { address, free_bits })
        };
        read().ok_or("it is neither an IP address nor a network such as 10.0.0.0/8")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Opens no socket.
    #[test]
    fn closed_addresses_are_refused_in_every_form() {
        let gate = Gate {
            closed: ["10.96.0.0/12", "2001:db8:1::/48"].map(|it| it.parse().unwrap()).into(),
            open: ["127.0.0.1:3000", "10.96.0.7:443"].map(|it| it.parse().unwrap()).into(),
            own_ports: vec![9464],
            own_addresses: [("etcd".to_owned(), vec!["192.0.2.2:2379".parse().unwrap()])].into(),
        };
        let own: IpAddr = "192.0.2.1".parse().unwrap();
        for (addresses, expected) in [
            ("127.0.0.2:3000 127.0.0.1:1 0.0.0.0:1 169.254.0.1:1 [::]:1 [::1]:1", Some(LOCAL)),
            ("[fe80::1]:1 [::ffff:127.0.0.1]:1 [64:ff9b::a9fe:1]:1", Some(LOCAL)),
            ("100.100.100.200:80 [fd00:ec2::254]:80 [fd00:ec2::23]:80", Some(METADATA)),
            ("10.111.0.1:1 10.96.0.7:80 [::ffff:10.96.0.1]:1 [2001:db8:1::1]:1", Some(LISTED)),
            ("192.0.2.1:9464 [::ffff:192.0.2.1]:9464", Some(OWN)),
            ("192.0.2.2:2379 [::ffff:192.0.2.2]:2379 [64:ff9b::c000:202]:2379", Some(OWN)),
            ("127.0.0.1:3000 10.96.0.7:443 10.112.0.1:1 [2001:db8::1]:1", None),
            ("192.0.2.1:443 192.0.2.2:9464 [64:ff9b::c000:202]:1", None),
        ] {
            for address in addresses.split(' ') {
                let found = gate.check(address.parse().unwrap(), |it| it == own);
                assert_eq!(found, expected, "{address}");
            }
        }
    }

    #[test]
    fn networks_need_an_address_and_a_length_that_fits() {
        let is_valid = |it: &&str| it.parse::<Network>().is_ok();
        assert!(LOCAL_NETWORKS.iter().chain(&METADATA_NETWORKS).all(is_valid));
        assert!(!["", "10.0.0.0/33", "10.0.0.0/", "example.com", "10/8"].iter().any(is_valid));
    }
}
