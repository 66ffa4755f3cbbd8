//! A proxy on the loopback interface that speaks HTTP's CONNECT and SOCKS5. It knows one name,
//! [`NAME`], for the loopback address.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::thread;

/// No resolver has this name, so only a request through the proxy reaches a server under it.
pub const NAME: &str = "git.invalid";
pub const LOGIN: (&str, &str) = ("user", "p@ss");
const BASIC: &str = "Basic dXNlcjpwQHNz";

/// Starts the proxy and returns its host and port. It runs until the test's process ends.
pub fn start() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            thread::spawn(move || serve(client));
        }
    });
    address
}

fn serve(mut client: TcpStream) -> io::Result<()> {
    let is_socks = read(&mut client, 1)? == [5];
    let Some(port) = if is_socks { socks(&mut client) } else { connect(&mut client) }? else {
        return Ok(());
    };
    let server = TcpStream::connect(("127.0.0.1", port))?;
    let pass = |mut from: &TcpStream, mut to: &TcpStream| {
        let _ = io::copy(&mut from, &mut to);
        to.shutdown(Shutdown::Write)
    };
    thread::scope(|scope| {
        scope.spawn(|| pass(&client, &server));
        pass(&server, &client)
    })
}

fn connect(client: &mut TcpStream) -> io::Result<Option<u16>> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(read(client, 1)?[0].into());
    }
    let target = head.split(' ').nth(1).and_then(|it| it.strip_prefix(NAME)?.strip_prefix(':'));
    let port = target.and_then(|it| it.parse().ok()).filter(|_| head.contains(BASIC));
    write!(client, "HTTP/1.1 {} -\r\n\r\n", if port.is_some() { 200 } else { 407 })?;
    Ok(port)
}

fn socks(client: &mut TcpStream) -> io::Result<Option<u16>> {
    let _methods = sized(client)?;
    client.write_all(&[5, 2])?;
    read(client, 1)?;
    let is_known = sized(client)? == LOGIN.0.as_bytes() && sized(client)? == LOGIN.1.as_bytes();
    client.write_all(&[1, u8::from(!is_known)])?;
    if !is_known || read(client, 4)? != [5, 1, 0, 3] || sized(client)? != NAME.as_bytes() {
        return Ok(None);
    }
    let port = read(client, 2)?;
    client.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0])?;
    Ok(Some(u16::from_be_bytes([port[0], port[1]])))
}

fn sized(client: &mut TcpStream) -> io::Result<Vec<u8>> {
    let length = read(client, 1)?[0];
    read(client, length.into())
}

fn read(client: &mut TcpStream, length: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; length];
    client.read_exact(&mut bytes).map(|()| bytes)
}
