//! Reads and writes YAML as Go's library does, where its exact text matters.
//!
//! Flux substitutes variables in the text of an object, so the quotes in that text decide the type
//! of a value. SOPS writes a decrypted file again, and kustomize puts a hash of it into the name of
//! a Secret. All other YAML is read by `kogge_model::yaml`.
//!
//! Reading order: [`Node`], `plain` (the meaning of unquoted text), `read`, `write` with `quoting`, `folded`.

mod folded;
mod node;
mod plain;
mod quoting;
mod read;
#[cfg(test)]
mod tests;
mod write;

pub use folded::repair_folded;
pub use node::{Comment, Item, Node};
pub use read::{Error, ends_in_block, read};
pub use write::write;

/// The major version of Go's library, with the settings of its user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    /// Kubernetes and Flux use it. `yes` and `on` are booleans. It indents by 2 and folds lines.
    V2,
    /// SOPS uses it. `yes` and `on` are text. It indents by 4 and keeps comments.
    V3,
}
