//! The errors of rendering. They are the messages of a Kustomization's Ready condition.

use kogge_api::flux::InvalidField;
use kogge_fetch::Retry;

use super::{decryption, place};
use crate::error::TreeError;
use crate::tree;

/// Nothing was rendered. Every message names the file, field or program that the user has to
/// change.
#[derive(Debug, thiserror::Error)]
pub enum BuildError {
    /// A file is invalid. Line 0 stands for the whole file.
    #[error("{}: {reason}", place(.file, *.line))]
    Invalid { file: String, line: usize, reason: String },
    /// A path in a file leads out of the root.
    #[error("{}: {path} lies outside of the repository", place(.file, 0))]
    Outside { file: String, path: String },
    /// A remote base or file that `file` mentions could not be fetched, or its key service failed.
    #[error("{file}: {reason}")]
    Remote { file: String, reason: String, retry: Retry },
    /// kustomize failed.
    #[error("{file}: kustomize: {reason}")]
    Kustomize { file: String, reason: String },
    #[error("{file} needs kustomize or kubectl on this machine, and neither is installed")]
    NoKustomize { file: String },
    /// An object needs keys. `object` has its file and its name.
    #[error(
        "{object} is encrypted with SOPS. Set spec.decryption, or annotate the object with {}: \
         disabled to apply it as it is",
        decryption::MARK
    )]
    Encrypted { object: String },
    #[error(transparent)]
    Field(#[from] InvalidField),
    #[error(transparent)]
    Tree(#[from] TreeError),
    /// A problem of this machine, such as a full disk.
    #[error("could not prepare the build on this machine")]
    Machine(#[from] std::io::Error),
}

impl BuildError {
    /// Whether a path or a symlink leads out of the repository.
    pub fn leaves_root(&self) -> bool {
        match self {
            Self::Outside { .. } => true,
            Self::Tree(TreeError::Symlink { reason, .. }) => *reason == tree::OUTSIDE,
            _ => false,
        }
    }

    /// The earliest time for the next build, if a server has caused the error.
    pub fn retry(&self) -> Option<Retry> {
        if let Self::Remote { retry, .. } = self { Some(*retry) } else { None }
    }

    pub(crate) fn invalid(file: &str, line: usize, reason: impl Into<String>) -> Self {
        Self::Invalid { file: file.to_owned(), line, reason: reason.into() }
    }
}
