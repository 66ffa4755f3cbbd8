//! Files from memory as a tree in a temporary store.

use std::collections::BTreeMap;

use tempfile::TempDir;

use crate::error::{FetchError, TreeError};
use crate::repository::Repository;
use crate::tree::Tree;

/// Files that belong to no source. Their trees are readable until this is dropped.
#[derive(Debug)]
pub struct Directory {
    root: Tree,
    _place: TempDir,
}

impl Directory {
    /// Stores files, given by their path.
    pub fn of(files: &BTreeMap<String, Vec<u8>>) -> Result<Self, FetchError> {
        let path = std::env::temp_dir().display().to_string();
        let place =
            tempfile::tempdir().map_err(|it| FetchError::Store { path, source: it.into() })?;
        let root = Repository::open_or_init(place.path())?.import(files, "the given files")?;
        Ok(Self { root, _place: place })
    }

    /// The directory `path`. `""`, `.` and `./` are the root.
    pub fn tree(&self, path: &str) -> Result<Tree, TreeError> {
        self.root.at(path)
    }
}
