//! The objects of a backup: their JSON in a temporary file, and an index in memory.

use std::collections::BTreeMap;

use super::scratch::{Piece, Scratch};
use crate::{entry_path::EntryPath, error::Result};

/// Entries by resource, and then by version. The preferred version has the empty name.
type Index = BTreeMap<String, BTreeMap<String, Vec<Entry>>>;

/// The name of an object, and its place in the temporary file.
#[derive(Clone, Debug)]
pub struct Entry {
    /// `NAMESPACE/NAME`, in one allocation.
    key: Box<str>,
    piece: Piece,
}

impl Entry {
    /// Empty for an object without a namespace.
    pub fn namespace(&self) -> &str {
        let (namespace, _) = self.order();
        namespace
    }

    pub fn name(&self) -> &str {
        let (_, name) = self.order();
        name
    }

    fn order(&self) -> (&str, &str) {
        self.key.split_once('/').unwrap_or_default()
    }
}

/// The temporary file has no name, so it ends with this value or with the process.
#[derive(Debug)]
pub struct Objects {
    file: Scratch,
    index: Index,
    /// Objects that the tarball has twice with different content. The later copy counts.
    pub(super) conflicts: Vec<String>,
    /// The number of files that are no objects. Velero ignores them too.
    pub(super) ignored: usize,
}

impl Objects {
    /// The number of objects in their preferred versions.
    pub fn count(&self) -> usize {
        self.resources().map(|it| self.entries(it).len()).sum()
    }

    /// Names such as `deployments.apps`, in order.
    pub fn resources(&self) -> impl Iterator<Item = &str> {
        self.index.keys().map(String::as_str)
    }

    /// The objects of a resource in the preferred version, sorted by namespace and name.
    pub fn entries(&self, resource: &str) -> &[Entry] {
        self.index.get(resource).and_then(|it| it.get("")).map_or(&[], Vec::as_slice)
    }

    /// The copies in other versions, which Velero saves with `EnableAPIGroupVersions`.
    pub fn other_versions(&self, resource: &str) -> impl Iterator<Item = (&str, &[Entry])> {
        let versions = self.index.get(resource).into_iter().flatten();
        versions
            .filter(|(name, _)| !name.is_empty())
            .map(|(name, it)| (name.as_str(), it.as_slice()))
    }

    pub fn find(&self, resource: &str, namespace: &str, name: &str) -> Option<&Entry> {
        let entries = self.entries(resource);
        entries.get(entries.binary_search_by(|it| it.order().cmp(&(namespace, name))).ok()?)
    }

    /// The content of an entry. It may be anything, if the backup is damaged.
    pub fn read(&self, entry: &Entry) -> Result<Vec<u8>> {
        self.file.read(entry.piece)
    }
}

/// Builds [`Objects`].
pub(super) struct Spool {
    file: Scratch,
    index: Index,
    /// The approximate memory of the index in bytes.
    pub memory: usize,
    pub ignored: usize,
    /// The newest piece, with its content.
    last: Option<(Piece, Vec<u8>)>,
}

impl Spool {
    pub fn new(file: Scratch) -> Self {
        Self { file, index: Index::new(), memory: 0, ignored: 0, last: None }
    }

    pub fn add(&mut self, path: &EntryPath<'_>, content: Vec<u8>) -> Result<()> {
        let key: Box<str> = format!("{}/{}", path.namespace, path.name).into();
        let versions = self.index.entry(path.resource.to_owned()).or_default();
        let entries = versions.entry(path.other_version.to_owned()).or_default();
        // The second copy of an object usually follows the first.
        let first_copy =
            self.last.as_ref().filter(|(_, last)| *last == content).map(|(first, _)| *first);
        match entries.last() {
            Some(it) if it.key == key && Some(it.piece) == first_copy => return Ok(()),
            Some(_) => {}
            None => self.memory += 1024 + path.resource.len() + path.other_version.len(),
        }
        self.memory += 2 * size_of::<Entry>() + key.len();
        let piece = self.file.append(&content)?;
        entries.push(Entry { key, piece });
        self.last = Some((piece, content));
        Ok(())
    }

    pub fn finish(self) -> Result<Objects> {
        let Self { mut file, mut index, ignored, .. } = self;
        file.flush()?;
        let mut conflicts = Vec::new();
        for (resource, versions) in &mut index {
            for entries in versions.values_mut() {
                entries.sort_unstable_by(|a, b| {
                    (a.order(), b.piece.offset).cmp(&(b.order(), a.piece.offset))
                });
                entries.dedup_by(|older, kept| {
                    let is_copy = older.key == kept.key;
                    if is_copy && file.read(older.piece) != file.read(kept.piece) {
                        conflicts.push(format!("{resource} {}", kept.key.trim_start_matches('/')));
                    }
                    is_copy
                });
                entries.shrink_to_fit();
            }
        }
        Ok(Objects { file, index, conflicts, ignored })
    }
}
