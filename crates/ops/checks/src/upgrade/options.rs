//! The choices of the user who asks for a plan.

use super::{
    observe::State,
    plan::{Level, Obstacle},
};
use crate::versions::Minor;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// The version to reach. If it is `None`, the plan chooses one for each cluster.
    pub to: Option<Minor>,
    /// The label of a Cluster that names its ring.
    pub ring_label: String,
    /// The rings that go first. Others follow by name, and clusters without a ring are last.
    pub rings: Vec<String>,
    /// The most clusters in a wave.
    pub wave_size: usize,
    /// The checks whose obstacles are only warnings.
    pub accepted: Vec<String>,
    /// The flags that a gate needs to repeat the plan with the same tables and accepted checks.
    pub flags: Vec<String>,
}

impl Options {
    pub const RING_LABEL: &str = "ring";
    pub const RINGS: &str = "canary,dev,test,staging";
    pub const WAVE_SIZE: usize = 5;
    pub const ACCEPTABLE: [&str; 4] = ["backup", "disruption-budget", "removed-api", "webhook"];

    pub(super) fn accept(&self, obstacles: &mut [Obstacle]) {
        for it in obstacles {
            if self.accepted.iter().any(|check| check == it.check) {
                it.level = Level::Warning;
            }
        }
    }

    pub(super) fn ring<'a>(&self, cluster: &'a State) -> Option<&'a str> {
        cluster.labels.get(&self.ring_label).map(String::as_str)
    }

    pub(super) fn position(&self, ring: Option<&str>) -> Option<usize> {
        self.rings.iter().position(|it| Some(it.as_str()) == ring)
    }
}

impl Default for Options {
    fn default() -> Self {
        Self {
            to: None,
            ring_label: Self::RING_LABEL.to_owned(),
            rings: Self::RINGS.split(',').map(str::to_owned).collect(),
            wave_size: Self::WAVE_SIZE,
            accepted: Vec::new(),
            flags: Vec::new(),
        }
    }
}
