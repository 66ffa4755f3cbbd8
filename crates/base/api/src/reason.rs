//! The reasons of conditions and Events that one module writes and another one reads or repeats.
//!
//! `cargo xtask tidy` refuses a second spelling of these strings, outside tests. A reason that only
//! one module knows stays in that module.

// Clusters and Federations.
pub const CLUSTER_READY: &str = "ClusterReady";
pub const CLUSTER_NOT_READY: &str = "ClusterNotReady";
pub const CLUSTER_NOT_REACHABLE: &str = "ClusterNotReachable";
pub const CLUSTER_DEAD: &str = "ClusterDead";
pub const CLUSTER_BACK: &str = "ClusterBack";
pub const CONNECTING: &str = "Connecting";
pub const THROUGH_MEMBER: &str = "ThroughMember";
pub const SEEN_BY_OTHERS: &str = "SeenByOthers";
/// A cluster is not dead, since its agent's pod runs although its API server does not answer.
pub const AGENT_LIVES: &str = "AgentLives";
pub const HUB_CUT_OFF: &str = "HubCutOff";
pub const BAD_CREDENTIALS: &str = "BadCredentials";
pub const NO_CREDENTIALS: &str = "NoCredentials";
pub const CREDENTIALS_REFUSED: &str = "CredentialsRefused";
pub const OWNED_BY_ANOTHER_HUB: &str = "OwnedByAnotherHub";
pub const DUPLICATE: &str = "Duplicate";
pub const WAITS_FOR_STATE: &str = "WaitsForState";
pub const MEMBER_CONFLICT: &str = "MemberConflict";
pub const NOTHING_HELD: &str = "NothingHeld";

// The steps of a cluster's maintenance.
pub const CORDONED: &str = "Cordoned";
pub const DRAIN_STARTING: &str = "StartingElsewhere";
pub const DRAIN_STOPPING: &str = "StoppingHere";
pub const DRAINED: &str = "Drained";

// Placement and rollouts.
pub const NO_POLICY: &str = "NoPolicy";
pub const POLICY_GONE: &str = "PolicyGone";
pub const NOWHERE_ELSE: &str = "NowhereElse";
pub const KEEPS_DATA: &str = "KeepsData";
pub const FOLLOWS_WORKLOADS: &str = "FollowsWorkloads";
pub const WAITING_FOR_APPROVAL: &str = "WaitingForApproval";
pub const SCHEDULE_BINDING_FAILED: &str = "ScheduleBindingFailed";
pub const SCHEDULE_BINDING_SUCCEED: &str = "ScheduleBindingSucceed";
pub const PREEMPT_POLICY_SUCCEED: &str = "PreemptPolicySucceed";
pub const SYNC_FAILED: &str = "SyncFailed";
pub const NOT_ACTED_ON: &str = "NotActedOn";

// Autoscalers of pods and nodes.
pub const FAILED_GET_SCALE: &str = "FailedGetScale";
pub const TOO_MANY_REPLICAS: &str = "TooManyReplicas";
pub const SCALING_DISABLED: &str = "ScalingDisabled";
pub const NODE_GROUPS_REFUSED: &str = "NodeGroupsRefused";
pub const CLUSTER_UNHEALTHY: &str = "ClusterUnhealthy";
pub const RIGHTS_MISSING: &str = "RightsMissing";
pub const MAX_PODS_REACHED: &str = "MaxPodsReached";
pub const TRIGGERED_SCALE_UP: &str = "TriggeredScaleUp";
pub const NOT_TRIGGER_SCALE_UP: &str = "NotTriggerScaleUp";
pub const FAILED_SCALE_UP: &str = "FailedToScaleUpGroup";
pub const SCALE_DOWN_FAILED: &str = "ScaleDownFailed";
pub const REPORT: &str = "ReportOnly";
pub const SCALE_DOWN_CANCELLED: &str = "ScaleDownCancelled";
pub const ABOVE_MAX_AVAILABLE: &str = "AboveMaxAvailable";
pub const MIN_AVAILABLE_NOT_REACHED: &str = "MinAvailableNotReached";
pub const EVICTION_REFUSED: &str = "EvictionRefused";
pub const INVALID_SPEC: &str = "InvalidSpec";
pub const LONE_POD: &str = "LonePod";
pub const NODE_LOST: &str = "NodeLost";
pub const OVERLAP: &str = "Overlap";
pub const SCALING_FAILED: &str = "ScalingFailed";

// Decisions on nodes that go. A member of a Federation drains too.
pub const UNNEEDED: &str = "Unneeded";
pub const REPLACEABLE: &str = "Replaceable";
pub const DRAINING: &str = "Draining";
pub const LEAVING: &str = "Leaving";

