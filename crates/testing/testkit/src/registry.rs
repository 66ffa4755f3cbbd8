//! A file server and OCI registry on loopback, over plain HTTP. It records its requests.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, BufRead, BufReader, Write},
    net::{SocketAddr, TcpListener, TcpStream},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    thread,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use sha2::{Digest as _, Sha256};

/// Few, so that clients must follow pages.
const TAGS_PER_PAGE: usize = 2;
const TOKEN: &str = "token-of-the-test";

/// The credentials that the server requires: a user and a password.
#[derive(Clone, Copy, Debug, Default)]
pub enum Auth {
    #[default]
    None,
    Basic(&'static str, &'static str),
    /// The client exchanges them for a token, as with most registries.
    Token(&'static str, &'static str),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    pub method: String,
    /// With the query.
    pub path: String,
    pub authorization: Option<String>,
    /// The status of the response.
    pub status: u16,
}

/// Stops when it is dropped.
pub struct Server {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    replies: BTreeMap<String, Reply>,
    /// By repository.
    tags: BTreeMap<String, BTreeSet<String>>,
    auth: Auth,
    requests: Vec<Request>,
    is_stopped: bool,
}

#[derive(Clone)]
struct Reply {
    status: u16,
    header: Option<String>,
    body: Vec<u8>,
}

impl Reply {
    fn ok(body: impl Into<Vec<u8>>) -> Self {
        Self { status: 200, header: None, body: body.into() }
    }

    fn empty(status: u16, header: Option<String>) -> Self {
        Self { status, header, body: Vec::new() }
    }
}

