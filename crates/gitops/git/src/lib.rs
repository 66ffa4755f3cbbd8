//! Fetches a Git reference, reads its tree without a checkout, and renders it to Kubernetes
//! objects.
//!
//! gix works in process, so the machine needs no git. Local repositories are read in place. https
//! uses `kogge_fetch`, since gix's own clients need curl, OpenSSL or aws-lc. ssh uses the
//! `ssh` program, as git does. Only a `kustomization.yaml` needs another program, kustomize or
//! kubectl.
//!
//! All functions block, and only a sign-in at a cloud reads the date. Fetched commits stay readable
//! if a later fetch fails. Reading order: [`Reference`], [`Repository`], [`Tree`], [`Composition`],
//! [`Renderer`]. [`init_with`] and [`commit_all`] write repositories.

mod assemble;
mod changes;
mod checkout;
mod compose;
mod directory;
mod error;
mod ignore;
mod large_trees;
mod listing;
mod objects;
mod origin;
pub mod path;
mod queue;
mod range;
mod reference;
mod remote;
mod render;
mod repository;
mod services;
mod signature;
mod source;
mod space;
mod store;
mod submodules;
mod tree;
mod working_dir;
mod write;

pub use assemble::{File, Listing};
pub use compose::{Composition, Include};
pub use directory::Directory;
pub use error::{ComposeError, FetchError, TreeError};
pub use kogge_goyaml::repair_folded;
pub use queue::UNPACKING;
pub use range::{Range, version_of};
pub use reference::{Reference, Revision};
pub use remote::{Access, Credentials, Remote};
pub use render::{
    BuildError, Confined, Decryption, DecryptionKeys, KUSTOMIZATIONS, Lookup, Options,
    RenderedObject, Renderer, Start, Variables, add_keys, finish_objects, read_kustomization,
    render, render_chart_output, run_offline, try_system_calls,
};
pub use repository::{Commit, Repository};
pub use services::GitHubApp;
pub use signature::{SignatureError, TrustedKeys};
pub use space::{Charged, Quota, lacks_space, on_disk, space_of};
pub use tree::Tree;
pub use write::{Author, WriteError, commit_all, init_with};
