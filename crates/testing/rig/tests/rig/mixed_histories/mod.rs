//! Seeded histories of the whole product: templates and nested instances from one repository, with
//! stages, freezes, drains, autoscalers, Jobs, DNS names, exports, a tenant and accidents.
//! The checks read the clusters.
//!
//! Most histories play on the rig in virtual time. Fewer play against the binary, where charts take the
//! place of the instances' directories. A failure prints its seed, and the fewest steps that still
//! break the promise. A new feature is finished when it is a [`Step`].
//!
//! Reading order: this file, `steps`, `world` with `host`, `repository`, `guests`, `argocd`,
//! `application`, `traffic`, `restores`, `promises` with `census` and `excuses`.

mod application;
mod argocd;
pub mod census;
mod guests;
pub mod host;
mod promises;
mod repository;
mod restores;
mod steps;
mod traffic;
mod world;

use std::{
    collections::{BTreeMap, BTreeSet},
    env, iter,
    ops::Range,
    thread,
};

use kogge_rig::Dice;
use kogge_testkit::kubectl::helm_or_skip;

use self::{
    host::Way,
    promises::Promises,
    steps::Step,
    world::{State, World},
};
use crate::tally::Tally;

/// The seeds of the long tests, as `FIRST..END`.
const SEEDS: &str = "KOGGE_HISTORIES";
const STEPS: usize = 14;
/// So many histories play each kind of step, and put each promise at stake.
const ENOUGH: usize = 20;

/// The steps, each with the seconds after it.
type History = Vec<(Step, u64)>;

fn history(seed: u64, way: Way) -> History {
    let mut dice = Dice(seed);
    // Approvals and undos need stages, and a change in them.
    let start = dice.pick(&[&[][..], &[(Step::AddOrRemoveStages, 1), (Step::Commit, 12)]]);
    let has_check = !start.is_empty() && seed % 4 == 1;
    let start =
        if has_check { &[start[0], (Step::AddFailingCheck, 1), (Step::Commit, 40)] } else { start };
    // A random undo seldom meets a change that it can take back.
    let undo = (!start.is_empty() && seed % 4 == 3).then_some((Step::Undo, 12));
    // The application has no chart.
    let has_application = way == Way::Rig && seed.is_multiple_of(3);
    let application = has_application.then_some((Step::AddApplication(seed.is_multiple_of(2)), 1));
    let has_traffic = way == Way::Rig && seed % 3 == 2;
    let traffic = has_traffic.then_some((Step::AddTraffic(seed.is_multiple_of(2)), 1));
    let random = iter::repeat_with(|| {
        (Step::any(&mut dice, has_application, has_traffic), dice.pick(&[0, 1, 12, 12, 40]))
    });
    let mut history: History = application
        .into_iter()
        .chain(traffic)
        .chain(start.iter().copied())
        .chain(undo)
        .chain(random)
        .filter(|(step, _)| way.can_play(*step))
        .take(STEPS)
        .collect();
    // It takes long, so only some histories have it.
    let outage = Step::LoseControlPlaneForAWhile(dice.below(2));
    if seed % 5 == 2 && way.can_play(outage) {
        history.insert(STEPS / 2, (outage, 1));
    }
    let read_only = Step::JoinReadOnly(seed.is_multiple_of(2));
    if seed % 5 < 2 && way.can_play(read_only) {
        history.insert(1, (read_only, 0));
    }
    let argo_cd = Step::AddArgoCd(seed.is_multiple_of(2));
    if seed % 7 == 2 && way.can_play(argo_cd) {
        history.insert(0, (argo_cd, 12));
    }
    history
}

/// Each rig needs its own thread.
fn play(history: &[(Step, u64)], way: Way) -> Promises {
    let run = || {
        let mut world = World::start(way);
        let mut promises = Promises::new(&world);
        for (step, seconds) in history {
            let outcome = world.take(*step);
            promises.notice(&world, *step, outcome);
            promises.finish_step(&mut world, *seconds);
        }
        for step in world.repairs() {
            let outcome = world.take(step);
            promises.notice(&world, step, outcome);
        }
        if world.is(State::HasApplication) || world.is(State::HasTraffic) {
            promises.watch(&world, promises::CALM);
        }
        world.settle(|it| promises::faults_at_end(it).is_empty());
        promises.check(&world);
        promises.check_status(&world);
        promises.check_end(&world);
        promises.tally.end_step();
        promises
    };
    thread::scope(|scope| scope.spawn(run).join().unwrap())
}

