//! `StagedRollout`: changes of a group of templates reach the clusters stage by stage.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use kogge_model::ObjectKey;
use serde::{Deserialize, Serialize, de::IgnoredAny};

use crate::{
    Condition,
    fleet::{affinity_schema, changes_schema},
    kind,
    policy::resource_selectors,
    row::{Column, Row},
    schema::{HasSchema, Schema, boolean, duration, list, object, one_of, text},
};

pub const GROUP: &str = kind::ROLLOUT.group;
pub const API_VERSION: &str = "kogge.dev/v1alpha1";
pub const KIND: &str = kind::ROLLOUT.name;
pub const CLUSTER_KIND: &str = kind::CLUSTER_ROLLOUT.name;

/// The ClusterStagedRollout with which the hub holds changes that are in no other rollout.
pub const FOR_WINDOWS: &str = "kogge-change-windows";

pub const ARGO_GROUP: &str = "argoproj.io";

/// The condition of an undone rollout. It is true once all clusters are healthy with the stable revision.
pub const ROLLED_BACK: &str = "RolledBack";
/// A reason of [`ROLLED_BACK`]: the remaining clusters are dead, or their objects are suspended.
pub const BLOCKED: &str = "Blocked";

/// Also the type of `ClusterStagedRollout`. The typed spec is in `kogge-placement`.
pub type StagedRollout = crate::Object<IgnoredAny, RolloutStatus>;

/// The revisions and their progress. Only the hub writes it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct RolloutStatus {
    /// Generation that this status describes.
    pub observed_generation: i64,
    /// State of the newest revision.
    pub phase: Phase,
    /// Newest revision: the objects as they are on the hub.
    ///
    /// Revisions count from 1, and 0 stands for none.
    pub revision: u32,
    /// Last revision that has passed all stages.
    pub stable_revision: u32,
    /// Revision that an undo restores after completion, or 0.
    pub previous_revision: u32,
    /// Changes of the newest revision.
    #[schema(each("An object and its change."))]
    pub changes: Vec<String>,
    /// Commits of the stored revisions. The commit that has started a revision comes first.
    pub commits: Vec<RevisionCommit>,
    /// Number of times that stored revisions have changed without a rollout.
    ///
    /// They follow commits that render the same objects, and changes of unstaged Secrets and ConfigMaps.
    pub amendments: u32,
    /// Secrets, ConfigMaps and hooks that an annotation lets pass the stages.
    #[schema(each("An object, or the hooks of a release."))]
    pub unstaged: Vec<String>,
    /// Revision of each stage.
    pub stages: Vec<StageStatus>,
    /// Last stage that has received the newest revision.
    pub progress: Option<Progress>,
    /// Checks of the current stage, and the last ones that did not pass.
    pub checks: Vec<CheckStatus>,
    /// Undo that has not reached all clusters yet.
    pub undo: Option<UndoStatus>,
    /// After an automatic undo, clusters keep the objects that the stable revision lacks.
    pub keeps_objects: bool,
    /// Clusters that an undo has taken back to their revision. They start no Job of it again.
    #[schema(each("Name of a cluster."))]
    pub undone_on: Vec<String>,
    /// Stages from which an undo has taken the newest revision back. The others never had it.
    #[schema(each("Name of a stage."))]
    pub undone_stages: Vec<String>,
    pub conditions: Vec<Condition>,
}

/// A commit that a revision has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(default)]
pub struct RevisionCommit {
    /// Number of the revision.
    pub revision: u32,
    /// Namespace and name of the GitRepository.
    pub source: String,
    /// Hash of the commit.
    pub id: String,
    /// First line of its message, if the hub has it.
    pub title: String,
}

impl std::fmt::Display for RevisionCommit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let id = self.id.get(..7).unwrap_or(&self.id);
        f.write_str(format!("{id} {}", self.title).trim_end())
    }
}

/// An undo on its way.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct UndoStatus {
    /// Revision that the undo brings back.
    pub revision: u32,
    /// Whether the undo is an automatic one, which deletes no object.
    pub keeps_objects: bool,
    /// Clusters that had a later revision, and are not healthy with the stable one yet.
    #[schema(each("Name of a cluster."))]
    pub clusters: Vec<String>,
    /// Time when the last clusters got their turn.
    pub since: Timestamp,
}

/// One check on one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(default)]
pub struct CheckStatus {
    /// Revision under test.
    pub revision: u32,
    /// Name of the cluster.
    pub cluster: String,
    /// Job or AnalysisRun.
    pub kind: String,
    /// Namespace of that object on the cluster.
    pub namespace: String,
    /// Name of that object on the cluster.
    pub name: String,
    /// Only Failed counts against the revision. Error means that the check has no verdict.
    pub result: CheckResult,
    /// Reason of the result, or of the wait.
    pub message: String,
    /// Time of the start.
    pub since: Timestamp,
}

