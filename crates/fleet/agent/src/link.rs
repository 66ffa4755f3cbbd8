//! The messages between hub and agent. They travel through a channel in one process, or as JSON
//! over HTTP.

pub mod bounds;
mod handling;
mod text;

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;
use futures::stream::BoxStream;
use jiff::Timestamp;
use kogge_api::{
    Condition,
    fleet::{AgentSummary, AgentTimes},
    nodes::{Decisions, FreeCapacity, WorkloadPods},
};
pub use kogge_dns::ENTRANCES;
use kogge_model::{
    ObjectKey,
    budget::{Limit, Within},
    quota::Quota,
};
use kogge_sync::{
    fault::Fault,
    live::{LiveReport, Watchlist},
    services::ServicesReport,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use self::handling::{Handling, Marks};
use crate::metrics::Sample;

/// The desired state of one object on one cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Work {
    pub key: ObjectKey,
    /// `apps/v1`
    pub api_version: String,
    /// The object as canonical JSON: keys sorted, nothing that belongs to the hub.
    #[serde(with = "text::json")]
    pub manifest: Bytes,
    /// The SHA-256, in hex, of `manifest` and of the instructions that affect the applied object.
    pub hash: String,
    pub mode: Mode,
    /// Omitted if it is the default. Missing in messages of older releases.
    #[serde(default, skip_serializing_if = "Handling::is_plain")]
    pub handling: Handling,
}

/// The effect of a removal on an object that may hold data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Data {
    /// A user deleted this very object. Older hubs send no other value.
    #[default]
    Deleted,
    /// The object stays on the cluster.
    Kept,
    /// The policy has `purgeMode: Directly`. A custom resource is deleted unless it has a
    /// finalizer or owns a volume claim. Other objects stay.
    Purged,
}

impl Data {
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// The handling of an object that already exists and that kogge does not own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mode {
    /// Report a conflict and leave it alone.
    #[default]
    Abort,
    /// Take it over.
    Overwrite,
    /// Keep it, and add the manifest's labels and annotations. For namespaces, which only have to
    /// exist.
    Ensure,
}

/// The handling of a deleted object's dependents, as in Kubernetes' `DeleteOptions`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Propagation {
    /// The object's dependents are deleted after it.
    #[default]
    Background,
    /// The dependents are deleted first. When the object is reported as removed, its pods have ended.
    Foreground,
    /// The dependents stay.
    Orphan,
}

impl Propagation {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Background => "Background",
            Self::Foreground => "Foreground",
            Self::Orphan => "Orphan",
        }
    }

    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// One message of the stream of desired state.
///
/// The stream starts with [`Desired::Begin`] and all works. [`Desired::Complete`] ends this set,
/// and changes follow. Objects that a set lacks may be deleted only after it is complete.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Desired {
    Begin {
        /// The id of the hub's store, which identifies the hub.
        hub: String,
    },
    /// The cluster is read-only. Its stream has no other messages, and the next `Begin` ends that.
    /// Older agents skip it.
    ReadOnly {
        hub: String,
        /// As in [`Desired::Autoscalers`]. With `None` the agent keeps those that it has.
        autoscalers: Option<BTreeMap<String, Value>>,
    },
    Put(Arc<Work>),
    Remove {
        key: ObjectKey,
        /// The removal needs no approval: a user or Git deleted the template, or failover moved it.
        asked: bool,
        #[serde(default, skip_serializing_if = "Propagation::is_default")]
        propagation: Propagation,
        /// Without `asked`, data is always kept. Older agents ignore the field.
        #[serde(default, skip_serializing_if = "Data::is_default")]
        data: Data,
    },
    /// The agent removes kogge's label, annotation and field manager. The object keeps running.
    Release {
        key: ObjectKey,
        /// As in [`Desired::Remove`].
        asked: bool,
    },
    Complete,
    /// Names and specs of all ClusterAutoscalers that cover this cluster.
    Autoscalers(BTreeMap<String, Value>),
    /// The cluster's freezes, windows and paused namespaces. Older agents skip it.
    Times(AgentTimes),
    /// The objects of an instance, whose health the agent reports. `None` ends that, and so does a
    /// complete set that lacks the instance. Older agents skip it.
    Watch {
        owner: ObjectKey,
        list: Option<Arc<Watchlist>>,
    },
    /// Older agents skip it.
    Sharing(Sharing),
    /// An administrator approved the held deletions.
    DeletionsApproved,
    /// The id of the hub's request that caused the next message, which is about `key`. It is only
    /// for logs, and is never stored. Older agents skip it.
    Cause {
        key: ObjectKey,
        request: Arc<str>,
    },
}

