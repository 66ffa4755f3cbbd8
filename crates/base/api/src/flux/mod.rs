//! Flux's kinds: a GitRepository is fetched, and a Kustomization applies a path of it.

mod alert;
mod artifact_generator;
mod external_artifact;
mod git_repository;
mod helm_chart;
mod helm_release;
mod helm_repository;
mod instance;
mod kustomization;
mod kustomization_fields;
mod live;
mod oci_repository;
mod progress;
mod provider;
mod receiver;
mod source;
mod sync_status;

pub use alert::{Alert, AlertSpec, NOTIFICATION_GROUP, NotificationStatus, ObjectSelector};
pub use artifact_generator::{
    AliasedSource, ArtifactGenerator, ArtifactGeneratorSpec, ArtifactGeneratorStatus,
    CopyOperation, CopyStrategy, GeneratedArtifact, OutputArtifact,
};
pub use external_artifact::{
    ExternalArtifact, ExternalArtifactSpec, ExternalArtifactStatus, Producer,
};
pub use git_repository::{
    GitObserved, GitRef, GitRepository, GitRepositorySpec, Include, Verification,
};
pub use helm_chart::{ChartSourceRef, HelmChart, HelmChartSpec, HelmChartStatus};
pub use helm_release::{
    Action, ChartTemplate, ChartTemplateSpec, DriftDetection, DriftMode, HelmRelease,
    HelmReleaseSpec, HelmReleaseStatus, Kustomize, Metadata, PostRenderer, ReleaseSnapshot,
    Remediation, RetryStrategy, ServerSideApply, Test, TestFilter, TestHook, ValuesReference,
};
pub use helm_repository::{HelmRepository, HelmRepositorySpec};
pub use instance::{
    BOOTSTRAP_FOUND, BOOTSTRAP_HELD, ClusterLabels, HOOKS_RAN_ON, INSTANCE_HOME, INSTANCE_OF,
    INSTANCE_PRESERVED, INSTANCE_STAGE, INSTANCES, Instance, InstanceStage,
};
pub use kustomization::{
    Dependency, Inventory, InventoryEntry, Kustomization, KustomizationSpec, KustomizationStatus,
    STRICT_SUBSTITUTE, Snapshot, SourceRef,
};
pub use kustomization_fields::{
    Decryption, HealthCheckExpr, IgnoreRule, InvalidField, PostBuild, Selector,
    SubstituteReference, SubstituteStrategy,
};
pub use live::{
    LIVE_HEALTH, LIVE_MESSAGE, LIVE_OWNER, LIVE_REVISION, LiveHealth, LiveObject, running_revision,
    with_cause,
};
pub use oci_repository::{LayerSelector, OciObserved, OciRef, OciRepository, OciRepositorySpec};
pub use progress::{
    Applied, KeptRelease, OpenRequest, RequestCause, StageRun, Switch, SwitchPhase,
};
pub use provider::{Provider, ProviderSpec};
pub use receiver::{Receiver, ReceiverResource, ReceiverSpec, ReceiverStatus};
pub use source::{Artifact, SourceStatus, VerificationMode};
pub use sync_status::{HookRun, SyncPart, SyncPhase, SyncStatus, SyncStep};

use crate::Row;

pub(crate) fn rows() -> Vec<Row> {
    vec![
        git_repository::row(),
        oci_repository::row(),
        helm_repository::row(),
        helm_chart::row(),
        external_artifact::row(),
        artifact_generator::row(),
        kustomization::row(),
        helm_release::row(),
        receiver::row(),
        provider::row(),
        alert::row(),
    ]
}
