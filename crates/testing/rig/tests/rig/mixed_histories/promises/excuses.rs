//! The events that switch a part of a check off. Each excuse ends when its cause has settled.

use std::collections::BTreeSet;

use kogge_api::rollout::Phase;

use super::{CALM, WEB, faults_at_end};
use crate::mixed_histories::{
    census,
    host::{CLUSTERS, Way},
    steps::Step,
    world::{State, World},
};

/// The seconds after a step in which the rig's hub has fetched a commit, or has declared a silent
/// cluster dead.
const SETTLED: u64 = 12;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Excuse {
    /// An undo passes a freeze, and deletes without a plan.
    Undo,
    /// A cluster has failed, was drained or has left, or is back, so workloads move.
    Move,
    /// A plan has omitted a part, or a change had no plan.
    Unplanned,
    /// The agent was away or paused when the freeze began, and applies the templates from that time later.
    Backlog(usize),
    /// The hub has lost a cluster that kept running.
    Lost,
    /// Pods have crashed, and a move does not wait for a copy that cannot serve.
    Crash,
    /// A cluster that has left the fleet keeps its objects, until their owners take them over again.
    Rejoin(usize),
}

impl Excuse {
    /// Whether it explains the deletion of this object.
    fn deletes(self, name: &str) -> bool {
        let is_in_a_commit = ["/migrate-", "/extra", "/scratch", "HorizontalPodAutoscaler"]
            .iter()
            .any(|it| name.contains(it));
        match self {
            // An undo spares the data of templates.
            Self::Undo => is_in_a_commit && !name.ends_with(" store/scratch"),
            Self::Move => name == WEB,
            Self::Unplanned => is_in_a_commit || name == WEB || name.contains("/only-"),
            Self::Backlog(_) | Self::Lost | Self::Crash | Self::Rejoin(_) => false,
        }
    }

    /// Whether the cause can still change a cluster.
    fn goes_on(self, world: &World) -> bool {
        let mut clusters = 0..CLUSTERS.len();
        match self {
            Self::Undo => {
                world.rollout().is_some_and(|it| it.undo.is_some())
                    || world.is_anywhere(State::Stopped)
                    || world.is_anywhere(State::Paused)
            }
            Self::Move => clusters.any(|at| is_moving(world, at)),
            Self::Unplanned | Self::Rejoin(_) => !has_arrived(world),
            Self::Backlog(at) => world.is(State::Stopped(at)) || world.is(State::Paused(at)),
            Self::Lost => world.is_anywhere(State::Stopped),
            Self::Crash => world.is_anywhere(State::Crashing),
        }
    }
}

/// Whether `web` has yet to leave the cluster, or to reach it.
fn is_moving(world: &World, at: usize) -> bool {
    let is_placed = world.is_web_placed(at);
    if world.is(State::Stopped(at)) {
        return is_placed;
    }
    let is_there = census::web(&world.host.cluster(at)).is_some();
    is_placed != is_there || is_placed && world.is(State::Drained(at))
}

/// Whether each cluster has all changes so far.
pub fn has_arrived(world: &World) -> bool {
    let holds = [State::Frozen, State::Paused, State::Stopped];
    !holds.into_iter().any(|it| world.is_anywhere(it))
        && world.rollout().is_none_or(|it| it.phase == Phase::Complete)
        && faults_at_end(world).is_empty()
}

#[derive(Default)]
pub struct Excuses {
    current: BTreeSet<Excuse>,
    /// The revision that was undone at the last look.
    undone: Option<u32>,
}

impl Excuses {
    pub fn has(&self, excuse: Excuse) -> bool {
        self.current.contains(&excuse)
    }

    pub fn deletes(&self, name: &str) -> bool {
        self.current.iter().any(|it| it.deletes(name))
    }

    pub fn begin(&mut self, excuse: Excuse) {
        self.current.insert(excuse);
    }

    /// Call it at once after a step.
    pub fn notice(&mut self, world: &World, step: Step) {
        match step {
            Step::Undo => self.begin(Excuse::Undo),
            // Without its rollout, an undone revision reaches the clusters again.
            Step::AddOrRemoveStages if self.undone.is_some() => self.begin(Excuse::Unplanned),
            Step::DrainOrUncordon(_) => self.begin(Excuse::Move),
            Step::CrashOrRecoverPods(_) => self.begin(Excuse::Crash),
            Step::StopOrStartAgent(_) => {
                self.begin(Excuse::Move);
                self.begin(Excuse::Lost);
            }
            // The restart of `kogge up` has brought a lost cluster back.
            Step::RestartHub if world.way == Way::Helm && self.has(Excuse::Lost) => {
                self.begin(Excuse::Move);
            }
            Step::Rejoin(at) => {
                self.begin(Excuse::Move);
                self.begin(Excuse::Lost);
                self.begin(Excuse::Rejoin(at));
            }
            Step::FreezeOrThaw(at) if Excuse::Backlog(at).goes_on(world) => {
                self.begin(Excuse::Backlog(at));
            }
            _ => {}
        }
    }

    /// A failed check undoes a revision without a step.
    pub fn notice_undo(&mut self, world: &World) {
        let undone = world.rollout().filter(|it| it.phase == Phase::Undone).map(|it| it.revision);
        if undone.is_some() && undone != self.undone {
            self.begin(Excuse::Undo);
        }
        self.undone = undone;
    }

    /// The excuses whose causes are over, `seconds` after a step.
    pub fn settled(&self, world: &World, seconds: u64) -> Vec<Excuse> {
        // A history's seconds are shorter in real time.
        let is_calm = seconds >= if world.way == Way::Rig { SETTLED } else { CALM };
        self.current.iter().copied().filter(|it| is_calm && !it.goes_on(world)).collect()
    }

    pub fn end(&mut self, settled: &[Excuse]) {
        self.current.retain(|it| !settled.contains(it));
    }
}
