//! The pods of each workload, and the fields of a Deployment that allow a further pod.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
};

use jiff::{SignedDuration, Timestamp};
use kogge_model::{IntOrPercent, Node, Pod, object, quota::Demand};
use serde_json::Value;

use crate::plan::{has_to_move, is_draining};

/// The types of volumes that attach a disk to one node, without a claim.
const DISKS: [&str; 8] = [
    "awsElasticBlockStore",
    "azureDisk",
    "cinder",
    "fc",
    "gcePersistentDisk",
    "iscsi",
    "rbd",
    "vsphereVolume",
];

/// Kubernetes' default of `progressDeadlineSeconds`.
const PROGRESS_SECONDS: i64 = 600;

/// The limit of [`Deployment::start_time`]. A Deployment may have no deadline, and its drain blocks
/// the others.
pub(crate) const MAX_START_TIME: SignedDuration = SignedDuration::from_hours(2);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Deployment {
    pub uid: String,
    /// The reason why it must not run a pod beyond its replicas.
    pub forbids_surge: Option<&'static str>,
    /// A pod of its ReplicaSets has been ready for `minReadySeconds`.
    pub is_available: bool,
    /// The time in which a new pod has to become available.
    pub start_time: SignedDuration,
    /// The part of a quota that one pod takes.
    pub demand: Demand,
}

impl Deployment {
    pub fn read(deployment: &Value) -> Self {
        let spec = &deployment["spec"];
        let surge = IntOrPercent::from_value(&spec["strategy"]["rollingUpdate"]["maxSurge"]);
        let is_disk = |volume: &Value| DISKS.iter().any(|kind| volume[kind].is_object());
        let forbids_surge = if spec["replicas"] == 0 || object::is_deleting(deployment) {
            Some("the Deployment is stopping")
        } else if spec["strategy"]["type"] == "Recreate" {
            Some("the strategy Recreate allows no second pod")
        } else if surge.is_ok_and(|it| it.of(1, true) == 0) {
            Some("maxSurge allows no second pod")
        } else if object::items(spec, "/template/spec/volumes").iter().any(is_disk) {
            Some("the pod has a disk for one node")
        } else {
            None
        };
        let start_seconds = object::number(spec, "/progressDeadlineSeconds")
            .unwrap_or(PROGRESS_SECONDS)
            .saturating_add(object::count(spec, "/minReadySeconds"));
        Self {
            start_time: SignedDuration::from_secs(start_seconds).min(MAX_START_TIME),
            uid: object::uid(deployment).to_owned(),
            forbids_surge,
            is_available: object::count(deployment, "/status/availableReplicas") > 0,
            demand: Demand::of(&spec["template"]["spec"]),
        }
    }
}

/// The pods of one workload that are neither released nor being deleted.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Replicas {
    pub ready: usize,
    /// A ready pod is on a node that is not being drained.
    pub has_staying: bool,
    /// A pod has a node.
    pub has_scheduled: bool,
    /// The creation of the youngest pod that is not ready.
    pub youngest_unready: Option<Timestamp>,
}

/// Finds the replicas of a pod's workload.
pub(crate) struct Workloads<'a> {
    /// The key has a namespace, a kind and a name.
    all: HashMap<(&'a str, (&'a str, &'a str)), Replicas>,
    /// The namespaces and the names of the claims of pods that are not ready.
    wanted_claims: HashSet<(&'a str, &'a str)>,
}

impl<'a> Workloads<'a> {
    pub fn new(nodes: &[Arc<Node>], pods: &'a [Arc<Pod>]) -> Self {
        let draining: HashSet<&String> =
            nodes.iter().filter(|it| is_draining(it)).map(|it| &it.name).collect();
        let mut all: HashMap<_, Replicas> = HashMap::new();
        let mut wanted_claims = HashSet::new();
        for pod in pods {
            if !has_to_move(pod) || pod.deleting() || pod.released_at.is_some() {
                continue;
            }
            let replicas = all.entry((pod.namespace.as_str(), pod.workload())).or_default();
            replicas.has_scheduled |= pod.node.is_some();
            if pod.ready {
                replicas.ready += 1;
                replicas.has_staying |= pod.node.as_ref().is_some_and(|it| !draining.contains(it));
            } else {
                replicas.youngest_unready = replicas.youngest_unready.max(Some(pod.created));
                let namespace = pod.namespace.as_str();
                wanted_claims.extend(pod.claims.iter().map(|it| (namespace, it.as_str())));
            }
        }
        Self { all, wanted_claims }
    }

    /// Whether a pod that is not ready has this claim too.
    pub fn is_wanted(&self, namespace: &'a str, claim: &'a str) -> bool {
        self.wanted_claims.contains(&(namespace, claim))
    }

    pub fn of(&self, pod: &'a Pod) -> Replicas {
        self.all.get(&(pod.namespace.as_str(), pod.workload())).copied().unwrap_or_default()
    }
}
