//! Servers on loopback that fail in a known way.

use std::{
    io::{Read as _, Write as _},
    net::{TcpListener, TcpStream},
    thread,
};

/// A server that accepts connections and never answers. The caller holds it.
pub fn silent() -> (TcpListener, u16) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = listener.local_addr().expect("bound").port();
    (listener, port)
}

/// A server that refuses every request with 401 and repeats the request's head in its answer, as
/// some proxies do. It ends with the test.
pub fn refusing() -> u16 {
    let (listener, port) = silent();
    thread::spawn(move || listener.incoming().flatten().for_each(refuse));
    port
}

fn refuse(mut stream: TcpStream) {
    let mut head = Vec::new();
    let mut part = [0; 1024];
    while !head.windows(4).any(|it| it == b"\r\n\r\n") {
        match stream.read(&mut part) {
            Ok(0) | Err(_) => return,
            Ok(count) => head.extend(&part[..count]),
        }
    }
    let head = String::from_utf8_lossy(&head);
    let length = head.len();
    // The caller may have gone.
    let _ = write!(
        stream,
        "HTTP/1.1 401 Unauthorized\r\nWWW-Authenticate: Basic realm=\"git\"\r\n\
         Content-Type: text/plain\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{head}"
    );
}
