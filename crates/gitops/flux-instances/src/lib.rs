//! Runs a Kustomization or a HelmRelease once for each cluster that a policy selects.
//!
//! The object that a user wrote is the *parent*. It applies nothing itself. Its *instances* are
//! objects of the same kind, which the usual controllers run against their clusters. Flux's kinds
//! in the result of an instance become further instances.
//!
//! Reading order: `manifest` (the content of an instance), `parent` with `decide`, `write` and `status`,
//! `deletion`, `children` with `applications` (a result), `departed` (clusters that have left), `triggers` with `pace`,
//! `switch` (from templates to instances).

pub mod applications;
pub mod children;
mod decide;
mod deletion;
pub mod departed;
mod manifest;
mod pace;
mod parent;
mod status;
pub mod switch;
mod triggers;
pub mod variants;
mod write;

pub use self::{decide::ALLOW_NO_CLUSTERS, manifest::for_cluster};
pub use self::{decide::is_taken_over, departed::DepartedController, parent::Parents};
