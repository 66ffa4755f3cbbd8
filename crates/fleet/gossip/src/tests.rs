use std::sync::Arc;

use proptest::prelude::*;

use crate::frame::Frame;
use crate::id::{MS, SECOND};
use crate::sim::SimKeys;
use crate::{
    Action, Capacity, Event, Fence, Health, Link, Links, MemberInfo, Name, Node, Record,
    RecordKind, RecordRef, Setup, Stamp, State, Vote,
};

const FLEET: &str = "test";

fn name(text: &str) -> Name {
    Name::new(text).unwrap()
}

fn uid_of(member: &str) -> [u8; 16] {
    [u8::try_from(member.len()).unwrap(); 16]
}

fn info_in(fleet: &str, member: &str) -> MemberInfo {
    info_by(fleet, member, uid_of(member))
}

/// The info of a member with this name and the key of this uid.
fn info_by(fleet: &str, member: &str, uid: [u8; 16]) -> MemberInfo {
    let credential = SimKeys::credential(fleet, &name(member), &uid);
    MemberInfo { uid, credential, dialable: true, ..MemberInfo::default() }
}

fn node(member: &str) -> Node {
    let keys: Arc<SimKeys> = SimKeys::new(FLEET, &name(member), &uid_of(member));
    let info = info_in(FLEET, member);
    let setup =
        Setup { fleet: FLEET.into(), name: name(member), info, incarnation: 0, keys, seed: 1 };
    Node::new(setup, &[], SECOND, &mut Vec::new())
}

/// A record as `member` of `fleet` would sign it.
fn signed(fleet: &str, member: &str, kind: RecordKind, stamp: (u64, u64), body: &[u8]) -> Vec<u8> {
    let keys = SimKeys::new(fleet, &name(member), &uid_of(member));
    sealed(&keys, member, kind, stamp, body)
}

fn sealed(
    keys: &SimKeys,
    member: &str,
    kind: RecordKind,
    stamp: (u64, u64),
    body: &[u8],
) -> Vec<u8> {
    let stamp = Stamp { incarnation: stamp.0, version: stamp.1 };
    Record::seal(member, kind, stamp, body, |it| crate::Keys::sign(keys, it))
}

fn info_of(member: &str, stamp: (u64, u64)) -> Vec<u8> {
    signed(FLEET, member, RecordKind::Info, stamp, &info_in(FLEET, member).body())
}

fn push(from: &str, record: &[u8]) -> Vec<u8> {
    Frame::Push { part: crate::Part::WHOLE, record }.bytes(from)
}

/// Passes a frame from an authenticated peer to the node, and returns the actions.
fn receive(node: &mut Node, from: &str, bytes: &[u8], at: u64) -> Vec<Action> {
    let mut actions = Vec::new();
    node.handle(Event::Frame { from: &name(from), bytes }, at, &mut actions);
    actions
}

fn info_stamp(node: &Node, member: &str) -> Option<Stamp> {
    Some(node.record_of(member, RecordKind::Info)?.stamp)
}

#[test]
fn signed_infos_are_stored_and_acknowledged_and_replays_are_ignored() {
    let mut node = node("a");
    let actions = receive(&mut node, "b", &push("b", &info_of("b", (2, 5))), SECOND);
    assert_eq!(info_stamp(&node, "b"), Some(Stamp { incarnation: 2, version: 5 }));
    let acknowledged = |it: &Action| matches!(it, Action::Send { bytes, .. } if bytes[0] == 6);
    assert!(actions.iter().any(acknowledged));
    for older in [(2, 4), (1, 9)] {
        receive(&mut node, "b", &push("b", &info_of("b", older)), SECOND);
    }
    assert_eq!(
        info_stamp(&node, "b"),
        Some(Stamp { incarnation: 2, version: 5 }),
        "replays are ignored"
    );
}

#[test]
fn frames_under_another_name_than_the_certificate_are_ignored() {
    let mut node = node("a");
    assert_eq!(receive(&mut node, "c", &push("b", &info_of("b", (1, 1))), SECOND), []);
    assert_eq!((info_stamp(&node, "b"), node.counters().malformed), (None, 1));
}

