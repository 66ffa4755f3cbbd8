//! The fields of each kind that pages show, and the health that follows from them.

pub mod alarms;
mod binding;
mod catalog;
mod cluster;
mod event;
pub mod foreign;
mod git;
mod hold;
mod node;
mod owner;
mod pod;
mod rollout;
mod status;
pub mod viewed;
pub mod workload;

pub use kogge_plan::Hold;

pub use self::{
    binding::{Binding, Share, omission, reference},
    catalog::{Application, Catalog},
    cluster::{Cluster, Usage},
    event::Event,
    foreign::{Foreign, Reach},
    git::{Commit, GitObject, short_revision},
    hold::all_holds,
    node::Node,
    owner::Owner,
    pod::Pod,
    rollout::Rollout,
    status::{Status, Tone},
    workload::{Template, Workload},
};
