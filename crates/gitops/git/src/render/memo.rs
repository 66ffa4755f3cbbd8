//! A cache of builds by their inputs. A commit that does not change a path causes no new build of
//! it.
//!
//! Variables, labels and the decryption of objects are no inputs. They are applied to a copy.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};

use kogge_model::locks;
use serde_json::Value;

use super::build_files::Reach;
use super::finish::finish;
use super::plan::Plan;
use super::{BuildError, Built, Options, RenderedObject, build};
use crate::remote::Access;
use crate::tree::Tree;

/// The bytes that a build or an object needs beside its texts.
const OVERHEAD: usize = 128;

/// Renders trees and caches the most recently used builds. Share it in an `Arc`.
#[derive(Debug)]
pub struct Renderer {
    /// The bytes of all cached builds.
    capacity: usize,
    cache: Mutex<Cache>,
}

#[derive(Default)]
struct Cache {
    /// Each build with the number of its last use.
    entries: BTreeMap<String, (u64, Arc<Entry>)>,
    /// The lock of each build under way. Equal builds wait for it, and then find the result.
    running: BTreeMap<String, Weak<Mutex<()>>>,
    uses: u64,
    builds: u64,
}

/// Leaves out the entries, since they contain Secrets.
impl std::fmt::Debug for Cache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Cache").field("builds", &self.builds).finish_non_exhaustive()
    }
}

/// A build. Its objects are JSON, which needs a tenth of the memory of a `Value`.
struct Entry {
    /// Each object with its file and line.
    objects: Vec<(Box<str>, Box<str>, usize)>,
    has_secret_patches: bool,
    owner: String,
    /// With those of its key.
    bytes: usize,
}

impl Entry {
    fn of(built: &Built, key: &str, owner: &str) -> Self {
        let pack =
            |it: &RenderedObject| (it.value.to_string().into(), it.file.as_str().into(), it.line);
        let objects: Vec<(Box<str>, Box<str>, _)> = built.objects.iter().map(pack).collect();
        let sizes = objects.iter().map(|(json, file, _)| json.len() + file.len() + OVERHEAD);
        let bytes = sizes.sum::<usize>() + key.len() + OVERHEAD;
        let owner = owner.to_owned();
        Self { objects, has_secret_patches: built.has_secret_patches, owner, bytes }
    }

    fn unpack(&self) -> Option<Built> {
        let unpack = |(json, file, line): &(Box<str>, Box<str>, usize)| {
            let value: Value = serde_json::from_str(json).ok()?;
            Some(RenderedObject { value, file: file.to_string(), line: *line })
        };
        let objects = self.objects.iter().map(unpack).collect::<Option<_>>()?;
        Some(Built { objects, has_secret_patches: self.has_secret_patches })
    }
}

impl Renderer {
    /// Caches builds with up to `capacity` bytes in total, and always the last one. A tenant has a
    /// quarter of that.
    pub fn new(capacity: usize) -> Self {
        Self { capacity, cache: Mutex::default() }
    }

    /// Renders like [`render`](super::render), but builds only if an input has changed. Errors are
    /// not cached.
    pub fn render(
        &self,
        tree: &Tree,
        options: &Options,
    ) -> Result<Arc<Vec<RenderedObject>>, BuildError> {
        finish(self.build(tree, options)?, options).map(Arc::new)
    }

    /// The number of successful builds so far.
    pub fn builds(&self) -> u64 {
        locks::lock(&self.cache).builds
    }

    fn build(&self, tree: &Tree, options: &Options) -> Result<Built, BuildError> {
        let mut key = [tree.path(), &tree.hash(), &options.key()].join("\n");
        if let Some(known) = self.get(&key) {
            return Ok(known);
        }
        let plan = Plan::of(tree, options)?;
        let reach = plan.reach();
        let lock = (reach < Reach::Network).then(|| self.lock_of(&key));
        let _one_at_a_time = lock.as_deref().map(locks::lock);
        if let Plan::Build(build) = &plan
            && build.reach > Reach::Directory
        {
            key = [tree.path(), &build.key(), &options.key()].join("\n");
        }
        if let Some(known) = self.get(&key).filter(|_| reach < Reach::Network) {
            return Ok(known);
        }
        let built = build(plan, options)?;
        tracing::debug!(path = tree.path(), "rendered");
        locks::lock(&self.cache).builds += 1;
        if reach < Reach::Network {
            let entry = Entry::of(&built, &key, &options.owner);
            self.insert(key, entry, options);
        }
        Ok(built)
    }

    fn lock_of(&self, key: &str) -> Arc<Mutex<()>> {
        let running = &mut locks::lock(&self.cache).running;
        running.retain(|_, it| it.strong_count() > 0);
        let lock = running.get(key).and_then(Weak::upgrade).unwrap_or_default();
        running.insert(key.to_owned(), Arc::downgrade(&lock));
        lock
    }

    fn get(&self, key: &str) -> Option<Built> {
        let mut cache = locks::lock(&self.cache);
        cache.uses += 1;
        let now = cache.uses;
        let (used, entry) = cache.entries.get_mut(key)?;
        *used = now;
        let entry = Arc::clone(entry);
        drop(cache);
        entry.unpack()
    }

    fn insert(&self, key: String, entry: Entry, options: &Options) {
        let mut cache = locks::lock(&self.cache);
        cache.uses += 1;
        let now = cache.uses;
        cache.entries.insert(key, (now, Arc::new(entry)));
        if options.access == Access::Network {
            cache.shrink(self.capacity / 4, |it| it.owner == options.owner);
        }
        cache.shrink(self.capacity, |_| true);
    }
}

impl Cache {
    /// Removes the oldest of the selected builds until they fit, or only the newest is left.
    fn shrink(&mut self, limit: usize, is_selected: impl Fn(&Entry) -> bool) {
        let selected = self.entries.values().filter(|(_, entry)| is_selected(entry));
        let mut sizes: Vec<_> = selected.map(|(used, entry)| (*used, entry.bytes)).collect();
        sizes.sort_unstable();
        let mut total = 0;
        let first_too_many = sizes.iter().rev().enumerate().find(|(index, (_, bytes))| {
            total += bytes;
            *index > 0 && total > limit
        });
        if let Some((_, (last, _))) = first_too_many {
            self.entries.retain(|_, (used, entry)| *used > *last || !is_selected(entry));
        }
    }
}
