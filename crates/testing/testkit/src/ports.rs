//! Free ports on loopback.

use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::sync::{Mutex, PoisonError};

/// The start of the pairs of ports. They end below the ports that the system hands out by itself.
const FIRST: u16 = 20_000;
const PAIRS: u16 = 4_000;

/// Returns a port on 127.0.0.1 that nothing listens on. No other test gets it until this process ends.
///
/// A test may stop its server and start it again. Meanwhile the server of another test must not
/// take the port, and answer this test's clients. So a listener on the next port marks it as taken.
pub fn free() -> io::Result<u16> {
    static MARKS: Mutex<Vec<TcpListener>> = Mutex::new(Vec::new());
    let listen = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
    // Processes start far apart, since the servers of a test that has just ended may still run.
    let start = u16::try_from(std::process::id().wrapping_mul(97) % u32::from(PAIRS)).unwrap_or(0);
    for pair in (start..PAIRS).chain(0..start) {
        let port = FIRST + 2 * pair;
        let Ok(mark) = listen(port + 1) else { continue };
        if listen(port).is_ok() {
            MARKS.lock().unwrap_or_else(PoisonError::into_inner).push(mark);
            return Ok(port);
        }
    }
    Err(io::Error::new(io::ErrorKind::AddrNotAvailable, "no port for tests is free"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn ports_differ_and_can_be_listened_on() {
        let ports: BTreeSet<u16> = (0..50).map(|_| free().unwrap()).collect();
        assert_eq!(ports.len(), 50);
        let last = *ports.last().unwrap();
        TcpListener::bind((Ipv4Addr::LOCALHOST, last)).unwrap();
    }
}
