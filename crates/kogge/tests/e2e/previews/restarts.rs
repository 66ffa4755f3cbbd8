//! A hub that starts again: with an older store, or with its own.

use std::{fs, process::Command};

use jiff::Timestamp;
use kogge_testkit::{
    Fleet, Hub, SOON, agent,
    manifests::{NAMESPACE, deployment},
};

use super::{assert_has, claim, config_maps};
use crate::pulled::{Member, now};

#[test]
fn end_of_a_recovery_is_listed_by_cluster() {
    let Some(mut fleet) = Fleet::or_skip(&["--members=2"]) else { return };
    let hub = fleet.hub.clone();
    let own = fleet.data().join("hub");
    let old = fleet.dir().join("old");
    let member = hub.member("member1");
    hub.apply([NAMESPACE, &deployment("web", 1), &config_maps("shop", 2)].concat());
    hub.shows("-n shop get deploy web", "1/1");
    fleet.process.signal("STOP").unwrap();
    assert!(Command::new("cp").arg("-a").arg(&own).arg(&old).status().unwrap().success());
    fleet.process.signal("CONT").unwrap();
    hub.apply(deployment("newer", 1) + &claim("shop"));
    hub.delete("-n shop cm c1");
    hub.kubectl("-n shop set env deploy/web MODE=new").ok();
    for it in [&member, &hub.member("member2")] {
        it.shows("-n shop get deploy/web -o yaml", "MODE");
        it.shows("-n shop get deploy -o name", "newer");
        it.shows("-n shop get pvc -o name", "data");
    }
    fleet.process.kill().unwrap();
    fs::remove_dir_all(&own).unwrap();
    fs::rename(&old, &own).unwrap();
    let mark = kogge_engine::recovery::Recovering {
        since: now(),
        why: "the hub was restored".into(),
        epoch: 0,
    };
    kogge_engine::recovery::mark(&own, &mark).unwrap();
    fleet.restart();

    hub.shows("get cluster member1", "HubRecovering");
    assert_has(&hub.kogge("check health").out, &["The hub is in recovery"]);
    let parts = [
        "member1, member2 + create configmap/c1 -n shop - delete deployment.apps/newer -n shop",
        "~ change deployment.apps/web -n shop",
        "MODE",
        "persistentvolumeclaim/data -n shop: left on member1, since it may hold data",
        "Plan for 2 clusters: 2 to create, 2 to change, 2 to delete.",
    ];
    assert_has(&hub.kogge("identity recovered --dry-run").ok(), &parts);
    member.kubectl("-n shop get deploy newer").ok();
    assert_has(&hub.kogge("identity recovered --force").ok(), &parts);
    member.wait_gone(["-n", "shop", "get", "deploy", "newer"]);
    member.shows("-n shop get cm/c1 pvc/data", "c1");
    member.kubectl("-n shop get pvc data").ok();
}

#[test]
fn removal_of_a_cluster_survives_a_crash() {
    let dir = tempfile::tempdir().unwrap();
    let Some(mut hub) = Hub::or_skip(&["--agent-certificate-life=1h"]) else { return };
    let member = Member::start(dir.path(), "eu");
    let start = |args: &[String]| agent(&dir.path().join("agent"), &member.api.kubeconfig, args);
    let mut running = start(&hub.local_token("eu"));
    hub.api.shows("get cluster eu", "True");
    running.kill().unwrap();
    hub.api.delete("cluster eu --wait=false");
    hub.process.kill().unwrap();
    hub.restart();
    let mut running = start(&["agent".into(), "--gossip-address=127.0.0.1:0".into()]);
    assert!(running.wait_exit(SOON).unwrap().is_some(), "{}", running.log_tail(9));
    hub.api.lacks("cluster eu");
}

/// Without a dialling agent, the start of a hub takes five seconds.
#[test]
fn start_of_the_hub_does_not_count_as_silence() {
    let dir = tempfile::tempdir().unwrap();
    let Some(mut hub) = Hub::or_skip(&["--agent-certificate-life=1h"]) else { return };
    let member = Member::start(dir.path(), "eu");
    let mut running =
        agent(&dir.path().join("agent"), &member.api.kubeconfig, &hub.local_token("eu"));
    hub.api.shows("get cluster eu", "True");
    hub.process.kill().unwrap();
    running.kill().unwrap();
    let started = now();
    hub.restart();
    hub.api.shows("get cluster eu -o yaml", "AgentSilent");
    let since = "-o jsonpath={.status.conditions[?(@.type==\"Ready\")].lastTransitionTime}";
    let since: Timestamp = hub.api.get(format!("cluster eu {since}")).parse().unwrap();
    assert!(since.duration_since(started).as_secs() >= 14, "{started} {since}");
}
