use super::*;
use crate::id::SECOND;
use crate::links::Vote;
use crate::record::RecordKind;
use crate::table::State;
use crate::view::MemberView;

/// The seeds that run in CI. `cargo xtask bench gossip seeds` runs 10,000.
const SEEDS: u64 = 300;

/// Higher seeds that have found a bug.
const RARE: [u64; 1] = [9_314];

#[test]
fn invariants_hold_under_all_random_faults() {
    let mut fault_counts = FaultCounts::default();
    for seed in (0..SEEDS).chain(RARE) {
        let outcome = campaign(seed);
        assert!(outcome.violations.is_empty(), "seed {seed}: {:#?}", outcome.violations);
        fault_counts.add(&outcome.fault_counts);
    }
    assert_eq!(fault_counts.missing(), None, "{fault_counts:?}");
}

#[test]
fn equal_seeds_give_equal_runs() {
    let one = campaign(7);
    let again = campaign(7);
    let other = campaign(8);
    assert_eq!((one.digest, one.fault_counts), (again.digest, again.fault_counts));
    assert_ne!(one.digest, other.digest);
}

#[test]
fn updates_reach_all_members_and_without_loss_only_once() {
    for seed in 0..20 {
        let update = update(50, 0, seed);
        assert_eq!((update.copies, update.missed), (1.0, 0), "seed {seed}");
        assert!(update.to_all.is_some_and(|it| it < SECOND / 4), "seed {seed}: {update:?}");
        let lossy = super::update(50, 300_000, seed);
        assert_eq!(lossy.missed, 0, "seed {seed}");
        assert!(lossy.to_all.is_some_and(|it| it < 3 * SECOND / 2), "seed {seed}: {lossy:?}");
    }
}

#[test]
fn failures_are_detected_in_time() {
    for seed in 0..10 {
        let death = detection(60, 0, seed);
        let all = death.all.unwrap();
        assert!(death.first.unwrap() <= 4 * SECOND && all <= 5 * SECOND, "seed {seed}: {death:?}");
    }
}

/// An idle fleet with complete tables.
fn fleet(members: usize) -> World {
    let mut world = World::new(members, 3);
    world.start_known();
    later(&mut world, 6);
    world
}

fn later(world: &mut World, seconds: u64) {
    let end = world.now() + seconds * SECOND;
    world.run_until(end);
}

fn state(world: &World, by: usize, of: usize) -> Option<State> {
    world.node(by)?.state_of(world.hosts[of].name.as_str())
}

/// The view of one member about another.
fn seen(world: &World, by: usize, of: usize) -> MemberView {
    let members = world.node(by).unwrap().view().members;
    members.into_iter().find(|it| it.name == world.hosts[of].name).unwrap()
}

fn number(of: &crate::Name) -> usize {
    of.as_str()[1..].parse().unwrap()
}

/// Pairs of members, the first of which regards the second as dead.
fn dead(world: &World) -> Vec<(usize, usize)> {
    let hosts = 0..world.hosts.len();
    let pairs = hosts.clone().flat_map(|by| hosts.clone().map(move |of| (by, of)));
    pairs.filter(|(by, of)| state(world, *by, *of) == Some(State::Dead)).collect()
}

#[test]
fn one_of_two_members_can_declare_the_other_dead() {
    let mut world = fleet(2);
    world.crash(1, Disk::Kept);
    later(&mut world, 8);
    assert_eq!(dead(&world), [(0, 1)]);
    world.start(1);
    later(&mut world, 3);
    assert_eq!(dead(&world), []);
}

#[test]
fn isolated_member_of_three_declares_nobody_dead() {
    let mut world = fleet(3);
    world.net.groups = vec![1, 0, 0];
    later(&mut world, 30);
    assert_eq!(dead(&world), [(1, 0), (2, 0)]);
    world.net.groups.clear();
    later(&mut world, 6);
    assert_eq!(dead(&world), []);
}

#[test]
fn equal_halves_of_four_declare_nobody_dead() {
    let mut world = fleet(4);
    world.net.groups = vec![1, 1, 0, 0];
    later(&mut world, 60);
    assert_eq!(dead(&world), []);
}

#[test]
fn small_minority_declares_nobody_dead() {
    let mut world = fleet(30);
    world.net.groups = (0..30).map(|it| u8::from(it < 2)).collect();
    later(&mut world, 60);
    let called = dead(&world);
    assert!(called.iter().all(|it| it.1 < 2) && called.len() == 56, "{called:?}");
}

