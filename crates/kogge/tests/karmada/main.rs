//! Policies and Karmada's other kinds on simulated clusters, with the built binary and kubectl.

#[path = "../common/mod.rs"]
mod common;
#[path = "../lines/mod.rs"]
mod lines;
#[path = "../planned/mod.rs"]
mod planned;
#[path = "../pulled/mod.rs"]
mod pulled;
#[path = "../scaled/mod.rs"]
mod scaled;
#[path = "../services/mod.rs"]
mod services;
#[allow(dead_code, reason = "other tests use the rest of it")]
#[path = "../faults/wire.rs"]
mod wire;

mod complaints;
mod overrides;
mod placement;
mod plan;
mod quotas;
mod recorded;
mod scaling;
mod service_faults;
mod shop;
mod stages;
mod stages_guide;
mod taints;
