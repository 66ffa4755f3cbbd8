//! Decides to which clusters a name in DNS points. No IO.
//!
//! Reading order follows a name. [`settings`] reads its annotations. An agent finds its [`Entrance`]
//! among the cluster's [`Objects`]. On the hub, [`decide`] chooses the owner, [`claim`] the instances that
//! share the name, and [`listing`] the clusters, which [`records`] writes for external-dns. [`contact`]
//! decides whose reports count, [`delivery`] when clients have a change, and [`moves`] when pods may stop.
//! The invariants are in docs/internals/failover.md.

pub mod claim;
pub mod contact;
pub mod decide;
pub mod delivery;
mod entrance;
pub mod listing;
pub mod moves;
mod objects;
pub mod records;
pub mod settings;

pub use self::{
    entrance::{Backend, ENTRANCES, Entrance, within_budget},
    objects::Objects,
};
