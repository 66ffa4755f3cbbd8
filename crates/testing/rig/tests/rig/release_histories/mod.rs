//! Seeded histories of one application with a migration and a volume, under a canary and an approval.
//!
//! The clusters come to rest after each step. So each change on a cluster belongs to one step, and is
//! compared with that step's preview in both directions.
//!
//! Reading order: this file, `application`, `effects`.

mod application;
mod effects;

use std::{collections::BTreeMap, iter, thread};

use kogge_api::rollout::{
    Phase,
    RolloutRequest::{self, Approve, Promote, Retry, Undo},
};
use kogge_rig::{
    Dice,
    instances::{freeze, namespace},
};
use kogge_store::Entry;
use kogge_testkit::kubectl::helm_or_skip;

use self::{
    application::{Application, Edit, Way},
    effects::{Effects, Objects},
};
use crate::{
    going_back::web,
    mixed_histories::seeds,
    tally::{Floor, Tally},
};

const WAITS: &str = "production changes only after an approval or an undo";
const FROZEN: &str = "an approval changes nothing on a frozen cluster";
const SHOWN: &str = "each change on a cluster was in the preview";
const HAPPENS: &str = "each change in a preview happens";
const NO_REVISION: &str = "a commit that renders the same objects is no revision";
const NEIGHBOUR: &str = "another team deploys and scales while production is ahead of the hub";
const FLOORS: [Floor; 5] = [(WAITS, 40), (FROZEN, 0), (SHOWN, 60), (HAPPENS, 50), (NO_REVISION, 0)];

const STEPS: usize = 12;
/// The seconds in which a step has all its effects. A failed Job stops its stage after 30.
const CALM: u64 = 60;

#[derive(Clone, Copy, Debug)]
enum Step {
    Commit(Edit),
    Ask(RolloutRequest),
    /// Production is frozen during the approval, and opens later.
    ApproveInFreeze,
    SwitchToInstances,
    Drain,
    /// The hub is lost, and gets its backup from before the last step.
    Restore,
}

const ALL_STEPS: [Step; 13] = [
    Step::Commit(Edit::Release),
    Step::Commit(Edit::FailingMigration),
    Step::Commit(Edit::AddOrRemoveVolume),
    Step::Commit(Edit::RemoveOrRevertOwner),
    Step::Commit(Edit::OtherFile),
    Step::Ask(Approve),
    Step::Ask(Promote),
    Step::Ask(Retry),
    Step::Ask(Undo),
    Step::ApproveInFreeze,
    Step::SwitchToInstances,
    Step::Drain,
    Step::Restore,
];

struct History {
    application: Application,
    tally: Tally,
    backup: Option<Vec<Entry>>,
    /// The steps so far, each with whether the hub has restarted during it.
    played: Vec<(Step, bool)>,
}

impl History {
    fn is_possible(&self, step: Step) -> bool {
        let may_ask =
            |request: RolloutRequest| request.refusal(&self.application.status()).is_none();
        match step {
            Step::Commit(edit) => self.application.can_take(edit),
            Step::Ask(request) => may_ask(request),
            Step::ApproveInFreeze => may_ask(Approve),
            Step::SwitchToInstances => self.application.can_switch(),
            Step::Drain => true,
            Step::Restore => self.backup.is_some(),
        }
    }

