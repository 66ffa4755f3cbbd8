//! The fleet of a history: the rig, or a process of `kogge up`.

use std::time::Duration;

use kogge_rig::Rig;
use kogge_testkit::{Api, Deadline, Fleet, Wire, wait_until};

use super::steps::Step;

pub const CLUSTERS: [&str; 2] = ["member1", "member2"];

pub const READ_ONLY: &str = "member3";

/// A history's seconds pass this much faster in real time.
const HASTE: u32 = 3;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Way {
    Rig,
    /// The binary, with charts.
    Helm,
}

impl Way {
    /// The clusters of `kogge up` end with its hub, and only a new process could join them again.
    pub fn can_play(self, step: Step) -> bool {
        self == Self::Rig
            || !matches!(
                step,
                Step::Rejoin(_)
                    | Step::JoinReadOnly(_)
                    | Step::AddArgoCd(_)
                    | Step::Restore
                    | Step::LoseControlPlaneForAWhile(_)
            )
    }
}

pub enum Host {
    Rig(Box<Rig>),
    /// A cut wire stands for a stopped agent.
    Process(Box<Fleet>, [Wire; 2]),
}

impl Host {
    pub fn start(way: Way) -> Self {
        if way == Way::Rig {
            return Self::Rig(Box::new(Rig::up(CLUSTERS.len())));
        }
        let fleet = Fleet::start(&["--members=2"]);
        fleet.hub.delete("clusterautoscalers --all");
        let wires = CLUSTERS.map(|it| fleet.wire(it));
        Self::Process(Box::new(fleet), wires)
    }

    pub fn hub(&self) -> Api {
        match self {
            Self::Rig(rig) => rig.hub(),
            Self::Process(fleet, _) => fleet.hub.clone(),
        }
    }

    pub fn cluster(&self, at: usize) -> Api {
        match self {
            Self::Rig(rig) => rig.cluster(CLUSTERS[at]),
            Self::Process(fleet, _) => fleet.member(CLUSTERS[at]),
        }
    }

    pub fn pass(&self, seconds: u64) {
        match self {
            Self::Rig(rig) => rig.pass_seconds(seconds),
            Self::Process(..) => {
                let pause = Duration::from_secs(seconds) / HASTE;
                let end = Deadline::after(pause);
                wait_until(pause + Duration::from_mins(1), "the pause ends", || {
                    end.is_over().then_some(())
                });
            }
        }
    }

    /// The interval of the sources.
    pub fn interval(&self) -> &'static str {
        match self {
            Self::Rig(_) => "10s",
            Self::Process(..) => "3s",
        }
    }

    pub fn restart_hub(&mut self) {
        match self {
            Self::Rig(rig) => rig.restart_hub(),
            Self::Process(fleet, _) => fleet.restart(),
        }
    }

    pub fn set_agent(&mut self, at: usize, runs: bool) {
        match self {
            Self::Rig(rig) if runs => rig.start_agent(CLUSTERS[at]),
            Self::Rig(rig) => rig.kill_agent(CLUSTERS[at]),
            Self::Process(_, wires) if runs => wires[at].repair(),
            Self::Process(_, wires) => wires[at].cut(),
        }
    }

    pub fn rig(&mut self) -> &mut Rig {
        match self {
            Self::Rig(rig) => rig,
            Self::Process(..) => panic!("only the rig plays this step"),
        }
    }
}
