//! A proxy in front of an S3 server. It plays faults, and can serve TLS with a private authority.

use std::{
    io::{self, BufRead as _, BufReader, Read, Write},
    net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream},
    sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError},
    thread,
    time::Duration,
};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustls::{ServerConfig, ServerConnection, StreamOwned, pki_types::PrivatePkcs8KeyDer};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Answers 403. Like S3, the answer repeats the request's headers.
    Refuse,
    /// Answers 503.
    Busy,
    /// Answers 507.
    Full,
    /// Answers 501, as a server does for a header that it does not support.
    NotImplemented,
    /// Answers 400 to a request without a checksum, as a bucket with Object Lock does.
    NeedsChecksum,
    /// Answers 400 to a conditional write.
    Unconditional,
    /// Answers 301 unless the request is signed for this region.
    InRegion(&'static str),
    /// Delays the request.
    Slow(Duration),
    /// Holds the request until the proxy heals, and then drops it.
    Stall,
    /// Answers 200, but drops the request.
    Lose,
    /// Sends half of the response's body, and closes the connection.
    Cut,
    /// Sends half of the response's body, and holds the connection until the proxy heals.
    Freeze,
}

#[derive(Debug)]
struct Rule {
    method: String,
    part: String,
    fault: Fault,
    remaining: usize,
}

#[derive(Debug, Default)]
struct State {
    rules: Vec<Rule>,
    played: usize,
    requests: Vec<String>,
    heals: usize,
    is_stopped: bool,
}

#[derive(Debug)]
struct Shared {
    upstream: SocketAddr,
    state: Mutex<State>,
    healed: Condvar,
}

/// Stops when it is dropped.
#[derive(Debug)]
pub struct Proxy {
    address: SocketAddr,
    ca: Option<String>,
    shared: Arc<Shared>,
}

impl Proxy {
    pub fn start(upstream: SocketAddr) -> Self {
        Self::listen(upstream, None).expect("a port on loopback")
    }

    /// Serves a certificate for 127.0.0.1, which [`Proxy::ca`] has signed.
    pub fn start_tls(upstream: SocketAddr) -> Self {
        let tls = private_tls().expect("a certificate");
        Self::listen(upstream, Some(tls)).expect("a port on loopback")
    }

