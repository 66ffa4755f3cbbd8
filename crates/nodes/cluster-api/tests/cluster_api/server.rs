//! An API server on loopback, with only the requests that the provider sends.

use std::sync::{Arc, Mutex};

use kogge_client::{Client, Credentials};
use kogge_cluster_api::ClusterApi;
use kogge_model::{Selector, labels_of, locks::lock, object};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::{TcpListener, TcpStream},
};

use crate::objects::{GROUP, INFRASTRUCTURE};

/// A status code and a body.
pub type Answer = (u16, String);

/// The status code for a request that gets no answer.
pub const HANGS: u16 = 0;

#[derive(Default)]
pub struct Call {
    pub method: String,
    pub path: String,
    pub version: String,
    pub namespace: String,
    pub plural: String,
    pub name: String,
    pub is_scale: bool,
    pub selector: String,
    pub next: String,
    pub body: Value,
}

impl Call {
    fn parse(line: &str, body: &[u8]) -> Self {
        let mut words = line.split(' ');
        let method = words.next().unwrap();
        let target = words.next().unwrap();
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let parameter = |name| {
            let mut all = form_urlencoded::parse(query.as_bytes());
            all.find(|it| it.0 == name).map(|it| it.1.into_owned()).unwrap_or_default()
        };
        let mut parts = path.split('/').skip(3).map(str::to_owned).peekable();
        let version = parts.next().unwrap_or_default();
        let namespace = parts.next_if_eq("namespaces").and_then(|_| parts.next());
        Self {
            method: method.to_owned(),
            path: path.to_owned(),
            version,
            namespace: namespace.unwrap_or_default(),
            plural: parts.next().unwrap_or_default(),
            name: parts.next().unwrap_or_default(),
            is_scale: parts.next().is_some_and(|it| it == "scale"),
            selector: parameter("labelSelector"),
            next: parameter("continue"),
            body: serde_json::from_slice(body).unwrap_or_default(),
        }
    }

    /// Answers discovery. The infrastructure has a version of its own.
    pub fn discover(&self, versions: &[&str]) -> Option<Answer> {
        let version = |version: &str, kinds: &[&str]| {
            let resource = |kind: &&str| {
                json!({"resource": plural(kind), "responseKind": {"kind": kind},
                    "scope": "Namespaced", "verbs": ["list"]})
            };
            json!({"version": version, "resources": kinds.iter().map(resource).collect::<Value>()})
        };
        self.plural.is_empty().then(|| {
            let kinds = ["MachineDeployment", "MachineSet", "MachinePool", "Machine"];
            let core: Value = versions.iter().map(|it| version(it, &kinds)).collect();
            let other = version("v1", &["StandInMachineTemplate", "StandInMachinePool"]);
            let groups = json!([{"metadata": {"name": GROUP}, "versions": core},
                {"metadata": {"name": INFRASTRUCTURE}, "versions": [other]}]);
            (
                200,
                json!({"items": if self.path == "/apis" { groups } else { json!([]) }}).to_string(),
            )
        })
    }

    pub fn is_for(&self, it: &Value) -> bool {
        plural(object::text(it, "/kind")) == self.plural
            && ["", object::namespace(it)].contains(&self.namespace.as_str())
            && ["", object::name(it)].contains(&self.name.as_str())
    }

    /// Answers a get or a list, whose pages have this many objects.
    pub fn read(&self, objects: &[Value], page: usize) -> Answer {
        let selector = Selector::parse(&self.selector).unwrap();
        let matches = |it: &&Value| selector.matches(&labels_of(&it["metadata"]["labels"]));
        let found: Vec<&Value> =
            objects.iter().filter(|it| self.is_for(it)).filter(matches).collect();
        if !self.name.is_empty() {
            return found.first().map_or(refusal(404), |it| (200, it.to_string()));
        }
        let start = self.next.parse().unwrap_or(0);
        let end = found.len().min(start + page);
        let next = if end < found.len() { end.to_string() } else { String::new() };
        let items = serde_json::to_string(&found[start..end]).unwrap();
        (200, format!(r#"{{"metadata": {{"continue": "{next}"}}, "items": {items}}}"#))
    }
}

pub fn plural(kind: &str) -> String {
    format!("{}s", kind.to_lowercase())
}

pub fn refusal(code: u16) -> Answer {
    (
        code,
        json!({"kind": "Status", "status": "Failure", "code": code, "message": "no"}).to_string(),
    )
}

/// Starts a server that ends with the runtime, and returns its client.
pub async fn start(answer: impl Fn(&Call) -> Answer + Send + Sync + 'static) -> Client {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let answer = Arc::new(answer);
    let server = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        loop {
            let stream = listener.accept().await.unwrap().0;
            let answer = answer.clone();
            tokio::spawn(async move { serve(stream, &*answer).await });
        }
    });
    let credentials = Credentials { server, token: "test".into(), ..Credentials::default() };
    kogge_client::from_token_without_proxy(&credentials).await.unwrap()
}