impl CheckStatus {
    /// The object on the cluster.
    pub fn key(&self) -> ObjectKey {
        let group = if self.kind == "Job" { "batch" } else { ARGO_GROUP };
        ObjectKey::new(group, &self.kind, &self.namespace, &self.name)
    }
}

/// A stage has the greatest result of its checks.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, HasSchema,
)]
pub enum CheckResult {
    Passed,
    #[default]
    Running,
    Error,
    Failed,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
pub enum Phase {
    #[default]
    Progressing,
    Soaking,
    WaitingForApproval,
    WaitingForWindow,
    Stopped,
    Undone,
    Complete,
}

impl Phase {
    /// Whether only a user's change or request ends the phase.
    pub fn is_final(self) -> bool {
        matches!(self, Self::Stopped | Self::Undone | Self::Complete)
    }
}

/// A stage.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(default)]
pub struct StageStatus {
    /// Name of the stage.
    pub name: String,
    /// Revision that its clusters get.
    pub revision: u32,
    /// Number of its clusters.
    pub clusters: usize,
    /// Names of its clusters. The last stage has all other clusters, and names none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(each("Name of a cluster."))]
    pub names: Vec<String>,
    /// Clusters that wait for their turn, each with the revision that it keeps.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(each("A revision."))]
    pub waiting: BTreeMap<String, u32>,
}

impl StageStatus {
    /// The revisions that its clusters have, the newest first. A waiting cluster lacks the stage's own.
    pub fn running(&self) -> Vec<u32> {
        let has_own = self.waiting.len() < self.clusters || self.waiting.is_empty();
        let all = self.waiting.values().copied().chain(has_own.then_some(self.revision));
        all.collect::<BTreeSet<_>>().into_iter().rev().collect()
    }
}

/// The state of the last stage that has received the newest revision.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Progress {
    /// Name of the stage.
    pub stage: String,
    /// Whether the stage is healthy.
    pub healthy: bool,
    /// Time when the stage began, or when its health changed.
    pub since: Timestamp,
    /// Number of times that the stage became unhealthy during its soak.
    pub relapses: u32,
    /// Time since which the stage has no reports. Only set with onFailure Undo.
    pub silent_since: Option<Timestamp>,
    /// Whether Helm still runs for an earlier revision. The timeout begins afterwards.
    #[serde(rename = "busy")]
    pub is_busy: bool,
}

/// A user's request. It is an annotation with the revision in its value, so it never applies to a
/// later revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RolloutRequest {
    /// Lets the next stage begin.
    Approve,
    /// Passes the current stage, without its health gate and its soak time.
    Promote,
    /// Starts again at the first stage.
    Retry,
    /// Gives all stages the revision from before.
    Undo,
}

impl RolloutRequest {
    pub const ALL: [Self; 4] = [Self::Approve, Self::Promote, Self::Retry, Self::Undo];

    pub fn annotation(self) -> &'static str {
        match self {
            Self::Approve => "kogge.dev/approve-stage",
            Self::Promote => "kogge.dev/promote-stage",
            Self::Retry => "kogge.dev/retry-revision",
            Self::Undo => "kogge.dev/undo-revision",
        }
    }

    /// The value of the annotation for this status: `REVISION` or `REVISION/STAGE`.
    pub fn value(self, status: &RolloutStatus) -> String {
        let index = match self {
            Self::Approve => Some(status.reached()),
            Self::Promote => status.reached().checked_sub(1),
            Self::Retry | Self::Undo => None,
        };
        match index.and_then(|it| status.stages.get(it)) {
            Some(stage) => format!("{}/{}", status.revision, stage.name),
            None => status.revision.to_string(),
        }
    }

    /// Returns why the request does not fit this status.
    pub fn refusal(self, status: &RolloutStatus) -> Option<&'static str> {
        use Phase::{Complete, Stopped, Undone, WaitingForApproval};
        match (self, status.phase) {
            _ if status.revision == 0 => Some("the rollout has no revision yet"),
            _ if status.stable_revision == 0 => Some("the hub uses this rollout only for windows"),
            (Self::Approve, WaitingForApproval) | (Self::Retry, Stopped | Undone) => None,
            (Self::Approve, _) => Some("no stage waits for an approval"),
            (Self::Retry, _) => Some("the rollout is neither stopped nor undone"),
            (Self::Promote, WaitingForApproval) => Some("the next stage needs an approval"),
            (Self::Promote, Undone | Complete) => Some("no stage is in progress"),
            (Self::Undo, Undone) if !status.keeps_objects => {
                Some("the newest revision is undone already")
            }
            (Self::Undo, Complete) if status.previous_revision == 0 => Some(
                "there is no earlier revision, or some of its objects were deleted; apply the \
                 earlier manifests",
            ),
            (Self::Promote | Self::Undo, _) => None,
        }
    }
}

