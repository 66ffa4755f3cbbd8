//! Names that several crates need: namespaces, labels, annotations, taints, users and groups.
//!
//! `cargo xtask tidy` refuses a second spelling of these strings.

// Namespaces.
/// The namespace of kogge's own objects, on the hub and on clusters.
pub const SYSTEM_NAMESPACE: &str = "kogge-system";
/// The ConfigMap in that namespace with the timers of the node autoscaler.
pub const AUTOSCALER_STATE: &str = "kogge-autoscaler-state";
pub const KUBE_SYSTEM: &str = "kube-system";
pub const KUBE_PUBLIC: &str = "kube-public";
pub const KUBE_NODE_LEASE: &str = "kube-node-lease";

// kogge's labels and annotations.
/// The cluster of an object in the fleet view, of a backup, or of an agent's request.
pub const CLUSTER_LABEL: &str = "kogge.dev/cluster";
/// Marks an object that an agent has applied.
pub const MANAGED_LABEL: &str = "kogge.dev/managed";
pub const NODE_GROUP_LABEL: &str = "kogge.dev/node-group";
/// Marks the node that a smaller node group removes.
pub const DELETE_NODE: &str = "kogge.dev/delete";
/// The time at which the node autoscaler has released a pod from its ReplicaSet.
pub const RELEASED_AT: &str = "kogge.dev/released-at";
/// The group of clusters that a binding uses.
pub const AFFINITY_NAME: &str = "kogge.dev/affinity-name";
pub const APPROVE_DELETIONS: &str = "kogge.dev/approve-deletions";
pub const APPROVE_FAILOVER: &str = "kogge.dev/approve-failover";
pub const PRESERVE_ON_DELETION: &str = "kogge.dev/preserve-on-deletion";
/// Turns off an object that an earlier release stored without acting on it. Its value is the reason.
pub const INACTIVE: &str = "kogge.dev/inactive";
/// With `files` on a HelmChart with `reconcileStrategy: Revision`, its version has a digest of the chart in
/// place of the commit.
pub const VERSION_FROM: &str = "kogge.dev/version-from";
/// The label with the name of the tool from which `kogge adopt` has taken an object.
pub const ADOPTED_FROM: &str = "kogge.dev/adopted-from";
/// Keeps a Pod, a Namespace or an object of RBAC from being placed. Its value is the reason.
pub const UNPLACED: &str = "kogge.dev/unplaced";
/// The value of [`UNPLACED`] on a Namespace that only holds instances.
pub const FOR_INSTANCES: &str = "created for instances";
/// The hash of the spec from which a Pod was created.
pub const SPEC_HASH: &str = "kogge.dev/spec-hash";

// Labels, annotations and taints of Kubernetes.
pub const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
pub const RESTARTED_AT: &str = "kubectl.kubernetes.io/restartedAt";
pub const CHANGE_CAUSE: &str = "kubernetes.io/change-cause";
pub const DEPLOYMENT_REVISION: &str = "deployment.kubernetes.io/revision";
pub const NAMESPACE_NAME_LABEL: &str = "kubernetes.io/metadata.name";
pub const SERVICE_NAME_LABEL: &str = "kubernetes.io/service-name";
pub const HEADLESS_LABEL: &str = "service.kubernetes.io/headless";
pub const SLICE_MANAGER_LABEL: &str = "endpointslice.kubernetes.io/managed-by";
pub const JOB_NAME_LABEL: &str = "batch.kubernetes.io/job-name";
pub const JOB_UID_LABEL: &str = "batch.kubernetes.io/controller-uid";
pub const BOOTSTRAPPING_LABEL: &str = "kubernetes.io/bootstrapping";
pub const HOSTNAME_LABEL: &str = "kubernetes.io/hostname";
pub const OS_LABEL: &str = "kubernetes.io/os";
pub const ARCH_LABEL: &str = "kubernetes.io/arch";
pub const INSTANCE_TYPE_LABEL: &str = "node.kubernetes.io/instance-type";
pub const ZONE_LABEL: &str = "topology.kubernetes.io/zone";
/// The taint of a cordoned node.
pub const UNSCHEDULABLE_TAINT: &str = "node.kubernetes.io/unschedulable";
/// Annotation of the storage class that claims without a class get.
pub const DEFAULT_STORAGE_CLASS: &str = "storageclass.kubernetes.io/is-default-class";
pub const BIND_COMPLETED: &str = "pv.kubernetes.io/bind-completed";
pub const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";
pub const STORAGE_PROVISIONER: &str = "volume.kubernetes.io/storage-provisioner";