impl Server {
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("loopback has a free port");
        let address = listener.local_addr().expect("the listener is bound");
        let state = Arc::<Mutex<State>>::default();
        let shared = state.clone();
        thread::spawn(move || {
            for stream in listener.incoming().flatten().take_while(|_| !lock(&shared).is_stopped) {
                let state = shared.clone();
                thread::spawn(move || serve(&stream, &state));
            }
        });
        Self { address, state }
    }

    /// `127.0.0.1:PORT`
    pub fn host(&self) -> String {
        self.address.to_string()
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    pub fn put(&self, path: &str, body: impl Into<Vec<u8>>) {
        lock(&self.state).replies.insert(path.to_owned(), Reply::ok(body));
    }

    /// Sets the whole response for a path. `headers` has lines such as `retry-after: 1`.
    pub fn respond(&self, path: &str, status: u16, headers: &[&str], body: impl Into<Vec<u8>>) {
        let header = Some(headers.join("\r\n")).filter(|it| !it.is_empty());
        let reply = Reply { status, header, body: body.into() };
        lock(&self.state).replies.insert(path.to_owned(), reply);
    }

    pub fn redirect(&self, path: &str, location: &str) {
        let reply = Reply::empty(307, Some(format!("location: {location}")));
        lock(&self.state).replies.insert(path.to_owned(), reply);
    }

    pub fn remove(&self, path: &str) {
        lock(&self.state).replies.remove(path);
    }

    pub fn require(&self, auth: Auth) {
        lock(&self.state).auth = auth;
    }

    pub fn requests(&self) -> Vec<Request> {
        lock(&self.state).requests.clone()
    }

    /// Stores an artifact. Each blob has its media type. Returns the digest of the manifest.
    pub fn push(
        &self,
        repository: &str,
        tag: &str,
        config: (&str, &[u8]),
        layers: &[(&str, &[u8])],
        annotations: &[(&str, &str)],
    ) -> String {
        let blob = |(media_type, content): &(&str, &[u8])| {
            let digest = digest(content);
            let size = content.len();
            self.put(&format!("/v2/{repository}/blobs/{digest}"), *content);
            format!(r#"{{"mediaType":"{media_type}","digest":"{digest}","size":{size}}}"#)
        };
        let layers: Vec<String> = layers.iter().map(blob).collect();
        let annotations: Vec<String> =
            annotations.iter().map(|(name, value)| format!("{name:?}:{value:?}")).collect();
        let manifest = format!(
            r#"{{"schemaVersion":2,"config":{},"layers":[{}],"annotations":{{{}}}}}"#,
            blob(&config),
            layers.join(","),
            annotations.join(",")
        );
        let digest = digest(manifest.as_bytes());
        for reference in [tag, &digest] {
            let path = format!("/v2/{repository}/manifests/{reference}");
            let header = format!("docker-content-digest: {digest}");
            self.respond(&path, 200, &[&header], manifest.as_str());
        }
        lock(&self.state).tags.entry(repository.to_owned()).or_default().insert(tag.to_owned());
        digest
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        lock(&self.state).is_stopped = true;
        // Wakes the thread that accepts connections.
        drop(TcpStream::connect(self.address));
    }
}

impl State {
    fn reply(&self, request: &Request, address: SocketAddr) -> Reply {
        let (path, query) = request.path.split_once('?').unwrap_or((&request.path, ""));
        let has = |value: &str| request.authorization.as_deref() == Some(value);
        let has_login = |user, password| {
            has(&format!("Basic {}", STANDARD.encode(format!("{user}:{password}"))))
        };
        let challenge = |it: &str| Reply::empty(401, Some(format!("www-authenticate: {it}")));
        match self.auth {
            Auth::Basic(user, password) if !has_login(user, password) => challenge("Basic"),
            Auth::Token(user, password) if path == "/token" && has_login(user, password) => {
                Reply::ok(format!(r#"{{"token":"{TOKEN}"}}"#))
            }
            Auth::Token(..) if !has(&format!("Bearer {TOKEN}")) => {
                challenge(&format!(r#"Bearer realm="http://{address}/token",service="test""#))
            }
            _ => {
                let reply = self.replies.get(path).cloned().or_else(|| self.tags(path, query));
                reply.unwrap_or(Reply::empty(404, None))
            }
        }
    }

    fn tags(&self, path: &str, query: &str) -> Option<Reply> {
        let all = self.tags.get(path.strip_prefix("/v2/")?.strip_suffix("/tags/list")?)?;
        let after = query.strip_prefix("last=").unwrap_or_default();
        let page: Vec<_> =
            all.iter().filter(|it| it.as_str() > after).take(TAGS_PER_PAGE).collect();
        let last = page.last().filter(|it| Some(**it) != all.last());
        let header = last.map(|it| format!(r#"link: <{path}?last={it}>; rel="next""#));
        Some(Reply { header, ..Reply::ok(format!(r#"{{"tags":{page:?}}}"#)) })
    }
}

fn serve(mut stream: &TcpStream, state: &Mutex<State>) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    // Other bytes are a TLS handshake, which has no line break to wait for.
    if !reader.fill_buf()?.first().is_some_and(u8::is_ascii_uppercase) {
        return stream.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n");
    }
    let head: Vec<String> =
        reader.lines().map_while(Result::ok).take_while(|it| !it.is_empty()).collect();
    let word =
        |at| head.first().and_then(|it| it.split(' ').nth(at)).unwrap_or_default().to_owned();
    let sent = |name: &str| {
        let mut headers = head.iter().filter_map(|it| it.split_once(": "));
        headers.find(|it| it.0.eq_ignore_ascii_case(name)).map(|it| it.1.to_owned())
    };
    let authorization = sent("authorization");
    let request = Request { method: word(0), path: word(1), authorization, status: 0 };
    let Reply { mut status, header, mut body } = lock(state).reply(&request, stream.local_addr()?);
    let known = sent("if-none-match").map(|it| format!("etag: {it}"));
    if known.zip(header.as_ref()).is_some_and(|(it, header)| header.contains(&it)) {
        status = 304;
    }
    if status == 304 || request.method == "HEAD" {
        body.clear();
    }
    lock(state).requests.push(Request { status, ..request });
    let header = header.map(|it| it + "\r\n").unwrap_or_default();
    let length = body.len();
    let head = format!(
        "HTTP/1.1 {status} \r\n{header}content-length: {length}\r\nconnection: close\r\n\r\n"
    );
    stream.write_all(&[head.into_bytes(), body].concat())
}

fn digest(content: &[u8]) -> String {
    let hash = Sha256::digest(content);
    hash.iter().fold("sha256:".to_owned(), |text, byte| text + &format!("{byte:02x}"))
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}
