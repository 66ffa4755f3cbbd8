//! A hub that starts again: with an older store, or with its own.

use std::{fs, process::Command};

use jiff::Timestamp;
use kogge_testkit::manifests::{NAMESPACE, deployment};

use super::{assert_has, claim, config_maps, fleet_or_skip};
use crate::{
    common::SOON,
    pulled::{Hub, Member, agent, now},
};

#[test]
fn end_of_a_recovery_is_listed_by_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let start = || fleet_or_skip(dir.path(), "2");
    let Some((hub, mut running)) = start() else { return };
    let (own, old) = (dir.path().join("fleet/hub"), dir.path().join("old"));
    let member = hub.member("member1");
    hub.send("apply", &[NAMESPACE, &deployment("web", 1), &config_maps("shop", 2)].concat());
    hub.shows("-n shop get deploy web", "1/1");
    running.signal("STOP").unwrap();
    assert!(Command::new("cp").arg("-a").arg(&own).arg(&old).status().unwrap().success());
    running.signal("CONT").unwrap();
    hub.send("apply", &(deployment("newer", 1) + &claim("shop")));
    hub.line("-n shop delete cm c1").ok();
    hub.line("-n shop set env deploy/web MODE=new").ok();
    for it in [&member, &hub.member("member2")] {
        it.shows("-n shop get deploy/web -o yaml", "MODE");
        it.shows("-n shop get deploy -o name", "newer");
        it.shows("-n shop get pvc -o name", "data");
    }
    running.kill().unwrap();
    fs::remove_dir_all(&own).unwrap();
    fs::rename(&old, &own).unwrap();
    let mark = kogge_engine::recovery::Recovering {
        since: now(),
        why: "the hub was restored".into(),
        epoch: 0,
    };
    kogge_engine::recovery::mark(&own, &mark).unwrap();
    let _running = start();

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
    member.line("-n shop get deploy newer").ok();
    assert_has(&hub.kogge("identity recovered --force").ok(), &parts);
    member.wait_gone(&["-n", "shop", "get", "deploy", "newer"]);
    member.shows("-n shop get cm/c1 pvc/data", "c1");
    member.line("-n shop get pvc data").ok();
}

#[test]
fn removal_of_a_cluster_survives_a_crash() {
    let dir = tempfile::tempdir().unwrap();
    let Some(mut hub) = Hub::or_skip(dir.path(), "1h") else { return };
    let member = Member::start(dir.path(), "eu", &hub.kubectl);
    let start =
        |args: &[String]| agent(&dir.path().join("agent"), &member.kubectl.kubeconfig, args);
    let mut running = start(&hub.local_token("eu"));
    hub.kubectl.shows("get cluster eu", "True");
    running.kill().unwrap();
    hub.kubectl.line("delete cluster eu --wait=false").ok();
    hub.process.kill().unwrap();
    hub.restart();
    let mut running = start(&["agent".into(), "--gossip-address=127.0.0.1:0".into()]);
    assert!(running.wait_exit(SOON).unwrap().is_some(), "{}", running.log_tail(9));
    hub.kubectl.line("get cluster eu").fails("NotFound");
}

/// Without a dialling agent, the start of a hub takes five seconds.
#[test]
fn start_of_the_hub_does_not_count_as_silence() {
    let dir = tempfile::tempdir().unwrap();
    let Some(mut hub) = Hub::or_skip(dir.path(), "1h") else { return };
    let member = Member::start(dir.path(), "eu", &hub.kubectl);
    let mut running =
        agent(&dir.path().join("agent"), &member.kubectl.kubeconfig, &hub.local_token("eu"));
    hub.kubectl.shows("get cluster eu", "True");
    hub.process.kill().unwrap();
    running.kill().unwrap();
    let started = now();
    hub.restart();
    hub.kubectl.shows("get cluster eu -o yaml", "AgentSilent");
    let since = "-o jsonpath={.status.conditions[?(@.type==\"Ready\")].lastTransitionTime}";
    let since: Timestamp =
        hub.kubectl.line(&format!("get cluster eu {since}")).ok().parse().unwrap();
    assert!(since.duration_since(started).as_secs() >= 14, "{started} {since}");
}
