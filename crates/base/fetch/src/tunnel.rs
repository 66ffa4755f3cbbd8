//! Hands a connection to another program, such as `ssh`, that must not open its own.

use std::io;
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::thread;

/// A loopback port. Its first connection is joined with the connection to the server.
pub struct Tunnel {
    pub port: u16,
    server: TcpStream,
    /// Holds the port, so that the connection in `drop` reaches no other program.
    _listener: TcpListener,
}

impl Tunnel {
    pub fn to(server: TcpStream) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let port = listener.local_addr()?.port();
        let waiting = listener.try_clone()?;
        let far = server.try_clone()?;
        // ssh reports an error as a closed connection.
        thread::spawn(move || waiting.accept().and_then(|(near, _)| join(&near, &far)));
        Ok(Self { port, server, _listener: listener })
    }
}

impl Drop for Tunnel {
    fn drop(&mut self) {
        let _ = self.server.shutdown(Shutdown::Both);
        // Ends the thread if ssh has never connected.
        let _ = TcpStream::connect((Ipv4Addr::LOCALHOST, self.port));
    }
}

/// Copies in both directions until `near` ends.
fn join(near: &TcpStream, far: &TcpStream) -> io::Result<()> {
    let pass = |mut from: &TcpStream, mut to: &TcpStream| {
        let copied = io::copy(&mut from, &mut to);
        to.shutdown(Shutdown::Write).and(copied.map(drop))
    };
    thread::scope(|scope| {
        scope.spawn(|| pass(near, far).and(far.shutdown(Shutdown::Both)));
        pass(far, near)
    })
}
