//! A hub and agents that stop and return, and a store whose writes fail.

use std::{
    cell::Cell,
    collections::BTreeMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use futures::{FutureExt as _, StreamExt as _, future::BoxFuture, stream::BoxStream};
use jiff::Timestamp;
use kogge_agent::link::{Desired, HubLink, Report};
use kogge_apiserver::{ApiServer, Authorization, Config, User};
use kogge_client::{Apply, Client, DeleteOptions};
use kogge_engine::recovery;
use kogge_model::{ObjectKey, Resource, object};
use kogge_sim::{SimMember, SimOptions};
use kogge_store::{
    Change, Embedded, Entry, Expect, HistoryError, Op, Page, RangeQuery, Revision, Store, TxnError,
    Watch,
};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::{sync::watch, task::JoinSet, time::Instant};

use super::objects;
use crate::{
    Hub, Options,
    fleet::HubState,
    plan::{RawObject, loss},
    reports::Reports,
    state::kinds::cluster_key,
    works::Works,
};

pub const CLUSTERS: [&str; 3] = ["asia", "eu", "us"];

thread_local!(static START: Cell<Option<Instant>> = const { Cell::new(None) });

/// Virtual time. Threads for blocking work see its start.
pub fn now() -> Timestamp {
    let passed = START.get().map(|it| it.elapsed()).unwrap_or_default();
    Timestamp::from_second(1_800_000_000).unwrap() + passed
}

/// One process's view of the hub's store.
struct Disk {
    store: Arc<Embedded>,
    id: uuid::Uuid,
    /// One of this many writes fails. None does at 0.
    period: AtomicU64,
    writes: AtomicU64,
    has_failed: AtomicBool,
}

impl Store for Disk {
    fn id(&self) -> uuid::Uuid {
        self.id
    }

    fn txn(&self, ops: Vec<Op>) -> BoxFuture<'_, Result<Revision, TxnError>> {
        if self.writes.fetch_add(1, Relaxed).checked_rem(self.period.load(Relaxed)) == Some(0) {
            self.has_failed.store(true, Relaxed);
            return std::future::ready(Err(TxnError::Unavailable("full".into()))).boxed();
        }
        self.store.txn(ops)
    }

    fn revision(&self) -> Revision {
        self.store.revision()
    }

    fn get(&self, key: &str) -> Option<Entry> {
        self.store.get(key)
    }

    fn range(&self, query: &RangeQuery) -> Result<Page, HistoryError> {
        self.store.range(query)
    }

    fn watch(&self, prefix: &str, after: Revision) -> Result<Watch, HistoryError> {
        self.store.watch(prefix, after)
    }

    fn compact(&self, revision: Revision) -> BoxFuture<'_, Result<(), TxnError>> {
        self.store.compact(revision)
    }
}

/// The running hub, as agents reach it.
type Address = watch::Receiver<Option<(Works, Reports)>>;

/// Like the link of an agent that dials, it repeats its latest reports to a new hub.
struct Link {
    cluster: &'static str,
    hub: Address,
    latest: Mutex<BTreeMap<(String, String), Report>>,
}

impl Link {
    fn serving(&self) -> Option<(Works, Reports)> {
        self.hub.borrow().clone().filter(|it| it.0.is_all_rendered())
    }
}

impl HubLink for Link {
    fn desired(&self) -> BoxStream<'static, Desired> {
        let Some((works, reports)) = self.serving() else {
            return futures::stream::empty().boxed();
        };
        reports.record_contact(self.cluster, None, now());
        for report in self.latest.lock().unwrap().values() {
            reports.record(self.cluster, report.clone());
        }
        let mut hub = self.hub.clone();
        hub.mark_unchanged();
        works.listen(self.cluster).take_until(async move { hub.changed().await }).boxed()
    }

    fn report(&self, report: Report) {
        let mut latest = self.latest.lock().unwrap();
        match &report {
            Report::Removed { key } => latest.retain(|it, _| it.1 != key.to_string()),
            Report::Metrics(_) | Report::Drift(_) => {}
            Report::Applied { key, .. } => {
                latest.insert(("a".into(), key.to_string()), report.clone());
            }
            Report::Status { key, .. } => {
                latest.insert(("s".into(), key.to_string()), report.clone());
            }
            other => {
                let kind = format!("{:?}", std::mem::discriminant(other));
                latest.insert((kind, String::new()), report.clone());
            }
        }
        if let Some((_, reports)) = self.serving() {
            reports.record(self.cluster, report);
        }
    }
}

/// A client for objects of any kind. A request that fails returns nothing.
#[derive(Clone)]
pub struct Api(Client);

impl Api {
    fn of(server: &ApiServer) -> Self {
        Self(kogge_client::from_service(server.local(User::system("user"))))
    }

    async fn resource(&self, key: &ObjectKey) -> Option<Resource> {
        if key.kind == objects::DATABASE {
            return Some(Resource::new(&key.group, "v1", &key.kind, "databases", true));
        }
        self.0.resource_of_kind(&key.group, &key.kind).await.ok()
    }

