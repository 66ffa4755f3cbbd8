//! The state that lasts from one round to the next. The agent stores it on the cluster as JSON.
//!
//! It has only timers and explanations. The sizes of groups and the marks of nodes are on their own
//! objects, so a lost memory delays decisions, and passes no bound.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use jiff::{SignedDuration, Timestamp};
use kogge_api::nodes::{Grant, NodeChange};
use kogge_model::{Labels, Node, Pod, backoff::Backoff};
use kogge_scheduling::VolumeLimits;
use serde::{Deserialize, Serialize};

/// The pauses after failures, and the time after which they start short again. The values are
/// cluster-autoscaler's.
const PAUSES: Backoff = Backoff::new(Duration::from_mins(5), Duration::from_mins(30));
pub(crate) const FORGET_TIME: SignedDuration = SignedDuration::from_hours(3);

/// The time after which a lone pod gets another successor if its last one has failed.
pub(crate) const RETRY_TIME: SignedDuration = SignedDuration::from_hours(6);

/// The number of added and removed nodes that an autoscaler can explain.
const MAX_CHANGES: usize = 200;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Memory {
    pub(crate) timers: Timers,
    /// Each autoscaler with the mode Report plans as if it were alone.
    pub(crate) reports: BTreeMap<String, ReportMemory>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Timers {
    pub groups: BTreeMap<String, GroupMemory>,
    pub nodes: BTreeMap<String, NodeMemory>,
    pub autoscalers: BTreeMap<String, AutoscalerMemory>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct GroupMemory {
    /// The requested instances without a node, and the time since which they are missing.
    pub missing: BTreeMap<String, Timestamp>,
    pub pause: Option<Pause>,
    /// The revision of the template, and the time at which it replaced another one.
    pub revision: Option<(u64, Timestamp)>,
    /// The youngest node that was removed. It corrects the template while the group is empty.
    pub sample: Option<Sample>,
    pub birth: Option<Birth>,
    /// The time and the purpose of the last request: `for 3 pods of ...`.
    pub purpose: Option<(Timestamp, String)>,
}

/// The youngest node of a group as it was at the end of its start, before people could change it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Birth {
    pub created: Timestamp,
    /// The keys of its taints.
    pub taints: Vec<String>,
    /// The keys of the declared labels that it lacked, or had with another value.
    pub differing: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Sample {
    pub created: Timestamp,
    pub removed: Timestamp,
    pub labels: Labels,
    /// Key, value, and whether the effect is `NoExecute`.
    pub taints: Vec<(String, String, bool)>,
    pub allocatable: BTreeMap<String, i64>,
    pub limits: Option<VolumeLimits>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct NodeMemory {
    /// A later node with the same name starts without a memory.
    pub created: Timestamp,
    /// Whether the node has finished its start. `None` after its time to start.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub has_started: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unready_since: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unneeded_since: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replaceable_since: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drain: Option<Drain>,
    /// By the uid of a lone pod.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub failed_starts: BTreeMap<String, FailedStart>,
    /// The times of recent evictions, which the watch may not have reported yet, by the uid of a pod.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub evictions: BTreeMap<String, Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pause: Option<Pause>,
}

/// A failed attempt to start the successor of a lone pod.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct FailedStart {
    pub until: Timestamp,
    pub cause: String,
    /// The successor existed and did not serve, so the workload might not survive an eviction.
    pub was_unready: bool,
    /// The pod's namespace, if the agent lacks the right to patch pods there.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub forbidden_in: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Drain {
    pub since: Timestamp,
    /// The time at which the last pod left or was released, or `since`.
    pub progress: Timestamp,
    /// The number of pods that have to leave.
    pub pods: usize,
    /// The uids of the controllers of all pods that had to leave.
    pub owners: BTreeSet<String>,
    /// The number of pods that had no node before the first eviction, by controller.
    pub waited: BTreeMap<String, usize>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct AutoscalerMemory {
    pub promise: Option<Promise>,
    pub replacement: Option<Replacement>,
    pub changes: Vec<NodeChange>,
    /// The newest grant. An agent that takes over without the hub may have received only older ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grant: Option<Grant>,
}

/// The last plan for waiting pods, while its nodes are coming.
///
/// The search for a cheap plan packs better than the first fit of a later round. Without this
/// record, that round would request nodes for the pods that its first fit leaves over.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Promise {
    /// The creation of the youngest of the pods.
    pub youngest: Timestamp,
    /// The numbers of pods with and without a place, by a hash of their namespace and spec.
    pub served: BTreeMap<u64, i64>,
    pub refused: BTreeMap<u64, i64>,
    /// A hash of the limits that remained. With other limits the refused pods get a new plan.
    pub limits: u64,
    /// The groups with coming nodes. The promise is void if one of them brings none.
    pub groups: BTreeSet<String>,
    /// The sizes of groups that the plan has requested.
    pub sizes: BTreeMap<String, usize>,
}

/// A node for which a cheaper one has been requested.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Replacement {
    pub node: String,
    /// The group of the cheaper node.
    pub group: String,
}

/// A time in which a failed step is not tried again.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Pause {
    until: Timestamp,
    failures: u32,
    cause: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ReportMemory {
    pub timers: Timers,
    pub since: Timestamp,
    /// The time up to which the sums reach.
    pub until: Timestamp,
    /// The number of nodes that would be gone since `until`, and their price in millionths.
    pub rate: (u64, u64),
    /// The integrals of both over the seconds.
    pub sums: (u64, u64),
}

impl Memory {
    /// Pauses a group for which the API server has refused a request, so that the next one is tried.
    pub fn pause_group(&mut self, group: &str, now: Timestamp, error: &str) {
        let memory = self.timers.groups.entry(group.to_owned()).or_default();
        Pause::begin(&mut memory.pause, now, format!("has refused a request ({error})"));
    }

    /// Records that the API server has refused to release a pod, so that its drain does not wait.
    pub fn refuse_release(&mut self, pod: &Pod, now: Timestamp, error: &str, lacks_right: bool) {
        if let Some(node) = pod.node.as_ref().and_then(|name| self.timers.nodes.get_mut(name)) {
            let cause = format!("kogge could not start a second pod ({error})");
            let forbidden_in = lacks_right.then(|| pod.namespace.clone());
            let failed = FailedStart { forbidden_in, ..FailedStart::new(now, cause, false) };
            node.failed_starts.insert(pod.uid.clone(), failed);
        }
    }

    /// Returns the namespaces in which a release has failed for want of the right to patch pods.
    pub fn forbidden_namespaces(&self) -> BTreeSet<String> {
        let failed = self.timers.nodes.values().flat_map(|it| it.failed_starts.values());
        failed.filter_map(|it| it.forbidden_in.clone()).collect()
    }

    /// Records that the agent may now patch the pods of a namespace.
    pub fn allow_releases(&mut self, namespace: &str) {
        for node in self.timers.nodes.values_mut() {
            node.failed_starts.retain(|_, it| it.forbidden_in.as_deref() != Some(namespace));
        }
    }
}

impl FailedStart {
    pub fn new(now: Timestamp, cause: String, was_unready: bool) -> Self {
        Self { until: now + RETRY_TIME, cause, was_unready, forbidden_in: None }
    }
}

impl Pause {
    /// Starts a pause that is longer than the last one. A running pause stays as it is.
    pub fn begin(pause: &mut Option<Self>, now: Timestamp, cause: String) {
        if Self::cause(pause.as_ref(), now).is_none() {
            let earlier = pause.as_ref().map_or(0, |it| it.failures);
            *pause =
                Some(Self { until: now + PAUSES.after(earlier), failures: earlier + 1, cause });
        }
    }

    /// Returns the cause while the pause lasts.
    pub fn cause(pause: Option<&Self>, now: Timestamp) -> Option<&str> {
        pause.filter(|it| now < it.until).map(|it| it.cause.as_str())
    }

    pub fn end(&self) -> Timestamp {
        self.until
    }

    /// Drops a pause that ended long ago.
    pub fn forget(pause: &mut Option<Self>, now: Timestamp) {
        pause.take_if(|it| now.duration_since(it.until) > FORGET_TIME);
    }
}

impl AutoscalerMemory {
    pub fn record(&mut self, change: NodeChange) {
        self.changes.push(change);
        self.changes.drain(..self.changes.len().saturating_sub(MAX_CHANGES));
    }

    /// Drops the record of a removal that has not taken place.
    pub fn forget_removal(&mut self, node: &Node) {
        self.changes.retain(|it| it.added || it.time < node.created || it.node != node.name);
    }
}
