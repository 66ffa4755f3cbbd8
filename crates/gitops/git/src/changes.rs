//! Finds the directories in which two versions of a source differ.

use std::collections::{BTreeMap, BTreeSet};

use gix::objs::tree::EntryKind;

use crate::error::TreeError;
use crate::path::join;
use crate::tree::Tree;

/// A few Git objects can describe any number of directories.
const MAX_DIRECTORIES: usize = 20_000;

impl Tree {
    /// The paths of the directories with a change at any depth, this one included. Removed
    /// directories are omitted, and so is everything after the first 20,000.
    pub fn changed_directories(&self, older: &Self) -> Result<BTreeSet<String>, TreeError> {
        let files = self.files();
        let older_files = older.files();
        let mut changed = BTreeSet::new();
        let mut to_visit = vec![(self.path().to_owned(), self.id(), Some(older.id()))];
        while let Some((path, id, before)) = to_visit.pop() {
            if before == Some(id) || changed.len() + to_visit.len() >= MAX_DIRECTORIES {
                continue;
            }
            let before = before.map(|it| older_files.list(it, &path)).transpose()?;
            let before =
                before.into_iter().flatten().filter(|(_, kind, _)| *kind == EntryKind::Tree);
            let before: BTreeMap<_, _> = before.map(|(name, _, id)| (name, id)).collect();
            for (name, kind, id) in files.list(id, &path)? {
                let before = before.get(&name).copied();
                if kind == EntryKind::Tree && before != Some(id) {
                    to_visit.push((join(&path, &name), id, before));
                }
            }
            changed.insert(path);
        }
        Ok(changed)
    }
}

#[cfg(test)]
mod tests {
    use crate::Directory;

    fn directory(files: &[(&str, &str)]) -> Directory {
        let files = files.iter().map(|it| (it.0.to_owned(), it.1.as_bytes().to_vec()));
        Directory::of(&files.collect()).unwrap()
    }

    #[test]
    fn changed_and_new_directories_are_listed_with_their_parents() {
        let older = directory(&[("apps/a/x", "1"), ("apps/b/x", "1"), ("gone/x", "1")]);
        let newer = directory(&[("apps/a/x", "1"), ("apps/b/x", "2"), ("new/deep/x", "1")]);
        let older = older.tree("").unwrap();
        let newer = newer.tree("").unwrap();
        let changed = Vec::from_iter(newer.changed_directories(&older).unwrap());
        assert_eq!(changed, ["", "apps", "apps/b", "new", "new/deep"]);
        assert!(newer.changed_directories(&newer).unwrap().is_empty());
    }
}