#[test]
fn one_broken_link_is_reported_and_kills_nobody() {
    let mut world = fleet(20);
    let node = world.node(4).unwrap();
    let subject = node.table.subjects(node.me)[0];
    let of = number(&node.table.members[subject].name);
    world.net.cuts.push((4, of));
    later(&mut world, 40);
    assert_eq!(dead(&world), []);
    let row = seen(&world, 9, of);
    let broken: Vec<usize> = row.broken_links().map(|it| number(it.0)).collect();
    assert_eq!((row.state, broken), (State::Alive, vec![4]), "{row:?}");
    assert_eq!(row.confirmed_by().count(), 4);
}

/// A fleet in which so many observers of m0007 do not reach it, and these observers.
fn with_broken_links(observers: usize, loss: u64) -> (World, Vec<usize>) {
    let mut world = fleet(20);
    let cut_off: Vec<usize> =
        seen(&world, 9, 7).confirmed_by().take(observers).map(number).collect();
    world.net.cuts = cut_off.iter().flat_map(|it| [(*it, 7), (7, *it)]).collect();
    world.net.loss = loss;
    later(&mut world, 30);
    (world, cut_off)
}

/// Pauses m0007, and returns the seconds until all members regard it as dead.
fn seconds_to_detection(world: &mut World) -> u64 {
    world.stop(7, 60 * SECOND);
    (1..60)
        .find(|_| {
            later(world, 1);
            dead(world).len() == 19
        })
        .unwrap()
}

#[test]
fn two_broken_links_cause_no_suspicion_and_delay_no_detection() {
    for (loss, limit) in [(0, 4), (50_000, 5), (100_000, 5), (200_000, 6)] {
        let (mut world, cut_off) = with_broken_links(2, loss);
        for second in 0..120 {
            later(&mut world, 1);
            assert_eq!(state(&world, 9, 7), Some(State::Alive), "{loss} {second}");
        }
        let row = seen(&world, 9, 7);
        let broken: Vec<usize> = row.broken_links().map(|it| number(it.0)).collect();
        assert_eq!((row.incarnation, broken), (1, cut_off), "{row:?}");
        let took = seconds_to_detection(&mut world);
        assert!(took <= limit, "{loss}: {took} s");
    }
}

#[test]
fn three_broken_links_cause_suspicion_only_with_loss() {
    for (loss, limit) in [(0, 5), (100_000, 5), (200_000, 6)] {
        let (mut world, cut_off) = with_broken_links(3, loss);
        let mut suspected = 0;
        for second in 0..120 {
            later(&mut world, 1);
            assert_eq!(dead(&world), [], "{loss} {second}");
            suspected += u64::from(state(&world, 9, 7) == Some(State::Suspect));
        }
        assert!(suspected <= if loss == 0 { 0 } else { 40 }, "{loss}: {suspected} s");
        let row = seen(&world, 9, 7);
        let broken: Vec<usize> = row.broken_links().map(|it| number(it.0)).collect();
        assert!(row.incarnation <= 2 && broken == cut_off, "{loss}: {row:?}");
        let took = seconds_to_detection(&mut world);
        assert!(took <= limit, "{loss}: {took} s");
    }
}

#[test]
fn members_that_die_together_do_not_confirm_each_other() {
    // Two of three outside observers lose the whole site, so its members vote that they reach each
    // other.
    let mut late = 0;
    for (seed, pause) in (0..20).flat_map(|seed| (0..14).map(move |pause| (seed, pause))) {
        let mut world = World::new(6, seed);
        world.start_known();
        later(&mut world, 6);
        let pairs = (0..2).flat_map(|it| (3..6).flat_map(move |of| [(it, of), (of, it)]));
        world.net.cuts = pairs.collect();
        later(&mut world, pause);
        for host in 3..6 {
            world.crash(host, Disk::Kept);
        }
        let took = (1..60).find(|_| {
            later(&mut world, 1);
            dead(&world).len() == 9
        });
        let took = took.unwrap_or_else(|| panic!("{seed}, {pause} s: {:?}", dead(&world)));
        late += u32::from(took > 13);
    }
    assert!(late <= 14, "{late} of 280 took long");
}

