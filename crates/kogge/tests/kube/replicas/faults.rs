//! Faults of hubs and of etcd that concern clusters and rights.

use std::fs;

use kogge_testkit::{
    Process, SOON, Wire, kubectl,
    manifests::{deployment, policy},
    process::Leash,
    wait_until,
};

use super::{
    fleet::Clusters,
    rig::{Rig, copy},
};

#[test]
fn deposed_leader_writes_to_no_cluster() {
    let Some(mut rig) = Rig::or_skip(&[]) else { return };
    let fleet = Clusters::join(&rig, 0);
    let cluster = &fleet.members[0].api;
    for (is_stopped, name, replicas) in [(false, "one", 3), (true, "two", 4)] {
        let leader = rig.leader();
        // Without etcd it cannot learn that it was deposed, and its agent sees the changes as drift.
        rig.hubs[leader].wires.iter().for_each(Wire::fall_silent);
        if is_stopped {
            rig.hubs[leader].process().signal("STOP").unwrap();
        }
        let generation = || {
            cluster
                .get("deploy web -n shop -o jsonpath={.metadata.generation}")
                .parse::<u32>()
                .unwrap()
        };
        let before = generation();
        let successor = wait_until(SOON, "another hub leads", || {
            (0..3).find(|it| *it != leader && rig.hubs[*it].answers("/leader"))
        });
        let changes = format!(
            "{}{}{}",
            deployment("web", replicas),
            policy(name).divided(),
            deployment(name, 1)
        );
        // The third hub may still forward to the old leader for a moment.
        rig.hubs[successor].api.apply(&changes);
        cluster.shows("get deploy web -n shop", &format!("{replicas}/{replicas}"));
        cluster.shows(format!("get deploy {name} -n shop"), "1/1");
        rig.hubs[leader].process().signal("CONT").unwrap();
        assert!(rig.hubs[leader].failure().contains("the leader could not write to etcd"));
        assert_eq!(generation(), before + 1, "is_stopped: {is_stopped}");
        cluster.get(format!("deploy {name} -n shop"));
        rig.hubs[leader].wires.iter().for_each(Wire::repair);
        rig.start();
    }
}

#[test]
fn lost_quorum_refuses_requests_and_moves_nothing() {
    let Some(mut rig) = Rig::or_skip(&[]) else { return };
    let fleet = Clusters::join(&rig, 2);
    let before = fleet.state(&rig);
    let leader = rig.leader();
    let follower = rig.follower();
    (0..2).for_each(|it| rig.etcd.members[it].process = None);
    assert!(rig.hubs[leader].failure().contains("the leader could not write to etcd for 10 s"));
    assert!(!rig.hubs[follower].answers("/readyz") && rig.hubs[follower].answers("/livez"));
    let refusal = rig.hubs[follower].api.try_get("namespaces").unwrap_err();
    assert!(refusal.contains("cannot read the newest state from etcd"), "{refusal}");
    rig.etcd.start();
    rig.start();
    fleet.check_delivery(&rig, "back");
    assert_eq!(fleet.state(&rig), before);
}

#[test]
fn full_etcd_refuses_writes_until_it_has_space() {
    let Some(mut rig) = Rig::stopped(1, &["--quota-backend-bytes=12000000"]) else { return };
    rig.start();
    let fleet = Clusters::join(&rig, 1);
    let before = fleet.state(&rig);
    let leader = rig.leader();
    let follower = rig.follower();
    let file = rig.dir.path().join("noise");
    let mut stored = 0;
    fs::write(
        &file,
        (0..40_000).flat_map(|_| uuid::Uuid::new_v4().into_bytes()).collect::<Vec<_>>(),
    )
    .unwrap();
    let refusal = loop {
        let line = format!("create secret generic s{stored} --from-file={}", file.display());
        match rig.hubs[leader].api.kubectl(&line) {
            it if it.is_success => stored += 1,
            it => break it,
        }
    };
    refusal.fails("its database is full");
    assert!(rig.hubs[leader].failure().contains("etcdctl alarm disarm"));
    assert!(rig.hubs[follower].metrics().contains("kogge_etcd_alarm{alarm=\"NOSPACE\"} 1"));
    assert_eq!(rig.hubs[follower].api.get("secrets -o name").lines().count(), stored);
    rig.etcd.kill();
    rig.etcd.flags.pop();
    rig.etcd.start();
    let mut alarm = rig.etcd.call("maintenance/alarm", "{}")["alarms"][0].take();
    alarm["action"] = "DEACTIVATE".into();
    rig.etcd.call("maintenance/alarm", &alarm.to_string());
    rig.start();
    fleet.check_delivery(&rig, "back");
    assert_eq!(fleet.state(&rig), before);
}