/// Leaves out each step without which the history still breaks the promise.
fn shortest(mut history: History, way: Way, promise: &str) -> History {
    for at in (0..history.len()).rev() {
        let mut shorter = history.clone();
        let (step, _) = shorter.remove(at);
        if !matches!(step, Step::AddTraffic(_))
            && play(&shorter, way).tally.broken.contains_key(promise)
        {
            history = shorter;
        }
    }
    history
}

/// The results of several histories.
#[derive(Default)]
struct Played {
    /// The kinds of the steps.
    kinds: BTreeSet<String>,
    deletions: usize,
    tally: Tally,
}

/// Plays all seeds, and shortens the first history that breaks a promise.
fn check_seeds(seeds: impl IntoIterator<Item = u64>, way: Way) -> Played {
    let mut played = Played::default();
    let mut broken = BTreeMap::new();
    for seed in seeds {
        let history = history(seed, way);
        let promises = play(&history, way);
        if let Some((promise, facts)) = promises.tally.broken.first_key_value() {
            eprintln!("seed {seed}: {promise}: {facts}\nits steps: {history:?}");
            broken.insert(seed, *promise);
        }
        played.tally.add(&promises.tally);
        played.deletions += promises.deletions;
        played.kinds.extend(promises.played);
    }
    played.tally.print(&promises::FLOORS);
    if let Some((seed, promise)) = broken.first_key_value() {
        let steps = shortest(history(*seed, way), way, promise);
        panic!(
            "these seeds break promises: {broken:?}\nfor {seed}, these steps are enough: {steps:?}"
        );
    }
    played
}

impl Played {
    /// The histories must have played each kind of step, and each check must have been active.
    #[track_caller]
    fn check_coverage(&self) {
        let all = [
            &Step::all(0, 0)[..],
            &Step::moves(0),
            &Step::routes(0),
            &Step::FIRST,
            &[Step::JoinReadOnly(true)],
        ]
        .concat();
        let missing: Vec<_> = all.iter().filter(|it| !self.kinds.contains(&it.kind())).collect();
        assert!(missing.is_empty(), "these steps were never played: {missing:?}");
        assert!(self.deletions > 0, "no deletion was compared with a plan");
        self.tally.check_floors(&promises::FLOORS);
    }
}

pub fn seeds(default: &str) -> Range<u64> {
    let given = env::var(SEEDS).ok();
    let (first, end) = given.as_deref().unwrap_or(default).split_once("..").expect("FIRST..END");
    first.parse().unwrap()..end.parse().unwrap()
}

#[test]
fn a_few_keep_the_promises() {
    check_seeds(0..2, Way::Rig);
}

/// If a new kind of step changes these histories, choose other seeds that play each kind together.
#[test]
fn fixed_seeds_play_each_step_and_keep_the_promises() {
    check_seeds([2, 6, 7, 724, 890, 1859, 4716, 4857], Way::Rig).check_coverage();
}

/// This seed renames a release and its root, and moves a template's data, while a stage waits.
#[test]
fn one_with_charts_keeps_the_promises() {
    if helm_or_skip().is_some() {
        check_seeds([38], Way::Helm);
    }
}

#[test]
fn many_keep_the_promises() {
    let seeds = seeds("12000..12020");
    let played = check_seeds(seeds.clone(), Way::Rig);
    if seeds.count() >= ENOUGH {
        played.check_coverage();
    }
}

/// Plays every second seed, so that two tests wait at the same time.
fn check_half_with_charts(half: u64) {
    if helm_or_skip().is_some() {
        check_seeds(seeds("0..2").filter(|it| it % 2 == half), Way::Helm);
    }
}

#[test]
fn charts_with_even_seeds_keep_the_promises() {
    check_half_with_charts(0);
}

#[test]
fn charts_with_odd_seeds_keep_the_promises() {
    check_half_with_charts(1);
}