/// The cluster's part in a cluster set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Sharing {
    /// Whether the cluster is in a set. It holds until the next such message, also across streams.
    Member(bool),
    /// The hub's conditions for the cluster's export. They are empty after its end.
    Verdict { import: ObjectKey, conditions: Vec<Condition> },
}

/// One message from the agent to the hub.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Report {
    /// The result of applying a work.
    Applied {
        key: ObjectKey,
        hash: String,
        /// The generation of the cluster's object after the apply. 0 without one.
        generation: i64,
        outcome: Outcome,
        /// A program on the cluster sets its `replicas`. Missing in messages of older releases.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        scaled: bool,
    },
    /// The object's status on the cluster. Null if it has none.
    Status {
        key: ObjectKey,
        generation: i64,
        /// The desired replicas of a StatefulSet. Older agents send none.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        replicas: Option<u32>,
        status: Value,
    },
    /// The cluster no longer has the object, or keeps it only for its data.
    Removed {
        key: ObjectKey,
    },
    /// Somebody changed or deleted an object that kogge owns.
    Drift(Drift),
    /// `count` of `of` owned objects are to be deleted, which needs approval. A `count` of 0
    /// withdraws the request.
    DeletionsHeld {
        count: usize,
        of: usize,
    },
    Cluster(Box<ClusterState>),
    Autoscaler {
        name: String,
        status: Value,
        events: Vec<AgentEvent>,
        /// Older agents send none, and older hubs skip them.
        #[serde(default)]
        decisions: Arc<Decisions>,
    },
    /// Numbers for the hub's `/metrics`. The hub keeps them in memory, and no controller reads them.
    Metrics(Box<Sample>),
    /// All objects that need a user's attention. Older hubs skip this report.
    Notices(Notices),
    /// The answer to [`Sharing::Member`]. `None` outside a set.
    Services(Option<Arc<ServicesReport>>),
    /// All names in DNS that objects on the cluster ask for. Older hubs skip this report.
    Entrances(Within<kogge_dns::Entrance>),
    /// The answer to [`Desired::Watch`]. `None` after its end.
    Instance {
        owner: ObjectKey,
        report: Option<Arc<LiveReport>>,
    },
}