    fn take(&mut self, step: Step, restart_after: Option<u64>) {
        self.played.push((step, restart_after.is_some()));
        let before = Objects::of_both(&self.application.host);
        let earlier = self.application.status();
        let backup = self.backup.take();
        if self.application.can_restore() && !matches!(step, Step::Restore) {
            self.backup = Some(self.application.host.rig().copy_store());
        }
        let preview = match step {
            Step::Commit(edit) => self.application.commit(edit),
            Step::Ask(request) => self.application.ask(request),
            Step::ApproveInFreeze => self.approve_in_freeze(&before[1]),
            Step::SwitchToInstances => self.application.switch(),
            Step::Drain => self.application.drain(),
            Step::Restore => self.application.restore(backup.unwrap()),
        };
        if let Some(seconds) = restart_after {
            self.application.host.pass(seconds);
            self.application.host.restart_hub();
        }
        self.application.host.pass(CALM);
        let after = Objects::of_both(&self.application.host);
        let happened = [0, 1].map(|at| after[at].since(&before[at]));
        if matches!(step, Step::Commit(_) | Step::Ask(Promote | Retry) | Step::SwitchToInstances) {
            self.tally.expect(WAITS, happened[1].is_empty(), || format!("{:?}", happened[1]));
        }
        let compared = match step {
            Step::Commit(Edit::OtherFile) => {
                let now = self.application.status();
                let is_same = (now.revision, now.phase) == (earlier.revision, earlier.phase);
                self.tally.expect(NO_REVISION, is_same, || format!("the status is {now:?}"));
                &[0][..]
            }
            // The next revision also brings the undone one back, and a plan shows only its own commit.
            Step::Commit(_) if earlier.phase == Phase::Undone => &[],
            // A plan shows the state after all stages.
            Step::Commit(_) => &[0],
            // The preview warns that it cannot know the objects of production.
            _ if preview.contains("member2: it may run a release that the hub has lost") => &[0],
            _ => &[0, 1],
        };
        for &at in compared {
            self.compare(&effects::previewed(&preview, at), &happened[at], &preview);
        }
        self.check_neighbour();
        self.tally.end_step();
    }

    /// The team removes its workload again, so that no preview has it.
    fn check_neighbour(&mut self) {
        let host = &self.application.host;
        let hub = host.hub();
        if !hub
            .get("cluster member2 -o jsonpath={.status.conditions[*].type}")
            .contains("AheadOfHub")
        {
            return;
        }
        hub.apply(namespace("bank") + &web("1").replace("default", "bank"));
        host.pass(5);
        hub.scale("deployment web -n bank", 3);
        host.pass(10);
        let read = || host.cluster(1).get("deploy -n bank -o jsonpath={.items[*].spec.replicas}");
        let scaled = read();
        hub.delete("namespace bank");
        host.pass(15);
        let seen = [scaled, read()];
        self.tally.expect(NEIGHBOUR, seen == ["3", ""], || format!("its replicas were {seen:?}"));
    }

    fn approve_in_freeze(&mut self, production: &Objects) -> String {
        let preview = self.application.preview(Approve);
        let hub = self.application.host.hub();
        hub.patch("cluster member2", freeze(true));
        self.application.host.pass(6);
        self.application.ask(Approve);
        self.application.host.pass(CALM / 2);
        let happened = Objects::of(&self.application.host.cluster(1)).since(production);
        self.tally.expect(FROZEN, happened.is_empty(), || format!("{happened:?}"));
        hub.patch("cluster member2", freeze(false));
        preview
    }

    fn may_show_too_much(&self) -> bool {
        let mut steps = self.played.iter().map(|(step, _)| step);
        // A recovery ends with the owner of the backup, and its removal from Git follows at once. Data that a
        // recovery has left is taken over later, where a preview shows it as new.
        let has_restored_removal = steps
            .any(|it| matches!(it, Step::Commit(Edit::RemoveOrRevertOwner)))
            && steps.any(|it| matches!(it, Step::Restore));
        has_restored_removal || self.application.fails_before_its_objects()
    }

    fn compare(&mut self, shown: &Effects, happened: &Effects, preview: &str) {
        let facts = |effects: Vec<&String>| format!("{effects:?}; the preview was:\n{preview}");
        let unshown = happened.difference(shown);
        self.tally.expect(SHOWN, happened.is_subset(shown), || facts(unshown.collect()));
        if !self.tally.excuse(HAPPENS, self.may_show_too_much()) {
            let missing = shown.difference(happened);
            self.tally.expect(HAPPENS, shown.is_subset(happened), || facts(missing.collect()));
        }
    }
}

fn start(way: Way) -> History {
    History {
        application: Application::start(way),
        tally: Tally::default(),
        backup: None,
        played: Vec::new(),
    }
}