#[test]
fn forged_records_are_refused_and_their_sender_is_ignored_for_a_while() {
    let mut node = node("a");
    let mut forged = info_of("b", (1, 1));
    *forged.last_mut().unwrap() ^= 1;
    let of_another = signed("other", "b", RecordKind::Info, (1, 1), &info_in("other", "b").body());
    let unbound = signed(FLEET, "b", RecordKind::Info, (1, 1), &info_in(FLEET, "longer").body());
    for record in [forged, of_another, unbound] {
        assert_eq!(receive(&mut node, "m", &push("m", &record), SECOND), []);
        assert_eq!(info_stamp(&node, "b"), None);
    }
    assert_eq!(node.counters().refused, 1, "the other two were ignored");
    receive(&mut node, "m", &push("m", &info_of("b", (1, 1))), SECOND + 900 * MS);
    assert_eq!(info_stamp(&node, "b"), None);
    receive(&mut node, "m", &push("m", &info_of("b", (1, 1))), SECOND + 1_100 * MS);
    assert!(info_stamp(&node, "b").is_some());
}

#[test]
fn incarnations_cannot_jump_far_ahead() {
    let mut node = node("a");
    for far in [0, u64::MAX, crate::MAX_INCARNATION + 1] {
        receive(&mut node, "b", &push("b", &info_of("b", (far, 1))), SECOND);
        assert_eq!(info_stamp(&node, "b"), None, "{far}");
    }
    receive(&mut node, "b", &push("b", &info_of("b", (7, 1))), SECOND);
    receive(&mut node, "b", &push("b", &info_of("b", (8 + crate::MAX_JUMP, 1))), SECOND);
    assert_eq!(info_stamp(&node, "b").map(|it| it.incarnation), Some(7));
    receive(&mut node, "b", &push("b", &info_of("b", (7 + crate::MAX_JUMP, 1))), SECOND);
    assert_eq!(info_stamp(&node, "b").map(|it| it.incarnation), Some(7 + crate::MAX_JUMP));
}

#[test]
fn records_of_invented_names_are_refused() {
    let mut node = node("a");
    let root = node.root();
    for number in 0..3_000_u64 {
        let member = format!("sybil-{number}");
        let mut info = info_in(FLEET, &member);
        info.credential = vec![7; 104];
        let record = signed(FLEET, &member, RecordKind::Info, (1, 1), &info.body());
        let at = SECOND + number * 2 * SECOND;
        receive(&mut node, "m", &push("m", &record), at);
        receive(&mut node, &member, &Frame::Join { record: &record }.bytes(&member), at);
    }
    assert_eq!((node.root(), node.view().members.len()), (root, 1));
}

#[test]
fn only_the_hub_sets_fences_and_fenced_incarnations_are_refused() {
    let mut node = node("a");
    receive(&mut node, "b", &push("b", &info_of("b", (4, 1))), SECOND);
    let fence = |serial, incarnation| Fence { serial, incarnation, key: None };
    let forged = fence(1, Fence::REMOVED).seal("b", |_| [0; 64]);
    receive(&mut node, "m", &push("m", &forged), SECOND);
    assert_eq!(node.state_of("b"), Some(State::Alive));

    let removed = fence(1, Fence::REMOVED).seal("b", |it| SimKeys::hub_sign(FLEET, it));
    receive(&mut node, "c", &push("c", &removed), SECOND);
    assert_eq!(node.state_of("b"), Some(State::Removed));
    for stamp in [(4, 2), (5, 1), (60_000, 1)] {
        receive(&mut node, "c", &push("c", &info_of("b", stamp)), SECOND);
        assert_eq!((node.state_of("b"), info_stamp(&node, "b")), (Some(State::Removed), None));
    }
    // It receives the reason, signed by the hub.
    let ping = Frame::Ping { seq: 1, root: 0, suspected: false }.bytes("b");
    let reply = receive(&mut node, "b", &ping, SECOND);
    assert!(matches!(&reply[..], [Action::Send { bytes, .. }] if bytes.ends_with(&removed)));

    let admitted = fence(2, 4).seal("b", |it| SimKeys::hub_sign(FLEET, it));
    receive(&mut node, "c", &push("c", &admitted), SECOND);
    receive(&mut node, "c", &push("c", &info_of("b", (4, 9))), SECOND);
    assert_eq!(node.state_of("b"), Some(State::Removed));
    receive(&mut node, "b", &push("b", &info_of("b", (5, 1))), SECOND);
    assert_eq!(node.state_of("b"), Some(State::Alive));
    receive(&mut node, "c", &push("c", &removed), SECOND);
    assert_eq!(node.state_of("b"), Some(State::Alive), "older fences are ignored");
}