// ServiceAccounts and groups of users.
pub const ACCOUNT_TOKEN_TYPE: &str = "kubernetes.io/service-account-token";
pub const ACCOUNT_NAME: &str = "kubernetes.io/service-account.name";
pub const ACCOUNT_UID: &str = "kubernetes.io/service-account.uid";
/// The ConfigMap with the CA of the API server, in each namespace.
pub const ROOT_CA: &str = "kube-root-ca.crt";
pub const MASTERS: &str = "system:masters";
pub const AUTHENTICATED: &str = "system:authenticated";
pub const CLUSTER_ADMINS: &str = "kogge:cluster-admins";
/// The user that the hub impersonates to read a cluster.
pub const BACKUP_USER: &str = "kogge:backup";
/// The user that the hub impersonates to write to a cluster.
pub const RESTORE_USER: &str = "kogge:restore";

// Groups of the API.
pub const RBAC_GROUP: &str = "rbac.authorization.k8s.io";
pub const DEFINITION_GROUP: &str = "apiextensions.k8s.io";
pub const CERTIFICATES_GROUP: &str = "certificates.k8s.io";

// Karmada.
pub const POLICY_NAME: &str = "propagationpolicy.karmada.io/name";
pub const POLICY_NAMESPACE: &str = "propagationpolicy.karmada.io/namespace";
pub const CLUSTER_POLICY_NAME: &str = "clusterpropagationpolicy.karmada.io/name";
pub const POLICY_ID: &str = "propagationpolicy.karmada.io/permanent-id";
pub const CLUSTER_POLICY_ID: &str = "clusterpropagationpolicy.karmada.io/permanent-id";
pub const BINDING_ID: &str = "resourcebinding.karmada.io/permanent-id";
pub const CLUSTER_BINDING_ID: &str = "clusterresourcebinding.karmada.io/permanent-id";
pub const RETAIN_REPLICAS: &str = "resourcetemplate.karmada.io/retain-replicas";
pub const CONFLICT_RESOLUTION: &str = "work.karmada.io/conflict-resolution";
/// The ConfigMap in the hub's own namespace that lists the trusted ones.
pub const TRUSTED_NAMESPACES: &str = "trusted-namespaces";
/// The taint of a cordoned cluster. With the effect `NoExecute` it drains the cluster.
pub const CORDON_TAINT: &str = "kogge.dev/cordoned";
/// The value of that taint for a drain that does not wait for the new copies.
pub const FORCED_DRAIN: &str = "without-waiting";
/// The annotation with the tenants above an object, each as `NAMESPACE/ACCOUNT`. Only the hub writes it.
pub const WRITTEN_FOR: &str = "kogge.dev/written-for";
/// The annotation of a workload whose old replicas stop before the new ones are ready, if it is `true`.
pub const STOP_FIRST: &str = "kogge.dev/stop-first";
/// The annotation of a custom resource, or of its definition, that holds no data, if it is `true`.
pub const STATELESS: &str = "kogge.dev/stateless";
/// The annotation of a binding that does not follow the workloads of its policy until a rebalance.
pub const PARTED: &str = "kogge.dev/parted";
/// The annotation of a binding with the clusters that a failover has left, until it uses them again.
pub const FAILED_OVER_FROM: &str = "kogge.dev/failed-over-from";
/// The annotation of a Cluster or a rollout with the time until which no window or freeze applies.
pub const OPEN_UNTIL: &str = "kogge.dev/open-until";
/// With `true`, a Kustomization or a HelmRelease hands its running objects to instances. The hub removes it.
pub const SWITCH_TO_INSTANCES: &str = "kogge.dev/switch-to-instances";
/// With `true`, a change of a Secret or a ConfigMap reaches all stages at once, and no undo takes it back.
pub const UNSTAGED: &str = "kogge.dev/unstaged";
/// With `true`, a HelmRelease without instances runs its hooks on all stages at once.
pub const UNSTAGED_HOOKS: &str = "kogge.dev/unstaged-hooks";
/// The annotation of a Cluster with the namespaces in which kogge changes nothing, with commas.
pub const PAUSED_NAMESPACES: &str = "kogge.dev/paused-namespaces";
/// The annotation with the time after which the hub alone declares an unreachable cluster dead: a
/// duration, or `never`. A time above the default also binds observers.
pub const DEAD_AFTER: &str = "kogge.dev/dead-after";
/// The annotation of a Cluster with the resources up to which it grows by itself, as `cpu=200,memory=800Gi`.
pub const CAPACITY: &str = "kogge.dev/capacity";
pub const NOT_READY_TAINT: &str = "cluster.karmada.io/not-ready";
pub const UNREACHABLE_TAINT: &str = "cluster.karmada.io/unreachable";