    pub async fn get(&self, key: &ObjectKey) -> Option<Value> {
        self.0.get(&self.resource(key).await?, &key.namespace, &key.name).await.ok()
    }

    pub async fn apply(&self, object: &Value) -> Option<Value> {
        let options = Apply { manager: "user", force: true, dry_run: false };
        self.0.apply(&self.resource(&ObjectKey::of(object)).await?, object, options).await.ok()
    }

    pub async fn merge(&self, key: &ObjectKey, part: Option<&str>, patch: &Value) -> Option<Value> {
        self.0.merge(&self.resource(key).await?, &key.namespace, &key.name, part, patch).await.ok()
    }

    pub async fn delete(&self, key: &ObjectKey, propagation: &'static str) -> Option<()> {
        let options = DeleteOptions { propagation: Some(propagation), ..DeleteOptions::default() };
        self.0.delete(&self.resource(key).await?, &key.namespace, &key.name, &options).await.ok()
    }

    /// Whether the cluster has this very object, and is not deleting it.
    pub async fn has(&self, key: &ObjectKey, uid: &str) -> bool {
        self.get(key).await.is_some_and(|it| object::uid(&it) == uid && !object::is_deleting(&it))
    }
}

pub struct Rig {
    store: Arc<Embedded>,
    id: uuid::Uuid,
    pub dir: TempDir,
    hub: Option<(Hub, Api, Arc<Disk>)>,
    address: watch::Sender<Option<(Works, Reports)>>,
    clusters: BTreeMap<&'static str, (ApiServer, Api)>,
    agents: BTreeMap<&'static str, JoinSet<()>>,
    members: Vec<SimMember>,
}

impl Rig {
    pub async fn without_clusters() -> Self {
        START.set(Some(Instant::now()));
        let mut rig = Self {
            store: Arc::new(Embedded::in_memory()),
            id: uuid::Uuid::new_v4(),
            dir: tempfile::tempdir().unwrap(),
            hub: None,
            address: watch::Sender::new(None),
            clusters: BTreeMap::new(),
            agents: BTreeMap::new(),
            members: Vec::new(),
        };
        std::fs::create_dir(rig.dir.path().join("hub")).unwrap();
        rig.toggle_hub().await;
        rig
    }

    /// Starts clusters with controllers, a scheduler and a node group.
    pub async fn simulated() -> Self {
        Self::simulating(&CLUSTERS).await
    }

