//! The live health of objects on a cluster: the rating that works and instances share, and the messages
//! in which the hub asks an agent about an instance.

use std::sync::Arc;

use kogge_api::{
    flux::{HealthCheckExpr, InventoryEntry, LiveHealth, LiveObject},
    kind::HELM_RELEASE,
};
use kogge_model::{
    ObjectKey,
    object::{self, items, text},
    well_known::{
        HELM_RELEASE_NAME, HELM_RELEASE_NAMESPACE, KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE,
    },
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    canonical,
    fault::Fault,
    health::{self, Health, State},
    ownership::is_custom,
    pod::runs_once,
};

/// The kinds whose objects of instances the fleet view has: the group, the resource and the kind.
pub const READ_THROUGH: [(&str, &str, &str); 10] = [
    ("", "configmaps", "ConfigMap"),
    ("", "persistentvolumeclaims", "PersistentVolumeClaim"),
    ("", "services", "Service"),
    ("apps", "daemonsets", "DaemonSet"),
    ("apps", "deployments", "Deployment"),
    ("apps", "statefulsets", "StatefulSet"),
    ("batch", "cronjobs", "CronJob"),
    ("batch", "jobs", "Job"),
    ("gateway.networking.k8s.io", "gateways", "Gateway"),
    ("networking.k8s.io", "ingresses", "Ingress"),
];

pub fn is_read_through(group: &str, kind: &str) -> bool {
    READ_THROUGH.iter().any(|(own_group, _, own_kind)| (*own_group, *own_kind) == (group, kind))
}

/// The most objects in a [`LiveReport`].
pub const MAX_LISTED: usize = 200;

/// The objects of an instance that its agent watches.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Watchlist {
    /// Changes with each run that may have changed an object. The agent then reads the objects again.
    pub stamp: String,
    pub entries: Vec<InventoryEntry>,
    /// The entries may be incomplete, so all workloads with the instance's labels count.
    pub is_open: bool,
    /// A run is removing objects, so none is missing.
    pub is_changing: bool,
    /// The instance's own rules for custom resources.
    pub rules: Vec<HealthCheckExpr>,
    /// The fleet's rules as YAML. Empty if the instance has no custom resource.
    pub fleet_rules: Arc<str>,
}

/// An agent's answer to a [`Watchlist`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LiveReport {
    pub stamp: String,
    /// The workloads, and all other objects that are not healthy. The worst come first.
    pub objects: Vec<LiveObject>,
    /// The result of [`Fingerprint::of_all`] for the entries that exist. `None` while the agent cannot read
    /// one of them, and for older agents.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<Fingerprint>,
}

/// A hash of objects that changes with all but their status. The hub and the agent must compute the same.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fingerprint(u64);

impl Fingerprint {
    /// It needs only the object's metadata.
    pub fn of(live: &Value) -> Self {
        let metadata = &live["metadata"];
        let writes = items(live, "/metadata/managedFields").iter();
        let writes: Vec<_> = writes.filter(|it| it["subresource"] != "status").collect();
        // Two writes of one manager within a second have equal entries.
        let version = metadata.get("generation").unwrap_or(&metadata["resourceVersion"]);
        let content =
            json!([metadata["uid"], version, metadata["labels"], metadata["annotations"], writes]);
        let hash = canonical::hash(&canonical::bytes(&content));
        Self(u64::from_str_radix(&hash[..16], 16).unwrap_or_default())
    }

    /// The order of the objects does not matter.
    pub fn of_all(each: impl IntoIterator<Item = Self>) -> Self {
        Self(each.into_iter().fold(0, |sum, it| sum.wrapping_add(it.0)))
    }
}

/// The labels with the name and the namespace of an object's owner, which has this kind.
pub fn owner_labels(kind: &str) -> [&'static str; 2] {
    if kind == HELM_RELEASE.name {
        [HELM_RELEASE_NAME, HELM_RELEASE_NAMESPACE]
    } else {
        [KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE]
    }
}

/// Whether a controller may delete an object some time after its end.
pub fn may_vanish(key: &ObjectKey) -> bool {
    let is_job =
        key.kind.ends_with("Job") || ["SparkApplication", "Workflow"].contains(&&*key.kind);
    runs_once(key) || is_custom(&key.group) && is_job
}

/// Rates an object by its health and by the fault of its pods. Returns the cause too.
pub fn rate(found: Health, live: &Value, fault: Option<&Fault>) -> (LiveHealth, String) {
    let own = match found.state {
        State::Current => LiveHealth::Healthy,
        State::Pending => LiveHealth::Pending,
        State::InProgress if health::is_serving(live) || live["kind"] == "Job" => {
            LiveHealth::Progressing
        }
        State::Failed => LiveHealth::Failed,
        _ => LiveHealth::NotReady,
    };
    let found = found.with_fault(live, fault);
    let of_pods = match fault.filter(|_| found.state == State::Failed) {
        Some(it) if it.is_down => LiveHealth::Unavailable,
        Some(_) => LiveHealth::PodFailure,
        None => LiveHealth::Healthy,
    };
    (own.max(of_pods), found.message)
}

/// The images of a workload's containers. Empty for other objects.
pub fn images(workload: &Value) -> Vec<String> {
    let containers = items(object::pod_template(workload), "/spec/containers");
    containers.iter().map(|it| text(it, "/image").to_owned()).collect()
}

/// The hub's knowledge of an instance's objects.
pub enum Sight {
    Report(Arc<LiveReport>),
    NoReport,
    OldAgent,
    ClusterNotReady,
}
