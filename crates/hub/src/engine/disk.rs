//! Counts the bytes that the sources of tenants have on the hub's disk.
//!
//! A download counts while it runs, so parallel ones cannot exceed a limit together. Afterwards the
//! size of the source's directory replaces that count.

use std::{
    collections::BTreeMap,
    fs,
    path::Path,
    sync::{Arc, Mutex},
};

use kogge_client::ObjectKey;
use kogge_git::Quota;
use kogge_model::{Quantity, locks};

/// One namespace can have this part of the total.
const SHARE: u64 = 4;

/// Clones share their counts.
#[derive(Clone, Debug, Default)]
pub(crate) struct Disk(Arc<Mutex<Usage>>);

#[derive(Debug, Default)]
struct Usage {
    sources: BTreeMap<ObjectKey, u64>,
    namespaces: BTreeMap<String, u64>,
    total: u64,
}

/// The account of one source.
#[derive(Clone, Debug)]
pub(crate) struct Account {
    disk: Disk,
    key: ObjectKey,
    /// The limit of all tenants together. `None` in a trusted namespace.
    limit: Option<u64>,
}

impl Usage {
    fn set(&mut self, key: &ObjectKey, bytes: u64) {
        let before = self.sources.remove(key).unwrap_or(0);
        let namespace = self.namespaces.remove(&key.namespace).unwrap_or(0) - before + bytes;
        self.total = self.total - before + bytes;
        self.sources.extend((bytes > 0).then(|| (key.clone(), bytes)));
        self.namespaces.extend((namespace > 0).then(|| (key.namespace.clone(), namespace)));
    }
}

impl Disk {
    pub fn account(&self, key: &ObjectKey, limit: Option<u64>) -> Account {
        Account { disk: self.clone(), key: key.clone(), limit }
    }

    pub fn forget(&self, key: &ObjectKey) {
        locks::lock(&self.0).set(key, 0);
    }
}

impl Account {
    /// Counts the files of the source again. Blocks.
    pub fn measure(&self, directory: &Path) {
        let bytes = self.limit.map_or(0, |_| size_of(directory));
        locks::lock(&self.disk.0).set(&self.key, bytes);
    }
}

impl Quota for Account {
    fn charge(&self, bytes: u64) -> Result<(), String> {
        let Some(limit) = self.limit else { return Ok(()) };
        let (mut usage, namespace) = (locks::lock(&self.disk.0), &self.key.namespace);
        let (owner, limit) =
            if usage.namespaces.get(namespace).unwrap_or(&0) + bytes > limit / SHARE {
                (format!("namespace {namespace}"), limit / SHARE)
            } else if usage.total + bytes > limit {
                ("all tenants".to_owned(), limit)
            } else {
                let sum = usage.sources.get(&self.key).unwrap_or(&0) + bytes;
                usage.set(&self.key, sum);
                return Ok(());
            };
        let limit = Quantity::from_bytes(limit.try_into().unwrap_or(i64::MAX));
        Err(format!(
            "the sources of {owner} would need more than {limit} of the hub's disk; delete \
             sources, or raise the hub's --source-storage"
        ))
    }
}

fn size_of(directory: &Path) -> u64 {
    let size = |it: fs::DirEntry| match it.metadata() {
        Ok(found) if found.is_dir() => size_of(&it.path()),
        found => found.map_or(0, |it| it.len()),
    };
    fs::read_dir(directory).into_iter().flatten().flatten().map(size).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_namespace_has_a_quarter_and_all_have_the_total() {
        let (disk, key) = (Disk::default(), |it, name| ObjectKey::new("", "", it, name));
        let charge = |it, name, bytes| disk.account(&key(it, name), Some(400)).charge(bytes);
        assert_eq!((charge("a", "1", 60), charge("a", "2", 40)), (Ok(()), Ok(())));
        assert!(charge("a", "3", 1).unwrap_err().contains("namespace a would need more than 100"));
        assert!(["b", "c", "d"].into_iter().all(|it| charge(it, "1", 100).is_ok()));
        assert!(charge("e", "1", 1).unwrap_err().contains("all tenants would need more than 400"));
        assert_eq!(disk.account(&key("trusted", "1"), None).charge(u64::MAX), Ok(()));
        disk.forget(&key("a", "1"));
        assert_eq!(charge("a", "3", 60), Ok(()));
    }
}
