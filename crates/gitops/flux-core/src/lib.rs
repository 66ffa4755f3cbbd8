//! The part that all controllers of Flux's kinds share.
//!
//! Reading order: `context` has their state and the [`Fleet`](context::Fleet), and `artifacts` the files of
//! sources. `destination` hides whether an owner writes to the hub or to a cluster, and asks the gate. `rules`
//! decides who may have an object. `stages` and `live` have the part of instances in a rollout, and their
//! health. `bootstrap` and `programs` recognise Flux's own objects in a repository, and report with `caveats`.
//!
//! Log lines have a target in `kogge_hub`, since users select the hub's lines by that name.

pub mod applications;
pub mod artifacts;
pub mod bootstrap;
pub mod caveats;
mod checks;
mod clients;
pub mod context;
mod creations;
pub mod destination;
pub mod leaving;
pub mod live;
pub mod parents;
pub mod programs;
pub mod reader;
mod requests;
mod restored;
pub mod rules;
pub mod set_clusters;
pub mod stages;
pub mod system_objects;
pub mod upgrade;