async fn serve(stream: TcpStream, answer: &(impl Fn(&Call) -> Answer + Sync)) -> Option<()> {
    let mut stream = BufReader::new(stream);
    loop {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            stream.read_line(&mut head).await.ok().filter(|length| *length > 0)?;
        }
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
        let mut body = vec![0; length.map_or(0, |it| it.parse().unwrap())];
        stream.read_exact(&mut body).await.ok()?;
        let (code, body) = answer(&Call::parse(&head, &body));
        if code == HANGS {
            return std::future::pending().await;
        }
        let response = format!("HTTP/1.1 {code} -\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        stream.write_all(response.as_bytes()).await.ok()?;
    }
}

/// A management cluster whose controllers never act.
#[derive(Default)]
pub struct State {
    pub version: &'static str,
    pub objects: Vec<Value>,
    /// The method, the end of the path and the status code of requests that fail.
    pub refused: Vec<(&'static str, &'static str, u16)>,
    /// The number of further changes of a size that come just after a write of the status.
    pub conflicts: usize,
    /// With the refused writes.
    pub writes: Vec<String>,
}

pub struct Frozen {
    pub client: Client,
    pub provider: ClusterApi,
    state: Arc<Mutex<State>>,
}

impl Frozen {
    pub async fn start(objects: Vec<Value>) -> Self {
        let state = Arc::new(Mutex::new(State { version: "v1beta2", objects, ..State::default() }));
        let shared = state.clone();
        let client = start(move |call| lock(&shared).answer(call)).await;
        Self { provider: ClusterApi::new(client.clone(), &[]).unwrap(), client, state }
    }

    pub fn with<T>(&self, action: impl FnOnce(&mut State) -> T) -> T {
        action(&mut lock(&self.state))
    }

    pub fn take_writes(&self) -> Vec<String> {
        self.with(|state| std::mem::take(&mut state.writes))
    }
}

impl State {
    fn answer(&mut self, call: &Call) -> Answer {
        if let Some(answer) = call.discover(&[self.version]) {
            return answer;
        }
        let mark = &call.body["metadata"]["annotations"][crate::objects::MARK];
        self.writes.extend(match call.method.as_str() {
            "GET" => None,
            "DELETE" => Some(format!("delete {}", call.name)),
            _ if call.is_scale => Some(format!("scale {}", call.body["spec"]["replicas"])),
            _ => Some(format!("{} {}", if mark.is_null() { "unmark" } else { "mark" }, call.name)),
        });
        let refused =
            self.refused.iter().find(|it| it.0 == call.method && call.path.ends_with(it.1));
        if let Some((.., code)) = refused {
            return refusal(*code);
        }
        if ![self.version, "v1"].contains(&call.version.as_str()) {
            return refusal(404);
        }
        if call.method == "GET" {
            return call.read(&self.objects, 2);
        }
        let target = self.objects.iter_mut().find(|it| call.is_for(it)).unwrap();
        if call.method == "DELETE" {
            assert_eq!(call.body["preconditions"]["uid"], target["metadata"]["uid"]);
            target["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z".into();
        } else if call.is_scale && self.conflicts > 0 {
            target["metadata"]["resourceVersion"] = format!("1{}", self.conflicts).into();
            self.conflicts -= 1;
            return refusal(409);
        } else if call.is_scale {
            assert_eq!(object::resource_version(&call.body), object::resource_version(target));
            target["spec"]["replicas"] = call.body["spec"]["replicas"].clone();
        } else {
            target["metadata"]["annotations"][crate::objects::MARK] = mark.clone();
        }
        (200, "{}".to_owned())
    }
}
