//! Simulated clusters: nodes without machines, kubelets without containers, a scheduler and
//! the controllers of workloads.
//!
//! [`run_nodes`] adds simulated nodes to any cluster, also to a real one. [`SimMember`] is a whole
//! cluster in this process. Reading order: `nodes` (node groups and their nodes), `kubelet` (the
//! pods on these nodes), `scheduler`, `controllers`, `node_lifecycle` (silent nodes), `member`
//! (all of them over an API server). `kubelet_api` serves logs, exec and port forwarding, with
//! `streams` (the protocols) and `container` (the programs). `metrics` serves `kubectl top`.

mod claim_protection;
mod config;
mod container;
mod controllers;
mod events;
mod faults;
mod jobs;
mod kinds;
mod kubelet;
mod kubelet_api;
mod member;
mod metrics;
mod node_lifecycle;
mod node_ports;
mod nodes;
mod priority;
mod provisioner;
mod query;
mod raw_revisions;
mod scheduler;
mod storage;
mod streams;
mod time;

pub use config::{GroupSpec, NodesConfig, VERSION_LABEL, default_group};
pub use faults::Faults;
pub use kubelet_api::{KubeletListener, ListenError};
pub use member::{KUBERNETES_VERSION, SimMember, SimOptions, StartError};
pub use metrics::{register_metrics, unregister_metrics};
pub use nodes::{PROVIDER, PreparedGroup, prepare, run_nodes};
pub use scheduler::run as run_scheduler;
pub use storage::ensure_default_class;
