//! Twenty agents, each on a host of its own, with faults of networks and processes.
#![cfg(target_os = "linux")]

use std::{
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use kogge_testkit::{
    SOON,
    manifests::{NAMESPACE, deployment, policy},
    network::{Fault, LinkConditions},
    wait_until,
};

use crate::hosts::{Hosts, count, find_member, now, until, view_of, wait_state};

const MEMBERS: usize = 20;

/// Lets one fleet run at a time, since two would slow each other down.
fn run_alone() -> MutexGuard<'static, ()> {
    static LOCK: Mutex<()> = Mutex::new(());
    LOCK.lock().unwrap_or_else(PoisonError::into_inner)
}

#[test]
fn delay_and_loss_cause_no_false_deaths() {
    let _alone = run_alone();
    let Some((mut fleet, hosts)) = Hosts::or_skip(MEMBERS) else { return };
    let targets: Vec<_> = hosts.iter().map(|it| (it.address(), 7946).into()).collect();
    let (relay, addresses) = fleet.network.relay(&targets, 7).expect("a relay");
    fleet.join(hosts, &addresses);
    fleet.wait_all_alive();
    let delay = (Duration::from_millis(20), Duration::from_millis(50));
    relay.set(LinkConditions { delay, loss_percent: 10 });
    until(now() + Duration::from_mins(1));
    assert_eq!(fleet.declared_dead(), Vec::<String>::new());
    // The round trips show that the packets went through the relay.
    let view = fleet.members[0].view();
    let members = view["members"].as_array().expect("a view");
    let trips: Vec<f64> =
        members.iter().filter_map(|it| it["roundTripMilliseconds"].as_f64()).collect();
    assert!(trips.iter().filter(|it| **it > 30.0).count() > 2, "{trips:?}");
    fleet.wait_all_alive();
}

/// Nodes for pods on every cluster.
const AUTOSCALER: &str = "---
apiVersion: autoscaling/v1beta2
kind: ClusterAutoscaler
metadata: {name: nodes}
spec:
  nodeSelector: {beta.kubernetes.io/os: linux}
  minAvailable: 1
  maxAvailable: 6
  minPods: 2
  maxPods: 50
  scaleDownUnneededTime: 5s
";

/// Returns `web`, which runs everywhere, and `one`, which runs on the cluster that stops.
fn objects(stopped: &str) -> String {
    let one = policy("one").on(&[stopped]).single().failover("{purgeMode: Gracefully}");
    let deployments = deployment("web", 1) + &deployment("one", 1);
    format!("{NAMESPACE}{}{one}{deployments}", policy("web"))
}

/// The members with a fault. All others only observe.
struct Cast {
    /// An observer of `unheard` whose packets do not reach it.
    mute: String,
    unheard: String,
    without_udp: String,
    cut_off: String,
    stopped: String,
    killed: String,
    spare: String,
    rest: Vec<String>,
}

impl Cast {
    fn choose(fleet: &Hosts) -> Self {
        let view = fleet.members[0].view();
        let unheard = "c01".to_owned();
        let observers =
            find_member(&view, &unheard)["vouchers"].as_array().expect("observers").clone();
        let mut observers = observers.iter().filter_map(|it| it.as_str());
        let mute = observers.find(|it| it.starts_with('c')).expect("an observer").to_owned();
        let names = fleet.members.iter().map(|it| it.name.clone());
        let mut rest: Vec<String> = names.filter(|it| *it != mute && *it != unheard).collect();
        let mut next = || rest.pop().expect("there are twenty");
        let [without_udp, cut_off, stopped, killed, spare] = [(); 5].map(|()| next());
        Self { mute, unheard, without_udp, cut_off, stopped, killed, spare, rest }
    }
}

const WEB: [&str; 5] = ["get", "deployment", "web", "-n", "shop"];
const ONE: [&str; 5] = ["get", "deployment", "one", "-n", "shop"];

/// Returns the uid and generation of `web`, which a restart or a rollback would change.
fn fingerprint(fleet: &Hosts, name: &str) -> String {
    let fields = "jsonpath={.metadata.uid} {.metadata.generation}";
    fleet.member(name).api.kubectl([&WEB[..], &["-o", fields]].concat()).ok()
}

fn dead(name: &str) -> [String; 5] {
    let path = "jsonpath={.status.conditions[?(@.type==\"Dead\")].status}";
    ["get", "cluster", name, "-o", path].map(str::to_owned)
}

#[track_caller]
fn wait_dead(fleet: &Hosts, name: &str, is: &str) {
    let args = dead(name);
    fleet.hub.api.shows(args.each_ref().map(String::as_str), is);
}

#[track_caller]
fn assert_not_dead(fleet: &Hosts, name: &str) {
    let args = dead(name);
    let output = fleet.hub.api.kubectl(args.each_ref().map(String::as_str)).ok();
    assert_ne!(output, "True", "{name} is not reached by the hub alone");
}