fn play(seed: u64, way: Way) -> Tally {
    let mut dice = Dice(seed);
    let mut history = start(way);
    let restarts = matches!(way, Way::Templates | Way::Instances);
    while history.played.len() < STEPS && history.tally.broken.is_empty() {
        let step = iter::repeat_with(|| dice.pick(&ALL_STEPS)).find(|it| history.is_possible(*it));
        // Most seconds of a step pass in rest.
        let restart_after = dice.pick(&[None, None, None, Some(0), Some(2), Some(11)]);
        history.take(step.unwrap(), restart_after.filter(|_| restarts));
    }
    if let Some((promise, facts)) = history.tally.broken.first_key_value() {
        eprintln!("seed {seed}, {way:?}: {promise}: {facts}\nits steps: {:?}", history.played);
    }
    history.tally
}

fn check_seeds(seeds: impl Iterator<Item = u64>, way_of: fn(u64) -> Way) -> Tally {
    let mut all = Tally::default();
    let mut broken = BTreeMap::new();
    for seed in seeds {
        // Each rig needs its own thread.
        let tally = thread::scope(|scope| scope.spawn(|| play(seed, way_of(seed))).join().unwrap());
        broken.extend(tally.broken.keys().map(|promise| (seed, *promise)));
        all.add(&tally);
    }
    all.print(&FLOORS);
    assert_eq!(broken, BTreeMap::new(), "these seeds break promises");
    all
}

fn without_charts(seed: u64) -> Way {
    if seed.is_multiple_of(2) { Way::Templates } else { Way::Instances }
}

#[test]
fn a_few_keep_the_promises() {
    check_seeds(0..2, without_charts);
}

#[test]
fn many_keep_the_promises() {
    check_seeds(seeds("2..10"), without_charts).check_floors(&FLOORS);
}

#[test]
fn charts_keep_the_promises() {
    if helm_or_skip().is_some() {
        check_seeds(seeds("0..1"), |_| Way::Chart);
    }
}

#[test]
fn switched_charts_keep_the_promises() {
    if helm_or_skip().is_some() {
        check_seeds(seeds("1..2"), |_| Way::SwitchedChart);
    }
}

fn lose_and_revert(way: Way) {
    let mut history = start(way);
    for _ in 0..2 {
        history.take(Step::Commit(Edit::RemoveOrRevertOwner), None);
    }
    assert_eq!(history.tally.broken, BTreeMap::new());
}

#[test]
fn revert_of_a_lost_kustomization_is_in_its_plan() {
    lose_and_revert(Way::Instances);
}

#[test]
fn revert_of_a_lost_helm_release_is_in_its_plan() {
    if helm_or_skip().is_some() {
        lose_and_revert(Way::Chart);
    }
}

fn lose_an_approval(way: Way) {
    let mut history = start(way);
    let release = Step::Commit(Edit::Release);
    for step in [release, Step::Ask(Approve), Step::Restore, release, Step::Ask(Approve)] {
        history.take(step, Some(2));
    }
    assert_eq!(history.tally.broken, BTreeMap::new());
    history.tally.check_floors(&[(NEIGHBOUR, 40)]);
}

#[test]
fn lost_approval_of_templates_holds_no_other_team() {
    lose_an_approval(Way::Templates);
}

#[test]
fn lost_approval_of_instances_holds_no_other_team() {
    lose_an_approval(Way::Instances);
}

/// The checks do not know that production needs no approval, and that a freeze delays the canary.
#[test]
fn checks_can_fail() {
    let mut history = start(Way::Templates);
    history.application.remove_approval();
    history.application.host.hub().patch("cluster member1", freeze(true));
    history.take(Step::Commit(Edit::Release), None);
    history.application.host.hub().patch("cluster member1", freeze(false));
    history.take(Step::Commit(Edit::OtherFile), None);
    let broken: Vec<_> = history.tally.broken.into_keys().collect();
    assert_eq!(broken, [NO_REVISION, HAPPENS, SHOWN, WAITS]);
}
