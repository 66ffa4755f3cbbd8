//! Policies and Karmada's other kinds on simulated clusters, with the built binary and kubectl.

#[path = "../common/mod.rs"]
mod common;
#[path = "../lines/mod.rs"]
mod lines;
#[path = "../pulled/mod.rs"]
mod pulled;
#[path = "../scenarios/mod.rs"]
mod scenarios;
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
mod taints;