/// The names of moved workloads, from Events.
const MOVED: &str = "jsonpath={.items[?(@.reason=='FailedOver')].involvedObject.name}";

fn incarnation(fleet: &Hosts, by: &str, of: &str) -> u64 {
    find_member(&fleet.member(by).view(), of)["incarnation"].as_u64().expect("it has one")
}

/// Returns the time that the hub is down: `KOGGE_HUB_AWAY_MINUTES`, or one minute.
fn downtime() -> Duration {
    let minutes = std::env::var("KOGGE_HUB_AWAY_MINUTES").ok().and_then(|it| it.parse().ok());
    Duration::from_mins(minutes.unwrap_or(1))
}

#[test]
fn fleet_survives_faults_of_links_processes_and_the_hub() {
    let _alone = run_alone();
    let Some((mut fleet, hosts)) = Hosts::or_skip(MEMBERS) else { return };
    fleet.join(hosts, &[]);
    fleet.wait_all_alive();
    let cast = Cast::choose(&fleet);
    fleet.hub.api.apply(objects(&cast.stopped));
    for member in &fleet.members {
        member.api.shows(WEB, "1/1");
    }
    fleet.member(&cast.stopped).api.shows(ONE, "1/1");
    // Twenty agents open their autoscaler's watches at once. On two cores that would starve a hub
    // that is still placing the objects.
    fleet.hub.api.apply(AUTOSCALER);
    fleet.hub.api.shows("get clusterautoscaler nodes", "True");
    links_and_processes(&mut fleet, &cast);
    without_hub(&mut fleet, &cast);
}

fn links_and_processes(fleet: &mut Hosts, cast: &Cast) {
    // Allows a second cluster for the workload, which it needs after a failure.
    let wider = format!(
        r#"{{"spec":{{"placement":{{"clusterAffinity":{{"clusterNames":["{}","{}"]}}}}}}}}"#,
        cast.stopped, cast.spare
    );
    let args = ["patch", "propagationpolicy", "one", "-n", "shop", "--type=merge", "-p", &wider];
    fleet.hub.api.kubectl(args).ok();
    let watching = &fleet.member(&cast.rest[0]).name.clone();
    let life = incarnation(fleet, watching, &cast.killed);

    let address = |name: &str| fleet.member(name).host.address();
    let one_way = Fault::OneWay(address(&cast.mute), address(&cast.unheard));
    let no_udp = Fault::Udp(address(&cast.without_udp));
    fleet.network.block(one_way).expect("a rule");
    fleet.network.block(no_udp).expect("a rule");
    fleet.cut(&fleet.hub_host, &fleet.member(&cast.cut_off).host);
    fleet.member(&cast.stopped).agent.signal("STOP").expect("stopped");
    let goes_on = now() + Duration::from_mins(1);
    fleet.member_mut(&cast.killed).agent.kill().expect("killed");

    for by in &cast.rest[..3] {
        wait_state(fleet.member(by), &cast.stopped, "Dead");
        wait_state(fleet.member(by), &cast.killed, "Dead");
    }
    let view = fleet.member(watching).view();
    let votes = find_member(&view, &cast.stopped)["links"].as_array().expect("votes").clone();
    assert!(votes.iter().filter(|it| it["word"] == "Down").count() > 2, "{votes:?}");
    wait_dead(fleet, &cast.stopped, "True");
    wait_until(SOON, "the broken link is shown", || {
        let view = fleet.member(watching).view();
        let votes = find_member(&view, &cast.unheard)["links"].as_array()?.clone();
        votes
            .into_iter()
            .find(|it| it["from"] == *cast.mute && (it["word"] == "Cut" || it["word"] == "OneWay"))
    });
    fleet.member_mut(&cast.killed).restart();
    for by in &cast.rest[..3] {
        wait_state(fleet.member(by), &cast.killed, "Alive");
    }
    assert!(life < incarnation(fleet, watching, &cast.killed), "{life}");
    fleet.member(&cast.spare).api.shows(ONE, "1/1");
    fleet.hub.api.shows(["get", "events", "-n", "shop", "-o", MOVED], "one");
    until(goes_on);
    assert_not_dead(fleet, &cast.cut_off);
    // The member without UDP also sees only the stopped agent as dead.
    let view = fleet.member(&cast.without_udp).view();
    assert_eq!(count(&view, "Dead"), 1, "{view:#}");
    assert_eq!(find_member(&view, &cast.stopped)["state"], "Dead");

    fleet.member(&cast.stopped).agent.signal("CONT").expect("continued");
    for by in &cast.rest[..3] {
        wait_state(fleet.member(by), &cast.stopped, "Alive");
    }
    wait_dead(fleet, &cast.stopped, "False");
    fleet.member(&cast.stopped).api.wait_gone(ONE);
    fleet.member(&cast.spare).api.shows(ONE, "1/1");
    let mut called = fleet.declared_dead();
    called.dedup();
    let mut died = [cast.killed.clone(), cast.stopped.clone()];
    died.sort();
    assert_eq!(called, died, "{:#?}", fleet.news());
    fleet.network.repair(one_way).expect("a rule");
    fleet.network.repair(no_udp).expect("a rule");
    fleet.reconnect(&fleet.hub_host, &fleet.member(&cast.cut_off).host);
    fleet.wait_all_alive();
}

