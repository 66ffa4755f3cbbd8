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

/// The number of rendered objects that are cached, over all repositories.
const CACHED_OBJECTS: usize = 20_000;

#[derive(Clone)]
pub(crate) struct Git {
    directory: PathBuf,
    open: Arc<Mutex<BTreeMap<ObjectKey, Open>>>,
    pub renderer: Arc<Renderer>,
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
        let renderer = Arc::new(Renderer::new(CACHED_OBJECTS));
        Self { directory, open: Arc::default(), renderer, is_untrusted: false }
    }

    /// Opens or creates the copy for a source. Blocks. Each URL has a copy of its own.
    pub fn repository(&self, key: &ObjectKey, url: &str) -> Result<Arc<Repository>, FetchError> {
        let mut open = locks::lock(&self.open);
        if let Some(it) = open.get(key).filter(|it| it.url == url && it.repository.exists()) {
            return Ok(it.repository.clone());
        }
        let hash = kogge_sync::canonical::hash(url.as_bytes());
        let name = format!("{}_{}_{}", key.namespace, key.name, &hash[..12]);
        let repository = Arc::new(Repository::open_or_init(&self.directory.join(name))?);
        let it = Open { url: url.to_owned(), repository: repository.clone() };
        open.insert(key.clone(), it);
        Ok(repository)
    }

    /// Shares the open copies, and creates further ones in a temporary directory.
    pub fn fork(&self) -> io::Result<(Self, TempDir)> {
        fs::create_dir_all(&self.directory)?;
        let scratch = tempfile::tempdir_in(&self.directory)?;
        let open = Arc::new(Mutex::new(locks::lock(&self.open).clone()));
        let directory = scratch.path().to_owned();
        Ok((Self { directory, open, ..self.clone() }, scratch))
    }

    /// Takes a shared copy out of a fork, since a fetch into it may drop the commit that is in use.
    pub fn detach(&self, key: &ObjectKey) -> Option<Open> {
        locks::lock(&self.open).remove(key)
    }

    /// Reverts [`Git::detach`].
    pub fn attach(&self, key: &ObjectKey, copy: Option<Open>) {
        locks::lock(&self.open).extend(copy.map(|it| (key.clone(), it)));
    }

    /// Closes the copy of a deleted source. It stays on disk for a new one of the same name.
    pub fn forget(&self, key: &ObjectKey) {
        locks::lock(&self.open).remove(key);
    }
}
