//! The loss of an agent is not the death of its cluster: a standby takes over, or the cluster's API
//! server answers for it.
#![cfg(target_os = "linux")]

use std::{fs, path::Path, thread};

use kogge_testkit::{
    Api, Hub, Process, SOON, TempDir, agent,
    manifests::{NAMESPACE, deployment, policy},
    wait_until,
};
use serde_json::Value;

use crate::{
    hosts::{self, count, find_member},
    pulled::{Member, admit_admins, gate::Gate},
};

/// Waits until a condition of the Cluster `eu` contains a text.
#[track_caller]
fn wait_condition(hub: &Api, kind: &str, text: &str) -> String {
    let path = format!(
        "jsonpath={{range .status.conditions[?(@.type==\"{kind}\")]}}{{.status}} {{.reason}} {{.message}}{{end}}"
    );
    hub.shows(["get", "cluster", "eu", "-o", &path], text)
}

#[track_caller]
fn assert_never_dead(hub: &Api) {
    let events = hub.get("events -A");
    assert!(!events.contains("ClusterDead") && !events.contains("FailedOver"), "{events}");
}

/// The cluster `eu` with two agents, and the cluster `us`, which observes it. No member can try
/// the API server of `eu`, which listens on loopback.
struct Pair {
    leader: Process,
    standby: Process,
    /// The leader's connection to its API server.
    gate: Gate,
    eu: Member,
    _us: (Process, Member),
    hub: Hub,
    args: Vec<String>,
    dir: TempDir,
}

impl Pair {
    fn or_skip() -> Option<Self> {
        let dir = tempfile::tempdir().expect("temp dir");
        let hub = Hub::or_skip(&[])?;
        let [eu, us] = ["eu", "us"].map(|it| Member::start(dir.path(), it));
        let observer = agent(&dir.path().join("us"), &us.api.kubeconfig, &hub.local_token("us"));
        let mut args = hub.local_token("eu");
        args.extend(["--lease=default/agent", "--identity-secret=default/agent"].map(String::from));
        let gated = dir.path().join("gated.kubeconfig");
        let gate = open_gate(&eu, &gated);
        let mut leader = agent(&dir.path().join("first"), &gated, &args);
        leader.wait_log("is a member of the fleet", SOON);
        let standby = start_standby(&dir.path().join("second"), &eu, &args);
        let placed = policy("web").on(&["eu"]).single();
        hub.api.apply(format!("{NAMESPACE}{placed}{}", deployment("web", 1)));
        eu.api.shows("get deployment web -n shop", "1/1");
        let takeover = "-o=jsonpath={.status.agent.takeoverSeconds}";
        hub.api.shows(["get", "cluster", "eu", takeover], "30");
        let it = Self { leader, standby, gate, eu, _us: (observer, us), hub, args, dir };
        it.wait_observed();
        Some(it)
    }

    fn wait_observed(&self) {
        wait_until(SOON, "us observes eu", || {
            let view = self.hub.api.kogge("gossip -o json").ok();
            let view: Value = serde_json::from_str(&view).ok()?;
            let is_seen = find_member(&view, "eu")["vouchers"].as_array()?.contains(&"us".into());
            (is_seen && count(&view, "Alive") == 3).then_some(())
        });
    }

    #[track_caller]
    fn assert_served(&self, replicas: &str) {
        self.hub
            .api
            .kubectl(["scale", "deployment", "web", "-n", "shop", "--replicas", replicas])
            .ok();
        let ready = format!("{replicas}/{replicas}");
        self.eu.api.shows("get deployment web -n shop", &ready);
        wait_condition(&self.hub.api, "Ready", "True");
        self.wait_observed();
    }
}

/// Writes a kubeconfig that leads to a cluster through the returned gate.
fn open_gate(cluster: &Member, kubeconfig: &Path) -> Gate {
    let config = fs::read(&cluster.api.kubeconfig).expect("read");
    let mut config: Value = serde_json::from_slice(&config).expect("JSON");
    let server = &mut config["clusters"][0]["cluster"]["server"];
    let address = server.as_str().expect("a URL").trim_start_matches("https://");
    let gate = Gate::open(address.parse().expect("an address"));
    *server = format!("https://{}", gate.address()).into();
    fs::write(kubeconfig, config.to_string()).expect("written");
    gate
}

fn start_standby(dir: &Path, cluster: &Member, args: &[String]) -> Process {
    let mut standby = agent(dir, &cluster.api.kubeconfig, args);
    standby.wait_log("this agent is a standby", SOON);
    standby
}

#[track_caller]
fn assert_ends(agent: &mut Process, is_success: bool) {
    let status = agent.wait_exit(SOON).expect("waited").expect("the agent ends");
    assert_eq!(status.success(), is_success, "{}", agent.log());
}

#[test]
fn standby_takes_over_without_a_failover() {
    let Some(mut fleet) = Pair::or_skip() else { return };
    // A frozen leader closes no connection, as on a lost node.
    fleet.leader.signal("STOP").expect("frozen");
    fleet.assert_served("2");
    fleet.leader.signal("CONT").expect("thawed");
    assert_ends(&mut fleet.leader, false);

    // The first agent returns with the files of its earlier term, and takes over in turn.
    let first = fleet.dir.path().join("first");
    let _first = start_standby(&first, &fleet.eu, &fleet.args);
    wait_until(SOON, "the old desired state is gone", || {
        (!first.join("kept").exists()).then_some(())
    });
    fleet.standby.kill().expect("killed");
    fleet.assert_served("3");
    assert_never_dead(&fleet.hub.api);
}

