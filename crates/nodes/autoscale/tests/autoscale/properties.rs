//! Properties of random clusters. `KOGGE_SEEDS=FROM..TO` plays other seeds.
//!
//! The world itself checks in each tick that no pod loses its node, and that no bound is passed.

use std::{cell::Cell, ops::Range, time::Duration};

use kogge_autoscale::{Effect, Memory, decide};
use serde_json::json;

use crate::{
    cases::{Case, Random},
    world::World,
};

/// Runs `check` for each seed, and prints the seed first, so that a failure shows it.
pub fn for_seeds(default: Range<u64>, check: impl Fn(u64)) {
    let read = |text: String| {
        let (from, to) = text.split_once("..")?;
        Some(from.parse().ok()?..to.parse().ok()?)
    };
    for seed in std::env::var("KOGGE_SEEDS").ok().and_then(read).unwrap_or(default) {
        eprintln!("seed {seed}");
        check(seed);
    }
}

/// Returns a cluster with waiting pods, and its `maxAvailable`.
fn world(random: &mut Random) -> (World, usize) {
    let case = Case::new(random);
    let most = random.pick(&[10, 12, 100]);
    let spec = json!({"minAvailable": random.below(3), "maxAvailable": most, "minPods": random.pick(&[0, 5]),
        "maxPods": random.pick(&[10, 50]), "expander": random.pick(&["Price", "LeastWaste"]),
        "replaceUnderusedNodes": random.one_in(3), "scaleDownUnneededTime": "3m"});
    let mut world = World::new(&spec, &case.groups);
    world.add(&case.objects);
    for (pod, replicas) in &case.workloads {
        world.deploy(pod, *replicas);
        if random.one_in(4) {
            world
                .budgets
                .insert(kogge_model::object::name(pod).to_owned(), random.pick(&[0, 1, 2]));
        }
    }
    (world, most)
}

fn grows(world: &World) -> bool {
    world.plan.effects.iter().any(|it| matches!(it.1, Effect::Grow { .. }))
}

#[test]
fn second_round_asks_for_nothing_more() {
    for_seeds(0..300, |seed| {
        let (mut world, _) = world(&mut Random(seed));
        world.tick(0);
        assert_eq!(world.plan, decide(&world.observe()), "equal input gives an equal plan");
        world.round(usize::MAX);
        // The first nodes register after two minutes.
        for _ in 0..4 {
            world.round(usize::MAX);
            assert!(!grows(&world), "{:?}", world.reasons);
            world.tick(usize::MAX);
            assert!(!grows(&world), "{:?}", world.reasons);
        }
    });
}

#[test]
fn restart_at_any_step_buys_nothing_twice() {
    for_seeds(0..150, |seed| {
        let (mut calm, _) = world(&mut Random(seed));
        calm.tick(usize::MAX);
        for steps in 0..=calm.plan.effects.len() + 1 {
            let (mut world, _) = world(&mut Random(seed));
            world.tick(steps);
            for _ in 0..3 {
                world.round(1000);
            }
            assert_eq!(
                world.sizes(),
                calm.sizes(),
                "after {steps} steps: {:?} {:?}",
                world.reasons,
                calm.reasons
            );
        }
    });
}

#[test]
fn no_node_is_added_and_removed_again_for_the_same_pods() {
    for_seeds(0..40, |seed| {
        let random = &mut Random(seed);
        let (mut world, _) = world(random);
        world.random = random.one_in(2).then_some(Random(seed));
        world.run(12);
        let mut pending = world.pending();
        for _ in 0..6 * 40 {
            world.tick(usize::MAX);
            let is_replacement =
                world.outcome().reasons.iter().any(|it| it.1.contains("to replace"));
            let has_shrunk = world.log.iter().any(|it| matches!(it, Effect::Shrink { .. }));
            // A removal can free a place below a limit for pods that have waited all along.
            assert!(
                !grows(&world) || is_replacement || !has_shrunk || pending > 0,
                "{:?}",
                world.reasons
            );
            pending = pending.min(world.pending());
        }
        let steps = world.log.len();
        world.run(15);
        assert_eq!(world.log[steps..], [], "the cluster has settled");
        assert!(world.pending() <= pending, "an evicted pod has no node: {:?}", world.reasons);
    });
}

#[test]
fn unkind_cloud_and_restarts_pass_no_bound_and_cost_no_pod_its_node() {
    for_seeds(0..30, |seed| {
        let random = &mut Random(seed);
        let (mut world, most) = world(random);
        for group in world.groups.values_mut() {
            let behaviour = &mut group.behaviour;
            behaviour.lose_every = random.pick(&[0, 0, 3]);
            behaviour.stock = random.pick(&[None, None, Some(2)]);
            behaviour.quota = random.pick(&[None, None, Some(3)]);
            behaviour.answer_time = Duration::from_secs(random.pick(&[0, 30, 90]));
        }
        let workloads = Case::new(&mut Random(seed)).workloads;
        for _ in 0..6 * 50 {
            if random.one_in(30) {
                world.deploy(&random.pick(&workloads).0, random.pick(&[0, 1, 4, 12]));
            }
            let steps = random.pick(&[0, 1, 2, 3, 1000, usize::MAX, usize::MAX, usize::MAX]);
            world.tick(steps);
            assert!(world.machines() <= most, "{} machines: {}", world.machines(), world.sizes());
        }
    });
}

#[test]
fn restarts_at_any_step_cause_no_outage_and_leave_no_released_pod() {
    let releases = Cell::new(0);
    for_seeds(0..40, |seed| {
        let random = &mut Random(seed);
        let case = Case::new(random);
        let mut world = World::new(&json!({"scaleDownUnneededTime": "1m"}), &case.groups);
        world.random = Some(Random(seed));
        world.add(&case.objects);
        for (pod, _) in &case.workloads {
            world.deploy(pod, 6);
        }
        world.run(6);
        for (pod, _) in &case.workloads {
            world.deploy(pod, random.pick(&[1, 1, 2]));
        }
        for _ in 0..6 * 20 {
            let (pod, _) = random.pick(&case.workloads);
            match random.below(60) {
                0 => world.deploy(&pod, random.pick(&[0, 1, 3])),
                1 => world.crashing = vec![kogge_model::object::name(&pod).to_owned()],
                2 => world.memory = Memory::default(),
                _ => {}
            }
            world.tick(random.pick(&[0, 1, 2, 3, 1000]));
        }
        world.crashing.clear();
        world.run(60);
        assert_eq!((&world.outages, world.released()), (&Vec::new(), 0), "{:?}", world.reasons);
        assert_eq!(decide(&world.observe()).effects, [], "the cluster has settled");
        releases.set(releases.get() + world.releases());
    });
    assert!(releases.get() > 0, "no history has released a pod");
}
