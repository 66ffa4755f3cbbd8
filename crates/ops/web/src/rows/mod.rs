//! The fields of each kind that pages show, and the health that follows from them.

mod add_on;
mod binding;
mod cluster;
mod delivered;
mod event;
mod git;
mod hold;
mod node;
mod pod;
mod status;
pub mod workload;

pub use kogge_plan::Hold;

pub use self::{
    add_on::AddOn,
    binding::{Binding, Share, omission, reference},
    cluster::{Cluster, Usage},
    delivered::Delivered,
    event::Event,
    git::{Commit, GitObject, short_revision},
    hold::all_holds,
    node::Node,
    pod::Pod,
    status::{Status, Tone},
    workload::{Template, Workload},
};