#[test]
fn leader_that_restarts_without_its_hub_goes_on_repairing() {
    let Some(mut fleet) = Pair::or_skip() else { return };
    fleet.hub.process.kill().expect("killed");
    fleet.leader.terminate().expect("stopped");
    assert_ends(&mut fleet.leader, true);
    fleet.standby.wait_log("this agent waits for the hub before it takes the Lease", SOON);
    let eu = &fleet.eu.api;
    eu.delete("deployment web -n shop");
    let _leader = agent(&fleet.dir.path().join("first"), &eu.kubeconfig, &fleet.args);
    eu.shows("get deployment web -n shop", "1/1");
}

#[test]
fn leader_without_its_api_server_ends_when_the_hub_has_a_newer_one() {
    let Some(mut fleet) = Pair::or_skip() else { return };
    fleet.gate.cut();
    assert_ends(&mut fleet.leader, false);
    assert!(fleet.leader.log().contains("another agent has taken the Lease"));
    fleet.assert_served("2");
    assert_never_dead(&fleet.hub.api);
}

#[test]
fn cluster_is_dead_if_no_standby_takes_over() {
    let Some(mut fleet) = Pair::or_skip() else { return };
    fleet.standby.kill().expect("killed");
    fleet.leader.kill().expect("killed");
    wait_condition(&fleet.hub.api, "Ready", "AgentSilent");
    assert_never_dead(&fleet.hub.api);
    wait_condition(&fleet.hub.api, "Dead", "True DeclaredByObservers");
}

#[test]
fn drain_outlasts_the_handover_of_the_agent() {
    let Some(mut fleet) = Pair::or_skip() else { return };
    admit_admins(&fleet.eu.api);
    let hub = &fleet.hub.api;
    let node = hub.shows("get pods -n shop -o=jsonpath={..nodeName}", ".eu");
    // The standby starts so late that the cluster has an outage meanwhile.
    fleet.standby.signal("STOP").expect("frozen");
    fleet.leader.terminate().expect("stopped");
    assert_ends(&mut fleet.leader, true);
    thread::scope(|scope| {
        let drain =
            scope.spawn(|| hub.kubectl(["drain", node.trim(), "--ignore-daemonsets"]).result());
        wait_condition(hub, "Ready", "AgentSilent");
        fleet.standby.signal("CONT").expect("thawed");
        let output = drain.join().expect("no panic").expect("the drain succeeds");
        assert!(output.contains("evicted") && output.contains("drained"), "{output}");
    });
}

#[test]
fn both_agents_end_when_their_cluster_leaves() {
    let Some(mut fleet) = Pair::or_skip() else { return };
    fleet.hub.api.kogge("unjoin eu").ok();
    assert_ends(&mut fleet.leader, true);
    assert_ends(&mut fleet.standby, true);
    // Nobody joins again.
    fleet.hub.api.lacks("cluster eu");

    let is_listed_as_removed = || fleet.hub.api.kogge("gossip").ok().contains("Removed");
    wait_until(SOON, "eu is removed", || is_listed_as_removed().then_some(()));
    let kubeconfig = fleet.eu.api.kubeconfig.to_str().expect("text");
    fleet.hub.api.kogge(["join", "eu", "--cluster-kubeconfig", kubeconfig]).ok();
    wait_until(SOON, "eu is not listed as removed", || (!is_listed_as_removed()).then_some(()));
}

#[test]
fn cluster_is_alive_while_its_own_api_server_answers() {
    let Some((mut fleet, mut hosts)) = hosts::Hosts::or_skip(4) else { return };
    let control_plane = hosts.remove(0);
    let worker = hosts.remove(0);
    fleet.join(hosts, &[]);
    let cluster = fleet.start_cluster(&control_plane, "eu");
    let api = cluster.api.clone();
    fleet.join_beside(worker, "eu", api);
    fleet.wait_all_alive();
    let addresses = ["get", "cluster", "eu", "-o=jsonpath={.status.agent.apiServers}"];
    fleet.hub.api.shows(addresses, &control_plane.address().to_string());

    // Only the other members reach the API server.
    fleet.cut(&fleet.hub_host, &control_plane);
    fleet.member_mut("eu").agent.kill().expect("killed");
    hosts::wait_state(fleet.member("c01"), "eu", "Dead");
    let answers = "False SeenByOthers no agent serves eu, but its API server answers these members";
    let seen = wait_condition(&fleet.hub.api, "Dead", answers);
    assert!(seen.contains("members: c0"), "{seen}");
    fleet.hub.process.kill().expect("killed");
    fleet.reconnect(&fleet.hub_host, &control_plane);
    fleet.hub.restart();
    wait_condition(&fleet.hub.api, "Dead", &format!("{answers}: hub-"));
    assert_never_dead(&fleet.hub.api);

    drop(cluster);
    let _other = fleet.start_cluster(&control_plane, "other");
    wait_condition(&fleet.hub.api, "Dead", "True DeclaredByObservers");
}