// Flux's kinds.
pub const ACCESS_DENIED: &str = "AccessDenied";
pub const ARTIFACT_FAILED: &str = "ArtifactFailed";
pub const AUTHENTICATION_FAILED: &str = "AuthenticationFailed";
pub const BUILD_FAILED: &str = "BuildFailed";
pub const DEPENDENCY_NOT_READY: &str = "DependencyNotReady";
pub const HEALTH_CHECK_FAILED: &str = "HealthCheckFailed";
pub const INVALID_CEL_EXPRESSION: &str = "InvalidCELExpression";
pub const OBJECT_CONFLICT: &str = "ObjectConflict";
pub const PROGRESSING: &str = "Progressing";
pub const PROGRESSING_WITH_RETRY: &str = "ProgressingWithRetry";
pub const RECONCILIATION_SUCCEEDED: &str = "ReconciliationSucceeded";
pub const SOURCE_NOT_READY: &str = "SourceNotReady";
pub const STORAGE_OPERATION_FAILED: &str = "StorageOperationFailed";
pub const URL_INVALID: &str = "URLInvalid";
pub const NEW_ARTIFACT: &str = "NewArtifact";
pub const FIELDS_NOT_SUPPORTED: &str = "FieldsNotSupported";
pub const PENDING_RELEASE: &str = "PendingRelease";
pub const ROLLBACK_SUCCEEDED: &str = "RollbackSucceeded";
pub const UNINSTALL_SUCCEEDED: &str = "UninstallSucceeded";
pub const TAKEN_OVER: &str = "TakenOver";
pub const UNINSTALL_FAILED: &str = "UninstallFailed";
pub const TEST_SUCCEEDED: &str = "TestSucceeded";
pub const KEPT: &str = "Kept";
/// A release is held, because it would start a Flux beside the hub.
pub const SECOND_FLUX: &str = "SecondFlux";

// Backups and restores.
pub const API_UNAVAILABLE: &str = "ApiUnavailable";
pub const PLACED_AGAIN: &str = "PlacedAgain";
pub const UNREADABLE_BACKUP: &str = "UnreadableBackup";

// Events of instances.
pub const WORKLOADS_UNHEALTHY: &str = "WorkloadsUnhealthy";
pub const WORKLOADS_RECOVERED: &str = "WorkloadsRecovered";

// Parents of instances.
/// The parent only repeats the failure of an instance.
pub const INSTANCE_FAILED: &str = "InstanceFailed";
/// The hub cannot write the instance of a cluster, so only the parent reports that.
pub const INSTANCE_NOT_WRITTEN: &str = "InstanceNotWritten";

// The waits at the gate of a cluster.
pub const WAITING_FOR_WINDOW: &str = "WaitingForWindow";
/// A staged rollout has not given the cluster its newest revision.
pub const WAITING_FOR_STAGE: &str = "WaitingForStage";
/// An Application does not sync automatically, and nobody has approved its present render.
pub const WAITING_FOR_SYNC: &str = "WaitingForSync";
/// A hook of a HelmRelease without instances would run on a cluster before its stage.
pub const HOOKS_NOT_STAGED: &str = "HooksNotStaged";
/// A chart will not see an API, since a cluster of its release lacks it.
pub const API_WITHHELD: &str = "APIWithheld";
/// The data of a namespace is being restored.
pub const WAITING_FOR_RESTORE: &str = "WaitingForRestore";
pub const QUOTA_EXCEEDED: &str = "QuotaExceeded";
pub const OUTSIDE_TENANT_POLICY: &str = "OutsideTenantPolicy";
pub const CLUSTER_NOT_ACCEPTED: &str = "ClusterNotAccepted";
pub const CLUSTER_READ_ONLY: &str = "ClusterReadOnly";
/// A removal waits for the next owner, for a dependent, or for a finalizer.
pub const REMOVAL_WAITS: &str = "RemovalWaits";

/// Whether a Kustomization or a HelmRelease that is not ready for this reason has not failed.
pub fn is_wait(reason: &str) -> bool {
    reason == DEPENDENCY_NOT_READY || is_at_gate(reason)
}

/// Whether a change waits at the gate of a cluster for this reason.
pub fn is_at_gate(reason: &str) -> bool {
    [
        WAITING_FOR_WINDOW,
        WAITING_FOR_STAGE,
        WAITING_FOR_SYNC,
        WAITING_FOR_RESTORE,
        CLUSTER_NOT_ACCEPTED,
        CLUSTER_READ_ONLY,
        REMOVAL_WAITS,
    ]
    .contains(&reason)
}
