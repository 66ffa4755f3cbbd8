//! The metrics of one agent: a small [`Sample`] of sums and counters, which the agent reports every
//! few seconds. The hub and `kogge agent` export the newest one with [`encode`].
//!
//! A sample's size does not depend on the number of nodes, pods or objects. Reading order: `sample`
//! (the data and its limits), `pods` (sums of nodes and pods), `gossip` (sums of a member's view),
//! `export` (the names for Prometheus). The module `meter` takes the samples.

mod export;
mod gossip;
mod pods;
mod sample;
#[cfg(test)]
mod tests;

pub use self::{
    export::encode,
    gossip::GossipSums,
    sample::{Connection, SAMPLE_INTERVAL, Sample},
};
pub(crate) use self::{
    pods::{PodTally, sum_up},
    sample::{Autoscaler, BUCKETS, ClusterSums, Objects, Scaling},
};
