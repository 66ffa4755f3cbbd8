//! Plans the upgrade of a fleet: the version for each cluster, its steps and their obstacles, and
//! the waves. It changes nothing.
//!
//! [`observe`] reduces a snapshot, and [`decide`] computes a [`Plan`] from that. Reading order:
//! `plan`, `decide`, `choice`, `steps`, `waves`.

mod backup;
mod choice;
mod control_plane;
mod decide;
mod drain;
mod observe;
mod options;
mod plan;
mod steps;
#[cfg(test)]
mod tests;
mod text;
mod waves;

pub use decide::decide;
pub use observe::{HUB_KINDS, KINDS, Observed, observe};
pub use options::Options;
pub use plan::{ClusterPlan, Level, Obstacle, Part, Plan, Step, Wave};
pub use text::{SHOWN, text};
