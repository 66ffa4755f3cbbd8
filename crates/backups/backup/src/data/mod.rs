//! The data of volumes, which Velero copies on each cluster.
//!
//! `copies` reads which data a backup has, and judges a restore of it. `obstacles` finds the objects
//! that would keep Velero from filling a PVC. `keys` compares the keys of buckets.

mod copies;
pub mod keys;
mod obstacles;
#[cfg(test)]
mod tests;

pub use self::{
    copies::{SavedClaim, name_on_hub, saved_claims, schedule_name},
    obstacles::{Obstacle, obstacles, uses},
};
