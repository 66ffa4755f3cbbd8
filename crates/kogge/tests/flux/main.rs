//! Flux's kinds on simulated clusters, with the built binary, kubectl, git and helm.

#[path = "../common/mod.rs"]
mod common;
#[path = "../lines/mod.rs"]
mod lines;
#[path = "../scenarios"]
mod scenarios {
    pub mod helm;
}

mod argocd;
mod charts;
mod complaints;
mod followed;
mod health;
mod notify;
mod releases;
mod render;
mod sources;
mod variables;
