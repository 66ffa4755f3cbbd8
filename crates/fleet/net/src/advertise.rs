//! The addresses that a member advertises to the fleet.

use std::net::{Ipv6Addr, SocketAddr};

use kogge_gossip::MemberInfo;

use crate::identity::Identity;

/// Adds a member's identity and addresses to its info. `listen` is the address of its socket, if it
/// accepts links. An unspecified address (`0.0.0.0`) is not advertised.
pub(crate) fn complete(
    mut info: MemberInfo,
    identity: &Identity,
    advertise: &[String],
    listen: Option<SocketAddr>,
) -> MemberInfo {
    info.uid = identity.uid;
    info.credential.clone_from(&identity.issued.credential);
    info.addresses.clear();
    if let Some(address) = listen {
        info.addresses.extend(advertise.iter().map(|it| with_port(it, address.port())));
        if info.addresses.is_empty() && !address.ip().is_unspecified() {
            info.addresses.push(address.to_string());
        }
    }
    info.dialable = !info.addresses.is_empty();
    info.reachability_unknown = listen.is_some() && !info.dialable;
    info
}

/// Returns `host:port`. `host` may have a port already, and may be an IPv6 address without
/// brackets.
fn with_port(host: &str, port: u16) -> String {
    if host.parse::<Ipv6Addr>().is_ok() {
        return format!("[{host}]:{port}");
    }
    let has_port = host.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    if has_port { host.to_owned() } else { format!("{host}:{port}") }
}

#[cfg(test)]
mod tests {
    use super::with_port;

    #[test]
    fn hosts_without_port_get_the_listening_port() {
        for (host, want) in [
            ("hub.example", "hub.example:7"),
            ("hub.example:9", "hub.example:9"),
            ("10.0.0.1", "10.0.0.1:7"),
            ("::1", "[::1]:7"),
            ("[::1]:9", "[::1]:9"),
        ] {
            assert_eq!(with_port(host, 7), want);
        }
    }
}
