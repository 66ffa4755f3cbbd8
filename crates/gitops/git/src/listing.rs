//! All files below a directory of a source, as Flux's artifact has them.

use std::collections::BTreeMap;

use gix::ObjectId;

use crate::error::TreeError;
use crate::path::join;
use crate::source::{ChildKind, Node, Source};
use crate::tree::Tree;

/// The most entries of a listing. A few small trees can describe billions of files.
pub(crate) const MAX_ENTRIES: usize = 200_000;
/// The most bytes that [`Tree::list`] holds in memory.
const MAX_BYTES: usize = 100 << 20;

impl Tree {
    /// Reads all files below the directory, by their path from it. Leaves out the files that
    /// `.sourceignore` and the patterns `ignore` exclude. Only a checkout follows symlinks to
    /// directories.
    pub fn list(&self, ignore: Option<&str>) -> Result<BTreeMap<String, Vec<u8>>, TreeError> {
        let source = Source::of(self, ignore);
        let mut files = BTreeMap::new();
        let mut bytes = 0;
        for (path, id) in files_below(&source, self.id(), self.path())? {
            let content = source.read(&join(self.path(), &path), id)?;
            bytes += content.len();
            if bytes > MAX_BYTES {
                return Err(too_large(self.path(), format!("{} MiB", MAX_BYTES >> 20)));
            }
            files.insert(path, content);
        }
        Ok(files)
    }
}

/// The files below the directory `top`, each with its path from there.
pub(crate) fn files_below(
    source: &Source,
    directory: ObjectId,
    top: &str,
) -> Result<Vec<(String, ObjectId)>, TreeError> {
    let mut files = Vec::new();
    let mut entries = 0;
    let mut to_visit = vec![(String::new(), directory)];
    while let Some((below, directory)) = to_visit.pop() {
        for child in source.children(directory, &join(top, &below))? {
            entries += 1;
            if entries > MAX_ENTRIES {
                return Err(too_large(top, format!("{MAX_ENTRIES} files")));
            }
            let path = join(&below, &child.name);
            match child.kind {
                ChildKind::Directory => to_visit.push((path, child.id)),
                ChildKind::File => files.push((path, child.id)),
                ChildKind::Symlink => match source.find(&join(top, &path)) {
                    Ok(Node::File { id, .. }) => files.push((path, id)),
                    Ok(Node::Directory { id, .. }) if source.is_checkout() => {
                        to_visit.push((path, id));
                    }
                    Err(error) if source.is_checkout() => return Err(error),
                    _ => {}
                },
            }
        }
    }
    Ok(files)
}

pub(crate) fn too_large(directory: &str, limit: String) -> TreeError {
    TreeError::TooLarge { path: format!("./{directory}"), limit }
}
