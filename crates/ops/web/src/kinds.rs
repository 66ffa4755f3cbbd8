//! The kinds that pages use by name.

use kogge_model::{ObjectKey, Resource};

pub const POLICY_GROUP: &str = "policy.karmada.io";

/// The label selector for the hub's own objects, without those of the fleet view.
pub const ON_HUB: &str = "!kogge.dev/cluster";

pub fn clusters() -> Resource {
    Resource::new("cluster.karmada.io", "v1alpha1", "Cluster", "clusters", false)
}

pub fn federations() -> Resource {
    Resource::new("federation.k8s.io", "v1beta1", "Federation", "federations", false)
}

pub fn autoscalers() -> Resource {
    Resource::new("autoscaling", "v1beta2", "ClusterAutoscaler", "clusterautoscalers", false)
}

pub fn bindings(namespaced: bool) -> Resource {
    let kind = if namespaced { "ResourceBinding" } else { "ClusterResourceBinding" };
    Resource { namespaced, ..regular("work.karmada.io", "v1alpha2", kind) }
}

pub fn rollouts(namespaced: bool) -> Resource {
    let kind = if namespaced { "StagedRollout" } else { "ClusterStagedRollout" };
    Resource { namespaced, ..regular("kogge.dev", "v1alpha1", kind) }
}

pub fn works() -> Resource {
    regular("work.karmada.io", "v1alpha1", "Work")
}

pub fn policies() -> Resource {
    Resource::new(POLICY_GROUP, "v1alpha1", "PropagationPolicy", "propagationpolicies", true)
}

pub fn repositories() -> Resource {
    Resource::new("source.toolkit.fluxcd.io", "v1", "GitRepository", "gitrepositories", true)
}

pub fn oci_repositories() -> Resource {
    Resource::new("source.toolkit.fluxcd.io", "v1", "OCIRepository", "ocirepositories", true)
}

pub fn kustomizations() -> Resource {
    regular("kustomize.toolkit.fluxcd.io", "v1", "Kustomization")
}

pub fn apps(kind: &str) -> Resource {
    regular("apps", "v1", kind)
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

pub fn key(resource: &Resource, namespace: &str, name: &str) -> ObjectKey {
    ObjectKey::new(&resource.group, &resource.kind, namespace, name)
}

/// A namespaced kind whose plural ends in `s`.
fn regular(group: &str, version: &str, kind: &str) -> Resource {
    Resource::new(group, version, kind, &format!("{}s", kind.to_lowercase()), true)
}
