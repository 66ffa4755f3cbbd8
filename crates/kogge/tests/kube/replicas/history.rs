//! Clients see one linearizable store, whatever fails.

use std::{env, time::Duration};

use Fault::{
    CutLeader, KillEtcdLeader, KillFollower, KillLeader, LoseAnswer, StopLeader, TerminateLeader,
};
use kogge_testkit::{SOON, Wire, wait_until};

use super::{
    fleet::Clusters,
    load::{Call, Load},
    rig::Rig,
};

/// The number of random faults. With it, the test also checks the promised times.
const SOAK: &str = "KOGGE_HUB_FAULTS";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    KillLeader,
    TerminateLeader,
    StopLeader,
    CutLeader,
    KillFollower,
    LoseAnswer,
    KillEtcdLeader,
}

const FAULTS: [Fault; 7] =
    [KillLeader, TerminateLeader, StopLeader, CutLeader, KillFollower, LoseAnswer, KillEtcdLeader];

/// Returns the longest time without an acknowledged write.
fn play(rig: &mut Rig, load: &Load, fault: Fault) -> Duration {
    let leader = rig.leader();
    let follower = rig.follower();
    let etcd_leader = rig.etcd.leader();
    let began = load.now();
    match fault {
        KillLeader => rig.hubs[leader].process = None,
        TerminateLeader => rig.stop(leader),
        StopLeader => rig.hubs[leader].process().signal("STOP").unwrap(),
        CutLeader => rig.hubs[leader].wires.iter().for_each(Wire::fall_silent),
        KillFollower => rig.hubs[follower].process = None,
        LoseAnswer => {
            let wires = &rig.hubs[leader].wires;
            for wire in wires {
                wire.lose_answer_to("/configmaps/load/");
            }
            wait_until(SOON, "an answer is lost", || wires.iter().find_map(Wire::caught));
            for wire in wires {
                wire.lose_answer_to("no request has this text");
            }
        }
        KillEtcdLeader => rig.etcd.members[etcd_leader].process = None,
    }
    let pause = load.writes_after(began, 30);
    match fault {
        StopLeader => rig.hubs[leader].process().signal("CONT").unwrap(),
        CutLeader => rig.hubs[leader].wires.iter().for_each(Wire::repair),
        KillFollower | LoseAnswer | KillEtcdLeader => assert_eq!(rig.leader(), leader, "{fault:?}"),
        KillLeader | TerminateLeader => {}
    }
    if matches!(fault, StopLeader | CutLeader) {
        let log = rig.hubs[leader].failure();
        assert!(
            log.contains("another replica has become the leader")
                || log.contains("could not write to etcd"),
            "{log}"
        );
    }
    rig.etcd.start();
    rig.start();
    pause
}

#[test]
fn faults_lose_no_write_and_disturb_no_cluster() {
    let Some(mut rig) = Rig::or_skip(&[]) else { return };
    let fleet = Clusters::join(&rig, 2);
    let before = fleet.state(&rig);
    let mut load = Load::start(&rig);
    let soak: Option<usize> = env::var(SOAK).ok().map(|it| it.parse().unwrap());
    let random = |_| FAULTS[usize::from(uuid::Uuid::new_v4().as_bytes()[0]) % FAULTS.len()];
    let faults = soak.map_or(FAULTS.to_vec(), |count| (0..count).map(random).collect());
    let mut late = Vec::new();
    for (number, fault) in faults.into_iter().enumerate() {
        let pause = play(&mut rig, &load, fault);
        eprintln!("{fault:?}: no write for {} ms", pause.as_millis());
        late.extend(
            (Duration::from_secs(if fault == TerminateLeader { 1 } else { 5 }) < pause)
                .then_some((fault, pause)),
        );
        load.check_watch();
        fleet.check_delivery(&rig, &format!("fault-{number}-over"));
    }
    eprintln!("{} calls are linearizable", load.check().unwrap());
    assert_eq!(fleet.state(&rig), before);
    assert!(soak.is_none() || late.is_empty(), "{late:?}");
}

