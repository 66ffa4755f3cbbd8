//! Clients that write and read ConfigMaps through all hubs, and the check of their history.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    process::Command,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicU64, Ordering::SeqCst},
    },
    time::Duration,
};

use futures::StreamExt as _;
use http::Request;
use http_body_util::BodyExt as _;
use kogge_client::Client;
use kogge_model::object;
use kogge_testkit::{SOON, wait_until};
use serde::Serialize;
use serde_json::{Value, json};
use tokio::{
    runtime::Runtime,
    task::JoinSet,
    time::{Instant, interval, timeout},
};

use super::rig::Rig;

const PATH: &str = "/api/v1/namespaces/load/configmaps";
const CLIENTS: u64 = 6;
const KEYS: u64 = 3;
/// Clients use other keys after this many requests, since open writes make a check slow.
const REQUESTS_FOR_KEYS: u64 = 1000;
const PACE: Duration = Duration::from_millis(40);
const PATIENCE: Duration = Duration::from_secs(7);

/// See `tests/linearizable`.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Call {
    pub key: String,
    pub verb: &'static str,
    pub value: String,
    pub expected: String,
    pub status: u16,
    began: u128,
    ended: u128,
    /// The revision of the object in the answer.
    revision: u64,
}

impl Call {
    pub fn new(verb: &'static str, key: &str, value: &str) -> Self {
        Self { verb, key: key.to_owned(), value: value.to_owned(), ..Self::default() }
    }

    fn has_written(&self) -> bool {
        matches!((self.verb, self.status), ("create", 201) | ("update", 200))
    }
}

pub struct History {
    clients: Vec<Client>,
    began: Instant,
    calls: Mutex<Vec<Call>>,
    /// The key and the value of each event that one watch has received, by revision.
    events: Mutex<BTreeMap<u64, (String, String)>>,
    /// The revision of each list, with its keys and values.
    lists: Mutex<Vec<(u64, BTreeMap<String, String>)>>,
    numbers: AtomicU64,
}

fn pair(map: &Value) -> (String, String) {
    (object::name(map).to_owned(), object::text(map, "/data/value").to_owned())
}

fn revision(object: &Value) -> u64 {
    object::resource_version(object).parse().unwrap_or(0)
}