impl RolloutStatus {
    /// The number of stages, from the first one on, that have the newest revision.
    pub fn reached(&self) -> usize {
        self.stages.iter().take_while(|it| it.revision == self.revision).count()
    }

    /// The index of the stage to which the phase applies. `None` if it applies to all.
    pub fn current_stage(&self) -> Option<usize> {
        match self.phase {
            Phase::Complete | Phase::Undone => None,
            Phase::WaitingForApproval => Some(self.reached()),
            _ => Some(self.reached().saturating_sub(1)),
        }
    }

    /// The revision of a stage. A stage that was just added has the stable one.
    pub fn revision_of(&self, stage: &str) -> u32 {
        let found = self.stages.iter().find(|it| it.name == stage);
        found.map_or(self.stable_revision, |it| it.revision)
    }

    /// The revision of a cluster in its stage.
    pub fn revision_on(&self, stage: &str, cluster: &str) -> u32 {
        let found = self.stages.iter().find(|it| it.name == stage);
        found.and_then(|it| it.waiting.get(cluster).copied()).unwrap_or(self.revision_of(stage))
    }

    /// Whether the rollout was undone before its newest revision reached this stage. An earlier hub
    /// has recorded no stage.
    pub fn has_spared(&self, stage: &str) -> bool {
        let undone = &self.undone_stages;
        self.phase == Phase::Undone && !undone.is_empty() && undone.iter().all(|it| it != stage)
    }

    /// The commit by which people know a revision.
    pub fn commit_of(&self, revision: u32) -> Option<&RevisionCommit> {
        self.commits.iter().find(|it| it.revision == revision)
    }

    /// The revisions that clusters run. A number may come several times.
    pub fn running(&self) -> impl Iterator<Item = u32> {
        self.stages.iter().flat_map(|it| it.waiting.values().copied().chain([it.revision]))
    }
}

pub(crate) fn rows() -> Vec<Row> {
    let about = "Sends changes of a group of objects to the clusters stage by stage.";
    let row = |kind| Row {
        categories: &["fleet"],
        columns: vec![
            Column::integer("Revision", ".status.revision"),
            Column::text("Phase", ".status.phase"),
            Column::age(),
            Column::status(),
        ],
        ..Row::new(kind, about, spec(), RolloutStatus::schema())
    };
    vec![row(kind::ROLLOUT), row(kind::CLUSTER_ROLLOUT)]
}

fn spec() -> Schema {
    let at_a_time = u32::schema().about("Clusters that get a change at a time. By default all.");
    let stage = [
        ("name", text("Name of the stage.").pattern("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$")),
        ("targetCluster", affinity_schema("Clusters of the stage. By default all others.")),
        ("approval", boolean("The stage begins only after an approval.")),
        ("changes", changes_schema("Times at which the stage takes changes. By default always.")),
        ("maxConcurrency", at_a_time.range(1, 100_000)),
        ("timeout", duration("Time to become healthy. Then the rollout stops.").default("10m")),
        ("soak", duration("Time that the stage must stay healthy before the next one begins.")),
        ("verification", verification()),
    ];
    let stages = "Stages in order. A cluster belongs to the first one that matches it. Clusters \
                  that match none form a last stage, named others.";
    let selectors = "Objects that roll out together, with their dependencies. By default all.";
    let fields = [
        ("resourceSelectors", resource_selectors(selectors)),
        ("onFailure", one_of("Effect of a failed stage. By default Stop.", &["Stop", "Undo"])),
        ("stages", list(stages, object("A stage.", stage).required(&["name"])).at_least_one()),
    ];
    object("The objects and the stages.", fields).required(&["stages"])
}

fn verification() -> Schema {
    let name = |about| ("name", text(about).not_empty());
    let kinds =
        one_of("By default AnalysisTemplate.", &["AnalysisTemplate", "ClusterAnalysisTemplate"]);
    let template = object("A template on the hub.", [name("Its name."), ("kind", kinds)]);
    let value = text("Its value, which may contain ${MEMBER-CLUSTER-NAME}.");
    let argument = object("An argument.", [name("Its name."), ("value", value)]);
    let job = object("A suspended CronJob on the hub.", [name("Its name.")]);
    let fields = [
        ("namespace", text("Namespace of the checks. Only a ClusterStagedRollout needs it.")),
        (
            "analysisTemplates",
            list("Analyses that Argo Rollouts runs.", template.required(&["name"])),
        ),
        ("args", list("Arguments of the analyses.", argument.required(&["name", "value"]))),
        ("jobs", list("Jobs that must complete.", job.required(&["name"]))),
    ];
    object("Checks that run on each cluster of the stage, once it is healthy.", fields)
}
