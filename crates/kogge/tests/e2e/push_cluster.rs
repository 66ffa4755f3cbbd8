//! A push cluster that the hub can no longer reach: first other members still can, then no member.
#![cfg(target_os = "linux")]

use kogge_testkit::{
    manifests::{NAMESPACE, deployment, policy},
    wait_until,
};

use crate::{common, hosts::Fleet, pulled};

const WEB: [&str; 5] = ["get", "deployment", "web", "-n", "shop"];

fn condition(kind: &str) -> [String; 5] {
    let path = format!(
        "jsonpath={{range .status.conditions[?(@.type==\"{kind}\")]}}{{.status}} {{.reason}} {{.message}}{{end}}"
    );
    ["get", "cluster", "far", "-o", &path].map(str::to_owned)
}

#[track_caller]
fn wait_condition(fleet: &Fleet, kind: &str, text: &str) -> String {
    fleet.hub.kubectl.wait(&condition(kind).each_ref().map(String::as_str), text)
}

#[test]
fn push_cluster_is_relayed_and_declared_dead_by_members() {
    let Some((mut fleet, mut hosts)) = Fleet::or_skip(4) else { return };
    let host = hosts.pop().expect("the fourth");
    fleet.join(hosts, &[]);
    fleet.wait_all_alive();
    let far = fleet.join_push_cluster(&host, "far");
    wait_condition(&fleet, "Ready", "True");
    let policy = policy("web").on(&["far"]).single();
    fleet.hub.apply("objects.yaml", &format!("{NAMESPACE}{policy}{}", deployment("web", 1)));
    far.kubectl.wait(&WEB, "1/1");

    // Only the hub is cut off from the cluster, so a member relays.
    fleet.cut(&fleet.hub.host, &host);
    fleet.hub.kubectl.ok(&["scale", "deployment", "web", "-n", "shop", "--replicas=2"]);
    far.kubectl.wait(&WEB, "2/2");
    fleet.hub.kubectl.wait(&WEB, "2/2");
    wait_condition(&fleet, "Connected", "False ThroughMember member c0");
    wait_condition(&fleet, "Ready", "True");
    pulled::admit_admins(&far.kubectl);
    fleet.hub.kubectl.wait(&["exec", "deploy/web", "-n", "shop", "--", "hostname"], "web-");
    let dead = condition("Dead");
    let dead = || fleet.hub.kubectl.ok(&dead.each_ref().map(String::as_str));
    assert!(!dead().starts_with("True"), "{}", dead());
    fleet.reconnect(&fleet.hub.host, &host);
    let connected = condition("Connected");
    wait_until(common::SOON, "the hub is connected directly", || {
        let output = fleet.hub.kubectl.ok(&connected.each_ref().map(String::as_str));
        output.is_empty().then_some(())
    });

    // No member reaches the cluster: they declare it dead, and its workload moves.
    let wider = r#"{"spec":{"placement":{"clusterAffinity":{"clusterNames":["far","c01"]}}}}"#;
    let args = ["patch", "propagationpolicy", "web", "-n", "shop", "--type=merge", "-p", wider];
    fleet.hub.kubectl.ok(&args);
    let others: Vec<_> = fleet.members.iter().map(|it| &it.host).chain([&fleet.hub.host]).collect();
    for other in &others {
        fleet.cut(other, &host);
    }
    let message = wait_condition(&fleet, "Dead", "True DeclaredByObservers");
    assert!(["c01", "c02", "c03"].iter().all(|it| message.contains(it)), "{message}");
    fleet.member("c01").kubectl.wait(&WEB, "2/2");
    for other in &others {
        fleet.reconnect(other, &host);
    }
    wait_condition(&fleet, "Dead", "False ClusterBack");
    far.kubectl.wait_gone(&WEB);
}
