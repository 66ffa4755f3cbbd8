//! The kinds of Kubernetes that pages use by name, and groups of kinds.

use kogge_api::kind::{
    CLUSTER_ROLLOUT, GIT_REPOSITORY, HELM_RELEASE, KUSTOMIZATION, OCI_REPOSITORY, ROLLOUT,
};
use kogge_model::{ObjectKey, Resource};

/// The label selector for the hub's own objects, without those of the fleet view.
pub const ON_HUB: &str = "!kogge.dev/cluster";

pub fn apps(kind: &str) -> Resource {
    regular("apps", "v1", kind)
}

pub fn velero(kind: &str) -> Resource {
    regular(kogge_api::velero::GROUP, "v1", kind)
}

pub fn workloads() -> [Resource; 6] {
    let [job, cron_job] = ["Job", "CronJob"].map(|it| regular("batch", "v1", it));
    [apps("Deployment"), apps("StatefulSet"), apps("DaemonSet"), job, cron_job, Resource::pods()]
}

pub fn is_workload(key: &ObjectKey) -> bool {
    workloads().iter().any(|it| is(key, it))
}

pub fn is(key: &ObjectKey, resource: &Resource) -> bool {
    key.group == resource.group && key.kind == resource.kind
}

/// Whether the section for Git lists objects of this kind.
pub fn is_git(key: &ObjectKey) -> bool {
    [KUSTOMIZATION, GIT_REPOSITORY, OCI_REPOSITORY].iter().any(|it| it.matches(key))
}

/// Whether the object applies other objects, and so is an application.
pub fn is_owner(key: &ObjectKey) -> bool {
    KUSTOMIZATION.matches(key) || HELM_RELEASE.matches(key)
}

pub fn is_rollout(key: &ObjectKey) -> bool {
    ROLLOUT.matches(key) || CLUSTER_ROLLOUT.matches(key)
}

/// Whether the object can be synced and suspended.
pub fn is_synced(key: &ObjectKey) -> bool {
    is_git(key) || HELM_RELEASE.matches(key)
}

/// A namespaced kind whose plural ends in `s`.
fn regular(group: &str, version: &str, kind: &str) -> Resource {
    Resource::new(group, version, kind, &format!("{}s", kind.to_lowercase()), true)
}
