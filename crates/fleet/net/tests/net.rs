//! Small fleets on loopback: real sockets, real certificates.
#![expect(clippy::unwrap_used, reason = "a test stops at what it does not expect")]

use std::{
    borrow::Borrow,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use jiff::{SignedDuration, Timestamp};
use kogge_gossip::{Capacity, Fence, MemberInfo, Name, Services, State, Vote};
use kogge_net::{Authority, Destination, Gossip, Identity, Issued, Options, RelayResponse};
use kogge_testkit::{Deadline, wait_until_async};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};

const SOON: Duration = Duration::from_secs(30);
const DAY: Duration = Duration::from_hours(24);
const HOUR: Duration = Duration::from_hours(1);

#[expect(clippy::disallowed_methods, reason = "certificates are judged by the real clock")]
fn now() -> Timestamp {
    Timestamp::now()
}

fn name(text: &str) -> Name {
    Name::new(text).unwrap()
}

fn fleet(id: &str) -> Authority {
    Authority::create(id, now()).unwrap()
}

fn member(fleet: &Authority, text: &str) -> Identity {
    fleet.create_identity(&name(text), &[7; 16], DAY, now()).unwrap()
}

fn options(identity: Identity, seeds: &[&Gossip]) -> Options {
    Options {
        relay_target: None,
        identity,
        listen: Some("127.0.0.1:0".parse().unwrap()),
        advertise: Vec::new(),
        seeds: seeds.iter().map(|it| it.address().to_string()).collect(),
        dir: None,
        info: MemberInfo::default(),
        now,
    }
}

async fn start(fleet: &Authority, text: &str, seeds: &[&Gossip]) -> Gossip {
    Gossip::start(options(member(fleet, text), seeds)).await.unwrap()
}

async fn state(gossip: &Gossip, of: &str) -> Option<State> {
    let members = gossip.view().await?.members;
    members.into_iter().find(|it| it.name.as_str() == of).map(|it| it.state)
}

/// Waits until `by` has `of` in its table with this state.
async fn sees(by: &Gossip, of: &str, expected: State) {
    let condition = format!("{of} is {expected:?}");
    let seen = async || (state(by, of).await == Some(expected)).then_some(());
    wait_until_async(SOON, &condition, seen).await;
}

