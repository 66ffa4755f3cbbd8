//! The built binary with real Kubernetes control planes, which `cargo xtask kube` builds.
#![allow(clippy::unwrap_used, reason = "a test may end by panicking")]

#[path = "../support/mod.rs"]
mod support;

mod access;
mod add_ons;
mod adopt;
mod adopt_argocd;
mod aggregated;
mod api;
mod apps;
mod bootstrapped;
mod contexts;
mod control_plane;
mod examples;
mod fleet;
mod from_zero;
mod inputs;
mod install;
mod join;
mod karmada;
mod karmada_installation;
mod openshift;
#[path = "../e2e/pages.rs"]
mod pages;
mod pod_security;
mod pull;
mod read_only;
mod replicas;
mod rest;
mod sim_nodes;
mod templates;
mod throttled;
mod token;
mod tutorial;
mod velero;
mod view;
mod workloads;
mod writes;

#[cfg(target_os = "linux")]
use support::hosts;
use support::{applications, pulled, scenarios, tour};
