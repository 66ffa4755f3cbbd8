//! An HTTP proxy on loopback that passes the requests of another program through the gate.

use std::{
    io::{self, Write as _},
    net::{Ipv4Addr, TcpListener, TcpStream},
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use kogge_model::locks;

use crate::{
    access::Access,
    client::{Client, Options},
    proxy::Proxy,
    socks::read_head,
    tunnel::join,
    url::origin,
};

const TIMEOUT: Duration = Duration::from_secs(30);
/// The largest file over plain HTTP.
const MAX_BYTES: u64 = 64 << 20;

/// Has the access of a tenant, and uses the proxy of the environment. Stops when it is dropped.
pub struct GateProxy {
    pub port: u16,
    state: Arc<Mutex<State>>,
    /// Holds the port, so that the connection in `drop` reaches no other program.
    _listener: TcpListener,
}

#[derive(Default)]
struct State {
    is_stopped: bool,
    failure: Option<String>,
}

impl GateProxy {
    pub fn start() -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let (port, state) = (listener.local_addr()?.port(), Arc::<Mutex<State>>::default());
        let (waiting, shared) = (listener.try_clone()?, state.clone());
        thread::Builder::new().spawn(move || {
            let runs = |_: &io::Result<TcpStream>| !locks::lock(&shared).is_stopped;
            for near in waiting.incoming().take_while(runs).flatten() {
                let state = shared.clone();
                drop(thread::Builder::new().spawn(move || serve(&near, &state)));
            }
        })?;
        Ok(Self { port, state, _listener: listener })
    }

    /// The reason of the last request that failed. The program receives only a status.
    pub fn failure(&self) -> Option<String> {
        locks::lock(&self.state).failure.clone()
    }
}

impl Drop for GateProxy {
    fn drop(&mut self) {
        locks::lock(&self.state).is_stopped = true;
        // Wakes the thread that accepts connections.
        drop(TcpStream::connect((Ipv4Addr::LOCALHOST, self.port)));
    }
}

fn serve(mut near: &TcpStream, state: &Mutex<State>) -> io::Result<()> {
    near.set_read_timeout(Some(TIMEOUT))?;
    let head = read_head(near)?;
    near.set_read_timeout(None)?;
    let failure = match head.split(' ').take(2).collect::<Vec<_>>()[..] {
        ["CONNECT", server] => match connect(server) {
            Ok(far) => {
                return near.write_all(b"HTTP/1.1 200 OK\r\n\r\n").and_then(|()| join(near, &far));
            }
            Err(error) => format!("could not reach {server}: {error}"),
        },
        ["GET", url] => match get(url, &head) {
            Ok((status, body)) => return respond(near, status, &body),
            Err(error) => format!("could not get a file of {}: {}", origin(url), error.reason()),
        },
        _ => return respond(near, 405, &[]),
    };
    locks::lock(state).failure = Some(failure);
    respond(near, 502, &[])
}

fn connect(server: &str) -> io::Result<TcpStream> {
    let parts = server.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
    let parts = parts.ok_or_else(|| io::Error::other("it has no port"))?;
    let proxy = Proxy::from_environment(&format!("https://{server}"));
    Access::Network.connect(parts, proxy.as_ref().map(|it| (it, Access::Machine)), TIMEOUT)
}

/// Follows redirects too, since Go would use no proxy for one to loopback.
fn get(url: &str, head: &str) -> crate::Result<(u16, Vec<u8>)> {
    let mut headers = head.lines().filter_map(|it| it.split_once(": "));
    let authorization = headers.find(|it| it.0.eq_ignore_ascii_case("authorization"));
    let client = Client::new(&Options::new(Access::Network))?;
    let response = client.get(url, &[], authorization.map(|it| it.1))?;
    // A redirect that is left must not reach the program.
    let status = if response.status / 100 == 3 { 502 } else { response.status };
    Ok((status, response.bytes(MAX_BYTES)?))
}

fn respond(mut near: &TcpStream, status: u16, body: &[u8]) -> io::Result<()> {
    let length = body.len();
    let head =
        format!("HTTP/1.1 {status} -\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n");
    near.write_all(head.as_bytes()).and_then(|()| near.write_all(body))
}
