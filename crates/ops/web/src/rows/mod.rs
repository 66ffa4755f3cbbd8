//! The fields of each kind that pages show, and the health that follows from them.

mod application;
mod binding;
mod cluster;
mod event;
mod git;
mod hold;
mod node;
mod owner;
mod pod;
mod status;
pub mod viewed;
pub mod workload;

pub use kogge_plan::Hold;

pub use self::{
    application::{Application, Catalog},
    binding::{Binding, Share, omission, reference},
    cluster::{Cluster, Usage},
    event::Event,
    git::{Commit, GitObject, short_revision},
    hold::all_holds,
    node::Node,
    owner::Owner,
    pod::Pod,
    status::{Status, Tone},
    workload::{Template, Workload},
};
