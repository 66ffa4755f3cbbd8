//! [`Rig`]: starts, kills and restores the processes of a fleet.

use std::{collections::BTreeMap, path::Path, time::Duration};

use jiff::Timestamp;
use kogge_api::kind::CLUSTER;
use kogge_apiserver::{
    ApiServer, User,
    serve::{Extensions, Serving},
};
use kogge_client::Client;
use kogge_hub::InProcess;
use kogge_model::{ObjectKey, Resource, well_known::SYSTEM_NAMESPACE};
use kogge_owners::tenancy::Tenancy;
use kogge_plan::{Loss, Request};
use kogge_sim::SimMember;
use kogge_store::{Entry, Store as _};
use kogge_testkit::{Api, TempDir, VirtualTime, kubectl, wait};
use serde_json::{Value, json, value::RawValue};
use tokio::{runtime::Runtime, task::JoinSet};

use crate::{
    agent,
    api_link::{ApiLink, Writes},
    clock, clusters,
    counter::Counter,
    hub::{HubHost, Socket},
    sockets,
};

/// The hub's administrators have all rights on the clusters, as in `kogge up`.
const ADMINS: &str = "apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: 'kogge:cluster-admins'}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: 'kogge:cluster-admins'}]";

/// A hub, and clusters with an agent each.
pub struct Rig {
    agents: BTreeMap<String, Agent>,
    pub(crate) host: HubHost,
    /// The requests of the hub and the agents to all clusters.
    pub(crate) requests: Counter,
    hub: Api,
    clusters: BTreeMap<String, Cluster>,
    time: VirtualTime,
    dir: TempDir,
}

struct Agent {
    _tasks: JoinSet<()>,
    link: ApiLink,
}

struct Cluster {
    server: ApiServer,
    api: Api,
    /// Its agent has the flag `--read-only`.
    is_locked: bool,
    /// Only recorded for a cluster that has joined read-only.
    writes: Option<Writes>,
    _simulator: Option<SimMember>,
    _socket: Option<Serving>,
}

impl Rig {
    /// Starts a hub without clusters, with the default rights of `kogge hub`.
    pub fn without_clusters() -> Self {
        Self::start(Tenancy::default(), None)
    }

    /// With `clusters`, programs can reach the hub, and its kubeconfig has their contexts.
    fn start(tenancy: Tenancy, clusters: Option<Vec<String>>) -> Self {
        let today = || Timestamp::try_from(wait::date()).unwrap();
        let time = clock::start(if clusters.is_some() { today() } else { clock::FIXED_START });
        let dir = tempfile::tempdir().unwrap();
        let kubeconfig = dir.path().join("kubeconfig");
        let mut host = HubHost::new(dir.path().join("hub"), tenancy);
        let client = time.runtime().block_on(async {
            host.socket = clusters.map(|it| Socket::new(kubeconfig.clone(), it));
            host.start().await;
            host.client()
        });
        let hub = Api::in_process(kubeconfig, client, time.clone());
        Self {
            agents: BTreeMap::new(),
            host,
            requests: Counter::default(),
            hub,
            clusters: BTreeMap::new(),
            time,
            dir,
        }
    }

    /// Like `up`, for a test that runs kubectl. On `None` the test returns.
    #[track_caller]
    pub fn up_or_skip(members: usize) -> Option<Self> {
        kubectl::or_skip(kubectl::Version::V1_37).map(|_| Self::up(members))
    }

    /// Starts the fleet of `kogge up`, without its sample application and its autoscaler: the
    /// clusters `member1` and so on, and the policy `everywhere`.
    ///
    /// kubectl and `kogge` can reach this rig, so its time starts at the machine's date.
    pub fn up(members: usize) -> Self {
        Self::fleet(members, Tenancy::single_user())
    }

    /// Like `up`, with the tenants of `kogge hub`. They may use the sources of `kogge-system`, since
    /// their own ones cannot read a [`Repository`](crate::Repository).
    pub fn shared(members: usize) -> Self {
        Self::fleet(members, Tenancy { cross_namespace_refs: true, ..Tenancy::default() })
    }

