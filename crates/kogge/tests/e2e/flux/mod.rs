//! Flux's kinds on simulated clusters, with the built binary, kubectl, git and helm.

mod argo_charts;
mod argo_import;
mod argocd;
mod charts;
mod complaints;
pub(crate) mod followed;
mod health;
mod instances;
mod key_services;
pub(crate) mod notify;
mod releases;
mod render;
mod sources;
mod variables;
