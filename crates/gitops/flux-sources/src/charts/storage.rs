//! Indexes and chart archives on disk, at `KIND/NAMESPACE/NAME/DIGEST`. All of them can be fetched
//! again.

use std::{fs, io, path::PathBuf, sync::Arc};

use kogge_model::ObjectKey;
use tempfile::NamedTempFile;

#[derive(Clone)]
pub(super) struct Storage(Arc<PathBuf>);

impl Storage {
    pub fn new(directory: PathBuf) -> Self {
        Self(Arc::new(directory))
    }

    pub fn path(&self, key: &ObjectKey, digest: &str) -> PathBuf {
        self.directory(key).join(file_name(digest))
    }

    /// A file for [`Storage::keep`]. Without that call it is removed.
    pub fn create(&self, key: &ObjectKey) -> io::Result<NamedTempFile> {
        fs::create_dir_all(self.directory(key))?;
        NamedTempFile::new_in(self.directory(key))
    }

    pub fn keep(&self, key: &ObjectKey, digest: &str, file: NamedTempFile) -> io::Result<()> {
        file.as_file().sync_all()?;
        file.persist(self.path(key, digest))?;
        Ok(())
    }

    /// Removes an object's other files. The next call removes those for which this fails.
    pub fn retain(&self, key: &ObjectKey, digests: &[&str]) {
        for entry in fs::read_dir(self.directory(key)).into_iter().flatten().flatten() {
            if !digests.iter().any(|it| entry.file_name() == *file_name(it)) {
                drop(fs::remove_file(entry.path()));
            }
        }
    }

    /// Removes the files of a deleted object.
    pub fn forget(&self, key: &ObjectKey) {
        drop(fs::remove_dir_all(self.directory(key)));
    }

    pub fn directory(&self, key: &ObjectKey) -> PathBuf {
        self.0.join(&key.kind).join(&key.namespace).join(&key.name)
    }
}

/// A user who may write a status chooses the digest, so it must not become a path.
fn file_name(digest: &str) -> String {
    digest.replace(|it: char| !it.is_ascii_alphanumeric(), "-")
}
