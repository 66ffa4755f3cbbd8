//! The rules of a fleet, on the rig in virtual time.
#![allow(clippy::unwrap_used, reason = "a test may end by panicking")]

mod addresses;
mod admission;
mod approvals;
mod argo;
mod bootstrap;
mod both_ways;
mod capacity;
mod chart_versions;
mod cluster_sets;
mod control_planes;
mod dns;
mod exempt_writes;
mod flux_on_clusters;
mod freezes;
mod gate;
mod git;
mod going_back;
mod histories;
mod inputs;
mod learnt;
mod leaving;
mod like_flux;
mod live_health;
mod lone_pods;
mod losses;
mod maintenance;
mod mixed_histories;
mod moves;
mod objects;
mod on_call;
mod planned_removals;
mod read_only;
mod release_histories;
mod release_removals;
mod removals;
mod rest;
mod scale;
mod shop;
mod stuck_owners;
mod takeovers;
mod tally;
mod tenants;
mod untouched;

/// The binary's allocator. The system's takes an eighth of a history's time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
