//! The rules that synchronise objects between hub and clusters. No IO: objects are JSON, and the
//! time is a parameter.
//!
//! Reading order, as an object travels to a cluster: `strip`, `canonical`, `order`, then `write` with
//! `env`, `couple`, `cluster_fields` and `steered` (with `platforms` and `pointer`), `takeover`, `marks` and `pod`. Then back:
//! `admission`, `drift` (with `fields`), `health`, `fault`, `secrets`, `status`. Finally `ownership`,
//! `data`, `removal`, `inventory`, `prune` and `diff`. `applied`, `abandoned` and `live` have the objects of an instance,
//! which are no works. `gate` decides whether a cluster may change now. `services` has the Multi-Cluster
//! Services API.

pub mod abandoned;
pub mod admission;
pub mod applied;
pub mod canonical;
pub mod cluster_fields;
pub mod couple;
pub mod data;
pub mod diff;
pub mod drift;
pub mod fault;
pub mod fields;
pub mod gate;
pub mod health;
pub mod inventory;
pub mod live;
pub mod marks;
pub mod node_ports;
pub mod order;
pub mod ownership;
pub mod pod;
pub mod pointer;
pub mod prune;
pub mod removal;
pub mod retention;
pub mod services;
pub mod status;
pub mod steered;
pub mod strip;
pub mod takeover;
pub mod write;

mod end;
mod env;
mod platforms;
