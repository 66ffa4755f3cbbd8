//! An HTTP server on loopback that records its requests.

use std::{
    collections::BTreeMap,
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    net::{TcpListener, TcpStream},
    sync::{Arc, Mutex},
    thread,
};

use kogge_model::locks::lock;
use kogge_testkit::{SOON, wait_until};
use serde_json::Value;

#[derive(Clone, Debug)]
pub struct Request {
    /// The method and the path: `POST /slack`.
    pub line: String,
    pub headers: BTreeMap<String, String>,
    pub body: Vec<u8>,
}

/// The status, the content type and the body of a response. Further headers may follow the type.
pub type Response = (u16, &'static str, Vec<u8>);

pub struct Server {
    pub url: String,
    requests: Arc<Mutex<Vec<Request>>>,
}

impl Request {
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).expect("the body is JSON")
    }

    fn read(stream: &TcpStream) -> io::Result<Self> {
        let mut reader = BufReader::new(stream);
        let lines = (&mut reader).lines().map_while(Result::ok);
        let head: Vec<String> = lines.take_while(|it| !it.is_empty()).collect();
        let line = head.first().ok_or(io::ErrorKind::UnexpectedEof)?.replace(" HTTP/1.1", "");
        let fields = head.iter().filter_map(|it| it.split_once(": "));
        let headers: BTreeMap<_, _> =
            fields.map(|it| (it.0.to_lowercase(), it.1.to_owned())).collect();
        let length = headers.get("content-length").and_then(|it| it.parse().ok());
        let mut body = vec![0; length.unwrap_or(0)];
        reader.read_exact(&mut body)?;
        Ok(Self { line, headers, body })
    }
}

impl Server {
    /// `respond` runs in a thread for each request, after the request is recorded.
    pub fn start(respond: impl Fn(&Request) -> Response + Send + Sync + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let url = format!("http://{}", listener.local_addr().expect("bound"));
        let requests = Arc::<Mutex<Vec<Request>>>::default();
        let recorded = requests.clone();
        let serve = Arc::new(move |mut stream: TcpStream| {
            let request = Request::read(&stream)?;
            lock(&recorded).push(request.clone());
            let (status, content_type, body) = respond(&request);
            let head = format!(
                "HTTP/1.1 {status} Status\r\ncontent-type: {content_type}\r\ncontent-length: {}\r\n\
                 connection: close\r\n\r\n",
                body.len()
            );
            stream.write_all(&[head.into_bytes(), body].concat())
        });
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let serve = serve.clone();
                thread::spawn(move || serve(stream));
            }
        });
        Self { url, requests }
    }

    /// The requests whose line starts with a text.
    pub fn requests(&self, line: &str) -> Vec<Request> {
        lock(&self.requests).iter().filter(|it| it.line.starts_with(line)).cloned().collect()
    }

    /// Waits for a request whose line starts with `line`, and whose body contains `text`.
    #[track_caller]
    pub fn wait(&self, line: &str, text: &str) -> Request {
        wait_until(SOON, &format!("{line} arrives with {text:?}"), || {
            self.requests(line)
                .into_iter()
                .find(|it| String::from_utf8_lossy(&it.body).contains(text))
        })
    }
}
