//! The files of a pod, in memory. All pods of a cluster share one limit.
//!
//! The working directory is always `/`. A directory exists if it has an entry or contains one.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use bytes::Bytes;
use kogge_model::locks::lock;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

const DISK_BYTES: usize = 128 << 20;
/// The space that an entry takes besides its name and content. It limits the number of empty files.
const ENTRY_BYTES: usize = 512;

/// The free space of a cluster. Clones share it.
#[derive(Clone)]
pub(super) struct Disk(Arc<Semaphore>);

impl Default for Disk {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(DISK_BYTES)))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Entry {
    Directory,
    File(Bytes),
}

pub(super) struct Files {
    /// By [`normalize`]d path.
    entries: Mutex<BTreeMap<String, (Entry, Option<OwnedSemaphorePermit>)>>,
    disk: Disk,
}

impl Files {
    pub fn new(disk: Disk) -> Self {
        let entries = [("tmp".to_owned(), (Entry::Directory, None))];
        Self { entries: Mutex::new(entries.into()), disk }
    }

    /// Reserves space until the result is dropped.
    pub fn reserve(&self, bytes: usize) -> Result<OwnedSemaphorePermit, String> {
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
        self.disk.0.clone().try_acquire_many_owned(bytes).map_err(|_| {
            format!("no space left: the simulated pods of a cluster share {} MiB", DISK_BYTES >> 20)
        })
    }

    pub fn write(&self, path: &str, entry: Entry) -> Result<(), String> {
        let size = if let Entry::File(content) = &entry { content.len() } else { 0 };
        // A replaced file frees its space first.
        lock(&self.entries).remove(&normalize(path));
        let space = self.reserve(ENTRY_BYTES + path.len() + size)?;
        lock(&self.entries).insert(normalize(path), (entry, Some(space)));
        Ok(())
    }

    pub fn get(&self, path: &str) -> Result<Entry, String> {
        let entry = lock(&self.entries).get(&normalize(path)).map(|(entry, _)| entry.clone());
        entry.map_or_else(|| self.tree(path).map(|_| Entry::Directory), Ok)
    }

    /// Returns the entries at and below a path, sorted. Fails if there are none.
    pub fn tree(&self, path: &str) -> Result<Vec<(String, Entry)>, String> {
        let root = normalize(path);
        let prefix = format!("{root}/");
        let found: Vec<_> = lock(&self.entries)
            .iter()
            .filter(|(it, _)| root.is_empty() || **it == root || it.starts_with(&prefix))
            .map(|(path, (entry, _))| (path.clone(), entry.clone()))
            .collect();
        if found.is_empty() { Err(format!("{path}: no such file or directory")) } else { Ok(found) }
    }
}

/// Returns a path without `.`, `..`, and slashes at its ends.
pub(super) fn normalize(path: &str) -> String {
    let mut parts = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            _ => parts.push(part),
        }
    }
    parts.join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_disk_has_space_again_when_a_pod_is_gone() {
        let disk = Disk(Arc::new(Semaphore::new(2000)));
        let first = Files::new(disk.clone());
        let second = Files::new(disk);
        let file = || Entry::File(vec![0; 1000].into());
        first.write("a", file()).unwrap();
        first.write("a", file()).expect("the same path needs no more space");
        assert!(second.write("a", file()).unwrap_err().starts_with("no space left"));
        drop(first);
        second.write("/x/../data//a", file()).unwrap();
        assert_eq!((second.get("data/a"), second.get("/data")), (Ok(file()), Ok(Entry::Directory)));
        assert!(second.get("dat").is_err());
    }
}
