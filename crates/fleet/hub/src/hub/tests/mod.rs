//! Seeded histories of a fleet: the real hub, three real agents and three API servers in one
//! thread, in virtual time. After each step the promises about deletions, placement and status must
//! hold.
//!
//! A seed fixes the steps, but not the order of the tasks within them. Reading order: `rig` (the
//! processes), `objects`, `steps`, `operators` (the controllers of a cluster), `promises`.
//! `capacity`, `maintenance` and `losses` use the same rig with simulated clusters, and
//! `scale` with reports in place of clusters.

mod capacity;
mod losses;
mod maintenance;
mod objects;
mod operators;
mod promises;
mod rig;
mod scale;
mod steps;

use std::{collections::BTreeMap, env, time::Duration};

use self::{promises::Promises, rig::Rig, steps::Story};

/// The seeds to play, as `FIRST..END`.
const SEEDS: &str = "KOGGE_HISTORIES";
/// Further seeds that have found a fault.
const FOUND_FAULTS: [u64; 2] = [553, 626];
const STEPS: usize = 14;

/// The wait after which the hub has noticed a silent agent, and retries have ended.
const CALM: Duration = Duration::from_secs(15);

/// `SplitMix64`.
struct Dice(u64);

impl Dice {
    fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed ^ (mixed >> 31)) >> 33).unwrap() % limit
    }

    fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())]
    }
}

/// Lets virtual time pass. The runtime is paused, so this returns as soon as all tasks are idle up
/// to that time, however slow the machine is.
async fn pass(time: Duration) {
    tokio::time::sleep_until(tokio::time::Instant::now() + time).await;
}

/// Keeps virtual time running while a backup or a restore waits for a timer. They run on threads of
/// their own, and a paused runtime lets no time pass meanwhile.
async fn unblock_timers() {
    const TICK: Duration = Duration::from_millis(100);
    const STUCK_TICKS: u32 = 50;
    let (send, mut ticks) = tokio::sync::mpsc::channel(1);
    std::thread::spawn(move || {
        while send.blocking_send(()).is_ok() {
            std::thread::park_timeout(TICK);
        }
    });
    let (mut last, mut stuck) = (tokio::time::Instant::now(), 0);
    while ticks.recv().await.is_some() {
        stuck = if last == tokio::time::Instant::now() { stuck + 1 } else { 0 };
        for _ in (0..100).filter(|_| STUCK_TICKS <= stuck) {
            tokio::time::advance(Duration::from_millis(10)).await;
        }
        last = tokio::time::Instant::now();
    }
}

async fn play(seed: u64, story: &mut Story, promises: &mut Promises) {
    let (mut rig, mut dice) = (Rig::start().await, Dice(seed));
    story.begin(&rig, &mut dice).await;
    for step in 0..STEPS {
        if 0 < step {
            story.step(&mut rig, promises, &mut dice).await;
        }
        let millis = if step == 0 { 3_000 } else { dice.pick(&[0, 2, 300, 3_000, 3_000]) };
        story.log.push(format!("wait {millis} ms"));
        pass(Duration::from_millis(millis)).await;
        promises.check_survivors(&rig).await;
        story.log.extend((!promises.broken.is_empty()).then(|| "(broken by now)".to_owned()));
        operators::run(&rig, story, promises).await;
        if rig.is_working() && dice.below(4) == 0 {
            story.log.push("calm".to_owned());
            pass(CALM).await;
            promises.check_status(&rig).await;
            if rig.is_whole() {
                promises.check_placement(&rig).await;
            }
        }
    }
    story.log.push("repair everything".to_owned());
    rig.repair().await;
    for wait in [CALM, CALM] {
        pass(wait).await;
        promises.check_survivors(&rig).await;
        operators::run(&rig, story, promises).await;
    }
    pass(CALM).await;
    promises.check_survivors(&rig).await;
    promises.check_status(&rig).await;
    promises.check_end(&rig).await;
}

fn seeds() -> impl Iterator<Item = u64> {
    let range = env::var(SEEDS).unwrap_or_else(|_| "0..100".to_owned());
    let (first, end) = range.split_once("..").expect("FIRST..END");
    let found = FOUND_FAULTS.into_iter().filter(|_| env::var(SEEDS).is_err());
    (first.parse().unwrap()..end.parse().unwrap()).chain(found)
}

/// Plays every second seed, so that two tests share two cores.
fn play_half(half: u64) {
    let (mut broken, mut checked) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::<_, usize>::new());
    let seeds: Vec<u64> = seeds().filter(|it| it % 2 == half).collect();
    for seed in &seeds {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_all().start_paused(true).build().unwrap();
        let (mut story, mut promises) = (Story::default(), Promises::default());
        runtime.spawn(unblock_timers());
        runtime.block_on(play(*seed, &mut story, &mut promises));
        for (promise, facts) in promises.broken {
            let earlier = broken.entry(promise).or_default();
            if earlier.is_empty() {
                eprintln!("seed {seed}: {promise}: {facts}\n  {}", story.log.join("\n  "));
            }
            earlier.push(*seed);
        }
        for (what, count) in promises.checked {
            *checked.entry(what).or_default() += count;
        }
    }
    eprintln!("{} histories checked {checked:?}", seeds.len());
    assert!(broken.is_empty(), "to play one seed again, set {SEEDS}=7..8: {broken:?}");
    assert!(seeds.len() < 50 || checked.len() == promises::CHECKS, "a promise was never at stake");
}

#[test]
fn even_histories_keep_the_promises() {
    play_half(0);
}

#[test]
fn odd_histories_keep_the_promises() {
    play_half(1);
}
