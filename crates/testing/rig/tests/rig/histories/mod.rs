//! Seeded histories of a fleet: the real hub, three real agents and three API servers in one
//! thread, in virtual time. After each step the promises about deletions, placement and status must
//! hold.
//!
//! A seed fixes the steps, but not the order of the tasks within them. Reading order: this file,
//! `steps`, `operators` (the controllers of a cluster), `promises`.

mod operators;
mod promises;
mod steps;

use std::{collections::BTreeMap, env, time::Duration};

use kogge_rig::{Dice, Rig};

use self::{promises::Promises, steps::Story};
use crate::{
    objects::{self, CLUSTERS},
    tally::Tally,
};

/// The seeds of the two long tests, as `FIRST..END`.
const SEEDS: &str = "KOGGE_HISTORIES";
/// Further seeds that have found a fault.
const FOUND_FAULTS: [u64; 2] = [553, 626];
const STEPS: usize = 14;

/// The wait after which the hub has noticed a silent agent, and retries have ended.
const CALM: Duration = Duration::from_secs(15);

fn play(seed: u64, story: &mut Story, promises: &mut Promises) {
    let mut rig = Rig::without_clusters();
    for name in CLUSTERS {
        rig.add_bare(name);
        rig.hub().apply(objects::cluster(name, "gold", false));
    }
    let mut dice = Dice(seed);
    story.begin(&rig, &mut dice);
    for step in 0..STEPS {
        if step > 0 {
            story.step(&mut rig, promises, &mut dice);
        }
        let millis = if step == 0 { 3_000 } else { dice.pick(&[0, 2, 300, 3_000, 3_000]) };
        story.log.push(format!("wait {millis} ms"));
        rig.pass(Duration::from_millis(millis));
        promises.check_survivors(&rig);
        story.log.extend((!promises.tally.broken.is_empty()).then(|| "(broken by now)".to_owned()));
        operators::run(&rig, story, promises);
        if rig.is_working() && dice.below(4) == 0 {
            story.log.push("calm".to_owned());
            rig.pass(CALM);
            promises.check_status(&rig);
            if rig.is_whole() {
                promises.check_placement(&rig);
            }
        }
        promises.tally.end_step();
    }
    story.log.push("repair everything".to_owned());
    rig.repair();
    for wait in [CALM, CALM] {
        rig.pass(wait);
        promises.check_survivors(&rig);
        operators::run(&rig, story, promises);
    }
    rig.pass(CALM);
    promises.check_survivors(&rig);
    promises.check_status(&rig);
    promises.check_end(&rig);
    promises.tally.end_step();
}

fn play_all(seeds: &[u64]) -> Tally {
    let mut broken = BTreeMap::<_, Vec<_>>::new();
    let mut total = Tally::default();
    for seed in seeds {
        let mut story = Story::default();
        let mut promises = Promises::default();
        play(*seed, &mut story, &mut promises);
        total.add(&promises.tally);
        for (promise, facts) in promises.tally.broken {
            let earlier = broken.entry(promise).or_default();
            if earlier.is_empty() {
                eprintln!("seed {seed}: {promise}: {facts}\n  {}", story.log.join("\n  "));
            }
            earlier.push(*seed);
        }
    }
    total.print(&promises::FLOORS);
    assert!(
        broken.is_empty(),
        "cargo xtask soak histories --seeds 7..8 plays one again: {broken:?}"
    );
    total
}

#[track_caller]
fn check_all_promises(seeds: &[u64]) {
    play_all(seeds).check_floors(&promises::FLOORS);
}

/// Plays every second seed, so that two tests share two cores.
fn play_half(half: u64) {
    let given = env::var(SEEDS).ok();
    let (first, end) = given.as_deref().unwrap_or("24..100").split_once("..").expect("FIRST..END");
    let all: std::ops::Range<u64> = first.parse().unwrap()..end.parse().unwrap();
    let seeds: Vec<u64> = all.filter(|it| it % 2 == half).collect();
    if seeds.len() < 20 {
        play_all(&seeds);
    } else {
        check_all_promises(&seeds);
    }
}

#[test]
fn a_few_keep_the_promises() {
    check_all_promises(&[&[0, 1, 2, 3][..], &FOUND_FAULTS].concat());
}

#[test]
fn twenty_keep_the_promises() {
    check_all_promises(&(4..24).collect::<Vec<_>>());
}

#[test]
fn many_even_keep_the_promises() {
    play_half(0);
}

#[test]
fn many_odd_keep_the_promises() {
    play_half(1);
}
