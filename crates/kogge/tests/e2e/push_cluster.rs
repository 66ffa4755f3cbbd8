//! A push cluster that the hub can no longer reach: first other members still can, then no member.
#![cfg(target_os = "linux")]

use kogge_testkit::manifests::{NAMESPACE, deployment, policy};

use crate::hosts::Hosts;

use crate::pulled;

const WEB: [&str; 5] = ["get", "deployment", "web", "-n", "shop"];

fn condition(kind: &str) -> String {
    format!(
        "jsonpath={{range .status.conditions[?(@.type==\"{kind}\")]}}{{.status}} {{.reason}} {{.message}}{{end}}"
    )
}

#[track_caller]
fn wait_condition(fleet: &Hosts, kind: &str, text: &str) -> String {
    fleet.hub.api.shows(["get", "cluster", "far", "-o", &condition(kind)], text)
}

#[test]
fn push_cluster_is_relayed_and_declared_dead_by_members() {
    let Some((mut fleet, mut hosts)) = Hosts::or_skip(4) else { return };
    let host = hosts.pop().expect("the fourth");
    fleet.join(hosts, &[]);
    fleet.wait_all_alive();
    let far = fleet.join_push_cluster(&host, "far");
    wait_condition(&fleet, "Ready", "True");
    let policy = policy("web").on(&["far"]).single();
    fleet.hub.api.apply(format!("{NAMESPACE}{policy}{}", deployment("web", 1)));
    far.api.shows(WEB, "1/1");

    // Only the hub is cut off from the cluster, so a member relays.
    fleet.cut(&fleet.hub_host, &host);
    fleet.hub.api.scale("deployment web -n shop", 2);
    far.api.shows(WEB, "2/2");
    fleet.hub.api.shows(WEB, "2/2");
    let relayed = wait_condition(&fleet, "Connected", "False ThroughMember");
    assert!(relayed.contains("member c0"), "{relayed}");
    wait_condition(&fleet, "Ready", "True");
    pulled::admit_admins(&far.api);
    fleet.hub.api.shows("exec deploy/web -n shop -- hostname", "web-");
    let dead = fleet.hub.api.get(["cluster", "far", "-o", &condition("Dead")]);
    assert!(!dead.starts_with("True"), "{dead}");
    fleet.reconnect(&fleet.hub_host, &host);
    let connected = ["get", "cluster", "far", "-o", &condition("Connected")];
    fleet.hub.api.wait_for(connected, "shows a direct connection", str::is_empty);

    // No member reaches the cluster: they declare it dead, and its workload moves.
    let wider = r#"{"spec":{"placement":{"clusterAffinity":{"clusterNames":["far","c01"]}}}}"#;
    fleet.hub.api.patch("propagationpolicy web -n shop", wider);
    let others: Vec<_> = fleet.members.iter().map(|it| &it.host).chain([&fleet.hub_host]).collect();
    for other in &others {
        fleet.cut(other, &host);
    }
    let message = wait_condition(&fleet, "Dead", "True DeclaredByObservers");
    assert!(["c01", "c02", "c03"].iter().all(|it| message.contains(it)), "{message}");
    // A failure prints the clusters' taints and conditions, and the binding.
    let state = "get clusters,resourcebindings -n shop -o json";
    fleet.hub.api.shows(state, r#""clusterName": "c01""#);
    fleet.member("c01").api.shows(WEB, "2/2");
    for other in &others {
        fleet.reconnect(other, &host);
    }
    wait_condition(&fleet, "Dead", "False ClusterBack");
    far.api.wait_gone(WEB);
}