#[test]
#[cfg(target_os = "linux")]
fn member_of_etcd_with_a_full_disk_leaves_the_leader_in_place() {
    let Some(mut rig) = Rig::or_skip(&[]) else { return };
    let leader = rig.leader();
    let full = rig.etcd.leader();
    let member = rig.etcd.members[full].process.as_mut().unwrap();
    // Each further write to a file fails.
    let limit = [format!("--pid={}", member.pid()), "--fsize=0".to_owned()];
    assert!(std::process::Command::new("prlimit").args(limit).status().unwrap().success());
    assert!(member.wait_exit(SOON).unwrap().is_some());
    rig.api.kubectl("create configmap after").ok();
    assert_eq!(rig.leader(), leader);
}

#[test]
fn follower_beyond_the_compaction_ends_watches_and_rights() {
    let Some(mut rig) = Rig::or_skip(&["--etcd-compaction-interval=1s"]) else { return };
    let leader = rig.leader();
    let follower = rig.follower();
    rig.api.create("serviceaccount reader");
    rig.api
        .kubectl("create rolebinding reader --clusterrole=view --serviceaccount=default:reader")
        .ok();
    let token = rig.api.kubectl("create token reader").ok();
    let own = &rig.hubs[follower].api;
    let port = rig.hubs[follower].port;
    let as_reader = |line: &str| {
        let mut command =
            kubectl::command(&own.kubectl_binary, &own.kubeconfig.with_file_name("none"));
        command.args([
            &format!("--server=https://127.0.0.1:{port}"),
            "--insecure-skip-tls-verify",
            "--token",
            token.trim(),
        ]);
        command.args(line.split(' '));
        command
    };
    let watch = as_reader("get configmaps --watch");
    let mut get = as_reader("get configmaps");
    let mut watch =
        Process::spawn("watch", watch, &rig.dir.path().join("watch.log"), Leash::Watchdog).unwrap();
    watch.wait_log("kube-root-ca.crt", SOON);
    let seen = rig.api.get("ns default -o jsonpath={.metadata.resourceVersion}");

    rig.hubs[follower].process().signal("STOP").unwrap();
    rig.hubs[follower].wires.iter().for_each(Wire::cut);
    rig.hubs[leader].api.delete("rolebinding reader");
    let revision = rig.etcd.call("kv/range", r#"{"key": "eA=="}"#)["header"]["revision"].take();
    let read = format!(r#"{{"key": "eA==", "revision": {revision}}}"#);
    wait_until(SOON, "etcd is compacted", || {
        rig.etcd.call("kv/range", &read)["message"].as_str().map(drop)
    });
    rig.hubs[follower].wires.iter().for_each(Wire::repair);
    rig.hubs[follower].process().signal("CONT").unwrap();

    assert!(String::from_utf8_lossy(&get.output().unwrap().stderr).contains("Forbidden"));
    assert!(watch.wait_exit(SOON).unwrap().is_some());
    let old = format!("get --raw /api/v1/configmaps?watch=true&resourceVersion={seen}");
    let answer = rig.hubs[follower].api.kubectl(&old);
    assert!((answer.out + &answer.err).contains("too old resource version"));
}

#[test]
fn restored_etcd_begins_a_recovery_that_deletes_nothing() {
    let Some(mut rig) = Rig::stopped(1, &[]) else { return };
    rig.start();
    let fleet = Clusters::join(&rig, 1);
    let data = rig.etcd.dir.clone();
    let snapshot = rig.dir.path().join("snapshot");
    rig.etcd.kill();
    copy(&data, &snapshot);
    rig.etcd.start();
    rig.start();
    rig.api.apply(format!("{}{}", policy("new").divided(), deployment("new", 2)));
    for member in &fleet.members {
        member.api.shows("get deploy new -n shop", "1/1");
    }
    let revision = |rig: &Rig| {
        let list: serde_json::Value =
            serde_json::from_str(&rig.api.kubectl("get --raw /api/v1/namespaces").ok()).unwrap();
        kogge_model::object::resource_version(&list).parse::<u64>().unwrap()
    };
    let seen = revision(&rig);

    rig.etcd.kill();
    fs::remove_dir_all(&data).unwrap();
    fs::rename(snapshot, &data).unwrap();
    rig.etcd.start();
    let logs: Vec<String> = rig.hubs.iter_mut().map(super::rig::Replica::failure).collect();
    assert!(
        logs.iter().any(|it| it.contains("etcd has an older state than this replica")),
        "{logs:?}"
    );
    rig.start();
    assert!(seen < revision(&rig));
    // The mark lasts through a change of the leader.
    rig.stop(rig.leader());
    rig.start();
    rig.api.shows("get --raw /kogge/v1/recovery", "etcd has an older state");
    fleet.members.iter().for_each(|it| drop(it.api.get("deploy new -n shop")));
    rig.api.kogge("identity recovered").ok();
    rig.stop(rig.leader());
    rig.start();
    fleet.check_delivery(&rig, "recovered");
}

#[test]
fn restored_etcd_is_noticed_by_a_new_replica_and_gets_the_rotated_ca() {
    let Some(mut rig) = Rig::stopped(1, &[]) else { return };
    rig.start();
    let data = rig.etcd.dir.clone();
    let snapshot = rig.dir.path().join("snapshot");
    rig.etcd.kill();
    copy(&data, &snapshot);
    rig.etcd.start();
    rig.start();
    let ca =
        |rig: &Rig, index: usize| fs::read(rig.hubs[index].dir.join("hub/pki/ca.crt")).unwrap();
    let old = ca(&rig, 0);
    rig.api.kogge("identity ca rotate").ok();
    wait_until(SOON, "the CA is rotated", || (ca(&rig, 0) != old).then_some(()));
    let rotated = ca(&rig, 0);
    rig.stop_all();

    rig.etcd.kill();
    fs::remove_dir_all(&data).unwrap();
    fs::rename(snapshot, &data).unwrap();
    rig.etcd.start();
    fs::remove_dir_all(&rig.hubs[1].dir).unwrap();
    rig.spawn(1);
    rig.hubs[1].process().wait_log("no replica was running, and a new one has started first", SOON);
    rig.spawn(0);
    assert!(rig.hubs[1].failure().contains("another replica has become the leader"));
    rig.start();
    assert!((0..3).all(|it| ca(&rig, it) == rotated));
    rig.api.shows("get --raw /kogge/v1/recovery", "whose keys were rotated since");
}

#[test]
fn workloads_move_when_the_leader_dies_together_with_a_cluster() {
    let Some(mut rig) = Rig::or_skip(&[]) else { return };
    let mut fleet = Clusters::join(&rig, 3);
    wait_until(SOON, "all agents gossip", || {
        let view: serde_json::Value =
            serde_json::from_str(&rig.api.kogge("gossip -o json").ok()).ok()?;
        let members = view["members"].as_array()?;
        (members.iter().filter(|it| it["state"] == "Alive" && it["dialable"] == true).count() == 4)
            .then_some(())
    });
    let leader = rig.leader();
    let follower = rig.follower();
    wait_until(SOON, "a follower has the members", || {
        String::from_utf8_lossy(&fs::read(rig.hubs[follower].dir.join("hub/gossip/table")).ok()?)
            .contains("member3")
            .then_some(())
    });
    rig.hubs[leader].process = None;
    rig.etcd.members[0].process = None;
    drop((fleet.agents.pop(), fleet.members.pop()));
    let ready = |it: &crate::pulled::Member| {
        it.api
            .kubectl("get deploy web -n shop -o jsonpath={.status.readyReplicas}")
            .out
            .parse::<u32>()
            .unwrap_or(0)
    };
    wait_until(2 * SOON, "the others run all replicas", || {
        (fleet.members.iter().map(ready).sum::<u32>() == 8).then_some(())
    });
}
