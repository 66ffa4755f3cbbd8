//! Keeps the requests of tenants away from the hub's machine.
//!
//! The check is part of name resolution. It therefore covers redirects and proxies, and a name
//! cannot resolve to another address between the check and the connection.

use std::{io, net::IpAddr};

use ureq::{
    config::Config,
    http::Uri,
    unversioned::{
        resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver},
        transport::NextTimeout,
    },
};

pub(crate) const CLOSED: &str =
    "it is a loopback or link-local address of the hub's machine, which is closed to tenants";

/// The parts of this machine that a fetch may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// The network, the files and the SSH identity. For URLs of the machine's owner.
    Machine,
    /// Only the network, as in Flux. For URLs of tenants.
    Network,
}

/// Whether an address is loopback or link-local. Clouds serve credentials at link-local addresses.
pub(crate) fn is_local(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(it) => it.is_loopback() || it.is_link_local() || it.is_unspecified(),
        IpAddr::V6(it) => it.is_loopback() || it.is_unicast_link_local() || it.is_unspecified(),
    }
}

/// Resolves names, and refuses those with a local address.
#[derive(Debug, Default)]
pub(crate) struct TenantResolver(DefaultResolver);

impl Resolver for TenantResolver {
    fn resolve(
        &self,
        uri: &Uri,
        config: &Config,
        timeout: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, ureq::Error> {
        let addresses = self.0.resolve(uri, config, timeout)?;
        if addresses.iter().any(|it| is_local(it.ip())) {
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, CLOSED).into());
        }
        Ok(addresses)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn private_networks_are_not_local() {
        let check = |it: &str| is_local(it.parse().unwrap());
        for local in ["127.0.0.2", "0.0.0.0", "169.254.0.1", "::1", "fe80::1", "::ffff:127.0.0.1"] {
            assert!(check(local), "{local}");
        }
        for other in ["10.0.0.1", "192.0.2.1", "2001:db8::1"] {
            assert!(!check(other), "{other}");
        }
    }
}
