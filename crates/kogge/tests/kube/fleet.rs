//! Two real control planes among twenty members take part in gossip like the simulated ones.
#![cfg(target_os = "linux")]

use std::time::Duration;

use kogge_testkit::{
    SOON,
    kube::{self, Cluster, Options},
    wait_until,
};

use crate::{
    hosts::{Hosts, count, now, until, view_of, wait_state},
    pulled::POLICY,
};

const MEMBERS: usize = 20;
const REAL: [&str; 2] = ["real1", "real2"];
const WEB: [&str; 5] = ["get", "deployment", "web", "-n", "shop"];

/// Returns the uid and generation of `web`, which a restart or a rollback would change.
fn fingerprint(fleet: &Hosts, name: &str) -> String {
    let fields = "jsonpath={.metadata.uid} {.metadata.generation}";
    fleet.member(name).api.kubectl([&WEB[..], &["-o", fields]].concat()).ok()
}

#[test]
fn real_clusters_gossip_without_their_hub() {
    let Some(binary) = kube::or_skip() else { return };
    let Some((mut fleet, mut hosts)) = Hosts::or_skip(MEMBERS) else { return };
    let clusters = REAL.map(|it| Cluster::start(&binary, &Options::named(it)).expect("a cluster"));
    for (name, cluster) in REAL.iter().zip(&clusters) {
        let port = cluster.url().rsplit(':').next().and_then(|it| it.parse().ok());
        let host = hosts.pop().expect("there are twenty");
        fleet.join_real(host, name, cluster.kubeconfig(), port.expect("a port"));
    }
    fleet.join(hosts, &[]);
    fleet.wait_all_alive();
    fleet.hub.api.apply(POLICY);
    fleet.hub.api.create("namespace shop");
    fleet.hub.api.kubectl("create deployment web -n shop --image=nginx").ok();
    for member in &fleet.members {
        member.api.shows(WEB, "web");
    }

    fleet.hub.process.kill().expect("killed");
    let back = now() + Duration::from_secs(30);
    for name in REAL {
        wait_state(fleet.member(name), "hub", "Dead");
        let cluster = &fleet.member(name).api;
        let before = fingerprint(&fleet, name);
        cluster.kubectl("delete deployment web -n shop --wait=true").ok();
        wait_until(SOON, "the Deployment is recreated", || {
            let fields = [&WEB[..], &["-o", "jsonpath={.metadata.uid}"]].concat();
            cluster
                .kubectl(&fields)
                .result()
                .ok()
                .filter(|it| !it.is_empty() && !before.contains(it.as_str()))
        });
    }
    fleet.member_mut("real1").agent.kill().expect("killed");
    for by in ["real2", "c03", "c04"] {
        wait_state(fleet.member(by), "real1", "Dead");
    }
    fleet.member_mut("real1").restart();
    for by in ["real2", "c03", "c04"] {
        wait_state(fleet.member(by), "real1", "Alive");
    }
    let fingerprints = REAL.map(|it| fingerprint(&fleet, it));
    until(back);

    fleet.hub.restart();
    wait_until(SOON, "the hub sees all alive", || {
        (count(&view_of(&fleet.hub), "Alive") == MEMBERS + 1).then_some(())
    });
    for name in REAL {
        fleet.hub.api.shows(["get", "cluster", name], "True");
    }
    until(now() + Duration::from_secs(5));
    assert_eq!(REAL.map(|it| fingerprint(&fleet, it)), fingerprints);
    let mut dead = fleet.declared_dead();
    dead.dedup();
    assert!(dead.iter().all(|it| it == "real1" || it.starts_with("hub")), "{:#?}", fleet.news());
}
