//! A cache of builds by their inputs. A commit that does not change a path causes no new build of
//! it.
//!
//! Variables, labels and the decryption of objects are no inputs. They are applied to a copy.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use kogge_model::locks;
use serde_json::Value;

use super::build_files::Reach;
use super::finish::finish;
use super::plan::Plan;
use super::{BuildError, Built, Options, RenderedObject, build};
use crate::tree::Tree;

/// Renders trees and caches the most recently used builds. Share it in an `Arc`.
#[derive(Debug)]
pub struct Renderer {
    /// The number of objects in all cached builds.
    capacity: usize,
    cache: Mutex<Cache>,
}

#[derive(Default)]
struct Cache {
    /// Each build with the number of its last use.
    entries: BTreeMap<String, (u64, Arc<Entry>)>,
    objects: usize,
    uses: u64,
    builds: u64,
}

/// Leaves out the entries, since they contain Secrets.
impl std::fmt::Debug for Cache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Cache").field("objects", &self.objects).finish_non_exhaustive()
    }
}

/// A build. Its objects are JSON, which needs a tenth of the memory of a `Value`.
struct Entry {
    /// Each object with its file and line.
    objects: Vec<(Box<str>, Box<str>, usize)>,
    has_secret_patches: bool,
}

impl Entry {
    fn of(built: &Built) -> Self {
        let pack =
            |it: &RenderedObject| (it.value.to_string().into(), it.file.as_str().into(), it.line);
        let objects = built.objects.iter().map(pack).collect();
        Self { objects, has_secret_patches: built.has_secret_patches }
    }

    fn unpack(&self) -> Option<Built> {
        let unpack = |(json, file, line): &(Box<str>, Box<str>, usize)| {
            let value: Value = serde_json::from_str(json).ok()?;
            Some(RenderedObject { value, file: file.to_string(), line: *line })
        };
        let objects = self.objects.iter().map(unpack).collect::<Option<_>>()?;
        Some(Built { objects, has_secret_patches: self.has_secret_patches })
    }

    /// Counts an empty build as one object, since it needs memory too.
    fn weight(&self) -> usize {
        self.objects.len().max(1)
    }
}

impl Renderer {
    /// Caches builds with up to `capacity` objects in total, and always the last one.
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
        if let Plan::Build(build) = &plan
            && build.reach > Reach::Directory
        {
            key = [tree.path(), &build.key(), &options.key()].join("\n");
            if let Some(known) = self.get(&key).filter(|_| build.reach < Reach::Network) {
                return Ok(known);
            }
        }
        let reach = plan.reach();
        let built = build(plan, options)?;
        tracing::debug!(path = tree.path(), "rendered");
        locks::lock(&self.cache).builds += 1;
        if reach < Reach::Network {
            self.insert(key, Entry::of(&built));
        }
        Ok(built)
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

    fn insert(&self, key: String, entry: Entry) {
        let mut cache = locks::lock(&self.cache);
        cache.uses += 1;
        let now = cache.uses;
        cache.objects += entry.weight();
        if let Some((_, before)) = cache.entries.insert(key, (now, Arc::new(entry))) {
            cache.objects -= before.weight();
        }
        while cache.objects > self.capacity && cache.entries.len() > 1 {
            let oldest = cache.entries.iter().min_by_key(|(_, (used, _))| *used);
            let oldest = oldest.map(|(key, _)| key.clone());
            let Some((_, gone)) = oldest.and_then(|it| cache.entries.remove(&it)) else { return };
            cache.objects -= gone.weight();
        }
    }
}
