//! An upgrade plan, as the command line, JSON and the console show it.

use std::collections::BTreeSet;

use kogge_model::text::count;
use serde::Serialize;

use crate::{Cluster, Command, Target, Unread, versions::Minor};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Plan {
    /// Sentences on tables that are too old, and on facts that plain contexts lack.
    pub warnings: Vec<String>,
    /// The obstacles that belong to no step.
    pub obstacles: Vec<Obstacle>,
    pub clusters: Vec<ClusterPlan>,
    pub waves: Vec<Wave>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ClusterPlan {
    pub name: String,
    pub from: Minor,
    pub to: Minor,
    /// Sentences that explain `to`.
    pub reasons: Vec<String>,
    /// Empty if the cluster needs no upgrade.
    pub steps: Vec<Step>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Step {
    pub part: Part,
    pub version: Minor,
    /// Blockers come first.
    pub obstacles: Vec<Obstacle>,
    /// Commands that must succeed before the next step.
    pub gate: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Part {
    ControlPlane,
    Nodes,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Obstacle {
    pub level: Level,
    /// A stable name, such as `disruption-budget`.
    pub check: &'static str,
    pub message: String,
    pub advice: String,
    /// The command that shows the obstacle.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub show: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Level {
    /// The step would fail, or break something that works.
    Blocker,
    Warning,
    NotAssessable,
}

/// Clusters that can be upgraded at the same time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Wave {
    pub ring: Option<String>,
    pub clusters: Vec<String>,
    /// Sentences on the clusters that could not join the wave before.
    pub reasons: Vec<String>,
    /// Commands that must succeed before the wave starts.
    pub before: Vec<String>,
    /// Commands that must succeed before the next wave.
    pub after: Vec<String>,
}

impl Plan {
    pub fn count(&self, level: Level) -> usize {
        let of_clusters: usize = self.clusters.iter().map(|it| it.count(level)).sum();
        of_clusters + self.obstacles.iter().filter(|it| it.level == level).count()
    }

    pub fn summary(&self) -> String {
        let upgraded = self.clusters.iter().filter(|it| !it.steps.is_empty()).count();
        let extent = match upgraded {
            0 => "No cluster has an upgrade".to_owned(),
            _ => {
                format!("{} in {}", count(upgraded, "cluster"), count(self.waves.len(), "wave"))
            }
        };
        format!(
            "{extent}: {}, {}, {} not assessable.",
            count(self.count(Level::Blocker), "blocker"),
            count(self.count(Level::Warning), "warning"),
            self.count(Level::NotAssessable),
        )
    }
}

impl ClusterPlan {
    pub fn count(&self, level: Level) -> usize {
        self.steps.iter().flat_map(|it| &it.obstacles).filter(|it| it.level == level).count()
    }

    pub fn title(&self) -> String {
        let Self { name, from, to, .. } = self;
        if from == to { format!("{name} stays at {to}") } else { format!("{name}: {from} to {to}") }
    }
}

impl Step {
    pub fn title(&self) -> String {
        let version = self.version;
        match self.part {
            Part::ControlPlane => {
                format!("Upgrade the API servers to {version}, then the rest of the control plane.")
            }
            Part::Nodes => {
                format!("Upgrade the nodes to {version}, one at a time: drain, upgrade, uncordon.")
            }
        }
    }

    /// Returns the first `limit` obstacles of each check, and a sentence on the others. Obstacles
    /// that are not assessable appear once for each fix.
    pub fn first_obstacles(&self, limit: usize) -> (Vec<&Obstacle>, Option<String>) {
        let checks = self.obstacles.chunk_by(|a, b| (a.level, a.check) == (b.level, b.check));
        let mut shown: Vec<_> = checks.flat_map(|it| it.iter().take(limit)).collect();
        let mut fixes = BTreeSet::new();
        shown.retain(|it| it.level != Level::NotAssessable || fixes.insert(it.advice.clone()));
        let hidden = self.obstacles.len() - shown.len();
        (shown, (hidden > 0).then(|| format!("And {hidden} more. -o json lists all.")))
    }
}

impl Wave {
    pub fn title(&self, number: usize) -> String {
        let ring = self.ring.as_ref().map(|it| format!(" (ring {it})")).unwrap_or_default();
        format!("Wave {number}{ring}: {}", self.clusters.join(", "))
    }
}

impl Level {
    pub fn name(self) -> &'static str {
        match self {
            Self::Blocker => "blocker",
            Self::Warning => "warning",
            Self::NotAssessable => "not assessable",
        }
    }
}

impl Obstacle {
    pub(super) fn new(level: Level, check: &'static str, message: String, advice: &str) -> Self {
        Self { level, check, message, advice: advice.to_owned(), show: None }
    }

    /// Such as `blocker (backup)`.
    pub fn label(&self) -> String {
        format!("{} ({})", self.level.name(), self.check)
    }

    /// `subject` starts the message, such as `Disruption budgets`.
    pub(super) fn unread(check: &'static str, subject: &str, unread: &Unread) -> Self {
        let message = format!("{subject}: {}", unread.reason);
        Self::new(Level::NotAssessable, check, message, &unread.fix)
    }

    /// `place` is a cluster, or the hub.
    pub(super) fn shown_by(self, place: &Cluster, command: &Command) -> Self {
        let line = match place.own_context() {
            Some(own) => command.with_flag(&own.flags()),
            None => command.in_context((place.target != Target::Hub).then_some(&*place.name)),
        };
        Self { show: Some(line), ..self }
    }
}
