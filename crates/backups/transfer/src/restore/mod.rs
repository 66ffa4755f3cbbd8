//! Restores a backup, or compares it with a target.
//!
//! Reading order: `plan` (the objects in order), `run` (rounds and waves), `round` and `write` (one
//! object), `checkpoint` (the state after an interruption). `preview` makes the same decisions from
//! the objects that `read_back` finds. `volumes` then checks the PVCs, and `rebind` replaces one.

mod checkpoint;
mod failure;
mod namespaces;
mod options;
mod placement;
mod plan;
mod preview;
mod read_back;
mod rebind;
mod restored;
mod round;
mod run;
mod volumes;
mod write;

pub use self::{
    checkpoint::Checkpoint,
    options::{Contents, Restoring, Save},
    preview::{compare, dry_run},
    restored::Restored,
    run::restore,
};
