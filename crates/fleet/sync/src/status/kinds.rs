//! The kinds with a status on the hub, and the kinds with a status in reports.

use kogge_model::well_known::{CERTIFICATES_GROUP, DEFINITION_GROUP, RBAC_GROUP};
use serde_json::{Map, Value};

use super::{Report, Template, counts, others, pod};

/// Aggregates the status of a kind.
pub(super) type Rule = fn(&Template<'_>, &[Report<'_>], &mut Map<String, Value>);

const RULES: &[(&str, &str, Rule)] = &[
    ("apps", "Deployment", counts::deployment),
    ("apps", "StatefulSet", counts::stateful_set),
    ("apps", "DaemonSet", counts::daemon_set),
    ("apps", "ReplicaSet", counts::replica_set),
    ("batch", "Job", others::job),
    ("batch", "CronJob", others::cron_job),
    ("", "Service", others::load_balancer),
    ("networking.k8s.io", "Ingress", others::load_balancer),
    ("", "PersistentVolumeClaim", others::claim),
    ("", "PersistentVolume", others::volume),
    ("", "Pod", pod::pod),
    ("autoscaling", "HorizontalPodAutoscaler", others::pod_autoscaler),
    ("policy", "PodDisruptionBudget", others::disruption_budget),
];

/// Built-in kinds with a status for each cluster but none on the template.
const SHOWN: [(&str, &str); 2] =
    [(DEFINITION_GROUP, "CustomResourceDefinition"), ("", "ResourceQuota")];

/// The API groups of Kubernetes itself. Other groups under `k8s.io`, such as the Gateway API's,
/// contain custom resources.
const BUILT_IN: [&str; 22] = [
    "",
    "admissionregistration.k8s.io",
    DEFINITION_GROUP,
    "apiregistration.k8s.io",
    "apps",
    "authentication.k8s.io",
    "authorization.k8s.io",
    "autoscaling",
    "batch",
    CERTIFICATES_GROUP,
    "coordination.k8s.io",
    "discovery.k8s.io",
    "events.k8s.io",
    "flowcontrol.apiserver.k8s.io",
    "networking.k8s.io",
    "node.k8s.io",
    "policy",
    RBAC_GROUP,
    "resource.k8s.io",
    "scheduling.k8s.io",
    "storage.k8s.io",
    "storagemigration.k8s.io",
];

/// Whether a group is one of Kubernetes itself. Other groups have custom resources.
pub fn is_built_in(group: &str) -> bool {
    BUILT_IN.contains(&group)
}

pub(super) fn rule(group: &str, kind: &str) -> Option<Rule> {
    RULES
        .iter()
        .find(|(own_group, own_kind, _)| (*own_group, *own_kind) == (group, kind))
        .map(|(_, _, rule)| *rule)
}

/// Whether the hub computes a status for templates of this built-in kind.
pub fn is_aggregated(group: &str, kind: &str) -> bool {
    rule(group, kind).is_some()
}

/// Whether agents report the status of this kind. For other kinds they watch only the metadata.
pub fn is_reported(group: &str, kind: &str) -> bool {
    is_aggregated(group, kind) || SHOWN.contains(&(group, kind)) || !is_built_in(group)
}