#[test]
fn one_way_links_are_reported() {
    // All members probe each other. m0000 receives the probes of m0001, but its own frames to m0001
    // are lost.
    let mut world = fleet(6);
    world.net.cuts.push((0, 1));
    let reported = (0..60).filter(|_| {
        later(&mut world, 1);
        assert_eq!(dead(&world), []);
        let row = seen(&world, 3, 1);
        row.observers.iter().any(|it| number(&it.0) == 0 && it.1 == Some(Vote::OneWay))
    });
    let seconds = reported.count();
    assert!(seconds > 10, "{seconds}");
}

#[test]
fn member_that_can_only_send_is_not_declared_dead() {
    let mut world = fleet(2);
    world.net.cuts.push((0, 1));
    later(&mut world, 5);
    let row = seen(&world, 0, 1);
    let broken: Vec<_> = row.broken_links().map(|it| (number(it.0), it.1)).collect();
    assert_eq!((row.state, broken), (State::Alive, vec![(0, Vote::OneWay)]));
}

#[test]
fn paused_member_dies_and_returns_soon_after_it_resumes() {
    let mut world = fleet(20);
    world.stop(7, 60 * SECOND);
    later(&mut world, 59);
    assert_eq!(dead(&world).len(), 19);
    later(&mut world, 3);
    assert_eq!(dead(&world), []);
    assert_eq!(world.node(7).unwrap().counters().deaths, 0, "it declares no others dead");
}

#[test]
fn leaving_is_not_a_failure() {
    let mut world = fleet(20);
    world.deliver(7, crate::Event::Leave);
    later(&mut world, 1);
    world.crash(7, Disk::Kept);
    later(&mut world, 20);
    assert!((0..20).filter(|it| *it != 7).all(|it| state(&world, it, 7) == Some(State::Left)));
    world.start(7);
    later(&mut world, 2);
    assert!((0..20).all(|it| state(&world, it, 7) == Some(State::Alive)));
}

#[test]
fn late_peer_does_not_revive_a_removed_member() {
    let mut world = fleet(20);
    world.crash(5, Disk::Kept);
    later(&mut world, 10);
    let removed = crate::Fence { serial: 1, incarnation: crate::Fence::REMOVED, key: None };
    world.fence(0, 9, removed);
    later(&mut world, 5);
    world.start(5);
    later(&mut world, 10);
    for by in (0..20).filter(|it| *it != 9) {
        assert_eq!(state(&world, by, 9), Some(State::Removed), "m{by}");
    }
    assert!(world.fault_counts.refused > 0, "no member links to it");
}

#[test]
fn fleet_recovers_from_a_power_failure_without_its_seed() {
    let mut world = fleet(20);
    for host in 0..20 {
        world.crash(host, Disk::Kept);
    }
    world.seeds.clear();
    later(&mut world, 1);
    for host in 1..20 {
        world.start(host);
    }
    later(&mut world, 20);
    for (by, of) in (1..20).flat_map(|by| (1..20).map(move |of| (by, of))) {
        assert_eq!(state(&world, by, of), Some(State::Alive), "m{by} of m{of}");
    }
    assert_eq!(dead(&world).len(), 19, "the seed did not return");
}

#[test]
fn members_that_wait_for_each_other_join_in_the_end() {
    // The only seed is paused. Two members wait for it, and then for each other.
    let mut world = World::new(3, 3);
    world.seeds = vec![2];
    world.start(2);
    world.stop(2, 600 * SECOND);
    world.start(0);
    world.start(1);
    later(&mut world, 3);
    world.seeds = vec![0, 1];
    later(&mut world, 15);
    assert_eq!(state(&world, 0, 1), Some(State::Alive));
    assert_eq!(state(&world, 1, 0), Some(State::Alive));
}

#[test]
fn undialable_members_are_probed_and_get_updates() {
    let mut world = World::new(40, 5);
    for host in 10..25 {
        world.hosts[host].undialable = true;
    }
    for host in 0..40 {
        world.start(host);
    }
    later(&mut world, 20);
    assert_eq!(dead(&world), []);
    let root = world.node(0).unwrap().root();
    assert!((0..40).all(|it| world.node(it).unwrap().root() == root));
    world.crash(12, Disk::Kept);
    later(&mut world, 8);
    assert_eq!(dead(&world).len(), 39);
}

