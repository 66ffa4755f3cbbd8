//! Agents that lose the direct connection to their hub, while another member relays for them.
//!
//! Each test has a cluster of its own. The hub and the cluster that relays are shared by the tests
//! that run at the same time.

use std::{
    sync::{Arc, Mutex, PoisonError, Weak},
    time::{Duration, Instant},
};

use kogge_testkit::{
    Hub, Process, SOON, TempDir, agent,
    manifests::{NAMESPACE, deployment, policy},
    wait_until,
};
use serde_json::Value;

use crate::pulled::{self, Member, gate::Gate};

/// The time limit for a change on the hub to reach a cluster through a relay.
const RELAY_TIME: Duration = Duration::from_secs(5);

#[expect(clippy::disallowed_methods, reason = "a test is its own main")]
fn now() -> Instant {
    Instant::now()
}

/// A hub, and an agent that always reaches it.
struct Relaying {
    hub: Hub,
    _near: (Member, Process),
    dir: TempDir,
}

impl Relaying {
    /// Returns the fleet of the running tests, or starts one. `None` without kubectl.
    fn or_skip() -> Option<Arc<Self>> {
        static SHARED: Mutex<Weak<Relaying>> = Mutex::new(Weak::new());
        let mut shared = SHARED.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(fleet) = shared.upgrade() {
            return Some(fleet);
        }
        let dir = tempfile::tempdir().expect("temp dir");
        let hub = Hub::or_skip(&[])?;
        hub.api.apply(NAMESPACE);
        let near = join(&hub, &dir, "near", &[]);
        let fleet = Arc::new(Self { hub, _near: near, dir });
        *shared = Arc::downgrade(&fleet);
        Some(fleet)
    }
}

/// Starts a cluster, and joins it with an agent.
fn join(hub: &Hub, dir: &TempDir, name: &str, flags: &[&str]) -> (Member, Process) {
    let member = Member::start(dir.path(), name);
    let mut arguments = hub.token(&[&[name][..], flags].concat());
    arguments.extend(["--gossip-address", "127.0.0.1:0"].map(str::to_owned));
    let mut agent = agent(&dir.path().join(name), &member.api.kubeconfig, &arguments);
    agent.wait_log("gossip started", SOON);
    (member, agent)
}

/// A cluster whose connection to the hub can be cut. It runs a Deployment of the same name.
struct FarCluster {
    name: &'static str,
    agent: Process,
    gate: Gate,
    member: Member,
    fleet: Arc<Relaying>,
}

impl FarCluster {
    /// Starts the cluster, and waits until a relay is available.
    fn or_skip(name: &'static str) -> Option<Self> {
        let fleet = Relaying::or_skip()?;
        let hub = &fleet.hub;
        let server = ["config", "view", "-o", "jsonpath={.clusters[0].cluster.server}"];
        let server = hub.api.kubectl(server).ok();
        let gate = Gate::open(server.trim_start_matches("https://").parse().expect("an address"));
        let url = format!("https://{}", gate.address());
        let (member, agent) = join(hub, &fleet.dir, name, &["--hub", &url]);
        let objects = format!("{}{}", policy(name).on(&[name]), deployment(name, 2));
        hub.api.apply(&objects);
        let cluster = Self { name, agent, gate, member, fleet };
        cluster.member.api.shows(cluster.deployment(), "2/2");
        cluster.wait_connected("Direct");
        wait_until(SOON, "the cluster sees the relay", || {
            let output = cluster.fleet.hub.api.kogge(["gossip", "--from", name, "-o", "json"]);
            let view: Value = serde_json::from_str(&output.out).ok()?;
            let members = view["members"].as_array()?;
            let is_alive = |wanted: fn(&Value) -> bool| {
                members.iter().any(|it| wanted(it) && it["state"] == "Alive")
            };
            (is_alive(|it| it["name"] == "near") && is_alive(|it| it["hub"] == true)).then_some(())
        });
        Some(cluster)
    }

