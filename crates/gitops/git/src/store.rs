//! A bare repository in a cache directory. Its name is `<generation>.git`.
//!
//! Nothing repacks a store or removes its objects. A store that has grown is replaced by the next
//! generation, and is removed when its last reader has ended.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use gix::{ObjectId, ThreadSafeRepository};

use crate::error::{FetchError, Source};
use crate::objects::copy;
use crate::space::Quota;

/// The number of packs that gix can open at once, including those of a repository that is read in
/// place.
const SLOTS: u16 = 2048;

/// The directory with an empty file for each tree that was written instead of fetched.
const WRITTEN: &str = "written";

/// The reference to the last fetched commit or tag.
pub(crate) const FETCHED: &str = "refs/kogge/brought";

#[derive(Debug, Clone)]
pub(crate) struct Store {
    pub generation: u32,
    pub path: PathBuf,
    pub repository: ThreadSafeRepository,
    pub lease: Arc<Lease>,
}

/// Keeps a store on disk that is not the current one.
#[derive(Debug)]
pub(crate) struct Lease {
    path: PathBuf,
    is_current: AtomicBool,
}

impl Drop for Lease {
    fn drop(&mut self) {
        if !self.is_current.load(Relaxed) {
            // The next start removes it if this fails.
            drop(fs::remove_dir_all(&self.path));
        }
    }
}

impl Store {
    /// Opens the newest store in `directory`. Creates one if it is missing or unreadable.
    pub fn newest(directory: &Path) -> Result<Self, FetchError> {
        let newest = generations(directory).pop().unwrap_or(1);
        // An interrupted run may have left older stores.
        remove_before(directory, newest)?;
        let store = Self::open(directory, newest).or_else(|_| Self::init(directory, newest))?;
        store.set_current(true);
        Ok(store)
    }

    pub fn set_current(&self, is_current: bool) {
        self.lease.is_current.store(is_current, Relaxed);
    }

    fn open(directory: &Path, generation: u32) -> Result<Self, FetchError> {
        let path = path_of(directory, generation);
        let repository = ThreadSafeRepository::open_opts(&path, options());
        let repository = repository.map_err(|error| store_error(&path, error))?;
        let lease = Arc::new(Lease { path: path.clone(), is_current: false.into() });
        Ok(Self { generation, path, repository, lease })
    }

    /// Creates an empty store. Replaces one of the same generation. It is not current yet.
    pub fn init(directory: &Path, generation: u32) -> Result<Self, FetchError> {
        let path = path_of(directory, generation);
        let failed = |error: std::io::Error| store_error(&path, error);
        if path.exists() {
            fs::remove_dir_all(&path).map_err(failed)?;
        }
        fs::create_dir_all(&path).map_err(failed)?;
        let bare = gix::create::Kind::Bare;
        ThreadSafeRepository::init_opts(&path, bare, gix::create::Options::default(), options())
            .map_err(|error| store_error(&path, error))?;
        Self::open(directory, generation)
    }

    /// The same store, which also reads the directory `objects` if there is one.
    pub fn reading_through(self, objects: Option<&Path>) -> Result<Self, FetchError> {
        let file = self.path.join("objects/info/alternates");
        let wanted = objects.map(|it| format!("{}\n", it.display()));
        if wanted == fs::read_to_string(&file).ok() {
            return Ok(self);
        }
        let written = match wanted {
            Some(text) => fs::create_dir_all(self.path.join("objects/info"))
                .and_then(|()| fs::write(&file, text)),
            None => fs::remove_file(&file),
        };
        written.map_err(|error| self.error(error))?;
        let repository = ThreadSafeRepository::open_opts(&self.path, options());
        let repository = repository.map_err(|error| self.error(error))?;
        Ok(Self { repository, ..self })
    }

    /// The number of revisions that took space: fetched packs and written trees.
    pub fn revisions(&self) -> usize {
        let entries = |it: &str| fs::read_dir(self.path.join(it)).into_iter().flatten().flatten();
        let is_pack =
            |entry: &fs::DirEntry| entry.path().extension().is_some_and(|it| it == "pack");
        entries("objects/pack").filter(is_pack).count() + entries(WRITTEN).count()
    }

    /// Counts a written tree among the [`Store::revisions`].
    pub fn record(&self, tree: ObjectId) -> Result<(), FetchError> {
        let directory = self.path.join(WRITTEN);
        let file = directory.join(tree.to_string());
        if file.exists() {
            return Ok(());
        }
        fs::create_dir_all(&directory)
            .and_then(|()| fs::write(file, ""))
            .map_err(|it| self.error(it))
    }

    /// Copies the last fetched commit without its parents, so that the next fetch brings only its
    /// changes.
    pub fn copy_fetched(&self, to: &Self, quota: Option<&dyn Quota>) -> Result<(), Source> {
        let from = self.repository.to_thread_local();
        let next = to.repository.to_thread_local();
        let reference = from.try_find_reference(FETCHED)?;
        let Some(id) = reference.and_then(|it| it.try_id().map(gix::Id::detach)) else {
            return Ok(());
        };
        let commit = from.find_object(id)?.peel_to_commit()?;
        for it in [commit.tree_id()?.detach(), commit.id, id] {
            copy(&from, &next, it, quota)?;
        }
        fs::write(to.path.join("shallow"), format!("{}\n", commit.id))?;
        fs::create_dir_all(to.path.join(crate::path::split(FETCHED).0))?;
        Ok(fs::write(to.path.join(FETCHED), format!("{id}\n"))?)
    }

    pub fn error(&self, source: impl Into<Source>) -> FetchError {
        store_error(&self.path, source)
    }
}

/// Removes the stores in `directory` that are older than `generation`.
fn remove_before(directory: &Path, generation: u32) -> Result<(), FetchError> {
    for old in generations(directory).into_iter().filter(|it| *it < generation) {
        let path = path_of(directory, old);
        fs::remove_dir_all(&path).map_err(|error| store_error(&path, error))?;
    }
    Ok(())
}

fn path_of(directory: &Path, generation: u32) -> PathBuf {
    directory.join(format!("{generation}.git"))
}

/// The generations of the stores in `directory`, oldest first. Ignores other files.
fn generations(directory: &Path) -> Vec<u32> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let number = |it: fs::DirEntry| it.file_name().to_str()?.strip_suffix(".git")?.parse().ok();
    let mut found: Vec<u32> = entries.filter_map(number).collect();
    found.sort_unstable();
    found
}

/// Ignores the configuration of the user and the system.
fn options() -> gix::open::Options {
    use gix::odb::store::init::Slots;
    gix::open::Options::isolated().open_path_as_is(true).object_store_slots(Slots::Given(SLOTS))
}

fn store_error(path: &Path, source: impl Into<Source>) -> FetchError {
    FetchError::Store { path: path.display().to_string(), source: source.into() }
}
