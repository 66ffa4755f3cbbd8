//! Makes a tree from files of other trees and from files in memory, for an ExternalArtifact.
//!
//! The store gets copies of all files, so the tree stays readable whatever happens to their sources.

use std::collections::{BTreeMap, BTreeSet, btree_map};
use std::sync::Arc;

use gix::ObjectId;
use gix::objs::tree::EntryKind;

use crate::error::{FetchError, Source as Cause, TreeError};
use crate::listing::files_below;
use crate::objects::{copy, is_storable, write_tree};
use crate::repository::Repository;
use crate::source::Source;
use crate::space::on_disk;
use crate::tree::Tree;

/// Files by their path.
pub type Listing = BTreeMap<String, File>;

/// The content of a file. Cheap to clone.
#[derive(Debug, Clone)]
pub struct File(Content);

#[derive(Debug, Clone)]
enum Content {
    Stored(Arc<Tree>, ObjectId),
    Memory(Arc<Vec<u8>>),
}

impl File {
    pub fn new(content: Vec<u8>) -> Self {
        Self(Content::Memory(Arc::new(content)))
    }

    /// `path` names the file in errors.
    pub fn read(&self, path: &str) -> Result<Vec<u8>, TreeError> {
        match &self.0 {
            Content::Stored(tree, id) => tree.files().read(path, *id),
            Content::Memory(content) => Ok(content.to_vec()),
        }
    }
}

impl Tree {
    /// Like [`Tree::list`], but reads no content.
    pub fn listing(&self, ignore: Option<&str>) -> Result<Listing, TreeError> {
        let files = files_below(&Source::of(self, ignore), self.id(), self.path())?.into_iter();
        let tree = Arc::new(self.clone());
        Ok(files.map(|(path, id)| (path, File(Content::Stored(tree.clone(), id)))).collect())
    }
}

/// The open stores of trees, by the address of the tree.
#[derive(Default)]
struct Stores(BTreeMap<usize, gix::Repository>);

impl Stores {
    fn of(&mut self, tree: &Arc<Tree>) -> Result<&gix::Repository, Cause> {
        Ok(match self.0.entry(Arc::as_ptr(tree).addr()) {
            btree_map::Entry::Occupied(it) => it.into_mut(),
            btree_map::Entry::Vacant(it) => it.insert(tree.objects()?),
        })
    }
}

impl Repository {
    /// Estimates the bytes that [`Repository::assemble`] adds to the store, without compression.
    pub fn space_for(&self, files: &Listing) -> Result<u64, FetchError> {
        let store = self.store();
        missing_bytes(&store.repository.to_thread_local(), files).map_err(|it| store.error(it))
    }

    /// Stores files as a tree. Equal files give an equal [`Tree::digest`].
    pub fn assemble(&self, files: &Listing) -> Result<Tree, FetchError> {
        self.write_with("", |store| write(store, files))
    }
}

fn missing_bytes(store: &gix::Repository, files: &Listing) -> Result<u64, Cause> {
    let mut stores = Stores::default();
    let mut seen = BTreeSet::new();
    let mut directories = BTreeSet::from([""]);
    let mut bytes = 0;
    for (path, File(content)) in files {
        directories.extend(path.match_indices('/').map(|(at, _)| &path[..at]));
        bytes += on_disk(match content {
            Content::Stored(_, id) if !seen.insert(*id) || store.has_object(id) => 0,
            Content::Stored(tree, id) => stores.of(tree)?.find_header(*id)?.size(),
            Content::Memory(content) => content.len() as u64,
        });
    }
    Ok(bytes + on_disk(1) * directories.len() as u64)
}

fn write(store: &gix::Repository, files: &Listing) -> Result<ObjectId, Cause> {
    let mut stores = Stores::default();
    let mut entries = Vec::new();
    for (path, File(content)) in files.iter().filter(|(path, _)| is_storable(path)) {
        let id = match content {
            Content::Stored(tree, id) => copy(stores.of(tree)?, store, *id, None).map(|()| *id)?,
            Content::Memory(content) => store.write_blob(content.as_slice())?.detach(),
        };
        entries.push((path.clone(), EntryKind::Blob, id));
    }
    write_tree(store, None, entries)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Directory;

    #[test]
    fn assembled_tree_outlives_its_source_and_needs_space_once() {
        let place = tempfile::tempdir().unwrap();
        let repository = Repository::open_or_init(place.path()).unwrap();
        let given =
            BTreeMap::from([("a".to_owned(), vec![1; 5000]), ("b".to_owned(), b"b".to_vec())]);
        let source = Directory::of(&given).unwrap();
        let mut files = source.tree("").unwrap().listing(Some("b")).unwrap();
        assert_eq!(repository.space_for(&files).unwrap(), 3 * 4096);
        repository.assemble(&files).unwrap();
        assert_eq!(repository.space_for(&files).unwrap(), 4096);
        files.insert("b".to_owned(), File::new(b"b".to_vec()));
        let tree = repository.assemble(&files).unwrap();
        drop(source);
        assert_eq!(tree.list(None).unwrap(), given);
    }
}