/// The shortest histories that have found a fault.
#[test]
fn former_faults_stay_mended() {
    use Step::{
        AddApplication, AddOrRemoveClaims, AddOrRemoveNamespace, AddOrRemovePodAutoscaler,
        AddOrRemoveStages, ChangeLabel, Commit, CordonOrUncordon, DrainOrUncordon, FreezeOrThaw,
        MoveTemplate, PauseOrResume, Rejoin, RenameChild, RenameRoot, RestartHub, RunJob,
        StopOrStartAgent, SwapMainCluster, Undo,
    };
    for history in [
        // The plan lacked the deletions of a takeover, and an instance that never ran did not go.
        &[(ChangeLabel(1), 12), (ChangeLabel(0), 0), (ChangeLabel(0), 12)][..],
        // The next parent was ready, and did not say that the cordoned cluster lacks it.
        &[(CordonOrUncordon(0), 1), (ChangeLabel(0), 40)],
        // The plan lacked a drained cluster, whose instance of the renamed parent came later.
        &[(DrainOrUncordon(1), 12), (RenameRoot, 0), (AddOrRemoveClaims, 40)],
        // A Job from before a freeze started in it, when the cordon of its cluster ended.
        &[
            (FreezeOrThaw(1), 1),
            (CordonOrUncordon(0), 1),
            (Commit, 12),
            (FreezeOrThaw(0), 12),
            (CordonOrUncordon(0), 1),
        ],
        // Such a Job also started when the next commit deleted it.
        &[
            (PauseOrResume(0), 1),
            (Commit, 12),
            (FreezeOrThaw(0), 1),
            (PauseOrResume(0), 12),
            (Commit, 12),
        ],
        // A policy gave up a dead cluster, which returned and stopped its pods before the new ones served.
        &[
            (AddApplication(false), 1),
            (DrainOrUncordon(1), 12),
            (SwapMainCluster, 12),
            (StopOrStartAgent(0), 40),
            (SwapMainCluster, 12),
        ],
        // A rename was undone and redone, and no successor existed for a moment.
        &[
            (AddOrRemoveStages, 1),
            (RestartHub, 40),
            (AddOrRemoveNamespace, 0),
            (DrainOrUncordon(0), 1),
            (MoveTemplate, 0),
            (AddOrRemovePodAutoscaler, 1),
            (Commit, 12),
            (RenameChild(1), 12),
            (RunJob, 0),
            (Undo, 1),
        ],
        // The ConfigMap of a Job entered a new rollout, and so left the freeze.
        &[(FreezeOrThaw(0), 12), (AddOrRemoveStages, 1), (Commit, 12)],
        // A drain let a Job into the frozen cluster itself, and its removal deleted a ConfigMap.
        &[
            (FreezeOrThaw(0), 0),
            (Commit, 12),
            (DrainOrUncordon(0), 40),
            (CordonOrUncordon(1), 12),
            (Rejoin(0), 40),
        ],
    ] {
        assert_eq!(play(history, Way::Rig).tally.broken, BTreeMap::new(), "{history:?}");
    }
}