async fn all_alive(fleet: &[impl Borrow<Gossip>]) {
    for by in fleet.iter().map(Borrow::borrow) {
        let condition = format!("{} members are alive", fleet.len());
        wait_until_async(SOON, &condition, async || {
            let view = by.view().await?;
            let alive = view.members.iter().filter(|it| it.state == State::Alive).count();
            (alive == fleet.len()).then_some(())
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn members_join_through_one_seed_and_share_changes() {
    let authority = fleet("f");
    let mut fleet = vec![start(&authority, "m0", &[]).await];
    for number in 1..6 {
        let next = start(&authority, &format!("m{number}"), &[&fleet[0]]).await;
        fleet.push(next);
    }
    all_alive(&fleet).await;
    let capacity = Capacity { nodes: 12, ready: 11, ..Capacity::default() };
    let services = Services::new(["shop/web".to_owned()]);
    fleet[3]
        .publish(MemberInfo { capacity: capacity.clone(), ..MemberInfo::default() }, services)
        .await;
    for by in &fleet {
        wait_until_async(SOON, "the change is everywhere", async || {
            let members = by.view().await?.members;
            let member = members.into_iter().find(|it| it.name.as_str() == "m3")?;
            let is_new = member.capacity.nodes == capacity.nodes && member.services.total == 1;
            is_new.then_some(())
        })
        .await;
    }
    let seen = fleet[0].report_of(&name("m5")).await.unwrap();
    assert_eq!((seen.from.as_str(), seen.members.len()), ("m5", 6));
    // One member stops without leaving, one leaves.
    drop(fleet.remove(1));
    sees(&fleet[0], "m1", State::Dead).await;
    sees(&fleet[4], "m1", State::Dead).await;
    fleet[1].leave().await;
    sees(&fleet[0], "m2", State::Left).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restarted_members_keep_their_table() {
    let authority = fleet("f");
    let dir = tempfile::tempdir().unwrap();
    let seed = start(&authority, "seed", &[]).await;
    let identity = member(&authority, "m1");
    let again = |seeds: &[&Gossip], dir: &Path| {
        let mut options = options(identity.clone(), seeds);
        options.dir = Some(dir.to_owned());
        options
    };
    let first = Gossip::start(again(&[&seed], dir.path())).await.unwrap();
    sees(&seed, "m1", State::Alive).await;
    sees(&first, "seed", State::Alive).await;
    let before = first.view().await.unwrap().incarnation;
    wait_until_async(SOON, "the table is on disk", async || {
        let table: PathBuf = dir.path().join("table");
        std::fs::metadata(table).ok().filter(|it| it.len() > 300).map(drop)
    })
    .await;
    drop(first);
    sees(&seed, "m1", State::Dead).await;
    // The second start needs no seed.
    let second = Gossip::start(again(&[], dir.path())).await.unwrap();
    sees(&second, "seed", State::Alive).await;
    sees(&seed, "m1", State::Alive).await;
    assert!(before < second.view().await.unwrap().incarnation);
}

#[tokio::test(flavor = "multi_thread")]
async fn foreign_and_long_expired_certificates_are_refused() {
    let authority = fleet("f");
    let seed = start(&authority, "seed", &[]).await;
    let stranger = start(&fleet("f"), "stranger", &[&seed]).await;
    let old = |text: &str, days: i64| {
        let then = now() - SignedDuration::from_hours(24 * days);
        authority.create_identity(&name(text), &[7; 16], DAY, then).unwrap()
    };
    let late = Gossip::start(options(old("late", 5), &[&seed])).await.unwrap();
    let too_late = Gossip::start(options(old("too-late", 9), &[&seed])).await.unwrap();
    sees(&seed, "late", State::Alive).await;
    sees(&late, "seed", State::Alive).await;
    assert_eq!(state(&seed, "stranger").await, None);
    assert_eq!(state(&seed, "too-late").await, None);
    assert_eq!(stranger.view().await.unwrap().members.len(), 1);
    assert_eq!(too_late.view().await.unwrap().members.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_members_are_cut_off_until_readmitted() {
    let authority = fleet("f");
    let mut fleet = vec![start(&authority, "hub", &[]).await];
    for text in ["m1", "m2"] {
        let next = start(&authority, text, &[&fleet[0]]).await;
        fleet.push(next);
    }
    all_alive(&fleet).await;
    let fence = Fence { serial: 1, incarnation: Fence::REMOVED, key: None };
    fleet[0].publish_fence(authority.sign_fence(&name("m2"), &fence, now())).await;
    sees(&fleet[1], "m2", State::Removed).await;
    for peer in ["hub", "m1"] {
        cannot_request(&fleet[2], peer).await;
    }
    // A fence that another authority signed is ignored.
    let forged = self::fleet("f").sign_fence(&name("m1"), &fence, now());
    fleet[1].publish_fence(forged).await;
    sees(&fleet[0], "m1", State::Alive).await;
    assert!(is_removed(&fleet[1], "m2").await);
    let fence = Fence { serial: 2, incarnation: 1 << 40, key: None };
    fleet[0].publish_fence(authority.sign_fence(&name("m2"), &fence, now())).await;
    all_alive(&fleet).await;
    assert!(!is_removed(&fleet[1], "m2").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn old_keys_are_refused_once_a_name_has_a_new_one() {
    let authority = fleet("f");
    let hub = start(&authority, "hub", &[]).await;
    let old = start(&authority, "m1", &[&hub]).await;
    sees(&hub, "m1", State::Alive).await;
    sees(&old, "hub", State::Alive).await;
    let renewed = member(&authority, "m1");
    let fence = Fence { serial: 1, incarnation: 1 << 40, key: Some(renewed.key.public()) };
    hub.publish_fence(authority.sign_fence(&name("m1"), &fence, now())).await;
    cannot_request(&old, "hub").await;
    let new = Gossip::start(options(renewed.clone(), &[&hub])).await.unwrap();
    sees(&new, "hub", State::Alive).await;
    sees(&hub, "m1", State::Alive).await;
    cannot_request(&old, "hub").await;
    assert!(hub.info(&renewed.name).await.unwrap().credential.starts_with(&renewed.key.public()));
}

/// Checks that requests from one member to the other fail, and go on failing.
async fn cannot_request(from: &Gossip, to: &str) {
    let to = name(to);
    let fails = async || from.report_of(&to).await.is_none().then_some(());
    wait_until_async(SOON, "links are cut", fails).await;
    // Longer than the pause after a failed dial.
    let pause = Deadline::after(Duration::from_millis(1_500));
    wait_until_async(SOON, "the pause is over", async || pause.is_over().then_some(())).await;
    assert_eq!(fails().await, Some(()));
}

#[tokio::test(flavor = "multi_thread")]
async fn removals_survive_a_restart() {
    let authority = fleet("f");
    let dir = tempfile::tempdir().unwrap();
    let mut options = options(member(&authority, "hub"), &[]);
    options.dir = Some(dir.path().to_owned());
    let hub = Gossip::start(options.clone()).await.unwrap();
    let removed = start(&authority, "m1", &[&hub]).await;
    sees(&hub, "m1", State::Alive).await;
    sees(&removed, "hub", State::Alive).await;
    let fence = Fence { serial: 1, incarnation: Fence::REMOVED, key: None };
    hub.publish_fence(authority.sign_fence(&name("m1"), &fence, now())).await;
    sees(&hub, "m1", State::Removed).await;
    cannot_request(&removed, "hub").await;
    options.listen = Some(hub.address());
    drop(hub);
    let hub = wait_until_async(SOON, "its port is free", async || {
        Gossip::start(options.clone()).await.ok()
    })
    .await;
    assert!(is_removed(&hub, "m1").await);
    cannot_request(&removed, "hub").await;
    let welcome = start(&authority, "m2", &[&hub]).await;
    sees(&welcome, "hub", State::Alive).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn members_that_only_dial_keep_links_to_their_observers() {
    let authority = fleet("f");
    let mut fleet = vec![start(&authority, "m0", &[]).await];
    for number in 1..40 {
        let next = start(&authority, &format!("m{number}"), &[&fleet[0]]).await;
        fleet.push(next);
    }
    let mut hidden = options(member(&authority, "hidden"), &[&fleet[0]]);
    hidden.listen = None;
    fleet.push(Gossip::start(hidden).await.unwrap());
    all_alive(&fleet).await;
    let row = async |by: &Gossip| {
        let members = by.view().await.unwrap().members;
        members.into_iter().find(|it| it.name.as_str() == "hidden").unwrap()
    };
    let observers = row(&fleet[0]).await.observers;
    assert_eq!(observers.len(), 5);
    for (observer, _) in observers {
        let by: usize = observer.as_str()[1..].parse().unwrap();
        let condition = format!("{observer} probes it");
        let probed = async || row(&fleet[by]).await.round_trip.map(drop);
        wait_until_async(SOON, &condition, probed).await;
    }
    wait_until_async(SOON, "nobody votes against it", async || {
        let mut votes = row(&fleet[0]).await.observers.into_iter().filter_map(|it| it.1);
        votes.all(|it| it == Vote::Reached).then_some(())
    })
    .await;
}

async fn is_removed(by: &Gossip, member: &str) -> bool {
    let members = by.view().await.unwrap().members;
    members.iter().any(|it| it.name.as_str() == member && it.removed)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_fleet_key_is_rotated_while_members_run() {
    let authority = fleet("f");
    let [a, b, c, d] = ["m1", "m2", "m3", "m4"].map(|it| member(&authority, it));
    let first = Gossip::start(options(a.clone(), &[])).await.unwrap();
    let second = Gossip::start(options(b.clone(), &[&first])).await.unwrap();
    sees(&first, "m2", State::Alive).await;
    sees(&second, "m1", State::Alive).await;

    // All members trust both keys before the new one signs. It began to sign an hour ago.
    let signs = now() - HOUR;
    let before = signs - HOUR;
    let over = signs + DAY * 8;
    authority.rotate(DAY, signs - DAY * 8).unwrap();
    let issued = |of: &Identity, when: Timestamp, trusts: Timestamp| {
        let key = of.key.public();
        let issued = authority.issue(&of.name, &of.uid, &key, DAY, when).unwrap();
        Issued { trust: authority.trust(trusts), ..issued }
    };
    second.renew(issued(&b, before, before)).await;
    let by_new = issued(&a, signs, signs);
    first.renew(by_new.clone()).await;
    has_credential(&second, "m1", &by_new).await;
    let has_admitted = async |of: &str, when: Timestamp| {
        let name = name(of);
        authority.has_admitted(&name, &first.info(&name).await.unwrap(), when)
    };
    assert!(has_admitted("m1", over).await);
    assert!(has_admitted("m2", signs).await && !has_admitted("m2", over).await);

    // Both members accept one that only the new key has signed.
    let c = Identity { issued: issued(&c, signs, signs), ..c };
    let third = Gossip::start(options(c.clone(), &[&second])).await.unwrap();
    all_alive(&[&first, &second, &third]).await;

    // Members that no longer trust the old key need nothing that it signed.
    let fence = Fence { serial: 1, incarnation: 1, key: None };
    let old = authority.sign_fence(&name("gone"), &fence, before);
    assert!(authority.has_signed(&old, before) && !authority.has_signed(&old, signs));
    for (gossip, of) in [(&first, &a), (&second, &b), (&third, &c)] {
        let by_new = issued(of, signs, over);
        gossip.renew(by_new.clone()).await;
        has_credential(&first, of.name.as_str(), &by_new).await;
    }
    let d = Identity { issued: issued(&d, signs, over), ..d };
    let fourth = Gossip::start(options(d, &[&third])).await.unwrap();
    all_alive(&[&first, &second, &third, &fourth]).await;
    first.publish_fence(old).await;
    let renewed = Fence { serial: 2, ..fence };
    first.publish_fence(authority.sign_fence(&name("gone"), &renewed, signs)).await;
    wait_until_async(SOON, "the fence of the new key has arrived", async || {
        let fences = fourth.fences().await;
        fences.iter().any(|it| authority.has_signed(it, signs)).then_some(())
    })
    .await;
    assert_eq!(fourth.fences().await.len(), 1);
}

async fn has_credential(by: &Gossip, of: &str, issued: &Issued) {
    wait_until_async(SOON, "the new credential is in its info", async || {
        (by.info(&name(of)).await?.credential == issued.credential).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn tcp_is_used_where_udp_is_blocked() {
    let authority = fleet("f");
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let tcp_only = listener.local_addr().unwrap();
    let mut hidden = options(member(&authority, "hidden"), &[]);
    hidden.advertise = vec![tcp_only.to_string()];
    hidden.relay_target = Some(echo_server("127.0.0.1").await.to_string());
    let hidden = Gossip::start(hidden).await.unwrap();
    tokio::spawn(forward(listener, hidden.address()));
    let mut outside = options(member(&authority, "outside"), &[]);
    outside.seeds = vec![tcp_only.to_string()];
    // It only dials, so that all links use the TCP address.
    outside.listen = None;
    let outside = Gossip::start(outside).await.unwrap();
    sees(&outside, "hidden", State::Alive).await;
    sees(&hidden, "outside", State::Alive).await;
    let info = MemberInfo { drifted: 3, ..MemberInfo::default() };
    outside.publish(info, Services::default()).await;
    wait_until_async(SOON, "the change has arrived", async || {
        let info = hidden.info(&name("outside")).await?;
        (info.drifted == 3).then_some(())
    })
    .await;
    relays_to_hub(&outside, "hidden").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hub_without_udp_sends_requests_to_a_member_that_only_dials() {
    let authority = fleet("f");
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let tcp_only = listener.local_addr().unwrap().to_string();
    let mut hub = options(member(&authority, "hub-1"), &[]);
    hub.advertise = vec![tcp_only.clone()];
    let hub = Gossip::start(hub).await.unwrap();
    tokio::spawn(forward(listener, hub.address()));
    let agent =
        Options { seeds: vec![tcp_only], listen: None, ..options(member(&authority, "eu"), &[]) };
    let _agent = Gossip::start(agent).await.unwrap();
    sees(&hub, "eu", State::Alive).await;

    let eu = name("eu");
    wait_until_async(SOON, "the member answers", async || hub.report_of(&eu).await).await;
    let many = futures::future::join_all((0..8).map(|_| hub.report_of(&eu))).await;
    assert!(many.iter().all(Option::is_some));
}

#[tokio::test(flavor = "multi_thread")]
async fn members_relay_to_their_own_hub_only() {
    let authority = fleet("f");
    let mut relay = options(member(&authority, "relay"), &[]);
    relay.relay_target = Some(echo_server("127.0.0.1").await.to_string());
    let relay = Gossip::start(relay).await.unwrap();
    let idle = start(&authority, "idle", &[&relay]).await;
    let lost = start(&authority, "lost", &[&relay]).await;
    sees(&lost, "idle", State::Alive).await;
    relays_to_hub(&lost, "relay").await;
    let by = name("relay");
    // More streams at a time than one member may have.
    let many = (0..40).map(|_| lost.connect_through(&by, Destination::Hub));
    let open: Vec<_> = futures::future::join_all(many).await.into_iter().flatten().collect();
    assert!(!open.is_empty() && open.len() < 40, "{} are open", open.len());
    drop(open);
    relays_to_hub(&lost, "relay").await;
    let to_hub = async |by| lost.connect_through(&name(by), Destination::Hub).await;
    assert!(to_hub("idle").await.is_none(), "it has no hub address");
    assert!(to_hub("nobody").await.is_none());
    drop(idle);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_hubs_are_relayed_to_clusters() {
    let authority = fleet("f");
    let relay = start(&authority, "relay", &[]).await;
    let hub = start(&authority, "hub-1", &[&relay]).await;
    let other = start(&authority, "other", &[&relay]).await;
    all_alive(&[&relay, &hub, &other]).await;
    let by = name("relay");
    let to = |address: SocketAddr| Destination::Cluster(address.to_string());
    let here = echo_server("127.0.0.1").await;
    assert!(hub.connect_through(&by, to(here)).await.is_none(), "that is the relay's own");
    let Some(own) = own_address() else { return };
    let cluster = to(echo_server(&own).await);
    echoes(hub.connect_through(&by, cluster.clone()).await).await;
    assert!(other.connect_through(&by, cluster).await.is_none(), "it is no hub");
    // The port of a listener that is closed again.
    let closed = TcpListener::bind((own, 0)).await.unwrap().local_addr().unwrap();
    assert!(matches!(hub.connect_through(&by, to(closed)).await, Some(RelayResponse::Refused)));
}

/// Returns this machine's address in its network, if it has one. Sends nothing.
fn own_address() -> Option<String> {
    let socket = std::net::UdpSocket::bind("0.0.0.0:0").ok()?;
    socket.connect("192.0.2.1:9").ok()?;
    Some(socket.local_addr().ok()?.ip().to_string())
}

#[tokio::test(flavor = "multi_thread")]
async fn members_on_all_interfaces_learn_their_address_from_others() {
    let authority = fleet("f");
    let seed = start(&authority, "seed", &[]).await;
    let mut anywhere = options(member(&authority, "anywhere"), &[&seed]);
    anywhere.listen = Some("0.0.0.0:0".parse().unwrap());
    let anywhere = Gossip::start(anywhere).await.unwrap();
    assert!(anywhere.advertised().await.is_empty());
    let here = format!("127.0.0.1:{}", anywhere.address().port());
    wait_until_async(SOON, "the seed knows where to dial it", async || {
        let info = seed.info(&name("anywhere")).await?;
        (info.dialable && info.addresses == [here.clone()]).then_some(())
    })
    .await;
    // A third member needs only this address.
    let mut third = options(member(&authority, "third"), &[]);
    third.seeds = vec![here];
    let third = Gossip::start(third).await.unwrap();
    all_alive(&[&seed, &anywhere, &third]).await;
}

/// Checks that `relay` forwards streams of `from` to its hub.
async fn relays_to_hub(from: &Gossip, relay: &str) {
    echoes(from.connect_through(&name(relay), Destination::Hub).await).await;
}

/// Checks that the stream leads to an echo server.
async fn echoes(response: Option<RelayResponse>) {
    let Some(RelayResponse::Connected(mut stream)) = response else { panic!("not connected") };
    let sent = vec![7; 100_000];
    let mut received = vec![0; sent.len()];
    stream.write_all(&sent).await.unwrap();
    stream.flush().await.unwrap();
    stream.read_exact(&mut received).await.unwrap();
    assert_eq!(received, sent);
}

/// Starts an echo server on an address of this machine.
async fn echo_server(ip: &str) -> SocketAddr {
    let listener = TcpListener::bind((ip, 0)).await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let (mut read, mut write) = stream.into_split();
            tokio::spawn(async move { tokio::io::copy(&mut read, &mut write).await });
        }
    });
    address
}

/// Forwards TCP connections, and no UDP.
async fn forward(listener: TcpListener, to: SocketAddr) {
    loop {
        let (mut inner, _) = listener.accept().await.unwrap();
        tokio::spawn(async move {
            let mut outer = TcpStream::connect(to).await.unwrap();
            let _ = tokio::io::copy_bidirectional(&mut inner, &mut outer).await;
        });
    }
}
