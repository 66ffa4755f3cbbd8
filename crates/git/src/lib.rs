//! Fetches a Git reference, reads its tree without a checkout, and renders it to Kubernetes
//! objects.
//!
//! gix works in process, so the machine needs no git. Local repositories are read in place. https
//! uses ureq (rustls with ring), since gix's own clients need curl, OpenSSL or aws-lc. ssh uses the
//! `ssh` program, as git does. Only a `kustomization.yaml` needs another program, kustomize or
//! kubectl.
//!
//! All functions block, and none reads the clock. Commits that were fetched stay readable if a
//! later fetch fails. Reading order: [`Reference`], [`Repository`], [`Tree`], [`Renderer`].
//! [`init_with`] and [`commit_all`] write repositories.

mod directory;
mod error;
mod ignore;
mod listing;
mod objects;
mod origin;
mod path;
mod range;
mod reference;
mod remote;
mod render;
mod repository;
mod source;
mod store;
mod tree;
mod write;

pub use directory::Directory;
pub use error::{FetchError, TreeError};
pub use reference::{Reference, Revision};
pub use remote::{Access, Credentials, Remote};
pub use render::{
    BuildError, KUSTOMIZATIONS, Options, RenderedObject, Renderer, render, try_system_calls,
};
pub use repository::{Commit, Repository};
pub use tree::Tree;
pub use write::{Author, WriteError, commit_all, init_with};
