//! A hub and agents as real processes, each on a host of its own, with their views of the fleet.
#![allow(dead_code, reason = "each test binary uses a part of it")]
#![expect(clippy::unwrap_used, reason = "test helpers")]

use std::{
    fs,
    io::{self, Read as _, Write as _},
    net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream},
    path::{Path, PathBuf},
    process::Command,
    thread,
    time::{Duration, Instant},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_testkit::{
    Api, Hub, Process, SOON, Setup, TempDir,
    network::{Fault, Host, Network},
    process::Leash,
    programs::kogge_path,
    wait_until,
};
use serde_json::{Value, json};

use crate::pulled::Member as Cluster;

/// The status address of each agent, on its own host.
const STATUS: &str = "127.0.0.1:8080";

/// The gossip port on each host.
const PORT: u16 = 7946;

pub struct Hosts {
    pub members: Vec<Member>,
    pub hub: Hub,
    pub hub_host: Host,
    pub network: Network,
    dir: TempDir,
}

/// An agent and its cluster, which is served on the agent's loopback.
pub struct Member {
    pub name: String,
    pub agent: Process,
    /// `None` for a real cluster, and for one that was stopped.
    pub cluster: Option<Cluster>,
    /// kubectl for the cluster.
    pub api: Api,
    pub host: Host,
    starts: usize,
    dir: PathBuf,
}

impl Hosts {
    /// Starts a hub, and creates `count` hosts without agents. So all addresses are known before
    /// the first agent starts.
    pub fn or_skip(count: usize) -> Option<(Self, Vec<Host>)> {
        let dir = tempfile::tempdir().unwrap();
        let mut network = Network::or_skip()?;
        let hub_host = network.host().unwrap();
        let args =
            [format!("--bind-address={}", hub_host.address()), format!("--gossip-port={PORT}")];
        let mut setup =
            Setup::or_skip(&args.each_ref().map(String::as_str))?.at_place(hub_host.place());
        setup.port = 6443;
        let hub = setup.hub();
        let hosts = (0..count).map(|_| network.host().unwrap()).collect();
        Some((Self { members: Vec::new(), hub, hub_host, network, dir }, hosts))
    }

    /// Starts an agent on each host, with the names `c01` and so on. `advertise` has the addresses
    /// that other members connect to.
    pub fn join(&mut self, hosts: Vec<Host>, advertise: &[SocketAddr]) {
        for (at, host) in hosts.into_iter().enumerate() {
            let name = format!("c{:02}", self.members.len() + 1);
            let member = Member::start(self.dir.path(), host, &name, &self.hub, advertise.get(at));
            self.members.push(member);
        }
        for member in &mut self.members {
            member.agent.wait_log("is a member of the fleet", SOON);
        }
    }

    /// Starts the agent of a real control plane. That runs outside of the network, and the agent
    /// reaches it through its host's loopback.
    pub fn join_real(&mut self, host: Host, name: &str, kubeconfig: &Path, port: u16) {
        let here: SocketAddr = (Ipv4Addr::LOCALHOST, port).into();
        forward(host.listen(here).unwrap(), here);
        self.join_beside(host, name, Api::at(kubeconfig));
    }

    /// Starts an agent for the cluster of `kubectl`, which runs elsewhere.
    pub fn join_beside(&mut self, host: Host, name: &str, api: Api) {
        let args = self.hub.token(&[name]);
        let dir = self.dir.path().to_owned();
        let agent = run_agent(&host, &dir, name, &api, &args, 1);
        let name = name.to_owned();
        let mut member = Member { name, agent, cluster: None, api, host, starts: 1, dir };
        member.agent.wait_log("is a member of the fleet", SOON);
        self.members.push(member);
    }

    /// Starts a cluster that other hosts reach, at port 6443.
    pub fn start_cluster(&self, host: &Host, name: &str) -> Cluster {
        let listener = host.listen((host.address(), 6443).into()).unwrap();
        start_cluster(listener, host, self.dir.path(), name)
    }

    /// Starts a cluster without an agent on a host of its own. The hub connects to it.
    pub fn join_push_cluster(&self, host: &Host, name: &str) -> Cluster {
        let cluster = self.start_cluster(host, name);
        let joined = joined(name, &cluster.api.kubeconfig);
        self.hub.api.apply(&joined);
        cluster
    }