#[test]
fn readmitted_name_belongs_to_its_new_key_alone() {
    let mut node = node("a");
    let old = [1; 16];
    let new = [2; 16];
    let info = |uid: [u8; 16], stamp| {
        let keys = SimKeys::new(FLEET, &name("b"), &uid);
        sealed(&keys, "b", RecordKind::Info, stamp, &info_by(FLEET, "b", uid).body())
    };
    let holder = |node: &Node| node.info_of("b").map(|it| it.uid);
    // A thief of the old key uses an incarnation above that of the later fence.
    receive(&mut node, "c", &push("c", &info(old, (60, 1))), SECOND);
    assert_eq!(holder(&node), Some(old));
    let key = *info_by(FLEET, "b", new).credential.first_chunk().unwrap();
    let fence = Fence { serial: 1, incarnation: 50, key: Some(key) };
    let fence = fence.seal("b", |it| SimKeys::hub_sign(FLEET, it));
    receive(&mut node, "c", &push("c", &fence), SECOND);
    assert_eq!((holder(&node), node.state_of("b")), (None, Some(State::Removed)));
    receive(&mut node, "c", &push("c", &info(new, (51, 1))), SECOND);
    receive(&mut node, "d", &push("d", &info(old, (70, 1))), SECOND);
    assert_eq!((holder(&node), node.state_of("b")), (Some(new), Some(State::Alive)));
}

#[test]
fn member_without_its_disk_and_key_exceeds_its_last_incarnation() {
    let mut node = node("a");
    let another = SimKeys::new(FLEET, &name("a"), &[9; 16]);
    let old = info_by(FLEET, "a", [9; 16]).body();
    receive(
        &mut node,
        "b",
        &push("b", &sealed(&another, "a", RecordKind::Info, (7, 1), &old)),
        SECOND,
    );
    assert_eq!(node.incarnation(), 8);
}

#[test]
fn services_of_an_earlier_incarnation_are_replaced() {
    let mut node = node("a");
    let services = |it: &[&str]| crate::Services::new(it.iter().map(ToString::to_string));
    let export = |node: &mut Node, it: &[&str]| {
        node.handle(Event::Export(&services(it)), SECOND, &mut Vec::new());
    };
    export(&mut node, &[]);
    assert_eq!(node.record_of("a", RecordKind::Services), None, "an empty list needs no record");
    // Records of an incarnation that the disk has lost.
    let info = info_of("a", (7, 1));
    let exported =
        signed(FLEET, "a", RecordKind::Services, (7, 1), &services(&["shop/old"]).body());
    for record in [info, exported] {
        receive(&mut node, "b", &push("b", &record), SECOND);
    }
    let known = |node: &Node| node.view().members[0].services.names.clone();
    assert_eq!((node.incarnation(), known(&node)), (8, vec![]));
    export(&mut node, &["shop/web"]);
    assert_eq!(known(&node), ["shop/web"]);
}

/// The recipients of frames that begin with this byte.
fn recipients(actions: &[Action], kind: u8) -> Vec<String> {
    let is_it = |it: &Action| match it {
        Action::Send { to, bytes, .. } if bytes[0] == kind => Some(to.to_string()),
        _ => None,
    };
    actions.iter().filter_map(is_it).collect()
}

#[test]
fn silent_peer_does_not_stop_repair() {
    const SYNC: u8 = 9;
    let (mut node, _) = fleet_of(6);
    let mut peers = std::collections::BTreeSet::new();
    for step in 0..20 {
        let at = 2 * SECOND + step * 500 * MS;
        // It always has another root, and never replies to a repair.
        let ping = Frame::Ping { seq: 1 + step, root: step, suspected: false }.bytes("b0");
        let mut actions = receive(&mut node, "b0", &ping, at);
        node.handle(Event::Timer, at + 400 * MS, &mut actions);
        peers.extend(recipients(&actions, SYNC));
    }
    assert!(peers.len() > 1, "only {peers:?}");
}

#[test]
fn known_tables_are_not_forwarded() {
    const RECORDS: u8 = 8;
    let (mut node, _) = fleet_of(40);
    let forward = Some((crate::Part::WHOLE, 0));
    let batch = crate::frame::Batch { is_referral: false, forward, records: Vec::new() };
    let mut actions = receive(&mut node, "b0", &Frame::Records(batch).bytes("b0"), 2 * SECOND);
    node.handle(Event::Timer, 4 * SECOND, &mut actions);
    assert_eq!(recipients(&actions, RECORDS), Vec::<String>::new());
}

