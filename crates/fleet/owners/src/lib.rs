//! The rules about Kustomizations and HelmReleases that both the fleet and Flux's controllers need.
//!
//! These *owners* apply objects. [`kinds`] decides which of them the hub runs, [`place`] has the server to
//! which one writes, and [`lineage`] links parents and instances. [`tenancy`] has their rights and limits.
//! [`ignore`] has the fields that they leave to others, on the objects of a [`target`]. [`owner`] is the
//! part that both kinds share, and [`left`] records the data that they have given up. [`switch`] finds
//! the templates that pass to instances.

pub mod ignore;
pub mod inputs;
pub mod kinds;
pub mod left;
pub mod lineage;
pub mod owner;
pub mod place;
pub mod switch;
pub mod target;
pub mod tenancy;
