//! A location in a directory.
//!
//! object_store's own file system neither syncs files nor makes them private. Here files have mode
//! 0600, directories have mode 0700, and both survive a loss of power.

use std::{
    fs,
    io::{self, ErrorKind, Write as _},
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
    sync::Arc,
};

use async_trait::async_trait;
use bytes::Bytes;
use futures::{StreamExt as _, stream};
use tempfile::NamedTempFile;
use tokio::io::AsyncReadExt as _;

use super::{Chunks, Listing, Store, Upload};
use crate::error::{Error, Result, blocking};

const CHUNK: usize = 256 << 10;

#[derive(Clone)]
pub(crate) struct Directory {
    pub root: PathBuf,
    /// A directory that must exist. Without it, a volume that is not mounted would look like an
    /// empty location.
    pub required: Option<PathBuf>,
}

impl Directory {
    async fn run<T: Send + 'static>(
        &self,
        verb: &'static str,
        key: &str,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> Result<T> {
        let path = self.root.join(key);
        let required = self.required.clone();
        let depth = Path::new(key).components().count();
        blocking(move || {
            if let Some(it) = required {
                fs::read_dir(&it).map_err(|error| failed("open the directory", &it, &error))?;
            }
            // Through a link, a deletion could reach another backup, or any file of the machine.
            if let Some(link) = path.ancestors().take(depth).find(|it| it.is_symlink()) {
                return Err(failed(verb, link, &io::Error::other("it is a symbolic link")));
            }
            kogge_fetch::permit::wait();
            work(&path).map_err(|it| failed(verb, &path, &it))
        })
        .await
    }
}

#[async_trait]
impl Store for Directory {
    async fn list(&self, folder: &str) -> Result<Listing> {
        self.run("list", folder, list).await?
    }

    async fn get(&self, key: &str) -> Result<Option<Chunks>> {
        let open = |path: &Path| match if_found(fs::symlink_metadata(path))? {
            // A pipe would block.
            Some(it) if !it.is_file() => Err(io::Error::other("it is not a regular file")),
            _ => if_found(fs::File::open(path)),
        };
        Ok(self.run("read", key, open).await?.map(|it| chunks(it, self.root.join(key))))
    }

    async fn put(&self, key: &str, bytes: Bytes) -> Result<()> {
        let write = move |path: &Path| {
            create_parent(path)?;
            kogge_files::replace(path, &bytes)
        };
        self.run("write", key, write).await
    }

    async fn put_if_absent(&self, key: &str, bytes: Bytes) -> Result<()> {
        let write = move |path: &Path| {
            create_parent(path)?;
            match kogge_files::create(path, &bytes) {
                Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
                other => other,
            }
        };
        self.run("write", key, write).await
    }

    async fn upload(&self, key: &str) -> Result<Box<dyn Upload>> {
        let file = self.run("write", key, |it| NamedTempFile::new_in(create_parent(it)?)).await?;
        Ok(Box::new(PartFile { directory: self.clone(), key: key.into(), file: Arc::new(file) }))
    }

    async fn remove(&self, key: &str) -> Result<()> {
        self.run("remove", key, |it| sync_removal(it, fs::remove_file(it))).await
    }

    async fn remove_files(&self, folder: &str, files: Vec<String>) -> Result<()> {
        let remove = move |path: &Path| {
            for file in files {
                if_found(fs::remove_file(path.join(file)))?;
            }
            match fs::remove_dir(path) {
                Err(error) if error.kind() == ErrorKind::DirectoryNotEmpty => Ok(()),
                removed => sync_removal(path, removed),
            }
        };
        self.run("remove", folder, remove).await
    }
}

struct PartFile {
    directory: Directory,
    key: String,
    file: Arc<NamedTempFile>,
}

#[async_trait]
impl Upload for PartFile {
    async fn append(&mut self, part: Bytes) -> Result<()> {
        let file = self.file.clone();
        self.directory.run("write", &self.key, move |_| file.as_file().write_all(&part)).await
    }

    async fn complete(self: Box<Self>) -> Result<()> {
        let Self { directory, key, file } = *self;
        let persist = |path: &Path| {
            let file = Arc::into_inner(file).ok_or(ErrorKind::Interrupted)?;
            file.as_file().sync_all()?;
            file.persist(path)?;
            kogge_files::sync_dir(path)
        };
        directory.run("write", &key, persist).await
    }
}

/// The inner error is that of a folder with too many entries.
fn list(folder: &Path) -> io::Result<Result<Listing>> {
    let mut listing = Listing::default();
    for entry in if_found(fs::read_dir(folder))?.into_iter().flatten() {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let Some(metadata) = if_found(entry.metadata())? else { continue };
        if let Err(error) = listing.add(name, (!metadata.is_dir()).then_some(metadata.len())) {
            return Ok(Err(error));
        }
    }
    Ok(Ok(listing))
}

fn chunks(file: fs::File, path: PathBuf) -> Chunks {
    let next = |(mut file, path): (tokio::fs::File, PathBuf)| async move {
        let mut chunk = Vec::with_capacity(CHUNK);
        let count = file.read_buf(&mut chunk).await.map_err(|it| failed("read", &path, &it))?;
        Ok((count > 0).then(|| (Bytes::from(chunk), (file, path))))
    };
    stream::try_unfold((tokio::fs::File::from_std(file), path), next).boxed()
}

/// Creates the missing directories above `path` durably, and returns the innermost.
fn create_parent(path: &Path) -> io::Result<&Path> {
    let parent = path.parent().ok_or(ErrorKind::InvalidInput)?;
    let missing: Vec<_> = parent.ancestors().take_while(|it| !it.exists()).collect();
    fs::DirBuilder::new().recursive(true).mode(0o700).create(parent)?;
    missing.into_iter().try_for_each(kogge_files::sync_dir)?;
    Ok(parent)
}

fn sync_removal(path: &Path, removed: io::Result<()>) -> io::Result<()> {
    if_found(removed)?.map_or(Ok(()), |()| kogge_files::sync_dir(path))
}

fn if_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

fn failed(verb: &str, path: &Path, error: &io::Error) -> Error {
    Error::unavailable(format!("{verb} {}", path.display()), error)
}
