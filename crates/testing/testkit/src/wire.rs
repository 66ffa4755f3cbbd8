//! A TCP proxy between hub and member, with faults.

use std::{
    io::{ErrorKind, Read as _, Write as _},
    net::{Shutdown, TcpListener, TcpStream},
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, AtomicU8, Ordering},
    },
    thread,
    time::Duration,
};

/// A connection to a server that can be cut, or fall silent.
pub struct Wire {
    pub address: String,
    state: Arc<AtomicU8>,
    open: Arc<Mutex<Vec<TcpStream>>>,
    trap: Arc<Mutex<Trap>>,
}

/// Catches the next data from a client that contains a text. Its connection then falls silent.
#[derive(Default)]
struct Trap {
    text: Option<&'static str>,
    /// Whether the server still gets the data.
    delivers: bool,
    caught: Option<Vec<u8>>,
    /// Data with this text passes only after this time.
    delay: Option<(&'static str, Duration)>,
}

const OPEN: u8 = 0;
const CUT: u8 = 1;
/// Connections stay open, but no data passes.
const SILENT: u8 = 2;

impl Wire {
    pub fn to(server: &str) -> Self {
        Self::to_any(vec![server.to_owned()])
    }

    /// A plain load balancer: each connection goes to the next server that accepts it.
    pub fn to_any(mut servers: Vec<String>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("bound").to_string();
        let it =
            Self { address, state: Arc::default(), open: Arc::default(), trap: Arc::default() };
        let trap = it.trap.clone();
        let state = it.state.clone();
        let open = it.open.clone();
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let mut open = open.lock().expect("no holder panics");
                match state.load(Ordering::SeqCst) {
                    CUT => {}
                    SILENT => open.push(client),
                    _ => {
                        servers.rotate_left(1);
                        let Some(server) =
                            servers.iter().find_map(|it| TcpStream::connect(it).ok())
                        else {
                            continue;
                        };
                        let is_dead = Arc::<AtomicBool>::default();
                        forward(&client, &server, &state, is_dead.clone(), trap.clone());
                        forward(&server, &client, &state, is_dead, Arc::default());
                        open.extend([client, server]);
                    }
                }
            }
        });
        it
    }

    pub fn cut(&self) {
        self.state.store(CUT, Ordering::SeqCst);
        for stream in self.open.lock().expect("no holder panics").drain(..) {
            // An error means that the stream has ended already.
            let _ = stream.shutdown(Shutdown::Both);
        }
    }

    pub fn fall_silent(&self) {
        self.state.store(SILENT, Ordering::SeqCst);
    }

    /// Lets the next request with this text arrive, but not its answer.
    pub fn lose_answer_to(&self, text: &'static str) {
        *self.trap() = Trap { text: Some(text), delivers: true, ..Trap::default() };
    }

    /// Keeps the next request with this text from the server. All of the wire falls silent.
    pub fn hold(&self, text: &'static str) {
        *self.trap() = Trap { text: Some(text), delivers: false, ..Trap::default() };
    }

    /// Delays each request with this text, and those behind it.
    pub fn delay(&self, text: &'static str, time: Duration) {
        self.trap().delay = Some((text, time));
    }

    pub fn caught(&self) -> Option<Vec<u8>> {
        self.trap().caught.clone()
    }

    fn trap(&self) -> MutexGuard<'_, Trap> {
        self.trap.lock().expect("no holder panics")
    }

    pub fn repair(&self) {
        self.state.store(OPEN, Ordering::SeqCst);
    }
}

/// Copies data until either side closes. After a silence it copies nothing more, even if the wire
/// is fixed.
fn forward(
    from: &TcpStream,
    to: &TcpStream,
    state: &Arc<AtomicU8>,
    is_dead: Arc<AtomicBool>,
    trap: Arc<Mutex<Trap>>,
) {
    let (Ok(mut from), Ok(mut to)) = (from.try_clone(), to.try_clone()) else { return };
    let state = state.clone();
    thread::spawn(move || {
        let mut buffer = [0; 1 << 14];
        let mut is_holding = false;
        from.set_read_timeout(Some(Duration::from_millis(20))).expect("a socket has timeouts");
        // An error means that the stream has ended already.
        let _ = to.set_nodelay(true);
        loop {
            let read = from.read(&mut buffer);
            is_dead.fetch_or(state.load(Ordering::SeqCst) == SILENT, Ordering::SeqCst);
            let data = match read {
                Ok(0) => break,
                Ok(_) if is_dead.load(Ordering::SeqCst) => continue,
                Ok(count) => &buffer[..count],
                Err(it) if matches!(it.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
                    continue;
                }
                Err(_) => break,
            };
            let mut trap = trap.lock().expect("no holder panics");
            let has = |text: &str| data.windows(text.len()).any(|it| it == text.as_bytes());
            let delay = trap.delay.filter(|(text, _)| has(text));
            if trap.text.take_if(|text| has(text)).is_some() {
                is_dead.store(true, Ordering::SeqCst);
                trap.caught = Some(data.to_vec());
                is_holding = !trap.delivers;
            }
            drop(trap);
            if let Some((_, time)) = delay {
                thread::park_timeout(time);
            }
            if is_holding {
                state.store(SILENT, Ordering::SeqCst);
            } else if to.write_all(data).is_err() {
                break;
            }
        }
        if !is_holding {
            // An error means that the stream has ended already.
            let _ = to.shutdown(Shutdown::Both);
        }
    });
}
