//! The hub is never greener than its worst cluster.

mod custom;
mod workloads;