    fn deployment(&self) -> [&'static str; 5] {
        ["get", "deployment", self.name, "-n", "shop"]
    }

    /// Waits until the Cluster's condition `Connected` has this reason.
    #[track_caller]
    fn wait_connected(&self, reason: &str) {
        let path = "jsonpath={.status.conditions[?(@.type==\"Connected\")].reason}";
        self.fleet.hub.api.shows(["get", "cluster", self.name, "-o", path], reason);
    }

    #[track_caller]
    fn scale(&self, replicas: u32) {
        let replicas = format!("--replicas={replicas}");
        self.fleet
            .hub
            .api
            .kubectl(["scale", "deployment", self.name, "-n", "shop", &replicas])
            .ok();
    }

    /// Waits until a field of the Deployment on the cluster contains a text.
    #[track_caller]
    fn wait_field(&self, path: &str, text: &str) {
        let path = format!("jsonpath={path}");
        self.member.api.shows([&self.deployment()[..], &["-o", &path]].concat(), text);
    }
}

#[test]
fn desired_state_arrives_through_a_relay() {
    let Some(far) = FarCluster::or_skip("desired") else { return };
    far.gate.cut();
    let cut = now();
    far.scale(3);
    far.wait_field("{.spec.replicas}", "3");
    let first = cut.elapsed();
    far.wait_connected("ThroughMember");

    let changed = now();
    let deployment = format!("deployment/{}", far.name);
    let image = format!("{}=nginx:2", far.name);
    far.fleet.hub.api.kubectl(["set", "image", &deployment, "-n", "shop", &image]).ok();
    far.wait_field("{.spec.template.spec.containers[0].image}", "nginx:2");
    let second = changed.elapsed();
    eprintln!("changes arrive {first:?} after the cut, then in {second:?}");
    // The first change waits until the hub has been silent for 3 s, and this machine may be busy.
    assert!(first < 2 * RELAY_TIME && second < RELAY_TIME, "{first:?}, {second:?}");
}

#[test]
fn status_returns_through_a_relay() {
    let Some(far) = FarCluster::or_skip("status") else { return };
    let hub = &far.fleet.hub;
    far.gate.cut();
    far.wait_connected("ThroughMember");
    let ready = "jsonpath={.status.conditions[?(@.type==\"Ready\")].status}";
    assert_eq!(hub.api.get(["cluster", far.name, "-o", ready]), "True");

    far.scale(3);
    hub.api.shows(far.deployment(), "3/3");
    let why = hub.api.why(&format!("deploy/{}", far.name), "shop");
    assert!(why.contains("relays the traffic between the hub and status"), "{why}");
    far.member.api.kubectl(["delete", "deployment", far.name, "-n", "shop", "--wait=true"]).ok();
    hub.api.shows("get events -n shop", "on status: deleted at");
}

#[test]
fn exec_passes_through_a_relay() {
    let Some(far) = FarCluster::or_skip("exec") else { return };
    pulled::admit_admins(&far.member.api);
    far.gate.cut();
    far.wait_connected("ThroughMember");
    far.fleet.hub.api.shows("exec deploy/exec -n shop -- hostname", "exec-");
}

#[test]
fn direct_route_is_restored() {
    let Some(far) = FarCluster::or_skip("direct") else { return };
    far.gate.cut();
    far.wait_connected("ThroughMember");
    far.gate.repair();
    far.wait_connected("Direct");
    far.scale(1);
    far.member.api.shows(far.deployment(), "1/1");
}

#[test]
fn removed_agent_learns_it_through_a_relay() {
    let Some(mut far) = FarCluster::or_skip("removed") else { return };
    far.gate.cut();
    far.wait_connected("ThroughMember");
    far.fleet.hub.api.kogge(["unjoin", far.name]).ok();
    let status = far.agent.wait_exit(SOON).expect("waited").expect("the agent ends");
    assert!(status.success(), "{status}");
    far.member.api.shows(far.deployment(), "2/2");
}
