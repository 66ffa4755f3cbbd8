//! The files of one backup or one restore.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use futures::TryStreamExt as _;

use crate::{
    error::{Error, Result},
    layout::{CLAIM, MARKER, belongs_to, check_name},
    store::{Chunks, Listing, Store, Upload},
};

/// Kubernetes stores no larger Backup.
const LARGEST_MARKER: usize = 4 << 20;

/// A source of the files of one backup or restore: a [`Folder`], or a route of the hub.
#[async_trait]
pub trait Files: Send + Sync {
    /// The bytes as they are stored. `None` if the file does not exist.
    async fn open(&self, file_name: &str) -> Result<Option<Chunks>>;
}

pub(crate) async fn read_marker(files: &dyn Files) -> Result<Option<Vec<u8>>> {
    read_small(files, MARKER).await
}

pub(crate) async fn read_small(files: &dyn Files, file: &str) -> Result<Option<Vec<u8>>> {
    let Some(mut chunks) = files.open(file).await? else { return Ok(None) };
    let mut bytes = Vec::new();
    while let Some(chunk) = chunks.try_next().await? {
        bytes.extend_from_slice(&chunk);
        if bytes.len() > LARGEST_MARKER {
            let reason = format!("it has more than {} MiB", LARGEST_MARKER >> 20);
            return Err(Error::too_large(file, reason));
        }
    }
    Ok(Some(bytes))
}

#[derive(Clone)]
pub struct Folder {
    store: Arc<dyn Store>,
    key: String,
    name: String,
}

impl Folder {
    pub(crate) fn new(store: Arc<dyn Store>, top: &str, name: &str) -> Result<Self> {
        check_name(name)?;
        Ok(Self { store, key: format!("{top}/{name}"), name: name.to_owned() })
    }

    fn key(&self, file: &str) -> String {
        format!("{}/{file}", self.key)
    }

    pub(crate) async fn list(&self) -> Result<Listing> {
        self.store.list(&self.key).await
    }

    pub(crate) async fn has_marker(&self) -> Result<bool> {
        Ok(self.list().await?.files.contains_key(MARKER))
    }

    pub(crate) async fn put(&self, file: &str, bytes: Bytes) -> Result<()> {
        self.store.put(&self.key(file), bytes).await
    }

    pub(crate) async fn upload(&self, file: &str) -> Result<Box<dyn Upload>> {
        self.store.upload(&self.key(file)).await
    }

    /// Leaves an existing marker unchanged.
    pub(crate) async fn put_marker(&self, bytes: Bytes) -> Result<()> {
        self.store.put_if_absent(&self.key(MARKER), bytes).await
    }

    pub(crate) async fn remove_marker(&self) -> Result<()> {
        self.store.remove(&self.key(MARKER)).await
    }

    pub(crate) async fn remove_claim(&self) -> Result<()> {
        self.store.remove(&self.key(CLAIM)).await
    }

    /// Removes the files of kogge and Velero, unless their backup is complete. Other files stay.
    pub(crate) async fn remove_remains(&self) -> Result<()> {
        let mut files = self.list().await?.files;
        if files.contains_key(CLAIM) && !files.contains_key(MARKER) {
            // A writer that still runs has now either stored its marker, or will notice the loss.
            self.remove_claim().await?;
            files = self.list().await?.files;
        }
        if files.contains_key(MARKER) {
            return Ok(());
        }
        let own: Vec<_> = files.into_keys().filter(|it| belongs_to(it, &self.name)).collect();
        self.store.remove_files(&self.key, own).await
    }
}

#[async_trait]
impl Files for Folder {
    async fn open(&self, file_name: &str) -> Result<Option<Chunks>> {
        check_name(file_name)?;
        self.store.get(&self.key(file_name)).await
    }
}
