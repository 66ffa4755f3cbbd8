//! Connects over TCP to host names with several addresses, like Happy Eyeballs (RFC 8305).
//!
//! Some of the addresses may not work from here. So each is tried a little after the one before,
//! without waiting for its failure.

use std::{io, net::SocketAddr, time::Duration};

use futures::{StreamExt as _, stream::FuturesUnordered};
use socket2::{SockRef, TcpKeepalive};
use tokio::{
    net::{TcpStream, lookup_host},
    time::{Instant, sleep, timeout_at},
};

/// The delay from one address to the next.
pub(crate) const STAGGER: Duration = Duration::from_millis(300);

/// The idle time before a keepalive. A NAT would otherwise forget the connection of a silent log.
const KEEPALIVE: Duration = Duration::from_secs(30);

/// Connects to the first address of `host:port` that answers within `limit`.
pub async fn connect(address: &str, limit: Duration) -> io::Result<TcpStream> {
    connect_any(lookup_host(address).await?, limit).await
}

/// Connects to the first address that answers within `limit`. If none does and one refused, returns
/// that error: it shows that the machine is up.
pub(crate) async fn connect_any(
    addresses: impl IntoIterator<Item = SocketAddr>,
    limit: Duration,
) -> io::Result<TcpStream> {
    let until = Instant::now() + limit;
    let mut tries: FuturesUnordered<_> = addresses
        .into_iter()
        .zip(0..)
        .map(async |(address, turn): (SocketAddr, u32)| {
            sleep(STAGGER * turn).await;
            TcpStream::connect(address).await
        })
        .collect();
    let mut failed = io::Error::new(io::ErrorKind::AddrNotAvailable, "the host has no address");
    loop {
        let tried = match timeout_at(until, tries.next()).await {
            Ok(Some(tried)) => tried,
            Ok(None) => return Err(failed),
            Err(_) if failed.kind() == io::ErrorKind::ConnectionRefused => return Err(failed),
            Err(elapsed) => return Err(elapsed.into()),
        };
        match tried {
            Ok(stream) => {
                stream.set_nodelay(true)?;
                SockRef::from(&stream)
                    .set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE))?;
                return Ok(stream);
            }
            Err(_) if failed.kind() == io::ErrorKind::ConnectionRefused => {}
            Err(error) => failed = error,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    const SOON: Duration = Duration::from_secs(10);

    #[tokio::test]
    async fn dead_addresses_do_not_delay_the_others() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let here = listener.local_addr().unwrap();
        // The port of a listener that is closed again.
        let closed = TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap();
        let stream = connect_any([closed, here], SOON).await.unwrap();
        assert_eq!(stream.peer_addr().unwrap(), here);
        // No machine has that address.
        let invalid = "255.255.255.255:1".parse().unwrap();
        for both in [[closed, invalid], [invalid, closed]] {
            let error = connect_any(both, SOON).await.unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::ConnectionRefused);
        }
        assert!(connect_any([], SOON).await.is_err());
        // One refuses, and the other has not been tried yet.
        let slow = connect_any([closed, here], STAGGER / 3).await.unwrap_err();
        assert_eq!(slow.kind(), io::ErrorKind::ConnectionRefused);
    }
}