    fn listen(upstream: SocketAddr, tls: Option<(String, Arc<ServerConfig>)>) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let shared = Arc::new(Shared { upstream, state: Mutex::default(), healed: Condvar::new() });
        let (ca, config) = tls.unzip();
        let proxy = Self { address: listener.local_addr()?, ca, shared: shared.clone() };
        thread::spawn(move || {
            for client in listener.incoming().flatten().take_while(|_| !shared.lock().is_stopped) {
                let shared = shared.clone();
                let config = config.clone();
                thread::spawn(move || match config.and_then(|it| ServerConnection::new(it).ok()) {
                    Some(tls) => shared.serve(StreamOwned::new(tls, client)),
                    None => shared.serve(client),
                });
            }
        });
        Ok(proxy)
    }

    pub fn url(&self) -> String {
        format!("{}://{}", if self.ca.is_some() { "https" } else { "http" }, self.address)
    }

    /// The certificate of the authority in PEM. Empty without TLS.
    pub fn ca(&self) -> &str {
        self.ca.as_deref().unwrap_or_default()
    }

    /// Plays a fault for all requests with this method whose target contains `part`. An empty
    /// method matches all.
    pub fn play(&self, method: &str, part: &str, fault: Fault) {
        self.play_times(usize::MAX, method, part, fault);
    }

    pub fn play_times(&self, times: usize, method: &str, part: &str, fault: Fault) {
        let rule = Rule { method: method.into(), part: part.into(), fault, remaining: times };
        self.shared.lock().rules.push(rule);
    }

    /// Ends all faults.
    pub fn heal(&self) {
        let mut state = self.shared.lock();
        state.rules.clear();
        state.heals += 1;
        self.shared.healed.notify_all();
    }

    /// The number of requests that met a fault.
    pub fn played(&self) -> usize {
        self.shared.lock().played
    }

    /// The request line and the headers of each request so far.
    pub fn requests(&self) -> Vec<String> {
        self.shared.lock().requests.clone()
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.shared.lock().is_stopped = true;
        self.heal();
        // A connection wakes the listener.
        drop(TcpStream::connect(self.address));
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Serves one request.
    fn serve(&self, mut client: impl Read + Write) -> io::Result<()> {
        let (head, body) = read_request(&mut client)?;
        let heals = self.lock().heals;
        let hold = || drop(self.healed.wait_while(self.lock(), |it| it.heals == heals));
        let fault = self.record(&head);
        let mut response = match fault {
            Some(Fault::Refuse) => answer("403 Forbidden", &error("AccessDenied", &head)),
            Some(Fault::Busy) => answer("503 Service Unavailable", &error("SlowDown", "")),
            Some(Fault::Full) => answer("507 Insufficient Storage", &error("StorageFull", "")),
            Some(Fault::NotImplemented) => answer("501 Not Implemented", ""),
            Some(Fault::NeedsChecksum) if !head.contains("x-amz-checksum-") => {
                answer("400 Bad Request", &error("InvalidRequest: Content-MD5 is required", ""))
            }
            Some(Fault::Unconditional) if head.contains("if-none-match") => {
                answer("400 Bad Request", "")
            }
            Some(Fault::InRegion(it)) if !head.contains(&format!("/{it}/s3/")) => {
                answer(&format!("301 Moved Permanently\r\nx-amz-bucket-region: {it}"), "")
            }
            Some(Fault::Lose) => answer("200 OK", ""),
            Some(Fault::Stall) => {
                hold();
                Vec::new()
            }
            Some(Fault::Slow(delay)) => {
                thread::sleep(delay);
                self.forward(&head, &body)?
            }
            _ => self.forward(&head, &body)?,
        };
        if matches!(fault, Some(Fault::Cut | Fault::Freeze)) {
            let start = response.windows(4).position(|it| it == b"\r\n\r\n").map_or(0, |it| it + 4);
            response.truncate(start.midpoint(response.len()));
        }
        client.write_all(&response)?;
        client.flush()?;
        if fault == Some(Fault::Freeze) {
            hold();
        }
        Ok(())
    }

    /// Records a request, and returns its fault.
    fn record(&self, head: &str) -> Option<Fault> {
        let mut state = self.lock();
        state.requests.push(head.to_owned());
        let mut words = head.split(' ');
        let method = words.next()?;
        let target = words.next()?;
        let rule = state.rules.iter_mut().find(|it| {
            it.remaining > 0 && method.starts_with(&it.method) && target.contains(&it.part)
        })?;
        rule.remaining -= 1;
        let fault = rule.fault;
        state.played += 1;
        Some(fault)
    }

    fn forward(&self, head: &str, body: &[u8]) -> io::Result<Vec<u8>> {
        let mut upstream = TcpStream::connect(self.upstream)?;
        upstream.write_all(format!("{head}Connection: close\r\n\r\n").as_bytes())?;
        upstream.write_all(body)?;
        let mut response = Vec::new();
        upstream.read_to_end(&mut response).map(|_| response)
    }
}

/// Returns the head without its empty line, and the body.
fn read_request(client: impl Read) -> io::Result<(String, Vec<u8>)> {
    let mut client = BufReader::new(client);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        if client.read_line(&mut head)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    head.truncate(head.len() - 2);
    let length = |it: &str| it.to_lowercase().strip_prefix("content-length:")?.trim().parse().ok();
    let mut body = vec![0; head.lines().find_map(length).unwrap_or(0)];
    client.read_exact(&mut body)?;
    Ok((head, body))
}

fn answer(status: &str, body: &str) -> Vec<u8> {
    let headers = format!("ETag: \"0\"\r\nContent-Length: {}\r\nConnection: close", body.len());
    format!("HTTP/1.1 {status}\r\n{headers}\r\n\r\n{body}").into_bytes()
}

fn error(code: &str, request: &str) -> String {
    let request = format!("<CanonicalRequest>{request}</CanonicalRequest>");
    format!("<Error><Code>{code}</Code><Message>A played fault</Message>{request}</Error>")
}

fn private_tls() -> anyhow::Result<(String, Arc<ServerConfig>)> {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.distinguished_name.push(DnType::CommonName, "the authority of a test");
    let ca = CertifiedIssuer::self_signed(params, KeyPair::generate()?)?;
    let key = KeyPair::generate()?;
    let certificate = CertificateParams::new(["127.0.0.1".to_owned()])?.signed_by(&key, &ca)?;
    let key = PrivatePkcs8KeyDer::from(key.serialize_der());
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(vec![certificate.der().clone()], key.into())?;
    Ok((ca.pem(), Arc::new(config)))
}
