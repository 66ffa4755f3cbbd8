//! The hub's state in memory. Controllers decide from it.
//!
//! [`cache`] holds all objects. [`policies`] and [`bindings`] interpret some of them,
//! [`departures`] records the clusters that left, and [`recovery`] whether the store is complete.

pub(crate) mod bindings;
pub(crate) mod cache;
pub(crate) mod causes;
pub(crate) mod creations;
pub(crate) mod deletions;
pub(crate) mod departures;
pub(crate) mod flux;
pub(crate) mod followers;
pub(crate) mod health;
pub(crate) mod kinds;
pub(crate) mod links;
pub(crate) mod moves;
pub(crate) mod node_history;
pub(crate) mod overrides;
pub(crate) mod peers;
pub(crate) mod policies;
pub(crate) mod quotas;
pub(crate) mod recovery;
pub(crate) mod rendered;
pub(crate) mod reserved;
pub(crate) mod revisions;
pub(crate) mod rollouts;
pub(crate) mod services;
pub(crate) mod snapshot;
pub(crate) mod unplaced;
pub(crate) mod upgrades;
