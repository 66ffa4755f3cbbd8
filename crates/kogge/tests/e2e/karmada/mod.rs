//! Policies and Karmada's other kinds on simulated clusters, with the built binary and kubectl.

mod binding_names;
mod complaints;
mod custom;
mod following;
mod overrides;
mod placement;
mod plan;
mod quotas;
mod recorded;
mod scaling;
mod service_faults;
mod shop;
mod stages;
mod system_objects;
mod taints;