#[test]
fn members_that_start_together_receive_the_table_once() {
    let join = join(300, 0, 1);
    assert!(join.took.unwrap() < 3 * SECOND && join.most < 200_000, "{join:?}");
}

#[test]
fn idle_members_send_little() {
    let bytes = idle(100, 0, 1);
    assert!(bytes < 150.0, "{bytes}");
    let lossy = idle(100, 100_000, 1);
    assert!(lossy < 200.0, "{lossy}");
}

#[test]
fn fleet_recovers_from_a_split() {
    let (alive, equal) = heal(50, 0, 1);
    assert!(alive.unwrap() < 5 * SECOND && equal.unwrap() < 10 * SECOND);
}

#[test]
fn campaign_detects_members_that_ignore_fences() {
    let found = (0..40).any(|seed| {
        let found = campaign::play(seed, true).violations;
        found.iter().any(|it| it.contains("revived"))
    });
    assert!(found);
}

/// Checks that an invalid trace gives exactly one violation, which contains `why`.
fn check_detects(trace: impl Fn(&mut Checker, &[crate::Name]), why: &str) {
    let names: Vec<_> = ["a", "b", "c", "d"].iter().filter_map(|it| crate::Name::new(it)).collect();
    let mut checker = Checker::default();
    checker.network(true, 0);
    for name in &names {
        checker.started(name, 1, 0);
    }
    trace(&mut checker, &names);
    let found = checker.violations;
    assert!(found.len() == 1 && found[0].contains(why), "{why}: {found:?}");
}

#[test]
fn checker_detects_each_kind_of_violation() {
    let stamp = |incarnation, version| crate::Stamp { incarnation, version };
    let fence = crate::Fence { serial: 1, incarnation: 5, key: None };
    let late = 2 * CONVERGENCE_TIME;
    check_detects(
        |it, of| {
            it.record(&of[0], 1, &of[1], RecordKind::Info, stamp(2, 1), None);
            it.record(&of[0], 1, &of[1], RecordKind::Info, stamp(1, 9), None);
        },
        "went back",
    );
    check_detects(
        |it, of| {
            it.record(&of[0], 1, &of[1], RecordKind::Fence, stamp(0, 1), Some(fence));
            it.record(&of[0], 1, &of[1], RecordKind::Info, stamp(5, 1), None);
        },
        "below its fence",
    );
    check_detects(
        |it, of| {
            it.record(&of[0], 1, &of[1], RecordKind::Fence, stamp(0, 1), Some(fence));
            it.member(&of[0], 1, &of[1], State::Alive, 5, 0);
        },
        "removed member",
    );
    check_detects(|it, of| it.member(&of[0], 1, &of[1], State::Dead, 1, late), "declared dead");
    check_detects(
        |it, of| {
            it.member(&of[0], 1, &of[1], State::Dead, 1, 1);
            it.check_views(late);
        },
        "healthy member b is Some(Dead)",
    );
    check_detects(
        |it, of| {
            it.member(&of[0], 1, &of[1], State::Suspect, 1, 1);
            it.member(&of[0], 1, &of[1], State::Suspect, 2, CONVERGENCE_TIME);
            it.check_views(CONVERGENCE_TIME);
            it.check_views(late);
        },
        "stays suspected",
    );
    check_detects(
        |it, of| {
            it.member(&of[0], 1, &of[1], State::Alive, 1, 1);
            it.crashed(&of[1], 1);
            it.check_views(late);
        },
        "stopped member",
    );
    check_detects(
        |it, of| it.check_equal(&[(of[0].clone(), 1), (of[1].clone(), 2)], late),
        "different records",
    );
    check_detects(
        |it, of| it.check_delivery(&of[0], &of[1], Some(stamp(1, 1)), stamp(1, 2)),
        "published",
    );
    check_detects(|it, of| it.check_queue(&of[0], 11, 10), "11 entries");
}

#[test]
fn checker_accepts_lower_stamps_after_a_restart() {
    let name = crate::Name::new("a").unwrap();
    let mut checker = Checker::default();
    let stamp = |version| crate::Stamp { incarnation: 1, version };
    checker.record(&name, 1, &name, RecordKind::Info, stamp(9), None);
    checker.record(&name, 2, &name, RecordKind::Info, stamp(1), None);
    assert_eq!(checker.violations, Vec::<String>::new());
}