/// `resourceVersion=0` skips the barrier.
#[test]
fn check_fails_for_reads_without_the_barrier() {
    let Some(rig) = Rig::or_skip(&[]) else { return };
    let mut load = Load::idle(&rig);
    let leader = rig.leader();
    let follower = rig.follower();
    assert_eq!(load.call(follower, Call::new("get", "a", ""), "").status, 404);
    rig.hubs[follower].wires.iter().for_each(Wire::fall_silent);
    assert_eq!(load.call(leader, Call::new("create", "a", "1"), "").status, 201);
    assert_eq!(load.call(follower, Call::new("get", "a", ""), "?resourceVersion=0").status, 404);
    assert_eq!(load.call(follower, Call::new("get", "a", ""), "").status, 503);
    assert!(load.check().unwrap_err().contains("not linearizable: a"));
}

/// Returns the gRPC message in the first DATA frame of some HTTP/2 frames.
fn message_in(frames: &[u8]) -> Vec<u8> {
    let end = 9 + usize::from(u16::from_be_bytes([frames[1], frames[2]]));
    if frames[3] == 0 { frames[14..end].to_vec() } else { message_in(&frames[end..]) }
}

/// Uses a new call, since the first one has passed its deadline.
#[tokio::main(flavor = "current_thread")]
async fn send_commit(etcd: &str, request: Vec<u8>) {
    let stream = tokio::net::TcpStream::connect(etcd).await.unwrap();
    let origin = format!("http://{etcd}").parse().unwrap();
    let channel = kogge_rpc::Channel::open(stream, origin, 1 << 20).await.unwrap();
    channel.call("etcdserverpb.KV/Txn", request, SOON).await.unwrap();
}

/// Holds a commit until another leader has created the same object. Returns the check's verdict.
fn delay_commit(edit: fn(&mut [u8])) -> Option<Result<usize, String>> {
    let mut rig = Rig::stopped(1, &[])?;
    rig.start();
    let mut load = Load::idle(&rig);
    let leader = rig.leader();
    rig.hubs[leader].wires[0].hold("/configmaps/load/a");
    assert_eq!(load.call(leader, Call::new("create", "a", "late"), "").status, 0);
    assert_eq!(load.call(rig.leader(), Call::new("create", "a", "first"), "").status, 201);
    rig.hubs.iter_mut().for_each(|it| it.process = None);
    let mut request = message_in(&rig.hubs[leader].wires[0].caught().unwrap());
    edit(&mut request);
    send_commit(&rig.etcd.members[0].address, request);
    rig.hubs[leader].wires[0].repair();
    // Without their last revisions, the replicas do not notice an older head.
    for hub in &rig.hubs {
        std::fs::write(hub.dir.join("hub/etcd-revision"), "0").unwrap();
    }
    rig.start();
    assert_eq!(load.call(leader, Call::new("get", "a", ""), "").status, 200);
    Some(load.check())
}

#[test]
fn commit_that_arrives_after_a_takeover_is_refused() {
    assert!(delay_commit(|_| ()).is_none_or(|it| it == Ok(3)));
}

#[test]
fn check_fails_for_commits_without_the_fence() {
    // The comparison becomes a field that etcd does not know. Its tag and two bytes of length come first.
    let remove_comparison = |request: &mut [u8]| {
        let comparison = b"\x10\x03\x1a\x0b/kogge/head";
        let at = request.windows(comparison.len()).position(|it| it == comparison).unwrap() - 3;
        assert_eq!(std::mem::replace(&mut request[at], 15 << 3 | 2), 1 << 3 | 2);
    };
    assert!(
        delay_commit(remove_comparison)
            .is_none_or(|it| it.unwrap_err().contains("not linearizable: a"))
    );
}

#[test]
fn leader_that_restarts_at_once_leaves_no_write_in_doubt() {
    let Some(mut rig) = Rig::stopped(1, &[]) else { return };
    rig.start();
    let leader = rig.leader();
    let follower = rig.follower();
    rig.hubs[leader].process = None;
    rig.spawn(leader);
    rig.hubs[leader].process().wait_log("kogge token create", SOON);
    rig.hubs[follower].api.kubectl("create configmap once").ok();
}