/// While the hub is down, agents revert changes and scale nodes. Gossip reports a lost cluster.
fn check_clusters_without_hub(fleet: &mut Hosts, rest: &[String]) {
    let [drifts, grows, breaks, is_lost, watching] = [0, 1, 2, 3, 4].map(|it| rest[it].clone());
    let cluster = &fleet.member(&drifts).api;
    cluster.kubectl("delete deployment web -n shop --wait=true").ok();
    cluster.shows(WEB, "1/1");
    let cluster = &fleet.member(&grows).api;
    cluster.kubectl("create deployment local --image=nginx --replicas=3").ok();
    cluster.kubectl("set resources deployment local --requests=cpu=3").ok();
    cluster.shows("get deployment local", "3/3");
    // The first pods had no requests, and fitted on one node.
    wait_until(SOON, "a node is added", || {
        (cluster.get("nodes -o name").lines().count() > 1).then_some(())
    });
    cluster.shows("get deployment local", "3/3");
    wait_until(SOON, "gossip reports the new capacity", || {
        let nodes = cluster.get("nodes -o name").lines().count();
        let known =
            find_member(&fleet.member(&watching).view(), &grows)["capacity"]["nodes"].clone();
        (known == nodes).then_some(())
    });
    cluster.delete("deployment local");
    wait_until(SOON, "unneeded nodes are removed", || {
        (cluster.get("nodes -o name").lines().count() == 1).then_some(())
    });
    let broken = fleet.member(&breaks);
    let node = broken.api.get("nodes -o jsonpath={.items[0].metadata.name}");
    let faults = broken.cluster.as_ref().expect("it runs").faults();
    faults.set_node_dead(&node, true);
    broken.api.shows(["get", "node", &node], "NotReady");
    drop(fleet.member_mut(&is_lost).cluster.take());
    wait_until(SOON, "gossip reports the lost cluster", || {
        let view = fleet.member(&watching).view();
        (find_member(&view, &is_lost)["health"] == "Down").then_some(())
    });
}

fn without_hub(fleet: &mut Hosts, cast: &Cast) {
    let [_, grows, breaks, is_lost] = [0, 1, 2, 3].map(|it| cast.rest[it].clone());
    let watching = cast.rest[4].clone();
    let before = fleet.declared_dead();
    fleet.hub.process.kill().expect("killed");
    let back = now() + downtime();
    wait_state(fleet.member(&watching), "hub", "Dead");

    check_clusters_without_hub(fleet, &cast.rest);
    let names: Vec<String> = cast.rest.iter().filter(|it| **it != is_lost).cloned().collect();
    let fingerprints: Vec<String> = names.iter().map(|it| fingerprint(fleet, it)).collect();
    until(back);

    let started = now();
    fleet.hub.restart();
    let up = started.elapsed();
    wait_until(SOON, "the hub sees all alive", || {
        (count(&view_of(&fleet.hub), "Alive") == MEMBERS + 1).then_some(())
    });
    let members = started.elapsed();
    let ready = [
        "get",
        "clusters",
        "-o",
        "jsonpath={.items[*].status.conditions[?(@.type==\"Ready\")].status}",
    ];
    wait_until(SOON, "the hub has contact with all agents", || {
        let output = fleet.hub.api.kubectl(ready).result().ok()?;
        (output.matches("True").count() == MEMBERS - 1 && output.contains("False")).then_some(())
    });
    let whole = started.elapsed();
    eprintln!(
        "the hub answers after {up:?}, sees all members after {members:?}, all clusters {whole:?}"
    );
    assert!(members < Duration::from_secs(5), "{up:?} {members:?} {whole:?}");
    let counted = |of: &str, what: &str| {
        let path = format!("jsonpath={{.status.nodeSummary.{what}}}");
        fleet.hub.api.get(["cluster", of, "-o", &path])
    };
    let nodes = fleet.member(&grows).api.get("nodes -o name").lines().count();
    // Until the first report, a Cluster shows its state from before the hub was killed.
    wait_until(SOON, "the hub counts the new nodes", || {
        (counted(&grows, "totalNum") == nodes.to_string()).then_some(())
    });
    wait_until(SOON, "the failed node is not ready", || {
        (counted(&breaks, "readyNum") != counted(&breaks, "totalNum")).then_some(())
    });
    let late = now() + Duration::from_secs(10);
    until(late);
    assert_eq!(names.iter().map(|it| fingerprint(fleet, it)).collect::<Vec<_>>(), fingerprints);
    let after = fleet.declared_dead();
    let but_hub: Vec<&String> = after.iter().filter(|it| it.starts_with('c')).collect();
    assert_eq!(but_hub.len(), before.len(), "{:#?}", fleet.news());
}
