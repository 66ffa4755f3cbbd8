//! Reads the files of a commit without a checkout.
//!
//! Symlinks are followed within the commit's tree. A symlink that leaves it, that has no target, or
//! that is part of a loop is an error. Reading order: [`Tree`], then [`Files`].

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use gix::objs::tree::EntryKind;
use gix::{ObjectId, ThreadSafeRepository};

use crate::error::{Source, TreeError};
use crate::path::{join, normal, resolve, split};
use crate::store::{Lease, Store};
use crate::working_dir::WorkingDir;

/// The number of symlinks that one lookup follows, as in Linux.
const MAX_LINKS: usize = 40;
/// The largest size of a file in bytes.
const MAX_SIZE: u64 = 16 << 20;

/// The file with patterns of paths that Flux excludes from a source.
pub(crate) const IGNORE_FILE: &str = ".sourceignore";

pub(crate) const OUTSIDE: &str = "is outside of the repository";
pub(crate) const MISSING: &str = "does not exist";
const LOOP: &str = "leads through too many symlinks";

/// A directory of a commit or of another source. It also gives access to the other files of the
/// source.
#[derive(Debug, Clone)]
pub struct Tree {
    store: Objects<ThreadSafeRepository>,
    /// Describes the source in errors: `commit <hash>`.
    name: String,
    root: ObjectId,
    id: ObjectId,
    path: String,
    /// The `.sourceignore` files of the directories above `path`.
    above: Vec<ObjectId>,
    _lease: Option<Arc<Lease>>,
    /// Set if the tree is read as a checkout.
    pub(crate) checkout: Option<Arc<Edits>>,
}

/// The files that a checkout has in place of those of its commit, by their path from the root.
pub(crate) type Edits = BTreeMap<String, (ObjectId, Vec<u8>)>;

/// The place of a tree's objects.
#[derive(Debug, Clone)]
enum Objects<Repository> {
    Git(Repository),
    Disk(Arc<WorkingDir>),
}

impl Tree {
    /// A directory of this machine, read in place. Its hash does not identify its content, so it
    /// is for [`render`](crate::render) and not for a [`Renderer`](crate::Renderer).
    pub fn of_directory(root: &Path) -> Self {
        let disk = WorkingDir::default();
        let name = format!("directory {}", root.display());
        let id = disk.id(root.to_owned());
        Self::new(Objects::Disk(Arc::new(disk)), name, id, None)
    }

    fn new(
        store: Objects<ThreadSafeRepository>,
        name: String,
        id: ObjectId,
        lease: Option<Arc<Lease>>,
    ) -> Self {
        let path = String::new();
        Self { store, name, root: id, id, path, above: Vec::new(), _lease: lease, checkout: None }
    }

    pub(crate) fn root(store: &Store, id: ObjectId, name: String) -> Self {
        Self::new(Objects::Git(store.repository.clone()), name, id, Some(store.lease.clone()))
    }

    pub(crate) fn of_commit(store: &Store, commit: &str) -> Result<Self, TreeError> {
        let repository = store.repository.to_thread_local();
        let name = format!("commit {commit}");
        let object = |error: Source| TreeError::object(&name, error);
        let id = ObjectId::from_hex(commit.as_bytes()).map_err(|error| object(error.into()))?;
        let found = repository.find_commit(id).and_then(|it| it.tree_id().map(gix::Id::detach));
        let root = found.map_err(|error| object(error.into()))?;
        Ok(Self::root(store, root, name))
    }

    /// Another directory of the same source. `path` is its path from the root.
    pub fn at(&self, path: &str) -> Result<Self, TreeError> {
        let files = self.files();
        let missing = |reason: Option<&str>| TreeError::PathMissing {
            path: path.to_owned(),
            within: self.name.clone(),
            reason: reason.map(str::to_owned),
        };
        let found = match normal(path) {
            Some(wanted) => files.find(&wanted)?,
            None => Found::Missing,
        };
        let (id, path) = match found {
            Found::Directory { id, path } => (id, path),
            Found::File { .. } => return Err(missing(Some("it is a file, not a directory"))),
            Found::Submodule => {
                return Err(missing(Some(
                    "it is a submodule, and spec.recurseSubmodules is not set",
                )));
            }
            Found::Missing => return Err(missing(None)),
        };
        let above = files.ignores_above(&path);
        Ok(Self { id, path, above, ..self.clone() })
    }

    /// Git's id of the whole source's tree: `sha1:<hex>`.
    pub fn digest(&self) -> String {
        format!("sha1:{}", self.root)
    }

    /// The path from the root, with symlinks resolved and without slashes at its ends. Empty for
    /// the root.
    pub fn path(&self) -> &str {
        &self.path
    }

    /// Identifies the content of the directory and the `.sourceignore` files above it. Other
    /// changes of a commit do not affect it.
    pub fn hash(&self) -> String {
        let above = self.above.iter().map(|id| format!("+{id}"));
        let edits = self.checkout.iter().flat_map(|edits| {
            let files = edits.iter().map(|(path, (id, _))| format!(" {path}={id}"));
            std::iter::once(" checkout".to_owned()).chain(files)
        });
        format!("{}{}", self.id, above.chain(edits).collect::<String>())
    }

    /// Reads any file of the commit. `file` is its path from the root.
    pub fn read(&self, file: &str) -> Result<Vec<u8>, TreeError> {
        let files = self.files();
        match files.find(file)? {
            Found::File { id, .. } => files.read(file, id),
            _ => Err(TreeError::object(file, "it is not a file")),
        }
    }

    pub(crate) fn id(&self) -> ObjectId {
        self.id
    }

