//! An HTTP server on loopback that records its requests.

use std::{
    collections::BTreeMap,
    io::{BufRead, BufReader, Write as _},
    net::{SocketAddr, TcpListener, TcpStream},
    sync::{Arc, Mutex},
    thread,
};

use jiff::{Timestamp, fmt::rfc2822::DateTimePrinter};
use kogge_aws::Aws;
use kogge_model::locks::lock;

/// The tag that selects the groups.
pub const OWNED: &str = "k8s.io/cluster-autoscaler/enabled";

#[derive(Clone, Debug)]
pub struct Request {
    /// The request as it has arrived.
    pub raw: String,
    pub path: String,
    /// From the query and the body.
    pub form: BTreeMap<String, String>,
}

impl Request {
    pub fn get(&self, name: &str) -> &str {
        self.form.get(name).map_or("", String::as_str)
    }

    pub fn action(&self) -> &str {
        if self.path.contains("/node-groups/") { "DescribeNodegroup" } else { self.get("Action") }
    }
}

#[derive(Clone)]
pub struct Reply {
    pub status: u16,
    /// Lines, each with its end.
    pub headers: String,
    pub body: String,
}

impl Reply {
    pub fn new(status: u16, body: impl Into<String>) -> Self {
        Self { status, headers: String::new(), body: body.into() }
    }

    /// An error of Auto Scaling.
    pub fn error(status: u16, code: &str, message: &str) -> Self {
        let error = format!("<Type>Sender</Type><Code>{code}</Code><Message>{message}</Message>");
        Self::new(status, format!("<ErrorResponse><Error>{error}</Error></ErrorResponse>"))
    }

    pub fn at(mut self, time: Timestamp) -> Self {
        let date = DateTimePrinter::new().timestamp_to_rfc9110_string(&time).unwrap();
        self.headers += &format!("Date: {date}\r\n");
        self
    }
}

pub struct Server {
    pub address: SocketAddr,
    requests: Arc<Mutex<Vec<Request>>>,
}

impl Server {
    /// For `None` the server closes the connection without an answer.
    pub fn start(answer: impl Fn(&Request) -> Option<Reply> + Send + Sync + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let server = Self { address: listener.local_addr().unwrap(), requests: Arc::default() };
        let requests = server.requests.clone();
        let answer = Arc::new(move |request: &Request| {
            lock(&requests).push(request.clone());
            answer(request)
        });
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let answer = answer.clone();
                thread::spawn(move || serve(&stream, &*answer));
            }
        });
        server
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    pub fn requests(&self, action: &str) -> Vec<Request> {
        lock(&self.requests).iter().filter(|it| it.action() == action).cloned().collect()
    }

    /// Returns variables that name this server and a region, and then `more`.
    pub fn variables(&self, more: &[(&str, &str)]) -> BTreeMap<String, String> {
        let url = self.url();
        let own = [("AWS_ENDPOINT_URL", url.as_str()), ("AWS_REGION", "us-east-1")];
        own.iter().chain(more).map(|it| (it.0.to_owned(), it.1.to_owned())).collect()
    }

    pub fn provider_with(&self, more: &[(&str, &str)]) -> Result<Aws, kogge_provider::Error> {
        Aws::with_environment(&[format!("asg:tag={OWNED}")], &self.variables(more))
    }

    pub fn provider(&self) -> Aws {
        self.provider_with(&KEYS).unwrap()
    }
}

pub const KEYS: [(&str, &str); 2] = [("AWS_ACCESS_KEY_ID", "id"), ("AWS_SECRET_ACCESS_KEY", "key")];

fn serve(mut stream: &TcpStream, answer: &dyn Fn(&Request) -> Option<Reply>) -> Option<()> {
    let mut reader = BufReader::new(stream);
    stream.set_nodelay(true).ok()?;
    loop {
        let (head, body) = read_message(&mut reader)?;
        let target = head.split(' ').nth(1)?;
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let form = [query, &body].into_iter().flat_map(|it| form_urlencoded::parse(it.as_bytes()));
        let form = form.map(|(name, value)| (name.into_owned(), value.into_owned())).collect();
        let request = Request { raw: format!("{head}{body}"), path: path.to_owned(), form };
        let Reply { status, headers, body } = answer(&request)?;
        let head =
            format!("HTTP/1.1 {status} X\r\n{headers}Content-Length: {}\r\n\r\n", body.len());
        stream.write_all((head + &body).as_bytes()).ok()?;
    }
}

/// Returns the head and the body of a request or a response.
fn read_message(reader: &mut impl BufRead) -> Option<(String, String)> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        reader.read_line(&mut head).ok().filter(|count| *count > 0)?;
    }
    let lower = head.to_ascii_lowercase();
    let length = lower.lines().find_map(|it| it.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    reader.read_exact(&mut body).ok()?;
    Some((head, String::from_utf8(body).ok()?))
}

/// Sends a request as it is. The reply keeps only the headers that the provider reads.
pub fn exchange(address: SocketAddr, raw: &str) -> Reply {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.write_all(raw.as_bytes()).unwrap();
    let (head, body) = read_message(&mut BufReader::new(stream)).unwrap();
    let is_read = |line: &&str| {
        ["date:", "x-amzn-errortype:"].iter().any(|it| line.to_ascii_lowercase().starts_with(it))
    };
    let headers = head.split_inclusive('\n').filter(is_read).collect();
    Reply { status: head.split(' ').nth(1).unwrap().parse().unwrap(), headers, body }
}