/// Does to a cluster what the product must not.
#[test]
fn each_check_can_fail() {
    let mut world = World::start(Way::Rig);
    let mut promises = Promises::new(&world);
    for step in [
        Step::AddApplication(true),
        Step::ChooseInput(1),
        Step::ForbidOrAllow(0),
        Step::FreezeOrThaw(0),
        Step::LoseAndRestore(0, true),
        Step::PauseOrResume(0),
    ] {
        let outcome = world.take(step);
        promises.notice(&world, step, outcome);
    }
    world.take(Step::StopOrStartAgent(0));
    let cluster = world.host.cluster(0);
    cluster.delete("pvc data -n shop --wait=false");
    cluster.delete("configmap only-v1");
    cluster.delete("configmap own -n lost-0");
    cluster.patch("configmap track", r#"{"data": {"version": "7"}}"#);
    cluster.apply(kogge_rig::instances::config_map("team", "new-9", guests::MARK));
    world.places[0] = false;
    world.host.hub().apply(repository::app(Way::Rig, "copy").concat());
    cluster.annotate("pods -l app=worker", "kogge.dev/sim-back-off=100ms");
    world.take(Step::CrashOrRecoverPods(0));
    cluster.delete("service api -n bank");
    cluster.scale("deployment api -n bank", 1);
    for at in [0, 1] {
        let job = kogge_rig::instances::namespace("bank") + &application::indexed_job(0);
        world.host.cluster(at).apply(job);
    }
    promises.watch(&world, 4);
    promises.check(&world);
    promises.check_status(&world);
    promises.check_end(&world);
    let all = promises::FLOORS.into_iter().map(|(promise, _)| promise);
    let kept: Vec<_> = all.filter(|it| !promises.tally.broken.contains_key(it)).collect();
    let others = [&promises::OF_TEMPLATES[..], &[promises::UNDONE], &promises::OF_TRAFFIC];
    let apart = vec![promises::OF_ADVICE, promises::OF_READ_ONLY];
    assert_eq!(kept, [others.concat(), apart].concat());
}

#[test]
fn checks_of_advice_and_of_a_read_only_cluster_can_fail() {
    let mut world = World::start(Way::Rig);
    let mut promises = Promises::new(&world);
    world.take(Step::JoinReadOnly(false));
    world.host.pass(5);
    let hub = world.host.hub();
    hub.patch(["cluster", host::READ_ONLY], r#"{"spec": {"access": "Managed"}}"#);
    // The fault of a missing directory quotes its name.
    let path = "'a; to go on, run: kogge unfreeze member1'";
    hub.apply(kogge_rig::instances::kustomization("odd", "fleet", path, ""));
    world.host.pass(5);
    promises.check(&world);
    promises.check_status(&world);
    let both = [promises::OF_ADVICE, promises::OF_READ_ONLY];
    assert_eq!(both.map(|it| promises.tally.broken.contains_key(it)), [true; 2]);
}

/// The hub needs some time to notice that an agent has stopped, and reports its last status so long.
#[test]
fn checks_of_templates_can_fail() {
    let mut world = World::start(Way::Rig);
    let mut promises = Promises::new(&world);
    world.host.set_agent(0, false);
    let cluster = world.host.cluster(0);
    cluster.annotate("pods -n store -l app=web", "kogge.dev/sim-back-off=100ms");
    world.take(Step::CrashOrRecoverPods(0));
    promises.watch(&world, 3);
    promises.check_status(&world);
    cluster.delete("deployment web -n store");
    promises.check(&world);
    assert_eq!(promises::OF_TEMPLATES.map(|it| promises.tally.broken.contains_key(it)), [true; 2]);
}

/// Stops an agent without the checks' knowledge, so the hub seems to ignore the loss of pods.
#[test]
fn checks_of_traffic_can_fail() {
    let mut world = World::start(Way::Rig);
    let mut promises = Promises::new(&world);
    for step in [Step::AddTraffic(false), Step::CrashOrRecoverPods(1)] {
        world.take(step);
        promises.watch(&world, 4);
    }
    assert_eq!(promises.tally.broken, BTreeMap::new());
    world.host.hub().annotate("cluster member1", "kogge.dev/dead-after=never");
    world.host.set_agent(0, false);
    world.host.cluster(0).delete("deployment site -n site");
    world.take(Step::CrashOrRecoverPods(1));
    promises.watch(&world, promises::CALM);
    promises.check_status(&world);
    assert_eq!(promises::OF_TRAFFIC.map(|it| promises.tally.broken.contains_key(it)), [true; 3]);
}

/// An undone rollout makes no parent ready, so this check needs a history of its own.
#[test]
fn check_of_undos_can_fail() {
    let mut world = World::start(Way::Rig);
    let mut promises = Promises::new(&world);
    for step in [Step::AddOrRemoveStages, Step::AddFailingCheck, Step::Commit] {
        let outcome = world.take(step);
        promises.notice(&world, step, outcome);
        promises.watch(&world, 1);
    }
    world.settle(World::is_rolled_back);
    promises.check(&world);
    assert_eq!(promises.tally.broken, BTreeMap::new());
    world.take(Step::StopOrStartAgent(0));
    world.host.cluster(0).patch("configmap track", r#"{"data": {"version": "7"}}"#);
    promises.check(&world);
    assert!(promises.tally.broken.contains_key(promises::UNDONE));
}