impl History {
    fn calls(&self) -> MutexGuard<'_, Vec<Call>> {
        self.calls.lock().unwrap()
    }

    /// Returns the status and the body. The status is 0 without an answer, and 503 if nothing was sent.
    async fn send(&self, hub: usize, method: &str, path: &str, body: &Value) -> (u16, Value) {
        let request =
            Request::builder().method(method).uri(path).header("content-type", "application/json");
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let answered = async {
            let response = self.clients[hub].forward(request.body(body.into()).unwrap()).await;
            let response =
                response.map_err(|it| if it.chain().contains("refused") { 503_u16 } else { 0 })?;
            let status = response.status().as_u16();
            let bytes = response.into_body().collect().await.map_err(|_| 0_u16)?.to_bytes();
            Ok((
                if status == 504 { 0 } else { status },
                serde_json::from_slice(&bytes).unwrap_or_default(),
            ))
        };
        timeout(PATIENCE, answered)
            .await
            .unwrap_or(Err(0))
            .unwrap_or_else(|status| (status, Value::Null))
    }

    /// Sends a call through a hub, and records it unless it can have had no effect.
    pub async fn run(&self, hub: usize, mut call: Call, query: &str) -> Call {
        let mut map = json!({"metadata": {"name": call.key}, "data": {"value": call.value}});
        map["metadata"]["resourceVersion"] =
            json!((call.verb == "update").then(|| call.revision.to_string()));
        let own = format!("{PATH}/{}{query}", call.key);
        call.began = self.began.elapsed().as_nanos();
        let (status, answer) = match call.verb {
            "create" => self.send(hub, "POST", PATH, &map).await,
            "update" => self.send(hub, "PUT", &own, &map).await,
            "delete" => self.send(hub, "DELETE", &own, &Value::Null).await,
            _ => self.send(hub, "GET", &own, &Value::Null).await,
        };
        call.status = status;
        call.revision = revision(&answer);
        call.ended = self.began.elapsed().as_nanos();
        if call.verb == "get" {
            call.value = pair(&answer).1;
        }
        if !matches!((call.verb, status), (_, 503) | ("get", 0) | ("delete", 409)) {
            self.calls().push(call.clone());
        }
        call
    }

    async fn list(&self, hub: usize, keys: impl Iterator<Item = String>) {
        let began = self.began.elapsed().as_nanos();
        let (200, list) = self
            .send(
                hub,
                "GET",
                &format!("{PATH}?fieldSelector=metadata.name!=kube-root-ca.crt"),
                &Value::Null,
            )
            .await
        else {
            return;
        };
        let ended = self.began.elapsed().as_nanos();
        let items = object::items(&list, "/items");
        let found: BTreeMap<_, _> = items.iter().map(pair).collect();
        self.calls().extend(keys.map(|key| {
            let value = found.get(&key).map_or("", String::as_str);
            Call {
                status: if value.is_empty() { 404 } else { 200 },
                began,
                ended,
                ..Call::new("get", &key, value)
            }
        }));
        self.lists.lock().unwrap().push((revision(&list), found));
    }

    /// Each client keeps to one hub, so that a hub that hangs holds up only its own clients.
    async fn act(self: Arc<Self>, client: u64) {
        let mut ticks = interval(PACE);
        let mut read = Call::default();
        let hub = usize::try_from(client % 3).unwrap();
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let number = self.numbers.fetch_add(1, SeqCst);
            let random = number.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
            let name = |key| format!("key-{}-{key}", number / REQUESTS_FOR_KEYS);
            let key = name(random % KEYS);
            let value = number.to_string();
            match random / KEYS % 8 {
                0 => self.list(hub, (0..KEYS).map(name)).await,
                1 => drop(self.run(hub, Call::new("delete", &key, ""), "").await),
                2..5 if read.status == 200 => {
                    let Call { key, value: expected, revision, .. } = std::mem::take(&mut read);
                    self.run(
                        hub,
                        Call { expected, revision, ..Call::new("update", &key, &value) },
                        "",
                    )
                    .await;
                }
                2 | 3 => drop(self.run(hub, Call::new("create", &key, &value), "").await),
                _ => read = self.run(hub, Call::new("get", &key, ""), "").await,
            }
        }
    }

    /// Continues one watch on the next hub whenever it ends. It never lists again.
    async fn watch(self: Arc<Self>, mut after: u64) {
        let mut ticks = interval(PACE);
        for client in self.clients.iter().cycle() {
            ticks.tick().await;
            let path = format!(
                "{PATH}?resourceVersion={after}&watch=true&fieldSelector=metadata.name!=kube-root-ca.crt"
            );
            let Ok(Ok(lines)) = timeout(PACE * 25, client.lines(&path)).await else { continue };
            let mut lines = lines.boxed();
            while let Ok(Some(Ok(line))) = timeout(PACE * 25, lines.next()).await {
                let Some(event) =
                    serde_json::from_str::<Value>(&line).ok().filter(|it| it["type"] != "ERROR")
                else {
                    break;
                };
                let (key, value) = pair(&event["object"]);
                let at = revision(&event["object"]);
                assert!(std::mem::replace(&mut after, at) < at, "the watch has gone back to {at}");
                let value = if event["type"] == "DELETED" { String::new() } else { value };
                self.events.lock().unwrap().insert(at, (key, value));
            }
        }
    }
}

pub struct Load {
    pub history: Arc<History>,
    clients: JoinSet<()>,
    watch: JoinSet<()>,
    pub runtime: Runtime,
}

