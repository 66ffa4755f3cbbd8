//! Connections through a SOCKS5 proxy for other protocols than HTTP (RFC 1928, RFC 1929).

use std::{
    io::{self, Read, Write},
    net::{IpAddr, TcpStream, ToSocketAddrs},
    time::Duration,
};

use crate::{
    access::{Access, CLOSED, is_local},
    proxy::Proxy,
};

const VERSION: u8 = 5;
const NO_LOGIN: u8 = 0;
const PASSWORD: u8 = 2;
const CONNECT: u8 = 1;
// The types of addresses.
const IPV4: u8 = 1;
const NAME: u8 = 3;
const IPV6: u8 = 4;

impl Proxy {
    /// Connects to `host` through this proxy, which resolves the name. `timeout` limits each step
    /// until then. With [`Access::Network`] the proxy must not be on this machine.
    pub fn connect(
        &self,
        (host, port): (&str, u16),
        access: Access,
        timeout: Duration,
    ) -> io::Result<TcpStream> {
        let proxy = self.to_ureq().ok().filter(|_| self.is_socks());
        let proxy = proxy.ok_or_else(|| io::Error::other("ssh needs a socks5 proxy"))?;
        let addresses = (proxy.host().trim_matches(['[', ']']), proxy.port()).to_socket_addrs()?;
        let mut stream = Err(io::Error::other("its name has no address"));
        for address in addresses {
            if access == Access::Network && is_local(address.ip()) {
                return Err(io::Error::other(CLOSED));
            }
            stream = stream.or_else(|_| TcpStream::connect_timeout(&address, timeout));
        }
        let mut stream = stream?;
        stream.set_read_timeout(Some(timeout))?;
        log_in(&mut stream, proxy.username().map(|it| (it, proxy.password().unwrap_or_default())))?;
        request(&mut stream, host, port)?;
        stream.set_read_timeout(None)?;
        Ok(stream)
    }
}

fn log_in(stream: &mut TcpStream, login: Option<(&str, &str)>) -> io::Result<()> {
    let offer: &[u8] =
        if login.is_some() { &[VERSION, 2, NO_LOGIN, PASSWORD] } else { &[VERSION, 1, NO_LOGIN] };
    stream.write_all(offer)?;
    match (read(stream)?, login) {
        ([VERSION, NO_LOGIN], _) => Ok(()),
        ([VERSION, PASSWORD], Some((user, password))) => {
            stream.write_all(&[vec![1], sized(user)?, sized(password)?].concat())?;
            match read(stream)? {
                [_, 0] => Ok(()),
                _ => Err(io::Error::other("it refused the username and the password")),
            }
        }
        ([VERSION, _], _) => Err(io::Error::other("it needs other credentials")),
        _ => Err(io::Error::other("it is not a SOCKS5 proxy")),
    }
}

fn request(stream: &mut TcpStream, host: &str, port: u16) -> io::Result<()> {
    let (kind, address) = match host.trim_matches(['[', ']']).parse() {
        Ok(IpAddr::V4(it)) => (IPV4, it.octets().to_vec()),
        Ok(IpAddr::V6(it)) => (IPV6, it.octets().to_vec()),
        Err(_) => (NAME, sized(host)?),
    };
    let head = [VERSION, CONNECT, 0, kind];
    stream.write_all(&[head.as_slice(), &address, &port.to_be_bytes()].concat())?;
    let length = match read(stream)? {
        [_, 0, _, IPV4] => 4,
        [_, 0, _, IPV6] => 16,
        [_, 0, _, _] => read::<1>(stream)?[0].into(),
        [_, code, ..] => {
            return Err(io::Error::other(format!("it could not connect (SOCKS5 reply {code})")));
        }
    };
    // The reply ends with the address and the port that the proxy uses.
    stream.read_exact(&mut vec![0; length + 2])
}

fn read<const N: usize>(stream: &mut TcpStream) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    stream.read_exact(&mut bytes).map(|()| bytes)
}

/// A text after its length.
fn sized(text: &str) -> io::Result<Vec<u8>> {
    let too_long = |_| io::Error::other("a name or a password has more than 255 bytes");
    Ok([&[u8::try_from(text.len()).map_err(too_long)?], text.as_bytes()].concat())
}
