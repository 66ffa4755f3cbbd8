//! Copies objects between a Kubernetes API and a bucket.
//!
//! [`take`] writes a backup, and [`restore`] writes its objects to a target. [`dry_run`] and
//! [`compare`] only read the target. The crate `backup` makes the decisions, and `bucket` has the
//! files. Each call works on a blocking thread of its own, and stops when its future is dropped.
//!
//! Reading order: `api` (requests, discovery, pages), `take`, `restore`.

mod api;
mod error;
mod limits;
mod log;
mod restore;
mod take;
#[cfg(test)]
mod tests;
mod thread;

pub use self::{
    error::Error,
    limits::{Limits, Progress},
    restore::{Checkpoint, Contents, Restored, Restoring, Save, compare, dry_run, restore},
    take::{Filter, Take, Taken, take},
};
