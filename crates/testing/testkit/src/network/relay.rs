//! A relay with delay and packet loss, as Linux' netem has them, from a seeded random source.

use std::{
    collections::BTreeMap,
    io,
    net::SocketAddr,
    sync::{Arc, Mutex, PoisonError, mpsc::sync_channel},
    thread::{self, JoinHandle},
    time::Duration,
};

use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::{TcpListener, TcpStream, UdpSocket},
    sync::{mpsc, oneshot},
    time::{Instant, sleep, sleep_until},
};

use super::namespace::Door;

/// The most senders to one UDP address. Datagrams of further senders are dropped.
const MAX_SENDERS: usize = 256;

/// The most pieces of a TCP stream that are delayed at a time.
const QUEUE: usize = 64;

/// Delay and loss of datagrams. Pieces of a TCP stream are delayed, never lost.
#[derive(Clone, Copy, Debug, Default)]
pub struct LinkConditions {
    /// Shortest and longest delay, evenly distributed. Datagrams overtake each other.
    pub delay: (Duration, Duration),
    pub loss_percent: u64,
}

/// Relays until it is dropped.
pub struct Relay {
    link: LinkState,
    stop: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Relay {
    /// Relays from the first address of each route, which is inside the network namespace, to the
    /// second.
    pub(super) fn start(
        door: Door,
        routes: Vec<(SocketAddr, SocketAddr)>,
        seed: u64,
    ) -> io::Result<Self> {
        let link = LinkState(Arc::new(Mutex::new((LinkConditions::default(), seed))));
        let (stop, stopped) = oneshot::channel();
        let (started, outcome) = sync_channel(1);
        let here = link.clone();
        let run = move || {
            let begun = door.enter().and_then(|()| begin(&here, routes));
            let runtime = match begun {
                Ok(runtime) => runtime,
                Err(error) => return drop(started.send(Err(error))),
            };
            // The caller still waits for the result.
            let _ = started.send(Ok(()));
            // An error means that the owner is gone, which stops the relay as well.
            let _ = runtime.block_on(stopped);
        };
        let thread = Some(thread::spawn(run));
        let relay = Self { link, stop: Some(stop), thread };
        outcome.recv().map_err(io::Error::other)??;
        Ok(relay)
    }

    /// Sets the conditions for new packets. Packets on their way keep theirs.
    pub fn set(&self, conditions: LinkConditions) {
        self.link.0.lock().unwrap_or_else(PoisonError::into_inner).0 = conditions;
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        drop(self.stop.take());
        // If the thread has panicked, the test has missed its packets already.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

fn begin(
    link: &LinkState,
    routes: Vec<(SocketAddr, SocketAddr)>,
) -> io::Result<tokio::runtime::Runtime> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        for (from, to) in routes {
            let udp = UdpSocket::bind(from).await?;
            let tcp = TcpListener::bind(from).await?;
            tokio::spawn(datagrams(link.clone(), udp, to));
            tokio::spawn(streams(link.clone(), tcp, to));
        }
        Ok::<_, io::Error>(())
    })?;
    Ok(runtime)
}

/// The conditions, and the state of the random numbers.
#[derive(Clone)]
struct LinkState(Arc<Mutex<(LinkConditions, u64)>>);

impl LinkState {
    /// The delay of the next packet, or `None` if it is lost.
    fn next(&self) -> Option<Duration> {
        let mut link = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let LinkConditions { delay: (least, most), loss_percent } = link.0;
        if random(&mut link.1) % 100 < loss_percent {
            return None;
        }
        let spread = u64::try_from(most.saturating_sub(least).as_micros()).unwrap_or(u64::MAX);
        let more = random(&mut link.1) % spread.saturating_add(1).max(1);
        Some(least + Duration::from_micros(more))
    }
}

/// splitmix64.
fn random(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mixed = (*state ^ (*state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// Relays datagrams. Each sender gets a socket towards the target, so that responses find the way back.
async fn datagrams(link: LinkState, socket: UdpSocket, to: SocketAddr) {
    let socket = Arc::new(socket);
    let mut senders: BTreeMap<SocketAddr, Arc<UdpSocket>> = BTreeMap::new();
    let mut buffer = vec![0; 1 << 16];
    loop {
        // An error here is about a datagram that this socket sent earlier.
        let Ok((length, from)) = socket.recv_from(&mut buffer).await else { continue };
        if !senders.contains_key(&from) {
            let Ok(onward) = towards(to).await else { continue };
            if senders.len() == MAX_SENDERS {
                continue;
            }
            let onward = Arc::new(onward);
            senders.insert(from, onward.clone());
            tokio::spawn(answers(link.clone(), onward, socket.clone(), from));
        }
        forward(&link, senders[&from].clone(), to, buffer[..length].to_vec());
    }
}

async fn towards(to: SocketAddr) -> io::Result<UdpSocket> {
    let socket = UdpSocket::bind("0.0.0.0:0").await?;
    socket.connect(to).await?;
    Ok(socket)
}

async fn answers(link: LinkState, from: Arc<UdpSocket>, by: Arc<UdpSocket>, to: SocketAddr) {
    let mut buffer = vec![0; 1 << 16];
    loop {
        // An error here is about a datagram that this socket sent earlier.
        let Ok(length) = from.recv(&mut buffer).await else { continue };
        forward(&link, by.clone(), to, buffer[..length].to_vec());
    }
}

fn forward(link: &LinkState, by: Arc<UdpSocket>, to: SocketAddr, bytes: Vec<u8>) {
    let Some(delay) = link.next() else { return };
    tokio::spawn(async move {
        sleep(delay).await;
        // Without a listener the packet is lost.
        let _ = if by.peer_addr().is_ok() {
            by.send(&bytes).await
        } else {
            by.send_to(&bytes, to).await
        };
    });
}

async fn streams(link: LinkState, listener: TcpListener, to: SocketAddr) {
    while let Ok((here, _)) = listener.accept().await {
        let link = link.clone();
        tokio::spawn(async move {
            let Ok(there) = TcpStream::connect(to).await else { return };
            let (read, write) = here.into_split();
            let (read_there, write_there) = there.into_split();
            tokio::spawn(pieces(link.clone(), read, write_there));
            pieces(link, read_there, write).await;
        });
    }
}

/// Relays one direction of a stream until it ends.
async fn pieces(
    link: LinkState,
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin + Send + 'static,
) {
    let (send, mut queue) = mpsc::channel::<(Instant, Vec<u8>)>(QUEUE);
    tokio::spawn(async move {
        while let Some((due, bytes)) = queue.recv().await {
            sleep_until(due).await;
            if to.write_all(&bytes).await.is_err() {
                return;
            }
        }
        // The other end may have closed already.
        let _ = to.shutdown().await;
    });
    let mut buffer = vec![0; 1 << 14];
    while let Ok(length) = from.read(&mut buffer).await {
        let due = Instant::now() + link.next().unwrap_or_default();
        if length == 0 || send.send((due, buffer[..length].to_vec())).await.is_err() {
            return;
        }
    }
}
