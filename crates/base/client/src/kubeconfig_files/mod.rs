//! Finds and reads the kubeconfig files of a user, as kubectl does.
//!
//! `loaded` reads and merges the files, and `access` takes a hub's address and credentials from a
//! context. Both work on a [`document`]. `pod` needs no file.

mod access;
pub mod document;
mod loaded;
mod pod;

pub use self::{access::Access, loaded::Loaded, pod::in_pod};
