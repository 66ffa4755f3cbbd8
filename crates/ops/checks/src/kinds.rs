//! The kinds of Kubernetes that rules read. [`kogge_api::kind`] has the hub's kinds.

use kogge_api::Kind;
use kogge_model::well_known::{DEFINITION_GROUP, RBAC_GROUP};

const ADMISSION: &str = "admissionregistration.k8s.io";

pub const POD: Kind = Kind::namespaced("", "v1", "Pod", "pods");
pub const NODE: Kind = Kind::global("", "v1", "Node", "nodes");
pub const NAMESPACE: Kind = Kind::global("", "v1", "Namespace", "namespaces");
pub const EVENT: Kind = Kind::namespaced("", "v1", "Event", "events");
pub const SERVICE: Kind = Kind::namespaced("", "v1", "Service", "services");
pub const CONFIG_MAP: Kind = Kind::namespaced("", "v1", "ConfigMap", "configmaps");
pub const SECRET: Kind = Kind::namespaced("", "v1", "Secret", "secrets");
pub const SERVICE_ACCOUNT: Kind = Kind::namespaced("", "v1", "ServiceAccount", "serviceaccounts");
pub const VOLUME_CLAIM: Kind =
    Kind::namespaced("", "v1", "PersistentVolumeClaim", "persistentvolumeclaims");
pub const VOLUME: Kind = Kind::global("", "v1", "PersistentVolume", "persistentvolumes");
pub const RESOURCE_QUOTA: Kind = Kind::namespaced("", "v1", "ResourceQuota", "resourcequotas");
pub const REPLICATION_CONTROLLER: Kind =
    Kind::namespaced("", "v1", "ReplicationController", "replicationcontrollers");
pub const DEPLOYMENT: Kind = Kind::namespaced("apps", "v1", "Deployment", "deployments");
pub const REPLICA_SET: Kind = Kind::namespaced("apps", "v1", "ReplicaSet", "replicasets");
pub const STATEFUL_SET: Kind = Kind::namespaced("apps", "v1", "StatefulSet", "statefulsets");
pub const DAEMON_SET: Kind = Kind::namespaced("apps", "v1", "DaemonSet", "daemonsets");
pub const JOB: Kind = Kind::namespaced("batch", "v1", "Job", "jobs");
pub const CRON_JOB: Kind = Kind::namespaced("batch", "v1", "CronJob", "cronjobs");
pub const HPA: Kind =
    Kind::namespaced("autoscaling", "v2", "HorizontalPodAutoscaler", "horizontalpodautoscalers");
pub const DISRUPTION_BUDGET: Kind =
    Kind::namespaced("policy", "v1", "PodDisruptionBudget", "poddisruptionbudgets");
pub const ENDPOINT_SLICE: Kind =
    Kind::namespaced("discovery.k8s.io", "v1", "EndpointSlice", "endpointslices");
pub const INGRESS: Kind = Kind::namespaced("networking.k8s.io", "v1", "Ingress", "ingresses");
pub const INGRESS_CLASS: Kind =
    Kind::global("networking.k8s.io", "v1", "IngressClass", "ingressclasses");
pub const NETWORK_POLICY: Kind =
    Kind::namespaced("networking.k8s.io", "v1", "NetworkPolicy", "networkpolicies");
pub const STORAGE_CLASS: Kind =
    Kind::global("storage.k8s.io", "v1", "StorageClass", "storageclasses");
pub const ROLE: Kind = Kind::namespaced(RBAC_GROUP, "v1", "Role", "roles");
pub const CLUSTER_ROLE: Kind = Kind::global(RBAC_GROUP, "v1", "ClusterRole", "clusterroles");
pub const ROLE_BINDING: Kind = Kind::namespaced(RBAC_GROUP, "v1", "RoleBinding", "rolebindings");
pub const CLUSTER_ROLE_BINDING: Kind =
    Kind::global(RBAC_GROUP, "v1", "ClusterRoleBinding", "clusterrolebindings");
pub const VALIDATING_WEBHOOKS: Kind = Kind::global(
    ADMISSION,
    "v1",
    "ValidatingWebhookConfiguration",
    "validatingwebhookconfigurations",
);
pub const MUTATING_WEBHOOKS: Kind =
    Kind::global(ADMISSION, "v1", "MutatingWebhookConfiguration", "mutatingwebhookconfigurations");
pub const CRD: Kind =
    Kind::global(DEFINITION_GROUP, "v1", "CustomResourceDefinition", "customresourcedefinitions");
pub const API_SERVICE: Kind =
    Kind::global("apiregistration.k8s.io", "v1", "APIService", "apiservices");
pub const POD_METRICS: Kind = Kind::namespaced("metrics.k8s.io", "v1beta1", "PodMetrics", "pods");
pub const NODE_METRICS: Kind = Kind::global("metrics.k8s.io", "v1beta1", "NodeMetrics", "nodes");

/// The kinds in which the rule `foreign-fields` needs the fields of each manager.
pub const WITH_OWNERS: [Kind; 7] =
    [DEPLOYMENT, STATEFUL_SET, DAEMON_SET, CRON_JOB, SERVICE, INGRESS, CONFIG_MAP];

/// The kinds with a pod template that users write.
pub const WORKLOADS: [Kind; 5] = [DEPLOYMENT, STATEFUL_SET, DAEMON_SET, JOB, CRON_JOB];
