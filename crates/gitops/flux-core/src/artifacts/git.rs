//! Local copies of sources, and the shared renderer.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use kogge_git::{FetchError, Renderer, Repository};
use kogge_model::{ObjectKey, locks};
use tempfile::TempDir;

use super::disk::{Account, Disk};

/// The bytes of cached builds, over all repositories. That is about 40,000 usual objects.
const CACHED_BYTES: usize = 128 << 20;

/// The start of the name of a plan's directory. No namespace starts with it.
const SCRATCH: &str = ".tmp";

#[derive(Clone)]
pub struct Git {
    directory: PathBuf,
    /// The directory of the hub's indexes and archives of Helm charts. A fork only reads it.
    pub charts: PathBuf,
    open: Arc<Mutex<BTreeMap<ObjectKey, Open>>>,
    pub renderer: Arc<Renderer>,
    pub disk: Disk,
    /// The accounts of a fork's copies.
    held: Arc<Mutex<Vec<Arc<Account>>>>,
    /// Remote bases have the limits of tenants in every namespace. Only plans set this.
    pub is_untrusted: bool,
}

#[derive(Clone)]
pub struct Open {
    url: String,
    repository: Arc<Repository>,
}

impl Git {
    /// Stores the copies in the folders `git` and `charts` of `data_dir`. Both may be deleted at any time.
    pub fn new(data_dir: &Path) -> Self {
        let directory = data_dir.join("git");
        // A hub that was killed has left the copies of its plans.
        let entries = fs::read_dir(&directory).into_iter().flatten().flatten();
        for it in entries.filter(|it| it.file_name().to_string_lossy().starts_with(SCRATCH)) {
            drop(fs::remove_dir_all(it.path()));
        }
        let renderer = Arc::new(Renderer::new(CACHED_BYTES));
        Self {
            directory,
            charts: data_dir.join("charts"),
            open: Arc::default(),
            renderer,
            disk: Disk::default(),
            held: Arc::default(),
            is_untrusted: false,
        }
    }

    /// Opens or creates the copy for a source. Blocks. Each URL has a copy of its own.
    pub fn repository(&self, key: &ObjectKey, url: &str) -> Result<Arc<Repository>, FetchError> {
        let mut open = locks::lock(&self.open);
        if let Some(it) = open.get(key).filter(|it| it.url == url && it.repository.exists()) {
            return Ok(it.repository.clone());
        }
        let repository = Arc::new(Repository::open_or_init(&self.path(key, url))?);
        let it = Open { url: url.to_owned(), repository: repository.clone() };
        open.insert(key.clone(), it);
        Ok(repository)
    }

    /// Like [`Git::repository`], but a fork gets a copy of its own instead of a shared one.
    pub fn own_repository(
        &self,
        key: &ObjectKey,
        url: &str,
    ) -> Result<Arc<Repository>, FetchError> {
        let mut open = locks::lock(&self.open);
        if open.get(key).is_some_and(|it| !it.repository.directory().starts_with(&self.directory)) {
            open.remove(key);
        }
        drop(open);
        self.repository(key, url)
    }

    /// Like [`Git::repository`], but creates none. A reader may have the URL of a deleted source.
    pub fn stored(
        &self,
        key: &ObjectKey,
        url: &str,
    ) -> Result<Option<Arc<Repository>>, FetchError> {
        let open = locks::lock(&self.open).get(key).cloned();
        match open.filter(|it| it.url == url && it.repository.exists()) {
            Some(it) => Ok(Some(it.repository)),
            None => self.path(key, url).exists().then(|| self.repository(key, url)).transpose(),
        }
    }

    /// The directory of a source's copy.
    pub fn path(&self, key: &ObjectKey, url: &str) -> PathBuf {
        let hash = kogge_sync::canonical::hash(url.as_bytes());
        self.directory.join(format!("{}_{}_{}", key.namespace, key.name, &hash[..12]))
    }

    /// The copies on disk, each after the namespace and the name of its source. Blocks.
    pub fn copies(&self) -> impl Iterator<Item = (String, String, PathBuf)> {
        fs::read_dir(&self.directory).into_iter().flatten().flatten().filter_map(|entry| {
            let file = entry.file_name().into_string().ok()?;
            let (namespace, name) = file.rsplit_once('_')?.0.split_once('_')?;
            Some((namespace.to_owned(), name.to_owned(), entry.path()))
        })
    }

    /// Shares the open copies, and creates further ones in a temporary directory.
    pub fn fork(&self) -> io::Result<(Self, TempDir)> {
        fs::create_dir_all(&self.directory)?;
        let scratch = TempDir::with_prefix_in(SCRATCH, &self.directory)?;
        let open = Arc::new(Mutex::new(locks::lock(&self.open).clone()));
        let directory = scratch.path().to_owned();
        Ok((Self { directory, open, held: Arc::default(), ..self.clone() }, scratch))
    }

    /// The same copies, for builds that have the limits of tenants.
    #[must_use]
    pub fn restricted(self) -> Self {
        Self { is_untrusted: true, ..self }
    }

    /// Counts the downloads of an account as long as this fork exists.
    pub fn hold(&self, account: Arc<Account>) {
        locks::lock(&self.held).push(account);
    }

    /// Counts the copy of a source again. `in_use` is the digest of its artifact. Blocks.
    pub fn measure(&self, account: &Account, key: &ObjectKey, url: &str, in_use: &str) {
        let copy = account.is_limited().then(|| self.stored(key, url).ok()?).flatten();
        if let Some(copy) = &copy {
            copy.keep(in_use);
        }
        account.measure(&self.path(key, url), copy.as_ref());
    }

    /// Lets the open copy of a source drop all trees but that of its new artifact.
    pub fn keep(&self, key: &ObjectKey, digest: &str) {
        if let Some(it) = locks::lock(&self.open).get(key) {
            it.repository.keep(digest);
        }
    }

    /// Takes a shared copy out of a fork, since a fetch into it may drop the commit that is in use.
    pub fn detach(&self, key: &ObjectKey) -> Option<Open> {
        locks::lock(&self.open).remove(key)
    }

    /// Reverts [`Git::detach`].
    pub fn attach(&self, key: &ObjectKey, copy: Option<Open>) {
        locks::lock(&self.open).extend(copy.map(|it| (key.clone(), it)));
    }

    /// Deletes the copy of a source if `is_deleted`. Nothing opens the copy in between. Blocks.
    pub fn remove(&self, key: &ObjectKey, url: &str, is_deleted: impl FnOnce() -> bool) {
        let mut open = locks::lock(&self.open);
        if is_deleted() {
            open.remove(key);
            // The next start of the hub removes it if this fails.
            drop(fs::remove_dir_all(self.path(key, url)));
            self.disk.forget(key);
        }
    }

    /// Closes the copy of a deleted source.
    pub fn forget(&self, key: &ObjectKey) {
        locks::lock(&self.open).remove(key);
        self.disk.forget(key);
    }
}