    fn fleet(members: usize, tenancy: Tenancy) -> Self {
        let names = (1..=members).map(|number| format!("member{number}")).collect();
        let mut rig = Self::start(tenancy, Some(names));
        let metadata = json!({"name": SYSTEM_NAMESPACE});
        rig.hub.apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}));
        for number in 1..=members {
            let name = format!("member{number}");
            rig.add_simulated(&name, Duration::ZERO);
            let region = if number.is_multiple_of(3) { "us" } else { "eu" };
            rig.hub.patch(["cluster", &name], json!({"spec": {"region": region}}));
        }
        for name in rig.clusters.keys() {
            let ready = "jsonpath={.status.conditions[?(@.type=='Ready')].status}";
            rig.hub.shows(["get", "cluster", name, "-o", ready], "True");
        }
        rig.hub.apply(
            "apiVersion: policy.karmada.io/v1alpha1
kind: ClusterPropagationPolicy
metadata: {name: everywhere}
spec:
  resourceSelectors: [{apiVersion: '*', kind: '*'}]
  propagateDeps: true
  placement: {clusterAffinity: {}}",
        );
        rig
    }

    /// Joins a cluster with controllers, a scheduler and a node group. Its pods are ready after
    /// `start_delay`.
    pub fn add_simulated(&mut self, name: &str, start_delay: Duration) {
        let simulator = self.runtime().block_on(clusters::simulated(name, start_delay));
        self.add(name, simulator.server().clone(), Some(simulator));
        self.join(name);
    }

    /// Joins a simulated cluster as read-only. Its agent's account has all rights, so only kogge's own
    /// locks hold. Without `is_locked`, the agent lacks its flag too.
    pub fn add_read_only(&mut self, name: &str, is_locked: bool) {
        let simulator = self.runtime().block_on(clusters::simulated(name, Duration::ZERO));
        self.add(name, simulator.server().clone(), Some(simulator));
        self.clusters.get_mut(name).unwrap().writes = Some(Writes::default());
        self.hub.apply(json!({"apiVersion": CLUSTER.api_version(), "kind": CLUSTER.name,
            "metadata": {"name": name}, "spec": {"syncMode": "Pull", "access": "ReadOnly"}}));
        self.pass(Duration::from_millis(2));
        self.set_locked(name, is_locked);
    }

    /// Restarts an agent with or without the flag `--read-only`.
    pub fn set_locked(&mut self, name: &str, is_locked: bool) {
        self.clusters.get_mut(name).unwrap().is_locked = is_locked;
        self.start_agent(name);
    }

    /// The requests other than GET that kogge has sent to a cluster since [`Self::add_read_only`].
    pub fn writes_to(&self, name: &str) -> Vec<String> {
        self.clusters[name].writes.as_ref().unwrap().lock().unwrap().clone()
    }

    /// Joins a cluster that is only an API server with a node.
    pub fn add_bare(&mut self, name: &str) {
        self.add(name, self.runtime().block_on(clusters::bare()), None);
        let node = json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node"}});
        let status = json!({"status": {"allocatable": {"cpu": "8", "pods": "110"},
            "conditions": [{"type": "Ready", "status": "True"}]}});
        self.cluster(name).apply(&node);
        self.cluster(name).merge(&ObjectKey::of(&node), Some("status"), &status).unwrap();
        self.join(name);
    }

    fn add(&mut self, name: &str, server: ApiServer, simulator: Option<SimMember>) {
        let api = self.hub.member(name);
        api.set_client(self.client_of(&server));
        let socket = self.host.socket.as_ref().map(|_| {
            api.apply(ADMINS);
            self.runtime().block_on(sockets::serve(
                &server,
                Extensions::default(),
                &api.kubeconfig,
                &[],
            ))
        });
        self.clusters.insert(
            name.to_owned(),
            Cluster {
                server,
                api,
                is_locked: false,
                writes: None,
                _simulator: simulator,
                _socket: socket,
            },
        );
    }

    fn runtime(&self) -> &Runtime {
        self.time.runtime()
    }

    fn client_of(&self, server: &ApiServer) -> Client {
        let _context = self.runtime().enter();
        kogge_client::from_service(server.local(User::system("user")))
    }

    /// Creates the Cluster of an added cluster, and starts its agent.
    pub fn join(&mut self, name: &str) {
        self.hub.apply(json!({"apiVersion": CLUSTER.api_version(), "kind": CLUSTER.name,
            "metadata": {"name": name}, "spec": {"syncMode": "Pull"}}));
        self.start_agent(name);
    }

    /// Removes a cluster from the fleet. Only a running agent can release the cluster's objects.
    pub fn unjoin(&mut self, name: &str) {
        self.hub.remove(&CLUSTER.key("", name), "Background").unwrap();
        self.pass(Duration::from_millis(2));
        if self.agents.remove(name).is_some() {
            let client = self.client_of(&self.clusters[name].server);
            self.runtime().block_on(kogge_agent::unmark(&client)).unwrap();
        }
    }

    /// The hub's API, as an administrator. It stays valid when the hub restarts.
    pub fn hub(&self) -> Api {
        self.hub.clone()
    }

    /// The running hub's API as its controllers see it: the stored objects, without computed parts.
    pub fn stored(&self) -> Api {
        let _context = self.runtime().enter();
        let api = self.hub.with_kubeconfig(self.dir().join("controllers"));
        api.set_client(self.host.own_client());
        api
    }

    /// Creates an object on the hub. Unlike [`Api::apply`], it asks for no discovery, whose work would count.
    pub fn create(&self, resource: &Resource, object: &Value) {
        let created = async { self.host.own_client().create(resource, object).await };
        self.runtime().block_on(created).unwrap();
    }

    /// A cluster's own API, as an administrator.
    pub fn cluster(&self, name: &str) -> Api {
        self.clusters[name].api.clone()
    }

    /// The first clusters of [`Rig::up`].
    pub fn members<const N: usize>(&self) -> [Api; N] {
        std::array::from_fn(|index| self.cluster(&format!("member{}", index + 1)))
    }

    /// A directory for the test's own files.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    pub fn now(&self) -> Timestamp {
        self.runtime().block_on(async { clock::now() })
    }

    /// Lets virtual time pass. This returns as soon as all tasks are idle up to that time.
    pub fn pass(&self, time: Duration) {
        self.time.pass(time);
    }

    pub fn pass_seconds(&self, seconds: u64) {
        self.pass(Duration::from_secs(seconds));
    }

    /// The inside of the hub. `None` while the hub is down.
    pub fn running_hub(&self) -> Option<InProcess> {
        self.host.running()
    }

    /// Calls the inside of the running hub, in virtual time.
    pub fn inside<T>(&self, call: impl FnOnce(&InProcess) -> T) -> T {
        let _context = self.runtime().enter();
        call(&self.running_hub().expect("the hub runs"))
    }

    pub fn kill_hub(&mut self) {
        let _context = self.time.runtime().enter();
        self.host.kill();
    }

    /// Kills the hub if it runs, and starts it with its store.
    pub fn restart_hub(&mut self) {
        self.kill_hub();
        self.time.runtime().block_on(self.host.start());
    }

    /// Restarts the hub and all agents, as a restart of `kogge up` does.
    pub fn restart(&mut self) {
        self.agents.clear();
        self.kill_hub();
        self.repair();
    }

    pub fn runs_agent(&self, cluster: &str) -> bool {
        self.agents.contains_key(cluster)
    }

    pub fn kill_agent(&mut self, cluster: &str) {
        self.agents.remove(cluster);
    }

    /// Starts an agent, in place of the running one.
    pub fn start_agent(&mut self, cluster: &str) {
        let _context = self.time.runtime().enter();
        let Cluster { server, writes, is_locked, .. } = &self.clusters[cluster];
        let link = ApiLink::to(server, writes.clone(), self.requests.clone());
        let client = if *is_locked { link.client.read_only() } else { link.client.clone() };
        let tasks = agent::start(cluster, client, self.host.address());
        self.agents.insert(cluster.to_owned(), Agent { _tasks: tasks, link });
    }

    /// While a control plane is away, its running agent does not reach it. Pods keep running, and
    /// the test still reads the cluster.
    pub fn set_control_plane_away(&self, cluster: &str, is_away: bool) {
        self.agents[cluster].link.set_cut(is_away);
    }

    /// Lets one of `period` writes of the running hub fail. None fails at 0.
    pub fn fail_writes(&self, period: u64) {
        if let Some(disk) = &self.host.disk {
            disk.fail_writes(period);
        }
    }

    /// The number of writes to the hub's store.
    pub fn writes(&self) -> u64 {
        self.host.store.revision()
    }

    /// Whether the hub runs outside a recovery, and its writes succeed.
    pub fn is_working(&self) -> bool {
        self.host.disk.as_ref().is_some_and(|it| !it.fails_writes()) && !self.is_recovering()
    }

    /// Whether all agents run, and this process of the hub retries no failed write.
    pub fn is_whole(&self) -> bool {
        let is_sound = self.host.disk.as_ref().is_some_and(|it| !it.has_failed());
        is_sound && self.agents.len() == self.clusters.len()
    }

    pub fn copy_store(&self) -> Vec<Entry> {
        self.host.copy_store()
    }

    /// Replaces the hub by one in recovery, with an earlier copy of its store.
    pub fn recover(&mut self, copy: Vec<Entry>) {
        self.kill_hub();
        self.time.runtime().block_on(self.host.restore(copy));
        self.restart_hub();
    }

    fn is_recovering(&self) -> bool {
        self.running_hub().is_some_and(|it| it.recovery().is_active())
    }

    /// Returns whether the hub was in recovery.
    pub fn end_recovery(&self) -> bool {
        let was_recovering = self.is_recovering();
        if was_recovering {
            self.inside(|hub| hub.recovery().end(clock::now())).unwrap();
        }
        was_recovering
    }

    /// Ends all faults: the hub and all agents run, outside a recovery.
    pub fn repair(&mut self) {
        self.fail_writes(0);
        if self.running_hub().is_none() {
            self.restart_hub();
        }
        self.end_recovery();
        let stopped: Vec<String> =
            self.clusters.keys().filter(|it| !self.runs_agent(it)).cloned().collect();
        for name in stopped {
            self.start_agent(&name);
        }
    }

    /// Predicts a loss or a drain.
    pub fn predict(&self, request: &Request<Box<RawValue>>) -> Loss {
        let hub = self.running_hub().expect("the hub runs");
        self.runtime().block_on(hub.predict(&sockets::admin(), request)).unwrap().losses.remove(0)
    }
}
