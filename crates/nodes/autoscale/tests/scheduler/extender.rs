//! A scheduler extender on loopback. It receives the nodes that pass all filters for a pod, and
//! keeps those that the test allows.

use std::{
    collections::BTreeSet,
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    net::{Ipv4Addr, TcpListener, TcpStream},
    sync::{Arc, Mutex},
    thread,
};

use kogge_model::{json, object};
use serde_json::{Value, json};

use crate::cases::Random;

/// The nodes that the extender keeps.
#[derive(Clone, Debug)]
pub enum Keep {
    /// The scheduler's scores decide.
    All,
    Nothing,
    Node(String),
    /// One node, chosen with this seed.
    Random(u64),
}

#[derive(Default)]
struct Shared {
    /// The name of the pod that the test waits for. Any other pod gets no node.
    expected: Option<(String, Keep)>,
    passed: BTreeSet<String>,
}

pub struct Extender {
    port: u16,
    shared: Arc<Mutex<Shared>>,
}

impl Keep {
    pub fn of(&self, passed: &BTreeSet<String>) -> Vec<String> {
        let all: Vec<String> = passed.iter().cloned().collect();
        match self {
            Self::All => all,
            Self::Node(name) => passed.get(name).cloned().into_iter().collect(),
            Self::Random(seed) if !all.is_empty() => vec![Random(*seed).pick(&all)],
            Self::Nothing | Self::Random(_) => Vec::new(),
        }
    }
}

impl Extender {
    pub fn start() -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let extender = Self { port: listener.local_addr().unwrap().port(), shared: Arc::default() };
        let shared = extender.shared.clone();
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let shared = shared.clone();
                thread::spawn(move || serve(&stream, &shared));
            }
        });
        extender
    }

    /// Returns the lines for the scheduler's configuration file.
    pub fn configuration(&self) -> String {
        let url = format!("http://127.0.0.1:{}", self.port);
        let extender = json!({"urlPrefix": url, "filterVerb": "filter", "nodeCacheCapable": true, "httpTimeout": "1m"});
        format!("parallelism: 1\npercentageOfNodesToScore: 100\nextenders: [{extender}]\n")
    }

    pub fn expect(&self, pod: &str, keep: Keep) {
        let expected = Some((pod.to_owned(), keep));
        *self.shared.lock().unwrap() = Shared { expected, passed: BTreeSet::new() };
    }

    /// Returns the nodes that passed for the expected pod. Without any, the scheduler sends nothing.
    pub fn take_passed(&self) -> BTreeSet<String> {
        std::mem::take(&mut *self.shared.lock().unwrap()).passed
    }
}

fn serve(mut stream: &TcpStream, shared: &Mutex<Shared>) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    loop {
        let request = read_request(&mut reader)?;
        let mut shared = shared.lock().unwrap();
        let mut kept = Vec::new();
        let pod = object::name(&request["Pod"]);
        if let Some((_, keep)) = shared.expected.take_if(|it| it.0 == pod) {
            shared.passed = json::strings(&request["NodeNames"]).into_iter().collect();
            kept = keep.of(&shared.passed);
        }
        let body = json!({"NodeNames": kept}).to_string();
        let response = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        stream.write_all(response.as_bytes())?;
    }
}

fn read_request(reader: &mut BufReader<&TcpStream>) -> io::Result<Value> {
    let mut length = 0;
    let mut line = String::new();
    while line != "\r\n" {
        line.clear();
        if reader.read_line(&mut line)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        if let Some(number) = line.strip_prefix("Content-Length:") {
            length = number.trim().parse().unwrap();
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body)?;
    Ok(serde_json::from_slice(&body)?)
}
