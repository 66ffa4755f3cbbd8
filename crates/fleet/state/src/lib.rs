//! The hub's state in memory, beside the engine's cache. Controllers decide from it.
//!
//! [`context`] holds it. [`policies`] and [`templates`] interpret cached objects, and [`departures`] records
//! the clusters that left. [`works`] has the desired state of each cluster, and [`reports`] the actual one.

pub mod adopt;
pub mod ahead;
pub mod checks;
pub mod connectors;
pub mod context;
pub mod deleted;
pub mod deletions;
pub mod departures;
pub mod followers;
pub mod health;
pub mod interpreters;
pub mod kinds;
pub mod limits;
pub mod marks;
pub mod moves;
pub mod node_history;
pub mod overrides;
pub mod peers;
pub mod policies;
pub mod quotas;
pub mod reach;
pub mod rendered;
pub mod reports;
pub mod rollouts;
pub mod selections;
pub mod services;
pub mod signals;
mod standing;
pub mod stateless;
pub mod targets;
pub mod templates;
pub mod units;
pub mod unplaced;
pub mod usage;
pub mod wide;
pub mod works;
pub mod writes;

use self::{context::Shared, policies::Policies, reports::Reports};

/// The state from which controllers decide, of the hub or of its copy. Cheap to clone.
#[derive(Clone)]
pub struct HubState {
    pub hub: Shared,
    pub policies: Policies,
    pub reports: Reports,
}