#[test]
fn removed_member_is_silent_until_it_is_admitted() {
    let mut node = node("a");
    receive(&mut node, "b", &push("b", &info_of("b", (1, 1))), SECOND);
    let fence = |serial, incarnation| {
        let fence = Fence { serial, incarnation, key: None };
        fence.seal("a", |it| SimKeys::hub_sign(FLEET, it))
    };
    receive(&mut node, "b", &push("b", &fence(1, Fence::REMOVED)), SECOND);
    let ping = Frame::Ping { seq: 1, root: 0, suspected: false }.bytes("b");
    // Only its seeds are asked, since they may have a newer fence. Others get no reply.
    assert_eq!(receive(&mut node, "b", &ping, 8 * SECOND), [Action::DialSeeds]);
    assert_eq!(receive(&mut node, "b", &ping, 9 * SECOND), []);
    let mut actions = Vec::new();
    node.handle(Event::SeedConnected(name("b")), 9 * SECOND, &mut actions);
    assert!(matches!(&sent(&actions, "b")[..], [Frame::Ping { .. }]), "{actions:?}");
    receive(&mut node, "b", &push("b", &fence(2, 10)), 9 * SECOND);
    assert_eq!((node.incarnation(), node.state_of("a")), (11, Some(State::Alive)));
}

/// A node whose table contains this many other members, and their names.
fn fleet_of(others: usize) -> (Node, Vec<String>) {
    let mut node = node("a");
    let names: Vec<String> = (0..others).map(|it| format!("b{it}")).collect();
    for member in &names {
        receive(&mut node, member, &push(member, &info_of(member, (1, 1))), SECOND);
    }
    (node, names)
}

fn cast_vote(node: &mut Node, by: &str, version: u64, of: &str, vote: Vote, at: u64) {
    cast_votes(node, by, version, &[(of, 1, vote)], at);
}

/// Replaces the votes of `by`. Each has a subject, its incarnation and the vote.
fn cast_votes(node: &mut Node, by: &str, version: u64, votes: &[(&str, u64, Vote)], at: u64) {
    let mut links = Links::default();
    for (of, incarnation, vote) in votes {
        links.set(node.table.hash_of(of), Some((*incarnation, *vote)));
    }
    let record = signed(FLEET, by, RecordKind::Links, (1, version), &links.body());
    receive(node, by, &push(by, &record), at);
}

/// The vote of the node itself about `of`.
fn own_vote(node: &Node, of: &str) -> Option<Vote> {
    let links = node.table.members[node.me].links();
    links.get(node.table.hash_of(of)).map(|it| it.vote)
}

/// Frames among the actions that are for `to`.
fn sent<'a>(actions: &'a [Action], to: &str) -> Vec<Frame<'a>> {
    let frame = |it: &'a Action| match it {
        Action::Send { to: name, bytes, .. } if name.as_str() == to => {
            Frame::read(bytes).ok().map(|(_, frame)| frame)
        }
        _ => None,
    };
    actions.iter().filter_map(frame).collect()
}

/// Returns the reply of `to` to the probe among the actions.
fn answer(actions: &[Action], to: &str) -> Option<Vec<u8>> {
    let seq = sent(actions, to).iter().find_map(|it| match it {
        Frame::Ping { seq, .. } if *seq != 0 => Some(*seq),
        _ => None,
    });
    Some(Frame::Ack { seq: seq?, root: 0, next_ms: 0 }.bytes(to))
}

fn check(node: &Node, by: &str, seq: u64, of: &str) -> Vec<u8> {
    Frame::Check { seq, subject: node.table.hash_of(of) }.bytes(by)
}

#[test]
fn repeated_request_gets_one_reply_and_prompt_replies_keep_local_health() {
    let (mut node, _) = fleet_of(2);
    let first = check(&node, "b1", 5, "b0");
    let actions = receive(&mut node, "b1", &first, 2 * SECOND);
    let answer = answer(&actions, "b0").unwrap();
    let again = check(&node, "b1", 6, "b0");
    receive(&mut node, "b1", &again, 2 * SECOND + 150 * MS);
    let actions = receive(&mut node, "b0", &answer, 2 * SECOND + 200 * MS);
    let subject = node.table.hash_of("b0");
    assert_eq!(sent(&actions, "b1"), [Frame::Checked { seq: 6, subject, reached: true }]);
    assert_eq!(node.view().local_health, 0);
}

#[test]
fn reply_to_a_second_probe_lowers_local_health() {
    let (mut node, _) = fleet_of(2);
    let question = check(&node, "b1", 5, "b0");
    let actions = receive(&mut node, "b1", &question, 2 * SECOND);
    let answer = answer(&actions, "b0").unwrap();
    node.handle(Event::Timer, 2 * SECOND + 560 * MS, &mut Vec::new());
    receive(&mut node, "b0", &answer, 2 * SECOND + 600 * MS);
    assert_eq!(node.view().local_health, 1);
}