    pub fn member(&self, name: &str) -> &Member {
        self.members.iter().find(|it| it.name == name).unwrap()
    }

    pub fn member_mut(&mut self, name: &str) -> &mut Member {
        self.members.iter_mut().find(|it| it.name == name).unwrap()
    }

    /// Waits until the hub and every member see all members alive.
    #[track_caller]
    pub fn wait_all_alive(&self) {
        let all = self.members.len() + 1;
        let is_whole = |view: &Value| count(view, "Alive") == all;
        wait_until(SOON, "the hub sees all alive", || is_whole(&view_of(&self.hub)).then_some(()));
        for member in &self.members {
            wait_until(SOON, &format!("{} sees all alive", member.name), || {
                is_whole(&member.view()).then_some(())
            });
        }
    }

    /// Returns the changes of members' states in all logs, as `observer: member=State`.
    pub fn news(&self) -> Vec<String> {
        let logs = self.members.iter().map(|it| (it.name.as_str(), it.logs()));
        let logs = logs.chain([("hub", self.hub.setup.logs())]);
        let output = |(by, log): (&str, String)| -> Vec<String> {
            let args =
                log.lines().filter_map(|it| it.split_once("member changed its state member="));
            args.map(|(_, it)| format!("{by}: {}", it.replacen(" state", "", 1))).collect()
        };
        logs.flat_map(output).collect()
    }

    /// Returns the members that were declared dead, once for each observer and time.
    pub fn declared_dead(&self) -> Vec<String> {
        let mut dead: Vec<String> = self
            .news()
            .iter()
            .filter_map(|it| Some(it.split_once(": ")?.1.strip_suffix("=Dead")?.to_owned()))
            .collect();
        dead.sort();
        dead
    }

    pub fn cut(&self, a: &Host, b: &Host) {
        for (from, to) in [(a, b), (b, a)] {
            self.network.block(Fault::OneWay(from.address(), to.address())).unwrap();
        }
    }

    pub fn reconnect(&self, a: &Host, b: &Host) {
        for (from, to) in [(a, b), (b, a)] {
            self.network.repair(Fault::OneWay(from.address(), to.address())).unwrap();
        }
    }
}

/// Returns the fleet as the hub sees it, or null while the hub is down.
pub fn view_of(hub: &Hub) -> Value {
    serde_json::from_str(&hub.api.kogge("gossip -o json").out).unwrap_or_default()
}

impl Member {
    fn start(
        dir: &Path,
        host: Host,
        name: &str,
        hub: &Hub,
        advertise: Option<&SocketAddr>,
    ) -> Self {
        let listener = host.listen("127.0.0.1:0".parse().unwrap()).unwrap();
        let cluster = start_cluster(listener, &host, dir, name);
        let api = cluster.api.clone();
        let mut args = hub.token(&[name]);
        args.extend(advertise.map(|it| format!("--gossip-advertise={it}")));
        let agent = run_agent(&host, dir, name, &api, &args, 1);
        let dir = dir.to_owned();
        let name = name.to_owned();
        Self { name, agent, cluster: Some(cluster), api, host, starts: 1, dir }
    }

    /// Restarts the agent on the same host.
    pub fn restart(&mut self) {
        self.starts += 1;
        let args = ["agent".to_owned()];
        self.agent = run_agent(&self.host, &self.dir, &self.name, &self.api, &args, self.starts);
    }

    /// Returns the fleet as the agent sees it, or null while the agent is down.
    pub fn view(&self) -> Value {
        let mut command = kogge(&self.host);
        command.args(["gossip", "--agent", STATUS, "-o", "json"]);
        serde_json::from_slice(&command.output().unwrap().stdout).unwrap_or_default()
    }

    /// Returns the same as text, without starting a process.
    pub fn status(&self) -> io::Result<String> {
        let mut stream = self.host.connect(STATUS.parse().unwrap())?;
        stream.write_all(b"GET /gossip HTTP/1.0\r\n\r\n")?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer)?;
        let body = answer.split_once("\r\n\r\n").map(|it| it.1.to_owned());
        body.ok_or_else(|| io::Error::other("the response is not HTTP"))
    }

    fn logs(&self) -> String {
        logs(&self.dir, &self.name, self.starts)
    }
}

/// Starts a simulated cluster that the test reaches from its host.
fn start_cluster(listener: TcpListener, host: &Host, dir: &Path, name: &str) -> Cluster {
    let mut cluster = Cluster::start_at(listener, dir, name);
    cluster.api = cluster.api.from_place(host.place());
    cluster
}