impl Load {
    /// Sends no requests by itself.
    pub fn idle(rig: &Rig) -> Self {
        rig.api.create("namespace load");
        let runtime = Runtime::new().unwrap();
        let client = |path| {
            runtime
                .block_on(kogge_client::from_kubeconfig(&fs::read_to_string(path).unwrap(), None))
                .unwrap()
        };
        let clients = rig.hubs.iter().map(|it| client(&it.api.kubeconfig)).collect();
        let (calls, events, lists) = Default::default();
        let history = History {
            clients,
            began: Instant::now(),
            calls,
            events,
            lists,
            numbers: AtomicU64::new(0),
        };
        Self { history: Arc::new(history), clients: JoinSet::new(), watch: JoinSet::new(), runtime }
    }

    pub fn start(rig: &Rig) -> Self {
        let mut load = Self::idle(rig);
        let first =
            revision(&load.runtime.block_on(load.history.send(0, "GET", PATH, &Value::Null)).1);
        load.watch.spawn_on(load.history.clone().watch(first), load.runtime.handle());
        for client in 0..CLIENTS {
            load.clients.spawn_on(load.history.clone().act(client), load.runtime.handle());
        }
        load
    }

    pub fn call(&self, hub: usize, call: Call, query: &str) -> Call {
        self.runtime.block_on(self.history.run(hub, call, query))
    }

    pub fn now(&self) -> u128 {
        self.history.began.elapsed().as_nanos()
    }

    /// Waits for `count` acknowledged writes that began after a time. Returns the longest time
    /// without one since then.
    #[track_caller]
    pub fn writes_after(&self, time: u128, count: usize) -> Duration {
        let mut ends = wait_until(SOON, "writes go on", || {
            let calls = self.history.calls();
            let written =
                calls.iter().rev().take_while(|it| time < it.ended).filter(|it| it.has_written());
            Some(written.map(|it| it.ended).collect::<Vec<_>>()).filter(|it| count <= it.len())
        });
        ends.push(time);
        ends.sort_unstable();
        Duration::from_nanos_u128(ends.windows(2).map(|it| it[1] - it[0]).max().unwrap())
    }

    /// Waits until the watch has each acknowledged write, and compares each list with its events.
    #[track_caller]
    pub fn check_watch(&mut self) {
        let calls = self.history.calls().clone();
        let lists = std::mem::take(&mut *self.history.lists.lock().unwrap());
        let written: BTreeSet<u64> =
            calls.iter().filter(|it| it.has_written()).map(|it| it.revision).collect();
        let newest = written.last().copied().max(lists.iter().map(|it| it.0).max());
        let events = wait_until(SOON, "the watch has all writes", || {
            assert!(self.watch.try_join_next().is_none(), "the watch has failed");
            Some(self.history.events.lock().unwrap())
                .filter(|it| newest <= it.keys().next_back().copied())
        });
        assert!(written.iter().all(|it| events.contains_key(it)), "the watch has skipped a write");
        for (revision, listed) in lists {
            let mut state: BTreeMap<_, _> =
                events.range(..=revision).map(|it| it.1.clone()).collect();
            state.retain(|_, value| !value.is_empty());
            assert_eq!(state, listed, "the list at revision {revision}");
        }
    }

    /// Stops the clients, and checks their history with porcupine. Returns the number of calls.
    pub fn check(&mut self) -> Result<usize, String> {
        let calls = self.history.calls().clone();
        // A write that is under way would be missing from the history, so later reads are left out.
        let end = if self.clients.is_empty() { u128::MAX } else { self.now() };
        if !self.clients.is_empty() {
            wait_until(SOON, "the open calls have ended", || {
                (end + PATIENCE.as_nanos() < self.now()).then_some(())
            });
        }
        self.clients.abort_all();
        let later = self.history.calls().split_off(calls.len());
        let open = later
            .into_iter()
            .filter(|it| it.began < end && it.verb != "get")
            .map(|it| Call { status: 0, ..it });
        let calls: Vec<Call> = calls.into_iter().chain(open).collect();
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, serde_json::to_vec(&calls).unwrap()).unwrap();
        let mut go = Command::new("go");
        go.args([
            "run",
            "-C",
            concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/linearizable"),
            ".",
        ]);
        let output =
            go.stdin(file.reopen().unwrap()).output().expect("Go has built the control plane");
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        if output.status.success() { Ok(calls.len()) } else { Err(text) }
    }
}
