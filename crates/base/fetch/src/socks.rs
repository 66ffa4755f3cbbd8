//! Plain connections through a proxy: with SOCKS5 (RFC 1928, RFC 1929), or with HTTP's CONNECT.

use std::{
    io::{self, Read, Write},
    net::{IpAddr, TcpStream},
    time::Duration,
};

use crate::{access::Access, credentials::Login, proxy::Proxy};

const MAX_HEAD_BYTES: usize = 16 << 10;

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
    /// until then. With [`Access::Network`] the address of the proxy must be open.
    pub fn connect(
        &self,
        host: &str,
        port: u16,
        access: Access,
        timeout: Duration,
    ) -> io::Result<TcpStream> {
        let proxy = self.to_ureq().ok().filter(|_| !self.address().starts_with("https:"));
        let proxy =
            proxy.ok_or_else(|| io::Error::other("its address must not start with https"))?;
        let mut stream = access.connect(proxy.host(), proxy.port(), None, timeout)?;
        stream.set_read_timeout(Some(timeout))?;
        let login = proxy.username().map(|it| (it, proxy.password().unwrap_or_default()));
        if self.is_socks() {
            log_in(&mut stream, login)?;
            request(&mut stream, host, port)?;
        } else {
            request_over_http(&mut stream, host, port, login)?;
        }
        stream.set_read_timeout(None)?;
        Ok(stream)
    }
}

fn request_over_http(
    stream: &mut TcpStream,
    host: &str,
    port: u16,
    login: Option<(&str, &str)>,
) -> io::Result<()> {
    let server =
        if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
    let mut head = format!("CONNECT {server} HTTP/1.1\r\nHost: {server}\r\n");
    if let Some((username, password)) = login {
        let login = Login { username: username.to_owned(), password: password.to_owned() };
        head.push_str(&format!("Proxy-Authorization: {}\r\n", login.header()));
    }
    stream.write_all((head + "\r\n").as_bytes())?;
    match read_head(stream)?.split_whitespace().nth(1).and_then(|it| it.parse::<u16>().ok()) {
        Some(200..=299) => Ok(()),
        Some(status) => Err(io::Error::other(format!("it answered {status}"))),
        None => Err(io::Error::other("it is not an HTTP proxy")),
    }
}

/// Reads the head of an HTTP message, and no byte after it.
fn read_head(mut stream: &TcpStream) -> io::Result<String> {
    let mut head = Vec::new();
    let mut byte = [0];
    while !head.ends_with(b"\r\n\r\n") {
        if head.len() == MAX_HEAD_BYTES {
            return Err(io::Error::other("the head of its message is too long"));
        }
        stream.read_exact(&mut byte)?;
        head.extend(byte);
    }
    Ok(String::from_utf8_lossy(&head).into_owned())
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
