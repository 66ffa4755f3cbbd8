//! Files that belong to no commit, as a tree in a temporary store.

use std::collections::BTreeMap;
use std::path::Path;

use gix::ObjectId;
use tempfile::TempDir;

use crate::error::{Source, TreeError};
use crate::objects::{write_files, write_tree};
use crate::store::Store;
use crate::tree::Tree;
use crate::write::{Ignore, WriteError, write_blobs};

/// A copy of a directory, or files from memory. Its trees are readable until it is dropped.
#[derive(Debug)]
pub struct Directory {
    root: Tree,
    _place: TempDir,
}

impl Directory {
    /// Copies the files and symlinks below `root`. Leaves out `.git`, and the directories
    /// that a `.gitignore` excludes.
    pub fn read(root: &Path) -> Result<Self, WriteError> {
        let (place, store) = temporary()?;
        let objects = store.repository.to_thread_local();
        let entries = write_blobs(&objects, root, Ignore::Directories)?;
        let id = write_tree(&objects, None, entries);
        Self::new(place, store, id, format!("directory {}", root.display()))
    }

    /// Stores files, given by their path.
    pub fn of(files: &BTreeMap<String, Vec<u8>>) -> Result<Self, WriteError> {
        let (place, store) = temporary()?;
        let id = write_files(&store.repository.to_thread_local(), files);
        Self::new(place, store, id, "the given files".to_owned())
    }

    /// The directory `path`. `""`, `.` and `./` are the root.
    pub fn tree(&self, path: &str) -> Result<Tree, TreeError> {
        self.root.at(path)
    }

    fn new(
        place: TempDir,
        store: Store,
        id: Result<ObjectId, Source>,
        name: String,
    ) -> Result<Self, WriteError> {
        let id = id.map_err(|source| WriteError::Copy { source })?;
        Ok(Self { root: Tree::root(store.repository, id, name), _place: place })
    }
}

fn temporary() -> Result<(TempDir, Store), WriteError> {
    let place = tempfile::tempdir().map_err(|it| WriteError::Copy { source: it.into() })?;
    let store =
        Store::init(place.path(), 1).map_err(|it| WriteError::Copy { source: it.into() })?;
    Ok((place, store))
}
