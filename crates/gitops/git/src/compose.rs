//! Makes the tree of a GitRepository from its commit: with submodules, with some directories only,
//! and with files of other sources.
//!
//! The result is a tree in the repository's own store. That store gets copies of all other files,
//! so the tree stays readable whatever happens to their sources.

use std::sync::Arc;

use gix::ObjectId;
use gix::objs::tree::EntryKind;

use crate::error::{ComposeError, Source as Cause};
use crate::listing::files_below;
use crate::objects::{Entry, copy, write_tree};
use crate::path::{join, normal};
use crate::remote::Remote;
use crate::repository::Repository;
use crate::source::{Node, Source};
use crate::space::Quota;
use crate::store::Store;
use crate::submodules;
use crate::tree::{Found, Tree};

/// The fields of a GitRepository that change its tree. They apply in this order.
#[derive(Debug, Default)]
pub struct Composition {
    /// Submodules are fetched if this is set. It is the remote of the commit, and gives them its
    /// limits, its proxy, and on its own host its credentials.
    pub submodules: Option<Remote>,
    /// Leaves out the submodules with `update = none`, as git does and Flux does not.
    pub skips_inactive: bool,
    /// The paths to keep. Empty keeps all.
    pub sparse: Vec<String>,
    pub includes: Vec<Include>,
    /// Gets the bytes of included files.
    pub quota: Option<Arc<dyn Quota>>,
}

/// A file or a directory of another source.
#[derive(Debug)]
pub struct Include {
    /// The name of that source, for errors.
    pub name: String,
    pub source: Tree,
    /// The `spec.ignore` of that source.
    pub ignore: Option<String>,
    pub from: String,
    /// The target path, which must not exist yet.
    pub to: String,
}

impl Repository {
    /// The root of a fetched commit after the changes of `composition`. Only a submodule's commit
    /// that is not cached causes a request.
    pub fn compose(&self, commit: &str, composition: &Composition) -> Result<Tree, ComposeError> {
        let _one_at_a_time = self.start_writing();
        let store = self.store();
        let fetched = Tree::of_commit(&store, commit)?;
        let mut draft = Draft { store, commit, root: fetched.id() };
        let sparse = sparse_paths(&composition.sparse)?;
        if let Some(remote) = &composition.submodules {
            let entries =
                submodules::fetch(self, &fetched, remote, &sparse, composition.skips_inactive)?;
            draft.write(Some(draft.root), entries)?;
        } else {
            self.retain_submodules(&[]);
        }
        if !sparse.is_empty() {
            draft.keep_only(&sparse)?;
        }
        for include in &composition.includes {
            let failed = |source| ComposeError::Include { name: include.name.clone(), source };
            let entries = draft.copy(include, composition.quota.as_deref()).map_err(failed)?;
            draft.write(Some(draft.root), entries)?;
        }
        if draft.root != fetched.id() {
            draft.store.record(draft.root)?;
        }
        self.made(draft.root);
        Ok(draft.tree())
    }
}

/// The paths in normal form. Empty if one of them is the root.
fn sparse_paths(given: &[String]) -> Result<Vec<String>, ComposeError> {
    let read = |path: &String| normal(path).ok_or_else(|| ComposeError::Sparse(path.clone()));
    let paths: Vec<String> = given.iter().map(read).collect::<Result<_, _>>()?;
    Ok(if paths.iter().any(String::is_empty) { Vec::new() } else { paths })
}

/// The tree after the steps so far.
struct Draft<'a> {
    store: Store,
    commit: &'a str,
    root: ObjectId,
}

impl Draft<'_> {
    fn tree(&self) -> Tree {
        Tree::root(&self.store, self.root, format!("commit {}", self.commit))
    }

    fn write(&mut self, base: Option<ObjectId>, entries: Vec<Entry>) -> Result<(), ComposeError> {
        let written = write_tree(&self.store.repository.to_thread_local(), base, entries);
        self.root = written.map_err(|it| self.store.error(it))?;
        Ok(())
    }

    fn keep_only(&mut self, paths: &[String]) -> Result<(), ComposeError> {
        let files = self.tree().files();
        let mut entries = Vec::new();
        for path in paths {
            match files.find(path)? {
                Found::Directory { id, .. } => entries.push((path.clone(), EntryKind::Tree, id)),
                Found::File { id, .. } => entries.push((path.clone(), EntryKind::Blob, id)),
                Found::Submodule => {}
                Found::Missing => return Err(ComposeError::Sparse(path.clone())),
            }
        }
        self.write(None, entries)
    }

    /// Copies the files of an include into the store, and returns their new entries.
    fn copy(&self, include: &Include, quota: Option<&dyn Quota>) -> Result<Vec<Entry>, Cause> {
        let Include { from, to, .. } = include;
        let target = normal(to).ok_or_else(|| format!("toPath {to} leaves the repository"))?;
        if !self.is_free(&target)? {
            return Err(format!("toPath {to} exists already; choose a new path").into());
        }
        let source = Source::of(&include.source, include.ignore.as_deref());
        let files = match normal(from).map(|it| source.find(&it)).transpose()? {
            Some(Node::Directory { id, path }) => files_below(&source, id, &path)?,
            Some(Node::File { id, .. }) => vec![(String::new(), id)],
            _ => return Err(format!("fromPath {from} is not in its artifact").into()),
        };
        let theirs = include.source.objects()?;
        let ours = self.store.repository.to_thread_local();
        let entry = |(path, id): (String, ObjectId)| {
            copy(&theirs, &ours, id, quota)?;
            Ok((join(&target, &path), EntryKind::Blob, id))
        };
        files.into_iter().map(entry).collect()
    }

    /// Whether a new entry at `path` replaces nothing but a submodule that was not fetched.
    fn is_free(&self, path: &str) -> Result<bool, Cause> {
        let store = self.store.repository.to_thread_local();
        let root = store.find_tree(self.root)?;
        let ends = path.match_indices('/').map(|(at, _)| at).chain([path.len()]);
        for end in ends.filter(|it| *it > 0) {
            match root.lookup_entry(path[..end].split('/'))?.map(|it| it.mode().kind()) {
                None | Some(EntryKind::Commit) => return Ok(true),
                Some(EntryKind::Tree) => {}
                Some(_) => break,
            }
        }
        Ok(false)
    }
}
