//! The built binary with simulated clusters.
#![allow(clippy::unwrap_used, reason = "a test may end by panicking")]

#[path = "../support/mod.rs"]
mod support;

mod actions;
mod admins;
mod admission;
mod answers;
mod apply;
mod apps;
mod audit;
mod autoscale;
mod backups;
#[cfg(target_os = "linux")]
mod clouds;
mod commands;
mod console;
mod crashes;
mod deletions;
mod failover;
mod faults;
mod federation;
mod fixtures;
mod fleet;
mod flux;
mod gossip;
mod green;
mod guide;
mod hub_alone;
mod isolation;
mod join;
mod join_from;
mod join_read_only;
mod karmada;
mod kubeconfigs;
mod kustomizations;
mod large_reports;
mod leaks;
mod maintenance;
mod order;
mod pages;
mod people;
mod previews;
mod production;
mod proxy;
mod pull;
mod push_cluster;
mod readme;
mod recovery;
mod relay;
mod reported_status;
mod rollouts;
mod secrets;
mod single_clusters;
mod staged_commits;
mod standby;
mod teams;
mod tenants;
mod up;
mod view;
mod watch;
mod watch_connections;
mod why_nodes;
mod why_omitted;
mod works;

#[cfg(target_os = "linux")]
use support::hosts;
use support::{applications, pulled, scenarios, tour};