#[test]
fn new_incarnation_repeats_down_votes_but_not_reached_votes() {
    let (mut node, _) = fleet_of(3);
    cast_vote(&mut node, "b1", 1, "b0", Vote::Down, 2 * SECOND);
    let question = check(&node, "b2", 5, "b0");
    let actions = receive(&mut node, "b2", &question, 4 * SECOND);
    let answer = answer(&actions, "b0").unwrap();
    receive(&mut node, "b0", &answer, 4 * SECOND + 50 * MS);
    node.handle(Event::Timer, 4 * SECOND + 100 * MS, &mut Vec::new());
    assert_eq!(own_vote(&node, "b0"), Some(Vote::Reached));

    let at = 4 * SECOND + 200 * MS;
    cast_votes(&mut node, "b1", 2, &[("b0", 1, Vote::Down), ("a", 1, Vote::Down)], at);
    for by in ["b0", "b2"] {
        cast_votes(&mut node, by, 1, &[("a", 1, Vote::Down)], at);
    }
    assert_eq!((node.incarnation(), own_vote(&node, "b0")), (2, None));
    let mut now = at;
    let mut vote = None;
    while now < at + 2 * SECOND && vote.is_none() {
        now = node.wakes_at();
        let mut actions = Vec::new();
        node.handle(Event::Timer, now, &mut actions);
        if let Some(answer) = self::answer(&actions, "b0") {
            receive(&mut node, "b0", &answer, now + 30 * MS);
        }
        vote = own_vote(&node, "b0");
    }
    assert_eq!(vote, Some(Vote::Reached), "the node reaches it again");
}

#[test]
fn refutations_are_rate_limited_but_not_lost() {
    let (mut node, names) = fleet_of(3);
    let all_vote_down = |node: &mut Node, incarnation: u64, at: u64| {
        for by in &names {
            cast_votes(node, by, incarnation, &[("a", incarnation, Vote::Down)], at);
        }
    };
    all_vote_down(&mut node, 1, 2 * SECOND);
    assert_eq!(node.incarnation(), 2);
    all_vote_down(&mut node, 2, 3 * SECOND);
    assert_eq!(node.incarnation(), 2, "it refutes once in three seconds");
    while node.wakes_at() < 5 * SECOND {
        node.handle(Event::Timer, node.wakes_at(), &mut Vec::new());
    }
    assert_eq!((node.incarnation(), node.wakes_at()), (2, 5 * SECOND));
    node.handle(Event::Timer, 5 * SECOND, &mut Vec::new());
    assert_eq!(node.incarnation(), 3);
}

#[test]
fn one_exchange_in_sixteen_is_with_a_dead_member() {
    let (mut node, _) = fleet_of(3);
    let dead = node.table.named("b2").unwrap();
    node.table.members[dead].state = State::Dead;
    let mut with_dead = 0;
    let mut with_living = 0;
    for turn in 1..=400 {
        let ping = Frame::Ping { seq: 0, root: 1, suspected: false }.bytes("b0");
        let mut actions = receive(&mut node, "b0", &ping, 3 * turn * SECOND);
        node.handle(Event::Timer, (3 * turn + 1) * SECOND, &mut actions);
        let count = |of: &str| {
            sent(&actions, of).iter().filter(|it| matches!(it, Frame::Sync { .. })).count()
        };
        with_dead += count("b2");
        with_living += count("b0") + count("b1");
    }
    assert!((10..60).contains(&with_dead) && with_living > 300, "{with_dead} {with_living}");
}

#[test]
fn only_votes_of_three_observers_declare_a_member_dead() {
    let (mut node, names) = fleet_of(30);
    let victim = &names[3];
    let at = node.table.named(victim).unwrap();
    let observers: Vec<String> =
        node.table.observers(at).map(|it| node.table.members[it].name.to_string()).collect();
    let strangers: Vec<&String> = names
        .iter()
        .filter(|it| *it != victim && !node.table.watches(node.table.named(it).unwrap(), at))
        .collect();
    assert_eq!((observers.len(), strangers.len() >= 10), (5, true));
    let later = |node: &mut Node, at: u64| node.handle(Event::Timer, at, &mut Vec::new());

    for by in &strangers {
        cast_vote(&mut node, by, 1, victim, Vote::Down, 2 * SECOND);
    }
    later(&mut node, 5 * SECOND);
    assert_eq!(node.state_of(victim), Some(State::Alive), "votes of other members do not count");

    for by in observers.iter().filter(|it| *it != "a").take(2) {
        cast_vote(&mut node, by, 1, victim, Vote::Down, 6 * SECOND);
    }
    later(&mut node, 9 * SECOND);
    assert_eq!(node.state_of(victim), Some(State::Suspect), "two votes are not enough");

    let third = observers.iter().filter(|it| *it != "a").nth(2).unwrap();
    cast_vote(&mut node, third, 1, victim, Vote::Down, 10 * SECOND);
    later(&mut node, 10 * SECOND + 700 * MS);
    assert_eq!(node.state_of(victim), Some(State::Suspect), "it has time to refute");
    later(&mut node, 12 * SECOND + MS);
    assert_eq!(node.state_of(victim), Some(State::Dead));

    cast_vote(&mut node, third, 2, victim, Vote::Reached, 13 * SECOND);
    assert_eq!(node.state_of(victim), Some(State::Dead), "one observer may lie");
    let second = observers.iter().filter(|it| *it != "a").nth(1).unwrap();
    cast_vote(&mut node, second, 2, victim, Vote::Reached, 13 * SECOND);
    assert_eq!(node.state_of(victim), Some(State::Suspect), "two votes revive it");
}