    pub async fn simulating(names: &[&'static str]) -> Self {
        let mut rig = Self::without_clusters().await;
        for &name in names {
            let options = SimOptions {
                name: name.to_owned(),
                store: Arc::new(Embedded::in_memory()),
                groups: vec![kogge_sim::default_group()],
                faults: kogge_sim::Faults::default(),
                start_delay: Duration::from_secs(3),
                now,
                authorization: Authorization::Rbac,
            };
            let member = SimMember::start(options).await.unwrap();
            rig.join(name, member.server().clone()).await;
            rig.members.push(member);
        }
        rig
    }

    async fn join(&mut self, name: &'static str, server: ApiServer) {
        self.clusters.insert(name, (server.clone(), Api::of(&server)));
        self.hub().unwrap().apply(&objects::cluster(name, "gold", false)).await.unwrap();
        self.toggle_agent(name);
    }

    /// Starts clusters that are only API servers with a node.
    pub async fn start() -> Self {
        let mut rig = Self::without_clusters().await;
        for name in CLUSTERS {
            let config = Config {
                kinds: Vec::new(),
                admission: Vec::new(),
                authorization: Authorization::Rbac,
                now,
                audit: None,
                git_version: "v1.37.0".to_owned(),
                event_ttl: Duration::from_hours(1),
            };
            let server = ApiServer::start(Arc::new(Embedded::in_memory()), config).await.unwrap();
            let api = Api::of(&server);
            let node = api.apply(&objects::plain("v1", "Node", "", "node")).await.unwrap();
            let status = json!({"status": {"allocatable": {"cpu": "8", "pods": "110"},
                "conditions": [{"type": "Ready", "status": "True"}]}});
            api.merge(&ObjectKey::of(&node), Some("status"), &status).await.unwrap();
            rig.join(name, server).await;
        }
        rig
    }

    pub fn hub(&self) -> Option<Api> {
        self.hub.as_ref().map(|it| it.1.clone())
    }

    pub fn reports(&self) -> Reports {
        self.hub.as_ref().unwrap().0.reports.clone()
    }

    /// Predicts a loss or a drain.
    pub async fn predict(&self, request: kogge_plan::Request<RawObject>) -> kogge_plan::Loss {
        let hub = &self.hub.as_ref().unwrap().0;
        let (policies, reports) = (hub.dispatch.policies.clone(), hub.reports.clone());
        let state = HubState { hub: hub.context.clone(), policies, reports };
        loss::plan(&state, &User::system("user"), &request).await.unwrap().losses.remove(0)
    }

    pub fn writes(&self) -> u64 {
        self.store.revision()
    }

    pub fn cluster(&self, name: &str) -> &Api {
        &self.clusters[name].1
    }

    /// Whether the hub has a work for the object on a cluster.
    pub fn is_desired(&self, cluster: &str, key: &ObjectKey) -> bool {
        self.hub.as_ref().is_some_and(|it| it.0.context.works.get(cluster, key).is_some())
    }

    /// Whether the hub runs outside a recovery, and its writes succeed.
    pub fn is_working(&self) -> bool {
        self.hub
            .as_ref()
            .is_some_and(|it| it.2.period.load(Relaxed) == 0 && !it.0.context.recovery.is_active())
    }

    /// Whether all agents run, and this process of the hub retries no failed write.
    pub fn is_whole(&self) -> bool {
        let is_sound = self.hub.as_ref().is_some_and(|it| !it.2.has_failed.load(Relaxed));
        is_sound && self.agents.len() == CLUSTERS.len()
    }

    pub fn fail_writes(&self, period: u64) {
        if let Some((.., disk)) = &self.hub {
            disk.period.store(period, Relaxed);
        }
    }

    /// Kills the hub, or starts it.
    pub async fn toggle_hub(&mut self) {
        // Its remaining tasks must write nothing.
        self.fail_writes(1);
        self.address.send_replace(None);
        if self.hub.take().is_none() {
            let disk = Disk {
                store: self.store.clone(),
                id: self.id,
                period: 0.into(),
                writes: 0.into(),
                has_failed: false.into(),
            };
            let disk = Arc::new(disk);
            let options = Options::new(disk.clone(), now, self.dir.path().join("hub"));
            let hub = Hub::start(options).await.unwrap();
            self.address.send_replace(Some((hub.context.works.clone(), hub.reports.clone())));
            let api = Api::of(hub.server());
            self.hub = Some((hub, api, disk));
        }
    }

    pub fn copy_store(&self) -> Vec<Entry> {
        let all = RangeQuery { prefix: String::new(), after: None, limit: 0, at: None };
        self.store.range(&all).unwrap().entries
    }

    /// Replaces the running hub by one in recovery, with an earlier copy of its store.
    pub async fn recover(&mut self, copy: Vec<Entry>) {
        self.toggle_hub().await;
        self.store = Arc::new(Embedded::in_memory());
        for Entry { key, value, .. } in copy {
            let put = Op { key, expect: Expect::Absent, change: Change::Put(value) };
            self.store.txn(vec![put]).await.unwrap();
        }
        let mark = recovery::Recovering { since: now(), why: "restored".into(), epoch: 0 };
        recovery::mark(&self.dir.path().join("hub"), &mark).unwrap();
        self.toggle_hub().await;
    }

    /// Returns whether the hub was in recovery.
    pub fn end_recovery(&self) -> bool {
        let recovery = self.hub.as_ref().map(|it| &it.0.context.recovery);
        recovery.filter(|it| it.is_active()).map(|it| it.end(now()).unwrap()).is_some()
    }

    /// Removes a cluster from the fleet, and joins it again. Only a running agent can release it.
    pub async fn rejoin(&mut self, cluster: &'static str, absence: Duration) {
        let (hub, runs) = (self.hub().unwrap(), self.agents.contains_key(cluster));
        hub.delete(&cluster_key(cluster), "Background").await.unwrap();
        super::pass(Duration::from_millis(2)).await;
        self.agents.remove(cluster);
        if runs {
            kogge_agent::unmark(&self.cluster(cluster).0).await.unwrap();
        }
        super::pass(absence).await;
        hub.apply(&objects::cluster(cluster, "gold", false)).await.unwrap();
        self.toggle_agent(cluster);
    }

    /// Kills an agent, or starts it.
    pub fn toggle_agent(&mut self, cluster: &'static str) {
        if self.agents.remove(cluster).is_some() {
            return;
        }
        let link = Link { cluster, hub: self.address.subscribe(), latest: Mutex::default() };
        let (link, mut tasks) = (Arc::new(link), JoinSet::new());
        let client = Api::of(&self.clusters[cluster].0).0;
        let config =
            kogge_agent::Config { cluster: cluster.into(), client, link: link.clone(), now };
        let (stop, stopped) = watch::channel(());
        tasks.spawn(kogge_agent::run(config, stopped));
        tasks.spawn(async move {
            let _stop = stop;
            loop {
                super::pass(Duration::from_secs(2)).await;
                if let Some((_, reports)) = link.serving() {
                    reports.record_contact(cluster, None, now());
                }
            }
        });
        self.agents.insert(cluster, tasks);
    }

    pub async fn repair(&mut self) {
        self.fail_writes(0);
        if self.hub.is_none() {
            self.toggle_hub().await;
        }
        self.end_recovery();
        for name in CLUSTERS {
            if !self.agents.contains_key(name) {
                self.toggle_agent(name);
            }
        }
    }
}