/// The notices of each kind in a report.
pub const NOTICES: Limit = Limit { entries: 50, bytes: 128 << 10 };

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notices {
    pub listed: Vec<Notice>,
    /// The number of all notices of each kind.
    pub totals: BTreeMap<NoticeKind, usize>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notice {
    pub key: ObjectKey,
    pub kind: NoticeKind,
    pub detail: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum NoticeKind {
    /// The object is no longer desired, and stays since it may hold data.
    Left,
    /// A namespace or a definition is no longer desired, and stays for the objects in it.
    InUse,
    /// The object's deletion does not end.
    Hangs,
    /// Another program keeps changing a field, and the agent keeps reverting it.
    Contested,
}

/// The hub records it as a Kubernetes Event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AgentEvent {
    pub warning: bool,
    pub reason: String,
    pub message: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Applied,
    /// Somebody else owns the object.
    Conflict(String),
    /// The cluster rejected the object or did not answer. The agent retries.
    Failed(String),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drift {
    pub key: ObjectKey,
    pub at: Timestamp,
    /// `deleted`, or the changed fields and their new field manager.
    pub what: String,
    /// Whether the field keeps the cluster's value. If not, the agent has restored the hub's value.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stays: bool,
}

/// The state of a cluster as its agent sees it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ClusterState {
    /// `None` until the first probe has ended.
    pub ready: Option<Result<(), Unready>>,
    pub kubernetes_version: String,
    /// The uid of namespace kube-system, which identifies the cluster.
    pub uid: String,
    /// Group and version -> plural names and kinds.
    pub api_enablements: kogge_model::Interned<BTreeMap<String, Vec<(String, String)>>>,
    pub nodes_total: u32,
    pub nodes_ready: u32,
    /// Canonical quantities by resource name.
    pub allocatable: BTreeMap<String, String>,
    pub allocated: BTreeMap<String, String>,
    /// The free resources of the present, coming and possible nodes. `None` until nodes and pods
    /// have been listed.
    #[serde(rename = "rooms")]
    pub free_capacity: Option<Vec<FreeCapacity>>,
    /// The workloads of kogge with new or waiting pods. `None` for older agents.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workloads: Option<Vec<WorkloadPods>>,
    /// The ResourceQuotas that limit pods. Older agents send none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub quotas: Vec<Quota>,
    /// The names of the node autoscalers besides kogge's.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_autoscalers: Vec<String>,
    #[serde(default)]
    pub exported: ExportedServices,
    /// The number of objects that kogge owns on the cluster. `None` until all of them are listed.
    pub owned: Option<usize>,
    /// The workloads of kogge whose pods have a fault. The list is complete only with
    /// `free_capacity` and `owned`. Older agents send none, and older hubs ignore it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<WorkloadFault>,
    /// Older agents send none, and older hubs ignore it.
    #[serde(default, skip_serializing_if = "bounds::Cuts::is_empty")]
    pub cuts: bounds::Cuts,
    /// False for older agents. After their first work for an EndpointSlice they would delete the
    /// cluster's own slices, which inherit kogge's label from their Service.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accepts_slices: bool,
    /// False for older agents, which skip [`Desired::Watch`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub watches_instances: bool,
    /// False for older agents, which skip [`Desired::Sharing`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shares_services: bool,
    /// False for older agents, which skip the namespaces that are ahead of the hub.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub holds_namespaces: bool,
    /// The agent has started with a read-only client, so no hub can make it write.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_read_only: bool,
    /// The namespaces in which the agent changes nothing. Older agents cannot pause.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub paused: BTreeSet<String>,
    /// `None` for older agents, for agents in the hub, and until the agent has read these facts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent: Option<AgentSummary>,
    /// The number of times that the agents' Lease changed its holder. `None` without an election.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub term: Option<i64>,
}

/// Services that the cluster exports to others with ServiceExports.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExportedServices {
    pub total: usize,
    /// `namespace/name`, sorted. Only the first ones if there are many.
    pub services: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkloadFault {
    pub key: ObjectKey,
    pub fault: Fault,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unready {
    /// [`CLUSTER_NOT_REACHABLE`], `CredentialsRefused`, `ClusterNotReady`, `OwnedByAnotherHub`
    pub reason: Cow<'static, str>,
    pub message: String,
}

/// An agent's connection to its hub.
pub trait HubLink: Send + Sync + 'static {
    /// Opens the stream of desired state. The agent opens a new one when it ends.
    fn desired(&self) -> BoxStream<'static, Desired>;

    /// Queues a report without blocking. A newer report on the same key replaces an older one.
    fn report(&self, report: Report);
}

/// A hub that sends nothing, and ignores all reports.
#[cfg(test)]
pub(crate) struct NoHub;

#[cfg(test)]
impl HubLink for NoHub {
    fn desired(&self) -> BoxStream<'static, Desired> {
        Box::pin(futures::stream::pending())
    }

    fn report(&self, _: Report) {}
}
