//! Passes the connections of tenants through the [`Gate`].
//!
//! The check is part of name resolution. It therefore covers redirects and proxies, and a name
//! cannot resolve to another address between the check and the connection.

use std::{
    io,
    net::{SocketAddr, TcpStream, ToSocketAddrs as _},
    sync::mpsc::channel,
    thread,
    time::Duration,
};

use ureq::{
    config::Config,
    http::Uri,
    unversioned::{
        resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver},
        transport::NextTimeout,
    },
};

use crate::{gate::Gate, proxy::Proxy};

/// A network with a proxy may never answer a query for an outside name.
const LOOKUP_BEFORE_PROXY: Duration = Duration::from_secs(1);

/// The parts of this machine that a fetch may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// The network, the files and the SSH identity. For URLs of the machine's owner.
    Machine,
    /// Only the addresses that the [`Gate`] leaves open. For URLs of tenants.
    Network,
}

impl Access {
    /// Connects to a host and a port. A proxy comes with the access to its own address, which is
    /// [`Access::Machine`] for that of the environment. `timeout` limits each step.
    pub fn connect(
        self,
        host: &str,
        port: u16,
        proxy: Option<(&Proxy, Self)>,
        timeout: Duration,
    ) -> io::Result<TcpStream> {
        let host = host.trim_matches(['[', ']']);
        if let Some((proxy, access)) = proxy {
            self.check_name(host, port, access == Self::Machine)?;
            let failed = |it| io::Error::other(format!("the proxy failed: {it}"));
            return proxy.connect(host, port, access, timeout).map_err(failed);
        }
        let mut stream = Err(io::Error::other("its name has no address"));
        for address in self.open_ones((host, port).to_socket_addrs()?.collect())? {
            stream = stream.or_else(|_| TcpStream::connect_timeout(&address, timeout));
        }
        stream
    }

    /// Refuses a closed address before a proxy resolves the name. With `resolves`, that includes
    /// the addresses that this machine finds for the name.
    pub(crate) fn check_name(self, host: &str, port: u16, resolves: bool) -> io::Result<()> {
        let mut addresses = Vec::from_iter(host.parse().map(|it| SocketAddr::new(it, port)));
        if self == Self::Network && resolves && addresses.is_empty() {
            let (send, receive) = channel();
            let server = (host.to_owned(), port);
            thread::Builder::new().spawn(move || drop(send.send(server.to_socket_addrs())))?;
            let found = receive.recv_timeout(LOOKUP_BEFORE_PROXY);
            addresses.extend(found.into_iter().flatten().flatten());
        }
        // The proxy may connect to any of the addresses.
        addresses.into_iter().try_for_each(|it| self.open_ones(vec![it]).map(drop))
    }

    /// Removes the closed addresses. Fails if only such were given.
    fn open_ones(self, mut addresses: Vec<SocketAddr>) -> io::Result<Vec<SocketAddr>> {
        let refusal = |it: &SocketAddr| Gate::refusal(*it).filter(|_| self == Self::Network);
        let first = addresses.first().and_then(refusal);
        addresses.retain(|it| refusal(it).is_none());
        match first.filter(|_| addresses.is_empty()) {
            Some(reason) => Err(io::Error::new(io::ErrorKind::PermissionDenied, reason)),
            None => Ok(addresses),
        }
    }
}

impl Resolver for Access {
    fn resolve(
        &self,
        uri: &Uri,
        config: &Config,
        timeout: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, ureq::Error> {
        let found = DefaultResolver::default().resolve(uri, config, timeout)?;
        let mut open = self.empty();
        for address in self.open_ones(found.to_vec())? {
            open.push(address);
        }
        Ok(open)
    }
}
