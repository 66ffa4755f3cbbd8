//! Counts the bytes that the sources of tenants have on the hub's disk.
//!
//! A download counts while it runs, so parallel ones cannot exceed a limit together. Afterwards the
//! size of the source's directory replaces that count. Old revisions count too, but are dropped as
//! soon as a download needs their space.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    path::Path,
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use kogge_git::{Quota, Repository, space_of};
use kogge_model::{ObjectKey, Quantity, locks};

/// One namespace can have this part of the total.
const SHARE: u64 = 4;

/// Clones share their counts.
#[derive(Clone, Debug, Default)]
pub struct Disk(Arc<Mutex<Usage>>);

#[derive(Debug, Default)]
struct Usage {
    /// The bytes of each source, and its copy if that has revisions.
    sources: BTreeMap<ObjectKey, (u64, Weak<Repository>)>,
    /// With the running downloads, like `total`.
    namespaces: BTreeMap<String, u64>,
    total: u64,
}

/// The downloads of one fetch, build or plan. They count until this is dropped or measured.
#[derive(Debug)]
pub struct Account {
    disk: Disk,
    key: ObjectKey,
    /// The limit of all tenants together. `None` in a trusted namespace.
    limit: Option<u64>,
    charged: AtomicU64,
}

/// The limit that a download would exceed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Full {
    Namespace,
    Total,
}

impl Usage {
    fn replace(&mut self, namespace: &str, before: u64, after: u64) {
        let sum = self.namespaces.remove(namespace).unwrap_or(0) - before + after;
        self.namespaces.extend((sum > 0).then(|| (namespace.to_owned(), sum)));
        self.total = self.total - before + after;
    }

    fn set(&mut self, key: &ObjectKey, bytes: u64, copy: Weak<Repository>) {
        let before = self.sources.remove(key).map_or(0, |(size, _)| size);
        self.replace(&key.namespace, before, bytes);
        self.sources.extend((bytes > 0).then(|| (key.clone(), (bytes, copy))));
    }
}

impl Disk {
    pub fn account(&self, key: &ObjectKey, limit: Option<u64>) -> Arc<Account> {
        Arc::new(Account { disk: self.clone(), key: key.clone(), limit, charged: 0.into() })
    }

    pub fn forget(&self, key: &ObjectKey) {
        locks::lock(&self.0).set(key, 0, Weak::new());
    }

    /// The copies of a namespace or of all tenants, the largest first.
    fn copies(&self, namespace: Option<&str>) -> Vec<(ObjectKey, Arc<Repository>)> {
        let usage = locks::lock(&self.0);
        let mut all = Vec::from_iter(&usage.sources);
        all.retain(|(key, _)| namespace.is_none_or(|it| it == key.namespace));
        all.sort_by_key(|(_, (bytes, _))| Reverse(*bytes));
        all.into_iter()
            .filter_map(|(key, (_, copy))| Some((key.clone(), copy.upgrade()?)))
            .collect()
    }

    /// Drops the old revisions of a copy. Blocks.
    fn shrink(&self, key: &ObjectKey, copy: &Arc<Repository>) {
        copy.shrink();
        let bytes = space_of(copy.directory());
        let copy = Arc::downgrade(copy);
        let mut usage = locks::lock(&self.0);
        // The source may have been deleted meanwhile, or have another URL.
        if usage.sources.get(key).is_some_and(|(_, known)| known.ptr_eq(&copy)) {
            usage.set(key, bytes, copy);
        }
    }
}

impl Account {
    pub fn is_limited(&self) -> bool {
        self.limit.is_some()
    }

    /// Counts the files of the source instead of the downloads. Others may shrink `copy` from now
    /// on, so it must keep the tree in use. Blocks.
    pub fn measure(&self, directory: &Path, copy: Option<&Arc<Repository>>) {
        let bytes = self.limit.map_or(0, |_| space_of(directory));
        let mut usage = locks::lock(&self.disk.0);
        usage.replace(&self.key.namespace, self.charged.swap(0, Relaxed), 0);
        usage.set(&self.key, bytes, copy.map(Arc::downgrade).unwrap_or_default());
    }

    fn add(&self, bytes: u64, limit: u64) -> Result<(), Full> {
        let mut usage = locks::lock(&self.disk.0);
        let namespace = &self.key.namespace;
        if usage.namespaces.get(namespace).unwrap_or(&0).saturating_add(bytes) > limit / SHARE {
            return Err(Full::Namespace);
        } else if usage.total.saturating_add(bytes) > limit {
            return Err(Full::Total);
        }
        usage.replace(namespace, 0, bytes);
        self.charged.fetch_add(bytes, Relaxed);
        Ok(())
    }
}

impl Drop for Account {
    fn drop(&mut self) {
        locks::lock(&self.disk.0).replace(&self.key.namespace, *self.charged.get_mut(), 0);
    }
}

impl Quota for Account {
    fn owner(&self) -> &str {
        &self.key.namespace
    }

    /// Counts the bytes of a download. Blocks while the account drops old revisions.
    fn charge(&self, bytes: u64) -> Result<(), String> {
        let Some(limit) = self.limit else { return Ok(()) };
        let namespace = self.key.namespace.as_str();
        let mut added = self.add(bytes, limit);
        for (full, among) in [(Full::Namespace, Some(namespace)), (Full::Total, None)] {
            let copies = if added == Err(full) { self.disk.copies(among) } else { Vec::new() };
            for (key, copy) in copies {
                if added == Err(full) {
                    self.disk.shrink(&key, &copy);
                    added = self.add(bytes, limit);
                }
            }
        }
        let (owner, limit) = match added {
            Ok(()) => return Ok(()),
            Err(Full::Namespace) => (format!("namespace {namespace}"), limit / SHARE),
            Err(Full::Total) => ("all tenants".to_owned(), limit),
        };
        let limit = Quantity::from_bytes(limit.try_into().unwrap_or(i64::MAX));
        Err(format!(
            "the sources of {owner} would need more than {limit} of the hub's disk; delete \
             sources, or raise the hub's --source-storage"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_namespace_has_a_quarter_and_all_have_the_total() {
        let disk = Disk::default();
        let key = |it| ObjectKey::new("", "", it, "source");
        let [first, second, b, c, d, e] =
            ["a", "a", "b", "c", "d", "e"].map(|it| disk.account(&key(it), Some(400)));
        assert_eq!((first.charge(60), second.charge(40)), (Ok(()), Ok(())));
        assert!(second.charge(1).unwrap_err().contains("namespace a would need more than 100"));
        assert!([&b, &c, &d].into_iter().all(|it| it.charge(100).is_ok()));
        assert!(e.charge(1).unwrap_err().contains("all tenants would need more than 400"));
        assert_eq!(disk.account(&key("trusted"), None).charge(u64::MAX), Ok(()));
        drop(first);
        assert_eq!(second.charge(60), Ok(()));
    }
}
