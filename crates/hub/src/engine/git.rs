//! Local copies of sources, and the shared renderer.

use std::{
    collections::BTreeMap,
    fs, io,
    path::PathBuf,
    sync::{Arc, Mutex},
};

use kogge_client::ObjectKey;
use kogge_git::{FetchError, Renderer, Repository};
use kogge_model::locks;
use tempfile::TempDir;

use super::disk::Disk;

/// The bytes of cached builds, over all repositories. That is about 40,000 usual objects.
const CACHED_BYTES: usize = 128 << 20;

#[derive(Clone)]
pub(crate) struct Git {
    directory: PathBuf,
    open: Arc<Mutex<BTreeMap<ObjectKey, Open>>>,
    pub renderer: Arc<Renderer>,
    pub disk: Disk,
    /// Remote bases have the limits of tenants in every namespace. Only plans set this.
    pub is_untrusted: bool,
}

#[derive(Clone)]
pub(crate) struct Open {
    url: String,
    repository: Arc<Repository>,
}

impl Git {
    /// Stores the copies in `directory`, which may be deleted at any time.
    pub fn new(directory: PathBuf) -> Self {
        let renderer = Arc::new(Renderer::new(CACHED_BYTES));
        Self {
            directory,
            open: Arc::default(),
            renderer,
            disk: Disk::default(),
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
        let scratch = tempfile::tempdir_in(&self.directory)?;
        let open = Arc::new(Mutex::new(locks::lock(&self.open).clone()));
        let directory = scratch.path().to_owned();
        Ok((Self { directory, open, disk: Disk::default(), ..self.clone() }, scratch))
    }

    /// Takes a shared copy out of a fork, since a fetch into it may drop the commit that is in use.
    pub fn detach(&self, key: &ObjectKey) -> Option<Open> {
        locks::lock(&self.open).remove(key)
    }

    /// Reverts [`Git::detach`].
    pub fn attach(&self, key: &ObjectKey, copy: Option<Open>) {
        locks::lock(&self.open).extend(copy.map(|it| (key.clone(), it)));
    }

    /// Closes the copy of a deleted source.
    pub fn forget(&self, key: &ObjectKey) {
        locks::lock(&self.open).remove(key);
        self.disk.forget(key);
    }
}
