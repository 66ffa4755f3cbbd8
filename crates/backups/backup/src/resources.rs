//! Resources and objects by the names that Velero's tarball gives them.

use std::fmt;

use kogge_model::object::{name, namespace};
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub(crate) const BINDINGS: &str = "clusterrolebindings.rbac.authorization.k8s.io";
pub const CLAIMS: &str = "persistentvolumeclaims";
pub(crate) const CLUSTER_ROLES: &str = "clusterroles.rbac.authorization.k8s.io";
pub(crate) const DEFINITIONS: &str = "customresourcedefinitions.apiextensions.k8s.io";
/// The kinds that a hub has learnt from its clusters.
pub const LEARNT_DEFINITIONS: &str = "learntdefinitions.kogge.dev";
pub(crate) const JOBS: &str = "jobs.batch";
pub(crate) const MUTATING_WEBHOOKS: &str =
    "mutatingwebhookconfigurations.admissionregistration.k8s.io";
pub(crate) const NAMESPACES: &str = "namespaces";
pub(crate) const PODS: &str = "pods";
pub(crate) const PRIORITY_CLASSES: &str = "priorityclasses.scheduling.k8s.io";
pub(crate) const REPLICA_SETS: &str = "replicasets.apps";
pub(crate) const ROLE_BINDINGS: &str = "rolebindings.rbac.authorization.k8s.io";
pub(crate) const SERVICE_ACCOUNTS: &str = "serviceaccounts";
pub(crate) const VALIDATING_WEBHOOKS: &str =
    "validatingwebhookconfigurations.admissionregistration.k8s.io";
pub const VOLUMES: &str = "persistentvolumes";
pub(crate) const WORKS: &str = "works.work.karmada.io";

pub(crate) const CLUSTER_OVERRIDES: &str = "clusteroverridepolicies.policy.karmada.io";
pub(crate) const CLUSTER_POLICIES: &str = "clusterpropagationpolicies.policy.karmada.io";
pub(crate) const OVERRIDES: &str = "overridepolicies.policy.karmada.io";
pub(crate) const POLICIES: &str = "propagationpolicies.policy.karmada.io";

/// The hub's records of the clusters of each template.
pub(crate) const DECISIONS: [&str; 2] =
    ["resourcebindings.work.karmada.io", "clusterresourcebindings.work.karmada.io"];

/// Velero's list, and the requests that would delete backups again.
pub(crate) const NEVER_RESTORED: [&str; 10] = [
    "nodes",
    "events",
    "events.events.k8s.io",
    "backups.velero.io",
    "restores.velero.io",
    "resticrepositories.velero.io",
    "backuprepositories.velero.io",
    "deletebackuprequests.velero.io",
    "csinodes.storage.k8s.io",
    "volumeattachments.storage.k8s.io",
];

/// Snapshots are useless without their data, and a restored one would start a new snapshot.
pub(crate) const SNAPSHOTS: [&str; 2] =
    ["volumesnapshots.snapshot.storage.k8s.io", "volumesnapshotcontents.snapshot.storage.k8s.io"];

/// A resource in its preferred version, as discovery describes it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ApiResource {
    pub group: String,
    pub version: String,
    pub kind: String,
    pub plural: String,
    pub singular: String,
    pub short_names: Vec<String>,
    pub namespaced: bool,
}

impl ApiResource {
    /// Returns its directory in the tarball: `pods`, `deployments.apps`.
    pub fn id(&self) -> String {
        match self.group.as_str() {
            "" => self.plural.clone(),
            group => format!("{}.{group}", self.plural),
        }
    }

    pub fn api_version(&self) -> String {
        kogge_model::object::api_version(&self.group, &self.version)
    }

    /// Whether kubectl would accept `text` for it: `deploy`, `Deployment`, `deployments.apps`.
    pub(crate) fn has_name(&self, text: &str) -> bool {
        let (name, group) = text.split_once('.').unwrap_or((text, ""));
        let mut names =
            [&self.plural, &self.singular, &self.kind].into_iter().chain(&self.short_names);
        (group.is_empty() || group == self.group)
            && !name.is_empty()
            && names.any(|it| it.eq_ignore_ascii_case(name))
    }
}

/// An object of a backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ObjectRef {
    /// The [id](ApiResource::id) of its resource.
    pub resource: String,
    /// Empty for an object of the cluster's scope.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    pub name: String,
}

impl ObjectRef {
    pub fn new(resource: &str, namespace: &str, name: &str) -> Self {
        Self { resource: resource.into(), namespace: namespace.into(), name: name.into() }
    }

    pub fn of(resource: &str, object: &Value) -> Self {
        Self::new(resource, namespace(object), name(object))
    }
}

impl fmt::Display for ObjectRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.namespace.as_str() {
            "" => write!(f, "{} {}", self.resource, self.name),
            namespace => write!(f, "{} {namespace}/{}", self.resource, self.name),
        }
    }
}
