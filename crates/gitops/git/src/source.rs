//! The files of a commit that are part of the source. For a build, a file that `.sourceignore` or
//! `spec.ignore` excludes does not exist, not even a `kustomization.yaml`.
//!
//! `spec.ignore` is the strongest list. The `.sourceignore` files follow, from the deepest
//! directory up. The built-in list is the weakest. It applies only to the listing of a directory,
//! not to a file that a kustomization mentions.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use gix::ObjectId;
use gix::objs::tree::EntryKind;

use crate::error::TreeError;
use crate::ignore::Patterns;
use crate::path::{join, split};
use crate::tree::{Edits, Files, Found, IGNORE_FILE, Tree};

pub(crate) struct Source {
    files: Files,
    spec: Patterns,
    built_in: Patterns,
    /// Whether `.sourceignore` files apply.
    has_lists: bool,
    /// The patterns of the `.sourceignore` files that apply in a directory.
    known: RefCell<BTreeMap<String, Patterns>>,
    checkout: Option<Arc<Edits>>,
}

/// The object at a path.
pub(crate) enum Node {
    /// `path` is the real path, with symlinks resolved.
    File {
        id: ObjectId,
        path: String,
    },
    Directory {
        id: ObjectId,
        path: String,
    },
    /// Excluded, with the name of the list that excludes it.
    Excluded(String),
    Submodule,
    Missing,
}

/// An entry of a directory.
pub(crate) struct Child {
    pub name: String,
    pub id: ObjectId,
    pub kind: ChildKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ChildKind {
    File,
    Directory,
    /// Not followed, as in Flux.
    Symlink,
}

impl Source {
    /// The source with all files of `tree`'s commit.
    pub fn of(tree: &Tree, ignore: Option<&str>) -> Self {
        let mut spec = Patterns::default();
        spec.add("spec.ignore", "", ignore.unwrap_or_default().as_bytes());
        let known = RefCell::default();
        let checkout = tree.checkout.clone();
        let has_lists = checkout.is_none();
        let built_in = if has_lists { Patterns::built_in() } else { Patterns::default() };
        Self { files: tree.files(), spec, built_in, has_lists, known, checkout }
    }

    pub fn is_checkout(&self) -> bool {
        self.checkout.is_some()
    }

    fn edit(&self, file: &str) -> Option<&(ObjectId, Vec<u8>)> {
        self.checkout.as_ref()?.get(file)
    }

    /// A source without any excluded file, as a clone.
    pub fn whole(tree: &Tree) -> Self {
        Self { built_in: Patterns::default(), has_lists: false, ..Self::of(tree, None) }
    }

    /// Looks up a path and follows symlinks. Ignores the built-in list.
    pub fn find(&self, path: &str) -> Result<Node, TreeError> {
        if let Some((id, _)) = self.edit(path) {
            return Ok(Node::File { id: *id, path: path.to_owned() });
        }
        Ok(match self.files.find(path)? {
            Found::Directory { id, path } => Node::Directory { id, path },
            Found::File { id, path } => match self.decision(&path, false)? {
                Some((true, list)) => Node::Excluded(list),
                _ => Node::File { id, path },
            },
            Found::Submodule => Node::Submodule,
            Found::Missing => Node::Missing,
        })
    }

    /// Lists the entries of a directory by name, without submodules and excluded files.
    pub fn children(&self, directory: ObjectId, path: &str) -> Result<Vec<Child>, TreeError> {
        let mut children = Vec::new();
        for (name, kind, id) in self.files.list(directory, path)? {
            // Git never writes such names, and they would lead to other directories.
            if matches!(name.as_str(), "." | "..") || name.contains('/') {
                continue;
            }
            let kind = match kind {
                EntryKind::Tree => ChildKind::Directory,
                EntryKind::Blob | EntryKind::BlobExecutable => ChildKind::File,
                EntryKind::Link => ChildKind::Symlink,
                EntryKind::Commit => continue,
            };
            if kind == ChildKind::Directory || !self.excludes(&join(path, &name))? {
                children.push(Child { name, id, kind });
            }
        }
        Ok(children)
    }

    pub fn size(&self, file: &str, id: ObjectId) -> Result<u64, TreeError> {
        self.files.size(file, id)
    }

    pub fn read(&self, file: &str, id: ObjectId) -> Result<Vec<u8>, TreeError> {
        self.edit(file).map_or_else(|| self.files.read(file, id), |(_, it)| Ok(it.clone()))
    }

    /// The list of patterns that excludes a directory. A later pattern may still include a file in
    /// it.
    pub fn excludes_directory(&self, path: &str) -> Result<Option<String>, TreeError> {
        let decision = if path.is_empty() { None } else { self.decision(path, true)? };
        Ok(decision.filter(|(excluded, _)| *excluded).map(|(_, list)| list))
    }

    /// Whether the listing of a directory omits a file.
    fn excludes(&self, file: &str) -> Result<bool, TreeError> {
        let decision = self.decision(file, false)?.map(|(excluded, _)| excluded);
        let built_in = || self.built_in.decision(file, false).is_some_and(|(excluded, _)| excluded);
        Ok(decision.unwrap_or_else(built_in))
    }

    /// Whether a path is excluded, and the list that decides. Ignores the built-in list.
    fn decision(
        &self,
        path: &str,
        is_directory: bool,
    ) -> Result<Option<(bool, String)>, TreeError> {
        let named = |(excluded, list): (bool, &str)| (excluded, list.to_owned());
        if let Some(found) = self.spec.decision(path, is_directory) {
            return Ok(Some(named(found)));
        }
        Ok(self.patterns(split(path).0)?.decision(path, is_directory).map(named))
    }

    fn patterns(&self, directory: &str) -> Result<Patterns, TreeError> {
        if let Some(known) = self.known.borrow().get(directory) {
            return Ok(known.clone());
        }
        let mut patterns = match directory {
            "" => Patterns::default(),
            below => self.patterns(split(below).0)?,
        };
        if let Some(id) = self.files.ignore_file(directory).filter(|_| self.has_lists) {
            let file = join(directory, IGNORE_FILE);
            patterns.add(&file, directory, &self.files.read(&file, id)?);
        }
        self.known.borrow_mut().insert(directory.to_owned(), patterns.clone());
        Ok(patterns)
    }
}
