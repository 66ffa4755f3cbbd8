//! Seeded histories of a Flux repository with nested instances: commits, renames, moves between
//! owners, changed labels, freezes, and restarts. The checks read only the clusters.
//!
//! A failure prints its seed, and the fewest steps that still break the promise. Reading order: this
//! file, `steps`, `repository`, `promises`.

mod promises;
mod repository;
mod steps;

use std::{collections::BTreeMap, env, ops::Range};

use kogge_rig::Dice;

use self::{
    promises::Promises,
    steps::{Step, World},
};

/// The seeds of the long test, as `FIRST..END`.
const SEEDS: &str = "KOGGE_HISTORIES";
const STEPS: usize = 12;

/// The steps, each with the seconds after it.
type History = Vec<(Step, u64)>;

fn history(seed: u64) -> History {
    let mut dice = Dice(seed);
    (0..STEPS).map(|_| (Step::any(&mut dice), dice.pick(&[0, 1, 12, 12, 40]))).collect()
}

/// Each rig needs its own thread.
fn play(history: &History) -> Promises {
    let run = || {
        let mut world = World::start();
        let mut promises = Promises::default();
        promises.check(&world);
        for (step, seconds) in history {
            world.take(*step);
            promises.notice(&world, *step);
            world.rig.pass_seconds(*seconds);
            promises.check(&world);
        }
        for step in world.repairs() {
            world.take(step);
            promises.notice(&world, step);
        }
        for _ in 0..2 {
            world.rig.pass_seconds(45);
            world.approve_held_prunes();
        }
        world.rig.pass_seconds(30);
        promises.check(&world);
        promises.check_end(&world);
        promises
    };
    std::thread::scope(|scope| scope.spawn(run).join().unwrap())
}

/// Leaves out each step without which the history still breaks the promise.
fn shortest(mut history: History, promise: &str) -> History {
    for at in (0..history.len()).rev() {
        let mut shorter = history.clone();
        shorter.remove(at);
        if play(&shorter).broken.contains_key(promise) {
            history = shorter;
        }
    }
    history
}

fn check_seeds(seeds: Range<u64>) {
    let mut played = BTreeMap::<_, usize>::new();
    let mut checked = BTreeMap::<_, usize>::new();
    for seed in seeds.clone() {
        let history = history(seed);
        let promises = play(&history);
        if let Some((promise, facts)) = promises.broken.first_key_value() {
            let steps = shortest(history, promise);
            panic!("seed {seed}: {promise}: {facts}\nthese steps are enough: {steps:?}");
        }
        for (step, _) in history {
            *played.entry(step.kind()).or_default() += 1;
        }
        for (promise, count) in promises.checked {
            *checked.entry(promise).or_default() += count;
        }
    }
    eprintln!("the seeds {seeds:?} played {played:?}, and checked {checked:?}");
    if seeds.count() > 1 {
        assert_eq!(played.len(), Step::KINDS, "a kind of step was never played");
        assert_eq!(checked.len(), promises::CHECKS, "a promise was never at stake");
    }
}

#[test]
fn a_few_keep_the_promises() {
    check_seeds(0..5);
}

#[test]
fn instance_that_never_ran_goes_when_the_label_returns() {
    let history =
        vec![(Step::ChangeLabel(1), 12), (Step::ChangeLabel(0), 0), (Step::ChangeLabel(0), 12)];
    assert_eq!(play(&history).broken, BTreeMap::new());
}

#[test]
fn many_keep_the_promises() {
    let given = env::var(SEEDS).ok();
    let (first, end) = given.as_deref().unwrap_or("5..25").split_once("..").expect("FIRST..END");
    check_seeds(first.parse().unwrap()..end.parse().unwrap());
}
