//! Scenarios for a hub with two clusters. `kube_karmada` runs them on real control planes, and
//! `karmada` runs most of them on simulated ones.

pub mod helm;
pub mod plan;
pub mod quotas;
pub mod scaling;
pub mod services;
pub mod sets;
pub mod stages;