#[test]
fn new_incarnation_voids_votes_and_two_reached_votes_outweigh_three_down_votes() {
    let (mut node, names) = fleet_of(30);
    let victim = &names[3];
    let at = node.table.named(victim).unwrap();
    let observers: Vec<String> =
        node.table.observers(at).map(|it| node.table.members[it].name.to_string()).collect();
    let speak: Vec<&String> = observers.iter().filter(|it| *it != "a").collect();
    for by in &speak {
        cast_vote(&mut node, by, 1, victim, Vote::Down, 2 * SECOND);
    }
    node.handle(Event::Timer, 5 * SECOND, &mut Vec::new());
    assert_eq!(node.state_of(victim), Some(State::Dead));
    receive(&mut node, victim, &push(victim, &info_of(victim, (2, 1))), 6 * SECOND);
    assert_eq!(node.state_of(victim), Some(State::Alive));

    let tally = |down, reached, observers| crate::votes::Tally {
        down,
        reached,
        observers,
        ..Default::default()
    };
    assert!(
        tally(3, 1, 5).declares_dead()
            && !tally(3, 2, 5).declares_dead()
            && !tally(2, 0, 5).declares_dead()
    );
    assert!(
        tally(1, 0, 1).declares_dead()
            && tally(2, 0, 2).declares_dead()
            && !tally(1, 0, 2).declares_dead()
    );
    assert!(!tally(0, 0, 0).declares_dead());
    assert!(tally(5, 0, 5).suspicion() < tally(4, 0, 5).suspicion());
    assert!(tally(4, 0, 5).suspicion() < tally(3, 0, 5).suspicion());
}

#[test]
fn capacity_changes_are_batched_and_bad_health_is_sent_at_once() {
    let mut node = node("a");
    let version = |node: &Node| info_stamp(node, "a").unwrap().version;
    let publish = |node: &mut Node, used: u64, health, at: u64| {
        let cpu = crate::Amount { total: 1_000, used };
        let capacity = Capacity { cpu, ..Capacity::default() };
        let info = MemberInfo { health, capacity, ..info_in(FLEET, "a") };
        node.handle(Event::Publish(Box::new(info)), at, &mut Vec::new());
    };
    let before = version(&node);
    for tick in 0..200 {
        publish(&mut node, tick * 37 % 1_000, Health::Serving, SECOND + tick * 100 * MS);
    }
    assert!((1..=3).contains(&(version(&node) - before)), "20 s of noise");
    let before = version(&node);
    publish(&mut node, 500, Health::Degraded, 21 * SECOND);
    assert_eq!(version(&node), before + 1);
}

#[test]
fn an_incarnation_is_persisted_before_anything_is_sent() {
    let mut node = node("a");
    receive(&mut node, "b", &push("b", &info_of("b", (1, 1))), SECOND);
    // A record of an earlier incarnation that this node has lost.
    let actions = receive(&mut node, "b", &push("b", &info_of("a", (9, 3))), SECOND);
    assert_eq!(actions.first(), Some(&Action::Persist { incarnation: 10 }));
    assert_eq!(info_stamp(&node, "a").map(|it| it.incarnation), Some(10));
    // A forged record has no effect.
    let mut forged = info_of("a", (99, 3));
    *forged.last_mut().unwrap() ^= 1;
    receive(&mut node, "b", &push("b", &forged), SECOND);
    assert_eq!(node.incarnation(), 10);
}

