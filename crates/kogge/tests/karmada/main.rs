//! Policies and Karmada's other kinds on simulated clusters, with the built binary and kubectl.

#[path = "../common/mod.rs"]
mod common;
#[path = "../lines/mod.rs"]
mod lines;
#[path = "../planned/mod.rs"]
mod planned;
#[path = "../scaled/mod.rs"]
mod scaled;

mod complaints;
mod overrides;
mod plan;
mod quotas;
mod scaling;
mod shop;
mod stages;
mod stages_guide;
mod taints;
