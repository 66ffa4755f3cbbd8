//! Flux's kinds: a GitRepository is fetched, and a Kustomization applies a path of it.

mod git_repository;
mod kustomization;
mod oci_repository;
mod source;

pub use git_repository::{GitObserved, GitRef, GitRepository, GitRepositorySpec, Include, Verification};
pub use oci_repository::{LayerSelector, OciObserved, OciRef, OciRepository, OciRepositorySpec};
pub use source::{Artifact, SourceStatus, VerificationMode};
pub use kustomization::{
    Dependency, Inventory, InventoryEntry, Kustomization, KustomizationSpec, KustomizationStatus,
    Snapshot, SourceRef,
};

use crate::Row;

pub(crate) fn rows() -> Vec<Row> {
    vec![git_repository::row(), oci_repository::row(), kustomization::row()]
}