#[test]
fn snapshots_restore_the_table_and_damaged_ones_restore_a_part() {
    let (node, names) = fleet_of(20);
    let bytes = node.snapshot();
    let restored = |bytes: &[u8]| {
        let keys = SimKeys::new(FLEET, &name("z"), &uid_of("z"));
        let info = info_in(FLEET, "z");
        let setup =
            Setup { fleet: FLEET.into(), name: name("z"), info, incarnation: 3, keys, seed: 1 };
        Node::new(setup, bytes, SECOND, &mut Vec::new())
    };
    let whole = restored(&bytes);
    assert!(names.iter().all(|it| whole.state_of(it) == Some(State::Alive)));
    assert_eq!(whole.incarnation(), 4);
    let half = restored(&bytes[..bytes.len() / 2]);
    let count = half.view().members.len();
    assert!((5..20).contains(&count), "{count}");
}

/// Passes a frame to the node, and counts the frames with which it forwards `record`.
fn forwarded(node: &mut Node, record: &[u8], bytes: &[u8], at: u64) -> usize {
    let is_update = |bytes: &[u8]| bytes[0] == 5 && bytes.ends_with(record);
    let update = |it: &&Action| matches!(it, Action::Send { bytes, .. } if is_update(bytes));
    receive(node, "b7", bytes, at).iter().filter(update).count()
}

#[test]
fn recent_updates_are_forwarded_once_for_each_part() {
    let record = info_of("b7", (1, 2));
    let update_for = |part: crate::Part| Frame::Push { part, record: &record }.bytes("b7");
    let whole = crate::Part::WHOLE;
    let (mut node, names) = fleet_of(40);
    let somebody = node.table.hash_of(&names[0]);
    let octant = (0..8).map(|it| whole.child(it)).find(|it| it.contains(somebody)).unwrap();
    assert!(forwarded(&mut node, &record, &update_for(whole), 9 * SECOND) > 7);
    assert_eq!(forwarded(&mut node, &record, &update_for(whole), 9 * SECOND), 0);
    assert!(forwarded(&mut node, &record, &update_for(octant), 9 * SECOND) > 0);
    // The record arrived by repair, long ago.
    let (mut node, _) = fleet_of(40);
    let batch = crate::frame::Batch { is_referral: false, forward: None, records: vec![&record] };
    let batch = Frame::Records(batch).bytes("b7");
    assert_eq!(forwarded(&mut node, &record, &batch, 9 * SECOND), 0);
    assert_eq!(forwarded(&mut node, &record, &update_for(whole), 15 * SECOND), 0);
}

#[test]
fn floods_of_updates_are_stored_but_not_forwarded() {
    let (mut node, _) = fleet_of(40);
    let flood = (2..300).map(|version| info_of("b7", (1, version)));
    let forwards =
        flood.filter(|it| forwarded(&mut node, it, &push("b7", it), 9 * SECOND) > 0).count();
    assert_eq!((forwards, info_stamp(&node, "b7").map(|it| it.version)), (40, Some(299)));
}

