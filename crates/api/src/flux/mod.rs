//! Flux's kinds: a GitRepository is fetched, and a Kustomization applies a path of it.

mod git_repository;
mod kustomization;

pub use git_repository::{Artifact, GitRef, GitRepository, GitRepositorySpec, GitRepositoryStatus};
pub use kustomization::{
    Dependency, Inventory, InventoryEntry, Kustomization, KustomizationSpec, KustomizationStatus,
    Snapshot, SourceRef,
};

use crate::Row;

pub(crate) fn rows() -> Vec<Row> {
    vec![git_repository::row(), kustomization::row()]
}