fn run_agent(
    host: &Host,
    dir: &Path,
    name: &str,
    api: &Api,
    args: &[String],
    start: usize,
) -> Process {
    let mut command = kogge(host);
    command.args(args).arg("--kubeconfig").arg(&api.kubeconfig);
    command.arg("--data-dir").arg(dir.join(name));
    command.args(["--gossip-address", &format!("{}:{PORT}", host.address())]);
    command.args(["--status-address", STATUS]);
    let log = dir.join(format!("{name}.{start}.log"));
    Process::spawn(name, command, &log, Leash::Watchdog).unwrap()
}

fn kogge(host: &Host) -> Command {
    host.command(&kogge_path())
}

/// Returns a Cluster and the Secret with its credentials.
fn joined(name: &str, kubeconfig: &Path) -> String {
    let mut config: Value = serde_json::from_slice(&fs::read(kubeconfig).unwrap()).unwrap();
    // The Secret needs the content of the files that the kubeconfig refers to.
    for (at, field) in [
        ("/clusters/0/cluster", "certificate-authority"),
        ("/users/0/user", "client-certificate"),
        ("/users/0/user", "client-key"),
    ] {
        let holder = config.pointer_mut(at).unwrap().as_object_mut().unwrap();
        let file = holder.remove(field).unwrap();
        let data = STANDARD.encode(fs::read(file.as_str().unwrap()).unwrap());
        holder.insert(format!("{field}-data"), data.into());
    }
    let server = config["clusters"][0]["cluster"]["server"].clone();
    let secret = json!({"apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": name, "namespace": "kogge-system"},
        "stringData": {"kubeconfig": config.to_string()}});
    let cluster = json!({"apiVersion": "cluster.karmada.io/v1alpha1", "kind": "Cluster",
        "metadata": {"name": name},
        "spec": {"syncMode": "Push", "apiEndpoint": server,
            "secretRef": {"name": name, "namespace": "kogge-system"}}});
    json!({"apiVersion": "v1", "kind": "List", "items": [secret, cluster]}).to_string()
}

fn logs(dir: &Path, name: &str, starts: usize) -> String {
    let read = |it| fs::read_to_string(dir.join(format!("{name}.{it}.log"))).unwrap_or_default();
    (1..=starts).map(read).collect()
}

/// Forwards connections from a listener to an address outside of the network, until the test ends.
fn forward(listener: TcpListener, to: SocketAddr) {
    let copy = |from: &TcpStream, to: &TcpStream| {
        let mut from = from.try_clone().unwrap();
        let mut to = to.try_clone().unwrap();
        thread::spawn(move || {
            // The other side is closed after an error too.
            let _ = io::copy(&mut from, &mut to);
            let _ = to.shutdown(Shutdown::Write);
        });
    };
    thread::spawn(move || {
        for here in listener.incoming().flatten() {
            let Ok(there) = TcpStream::connect(to) else { continue };
            copy(&here, &there);
            copy(&there, &here);
        }
    });
}

/// Returns the number of members in a state.
pub fn count(view: &Value, state: &str) -> usize {
    let members = view["members"].as_array();
    members.into_iter().flatten().filter(|it| it["state"] == state).count()
}

/// Returns a member of a view. The name `hub` stands for the hub.
pub fn find_member<'a>(view: &'a Value, name: &str) -> &'a Value {
    let is_it = |it: &&Value| it["name"] == name || name == "hub" && it["hub"] == true;
    let members = view["members"].as_array();
    members.into_iter().flatten().find(is_it).unwrap_or(&Value::Null)
}

/// Waits until a member sees another in a state.
#[track_caller]
pub fn wait_state(by: &Member, name: &str, state: &str) {
    wait_until(SOON, &format!("{} sees {name} {state}", by.name), || {
        (find_member(&by.view(), name)["state"] == state).then_some(())
    });
}

/// Waits until a point in time.
#[expect(clippy::disallowed_methods, reason = "a test is its own main")]
pub fn until(moment: Instant) {
    wait_until(Duration::from_hours(1), "the time has passed", || {
        (moment <= Instant::now()).then_some(())
    });
}

#[expect(clippy::disallowed_methods, reason = "a test is its own main")]
pub fn now() -> Instant {
    Instant::now()
}