proptest! {
    /// Arbitrary bytes from an authenticated peer have no effect.
    #[test]
    fn arbitrary_frames_do_not_change_the_table(
        kind in 0_u8..14, tail in prop::collection::vec(any::<u8>(), 0..600), raw: bool
    ) {
        let (mut node, names) = fleet_of(3);
        let root = node.root();
        let mut bytes = if raw { Vec::new() } else { vec![kind, 2, b'b', b'0'] };
        bytes.extend(tail);
        receive(&mut node, &names[0], &bytes, 2 * SECOND);
        node.handle(Event::Fence(&bytes), 2 * SECOND, &mut Vec::new());
        prop_assert_eq!(node.root(), root);
    }

    #[test]
    fn changed_records_are_refused(at: prop::sample::Index, bit in 0_u8..8) {
        let mut record = info_of("b", (3, 3));
        let at = at.index(record.len());
        record[at] ^= 1 << bit;
        let mut node = node("a");
        let root = node.root();
        receive(&mut node, "m", &push("m", &record), SECOND);
        prop_assert_eq!(node.root(), root);
    }

    #[test]
    fn damaged_snapshots_break_nothing(at: prop::sample::Index, byte: u8) {
        let (node, _) = fleet_of(5);
        let mut bytes = node.snapshot();
        let at = at.index(bytes.len());
        bytes[at] = byte;
        let keys = SimKeys::new(FLEET, &name("z"), &uid_of("z"));
        let info = info_in(FLEET, "z");
        let setup =
            Setup { fleet: FLEET.into(), name: name("z"), info, incarnation: 0, keys, seed: 1 };
        let restored = Node::new(setup, &bytes, SECOND, &mut Vec::new());
        prop_assert!(restored.view().members.len() <= 7);
    }

    /// Arbitrary bytes are either refused or decode to a record with the same encoding.
    #[test]
    fn accepted_records_have_one_encoding(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
        if let Ok(record) = RecordRef::read(&bytes) {
            let stamp = record.stamp;
            let again = Record::seal(record.name, record.kind, stamp, record.body, |_| {
                *record.signature()
            });
            prop_assert_eq!(again, bytes);
        }
    }

    #[test]
    fn accepted_infos_have_one_encoding(bytes in prop::collection::vec(any::<u8>(), 0..400)) {
        if let Ok(info) = MemberInfo::read(&bytes) {
            prop_assert_eq!(info.body(), bytes);
        }
    }

    #[test]
    fn accepted_fences_have_one_encoding(
        mut bytes in prop::collection::vec(any::<u8>(), 0..12),
        key in prop_oneof![Just(0), Just(32), 0_u8..40],
        version: u64,
    ) {
        bytes.push(key);
        bytes.extend(std::iter::repeat_n(7, key.into()));
        let stamp = Stamp { incarnation: 0, version };
        let fence = Fence::read(stamp, &bytes);
        if let Ok(fence) = fence {
            let sealed = fence.seal("b0", |_| [0; 64]);
            let again = RecordRef::read(&sealed).unwrap();
            prop_assert_eq!((again.stamp, again.body), (stamp, &bytes[..]));
        }
        // Even with a signature of the hub, a malformed fence is refused.
        let record = Record::seal("b0", RecordKind::Fence, stamp, &bytes, |it| {
            SimKeys::hub_sign(FLEET, it)
        });
        let (mut node, _) = fleet_of(2);
        let root = node.root();
        node.handle(Event::Fence(&record), 2 * SECOND, &mut Vec::new());
        prop_assert_eq!(node.root() != root, fence.is_ok());
    }

    #[test]
    fn accepted_links_have_one_encoding(bytes in prop::collection::vec(any::<u8>(), 0..100)) {
        if let Ok(links) = Links::read(&bytes) {
            prop_assert_eq!(links.body(), bytes);
        }
    }
}

/// A well-formed record of one of three members. Content and stamps often collide, and each name
/// has two owners.
fn any_record() -> impl Strategy<Value = Vec<u8>> {
    let stamp = (1_u64..5, 1_u64..4);
    (0_u8..4, 0_u8..3, stamp, any::<bool>(), 0_u8..2).prop_map(|(kind, member, stamp, flag, by)| {
        let member = format!("b{member}");
        let (incarnation, version) = stamp;
        let info = MemberInfo { hub_link: flag, ..info_by(FLEET, &member, [by; 16]) };
        let keys = SimKeys::new(FLEET, &name(&member), &info.uid);
        let signed = |kind, body: &[u8]| sealed(&keys, &member, kind, stamp, body);
        match kind {
            0 => {
                let incarnation = if flag { Fence::REMOVED } else { incarnation - 1 };
                let key = Some(*info.credential.first_chunk().unwrap());
                let fence = Fence { serial: version, incarnation, key: key.filter(|_| by == 1) };
                fence.seal(&member, |it| SimKeys::hub_sign(FLEET, it))
            }
            1 => signed(RecordKind::Info, &info.body()),
            2 => {
                let link = Link { subject: version, incarnation, vote: Vote::Down };
                signed(RecordKind::Links, &Links(vec![link]).body())
            }
            _ => signed(RecordKind::Services, &[u8::from(flag)]),
        }
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4_000))]

    /// All orders of records give the same table, even if an owner has signed two records with the
    /// same stamp.
    #[test]
    fn tables_do_not_depend_on_the_order_of_records(
        records in prop::collection::vec(any_record(), 1..25), seed: u64
    ) {
        let keys = SimKeys::new(FLEET, &name("a"), &uid_of("a"));
        let root = |order: &[Vec<u8>]| {
            let mut table = crate::table::Table::new(FLEET);
            // Repair sends records again that were refused because an info or a newer fence was
            // missing.
            for record in (0..3).flat_map(|_| order) {
                table.offer(&RecordRef::read(record).unwrap(), &*keys, 0);
            }
            table.root()
        };
        let mut shuffled = records.clone();
        let mut rng = crate::Rng::new(seed);
        for at in (1..shuffled.len()).rev() {
            shuffled.swap(at, usize::try_from(rng.below(at as u64 + 1)).unwrap());
        }
        prop_assert_eq!(root(&records), root(&shuffled));
    }
}
