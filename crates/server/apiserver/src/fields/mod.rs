//! Field ownership: sets of paths, and the `managedFields` of objects.
//!
//! Reading order: `path` and `set` (the data), `shape` (ownership of a value by its schema),
//! `extract`, `compare` and `combine` (the traversals), `managed` (the wire format), `update`
//! (ownership after a write that is not an apply). `patch/apply.rs` implements apply.
//! docs/internals/server-side-apply.md has the rules.

pub mod combine;
pub mod compare;
pub mod extract;
pub mod managed;
pub mod path;
pub mod set;
pub mod shape;
#[cfg(test)]
pub(crate) mod tests;
mod update;

pub(crate) use self::update::{record, zero};
pub use self::{
    managed::Write,
    update::{on_create, on_update},
};