    /// The store with the objects of this tree.
    pub(crate) fn objects(&self) -> Result<gix::Repository, Source> {
        match &self.store {
            Objects::Git(store) => Ok(store.to_thread_local()),
            Objects::Disk(_) => Err(format!("{} is not in Git", self.name).into()),
        }
    }

    pub(crate) fn files(&self) -> Files {
        let objects = match &self.store {
            Objects::Git(store) => Objects::Git(store.to_thread_local()),
            Objects::Disk(disk) => Objects::Disk(Arc::clone(disk)),
        };
        Files { objects, root: self.root }
    }
}

/// The object at a path.
pub(crate) enum Found {
    /// `path` is the real path, with symlinks resolved.
    Directory {
        id: ObjectId,
        path: String,
    },
    File {
        id: ObjectId,
        path: String,
    },
    Submodule,
    Missing,
}

/// Looks up paths of one commit and reads their content.
#[derive(Debug)]
pub(crate) struct Files {
    objects: Objects<gix::Repository>,
    root: ObjectId,
}

impl Files {
    pub fn find(&self, path: &str) -> Result<Found, TreeError> {
        self.follow(path, MAX_LINKS)
    }

    fn follow(&self, path: &str, links: usize) -> Result<Found, TreeError> {
        let mut at = self.root;
        let mut walked = String::new();
        let mut parts = path.split('/').filter(|it| !it.is_empty()).peekable();
        while let Some(part) = parts.next() {
            let Some((kind, id)) = self.child(at, part) else { return Ok(Found::Missing) };
            let here = join(&walked, part);
            let is_last = parts.peek().is_none();
            match kind {
                EntryKind::Tree => (at, walked) = (id, here),
                EntryKind::Link => {
                    let rest: Vec<&str> = parts.collect();
                    return self.through(id, &here, &rest.join("/"), links);
                }
                EntryKind::Commit => return Ok(Found::Submodule),
                EntryKind::Blob | EntryKind::BlobExecutable if is_last => {
                    return Ok(Found::File { id, path: here });
                }
                _ => return Ok(Found::Missing),
            }
        }
        Ok(Found::Directory { id: at, path: walked })
    }

    /// Follows the symlink `file` and looks up `rest` in its target, or the target itself if `rest`
    /// is empty.
    fn through(
        &self,
        link: ObjectId,
        file: &str,
        rest: &str,
        links: usize,
    ) -> Result<Found, TreeError> {
        let target = String::from_utf8_lossy(&self.blob(link).unwrap_or_default()).into_owned();
        let broken =
            |reason| TreeError::Symlink { file: file.to_owned(), target: target.clone(), reason };
        let next = resolve(split(file).0, &target).ok_or_else(|| broken(OUTSIDE))?;
        if links == 0 {
            return Err(broken(LOOP));
        }
        match self.follow(&join(&next, rest), links - 1)? {
            Found::Missing if rest.is_empty() => Err(broken(MISSING)),
            found => Ok(found),
        }
    }

    fn child(&self, tree: ObjectId, name: &str) -> Option<(EntryKind, ObjectId)> {
        match &self.objects {
            Objects::Git(repository) => crate::large_trees::child(repository, tree, name),
            Objects::Disk(disk) => disk.child(tree, name),
        }
    }

    /// Lists the names, kinds and objects of a directory's entries.
    pub fn list(
        &self,
        directory: ObjectId,
        path: &str,
    ) -> Result<Vec<(String, EntryKind, ObjectId)>, TreeError> {
        let failed = |error: Source| TreeError::object(format!("directory {path:?}"), error);
        let tree = match &self.objects {
            Objects::Git(repository) => repository.find_tree(directory),
            Objects::Disk(disk) => return disk.list(directory).map_err(|it| failed(it.into())),
        };
        let tree = tree.map_err(|it| failed(it.into()))?;
        let mut entries = Vec::new();
        for entry in tree.iter() {
            let entry = entry.map_err(|it| failed(it.into()))?;
            entries.push((entry.filename().to_string(), entry.mode().kind(), entry.object_id()));
        }
        Ok(entries)
    }

    /// The size of a file in bytes.
    pub fn size(&self, file: &str, id: ObjectId) -> Result<u64, TreeError> {
        match &self.objects {
            Objects::Git(repository) => {
                Ok(repository.find_header(id).map_err(|it| TreeError::object(file, it))?.size())
            }
            Objects::Disk(disk) => disk.size(id).map_err(|it| TreeError::object(file, it)),
        }
    }

    /// Reads a file. `file` is its path, for errors.
    pub fn read(&self, file: &str, id: ObjectId) -> Result<Vec<u8>, TreeError> {
        if self.size(file, id)? > MAX_SIZE {
            let limit = format!("{} MiB", MAX_SIZE >> 20);
            return Err(TreeError::TooLarge { path: file.to_owned(), limit });
        }
        self.blob(id).map_err(|it| TreeError::object(file, it))
    }

    fn blob(&self, id: ObjectId) -> Result<Vec<u8>, Source> {
        match &self.objects {
            Objects::Git(repository) => Ok(repository.find_blob(id)?.detach().data),
            Objects::Disk(disk) => Ok(disk.read(id)?),
        }
    }

    /// The `.sourceignore` file of a directory. Ignores a broken symlink.
    pub fn ignore_file(&self, directory: &str) -> Option<ObjectId> {
        match self.find(&join(directory, IGNORE_FILE)) {
            Ok(Found::File { id, .. }) => Some(id),
            _ => None,
        }
    }

    fn ignores_above(&self, path: &str) -> Vec<ObjectId> {
        let mut directories = Vec::new();
        let mut at = path;
        while !at.is_empty() {
            (at, _) = split(at);
            directories.push(at);
        }
        directories.into_iter().rev().filter_map(|it| self.ignore_file(it)).collect()
    }
}
