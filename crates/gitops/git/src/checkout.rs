//! Reads a tree as the programs of Argo CD see a checkout.
//!
//! No `.sourceignore` and no built-in list excludes a file. A build reads the kustomization as it
//! is, so the fields of [`Options`](crate::Options) that Flux merges into it have no effect.

use std::sync::Arc;

use gix::ObjectId;
use ring::digest::{SHA256, digest};

use crate::error::TreeError;
use crate::listing::{MAX_ENTRIES, too_large};
use crate::path::join;
use crate::source::{ChildKind, Node, Source};
use crate::tree::{MISSING, Tree};

impl Tree {
    /// The tree as a checkout. A build finds `edits` at their paths from the root, whether or not
    /// the commit has files there.
    #[must_use]
    pub fn checkout(&self, edits: impl IntoIterator<Item = (String, Vec<u8>)>) -> Self {
        let with_id = |(path, content): (String, Vec<u8>)| {
            let mut id = [0; 20];
            id.copy_from_slice(&digest(&SHA256, &content).as_ref()[..20]);
            (path, (ObjectId::from(id), content))
        };
        let mut tree = self.clone();
        tree.checkout = Some(Arc::new(edits.into_iter().map(with_id).collect()));
        tree
    }

    /// Reads the file with this path from the root. `None` if there is none, also behind a symlink.
    pub fn file(&self, path: &str) -> Result<Option<Vec<u8>>, TreeError> {
        let source = Source::of(self, None);
        match source.find(path) {
            Ok(Node::File { id, .. }) => source.read(path, id).map(Some),
            Ok(_) | Err(TreeError::Symlink { reason: MISSING, .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The files and the symlinks of the directory, by their paths from it.
    pub fn paths(&self, is_recursive: bool) -> Result<Vec<String>, TreeError> {
        let source = Source::of(self, None);
        let mut paths = Vec::new();
        let mut entries = 0;
        let mut to_visit = vec![(String::new(), self.id())];
        while let Some((below, directory)) = to_visit.pop() {
            for child in source.children(directory, &join(self.path(), &below))? {
                entries += 1;
                if entries > MAX_ENTRIES {
                    return Err(too_large(self.path(), format!("{MAX_ENTRIES} files")));
                }
                let path = join(&below, &child.name);
                match child.kind {
                    ChildKind::Directory if is_recursive => to_visit.push((path, child.id)),
                    ChildKind::Directory => {}
                    ChildKind::File | ChildKind::Symlink => paths.push(path),
                }
            }
        }
        Ok(paths)
    }
}
