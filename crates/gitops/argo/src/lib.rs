//! The meaning of Argo CD's Applications, ApplicationSets and AppProjects, as rules without IO.
//!
//! Reading order: `convert` makes the Kustomization of an Application, with `sources` and `credentials`.
//! `support` and `project` may stop it, `sync` orders its objects, and `status` reports the result. `set` expands
//! an ApplicationSet.

pub mod adoption;
pub mod convert;
pub mod credentials;
pub mod ignore;
pub mod project;
pub mod set;
pub mod sources;
pub mod status;
pub mod support;
pub mod sync;