// Flux and Helm.
pub const FLUX_FINALIZER: &str = "finalizers.fluxcd.io";
pub const REQUESTED_AT: &str = "reconcile.fluxcd.io/requestedAt";
pub const KUSTOMIZATION_NAME: &str = "kustomize.toolkit.fluxcd.io/name";
pub const KUSTOMIZATION_NAMESPACE: &str = "kustomize.toolkit.fluxcd.io/namespace";
pub const HELM_RELEASE_NAME: &str = "helm.toolkit.fluxcd.io/name";
pub const HELM_RELEASE_NAMESPACE: &str = "helm.toolkit.fluxcd.io/namespace";
pub const HELM_HOOK: &str = "helm.sh/hook";
/// The start of the name of the Secret or ConfigMap with a revision of a release.
pub const HELM_REVISION_PREFIX: &str = "sh.helm.release.v1.";

/// The annotation of a pod with the container for logs and shells.
pub const DEFAULT_CONTAINER: &str = "kubectl.kubernetes.io/default-container";

/// The annotation with the apiVersion of an object's fields, if only a webhook could convert them.
pub const WRITTEN_AS: &str = "kogge.dev/written-as";
/// The label of the objects that a cluster gets for an export in its cluster set.
pub const IMPORTED_LABEL: &str = "kogge.dev/imported";

/// The annotation with the node ports of a Service that the hub has chosen: `30123,31456`.
pub const ASSIGNED_NODE_PORTS: &str = "kogge.dev/assigned-node-ports";
/// The label of a binding whose divided replicas follow the autoscalers on its clusters.
pub const FOLLOWS_AUTOSCALERS: &str = "kogge.dev/follows-autoscalers";

/// With `true`, a configuration of admission or the Pod Security level of a Namespace acts on the hub.
pub const ENFORCE_ON_HUB: &str = "kogge.dev/enforce-on-hub";
/// The annotation of a Namespace on the hub: `true` reserves it, `false` opens one that is reserved
/// by default.
pub const RESERVED: &str = "kogge.dev/reserved";
/// The annotation of a Namespace on the hub with which its policies and objects may take over
/// objects of other owners on a cluster.
pub const ALLOW_OVERWRITE: &str = "kogge.dev/allow-overwrite";
/// On a Secret or a ConfigMap of the hub: the clusters whose nested instances may read it, as
/// patterns with commas between them.
pub const SHARE_WITH_CLUSTERS: &str = "kogge.dev/share-with-clusters";
/// Marks an object that is not a Secret but has decrypted values or variables of a Secret.
pub const HAS_SECRETS: &str = "kogge.dev/has-secrets";

// The hub's own Secrets.
pub const JOIN_TOKEN_TYPE: &str = "bootstrap.kubernetes.io/token";
pub const ROLLOUT_REVISION_TYPE: &str = "kogge.dev/rollout-revision";
/// The name of a Secret in `kube-system`.
pub const EVENT_ARCHIVE_KEY: &str = "kogge-event-archive";
/// The entry of a BackupStorageLocation's `spec.config` that names the Secret with its private keys.
pub const BACKUP_KEY_SECRET: &str = "kogge.dev/keySecret";

/// The annotation of a ResourceBinding that an administrator creates just before its template.
pub const HANDED_OVER: &str = "kogge.dev/handed-over";

/// The annotation of such a binding with the `spec.clusters` of the backup, as JSON.
pub const EARLIER_CLUSTERS: &str = "kogge.dev/earlier-clusters";

/// The annotation of a Cluster with its names and URLs in Argo CD or Flux, separated by commas.
pub const KNOWN_AS: &str = "kogge.dev/known-as";

/// The label that a restore gives each object, with the name of the Restore.
pub const RESTORE_NAME_LABEL: &str = "velero.io/restore-name";
