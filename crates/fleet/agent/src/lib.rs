//! The agent of one cluster: applies the desired state that the hub sends, and reports the
//! cluster's actual state.
//!
//! It runs inside the hub for clusters that the hub connects to, and as `kogge agent` beside
//! clusters that connect to the hub. Reading order: [`link`] (the messages between hub and agent),
//! `tracked_object` (the state of one object), `decide` (the rules, pure), `run` (the loop),
//! `effects` (writes to the cluster). `scale` adds and removes nodes, and `instances` repairs the
//! objects that the hub has applied itself. `services` serves a cluster set. `read_only` takes the
//! place of all these on a cluster that kogge may not change.
//! [`remote_link`] connects to a hub over HTTP,
//! and `cached_link` stores the last desired state on disk. [`election`] selects one
//! of several agents, and [`summary`] prepares the hub for the loss of an agent.

use kogge_model::well_known::SLICE_MANAGER_LABEL;

mod access;
mod autoscaled;
mod cached_link;
mod capacity;
mod config;
mod decide;
mod desired_set;
mod effects;
pub mod election;
mod entrances;
mod faults;
mod gossip;
mod guard;
mod heal_backoff;
pub mod identity;
mod instances;
mod inventory;
mod leave;
pub mod link;
mod meter;
pub mod metrics;
mod namespaces;
mod other_autoscalers;
mod probe;
mod quotas;
mod read_only;
mod released;
pub mod remote_link;
mod repair;
pub mod rights;
mod run;
mod scale;
mod services;
mod state;
pub mod summary;
mod task_stream;
mod times;
mod tracked_object;
mod view;
mod watches;

pub use access::AccessTap;
pub use cached_link::{CacheError, CachedLink};
pub use config::Config;
pub use gossip::{Announcement, GossipTap, announcement, version as parse_version};
pub use inventory::{Kind, NAME as INVENTORY, kinds as inventory_kinds, owner};
pub use kogge_sync::ownership::FIELD_MANAGER;
pub use leave::{unmark, unmark_in, vacate};
pub use namespaces::Namespaces;
pub use run::{run, run_in};
pub use services::lost::{HUB_PATIENCE, LostClusters, lost_clusters};

/// Karmada's label of an EndpointSlice that is a copy from another cluster, and its value.
pub const IMPORTED_SLICE_LABEL: (&str, &str) =
    (SLICE_MANAGER_LABEL, "endpointslice-controller.karmada.io");
