//! The operations that backups need from a directory or a bucket.
//!
//! Keys are relative to the location, and their segments are checked names. A file is either absent
//! or whole, and it is durable when its write returns.

mod connection;
mod directory;
mod remote;
mod sign_in;

use std::collections::{BTreeMap, BTreeSet};

use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::BoxStream;

pub(crate) use self::{
    connection::{Connection, Locate},
    directory::Directory,
    remote::{Remote, Server},
    sign_in::SignIn,
};
use crate::error::{Error, Result};

/// The memory for the names in one folder. That is about 100,000 backups.
const LARGEST_LISTING: usize = 16 << 20;
/// The memory of an entry beside its name.
const ENTRY_BYTES: usize = 128;

/// The bytes of a file.
pub type Chunks = BoxStream<'static, Result<Bytes>>;

/// The direct children of a folder.
#[derive(Debug, Default)]
pub(crate) struct Listing {
    pub folders: BTreeSet<String>,
    /// Sizes by name.
    pub files: BTreeMap<String, u64>,
    bytes: usize,
}

impl Listing {
    /// Adds a file with its size, or a folder. Fails if the listing gets too large.
    fn add(&mut self, name: String, size: Option<u64>) -> Result<()> {
        self.bytes += name.len() + ENTRY_BYTES;
        if self.bytes > LARGEST_LISTING {
            return Err(Error::too_large("a folder", "it has too many entries to list"));
        }
        match size {
            Some(size) => _ = self.files.insert(name, size),
            None => _ = self.folders.insert(name),
        }
        Ok(())
    }
}

#[async_trait]
pub(crate) trait Store: Send + Sync {
    /// A missing folder is empty. A missing bucket is an error.
    async fn list(&self, folder: &str) -> Result<Listing>;

    async fn get(&self, key: &str) -> Result<Option<Chunks>>;

    async fn put(&self, key: &str, bytes: Bytes) -> Result<()>;

    /// Like `put`, but leaves an existing file unchanged.
    async fn put_if_absent(&self, key: &str, bytes: Bytes) -> Result<()>;

    /// Starts a file that arrives in parts. A folder has one such upload at a time.
    async fn upload(&self, key: &str) -> Result<Box<dyn Upload>>;

    /// Succeeds if the file is missing.
    async fn remove(&self, key: &str) -> Result<()>;

    /// Removes files of a folder with their unfinished upload, and the folder if it is then empty.
    async fn remove_files(&self, folder: &str, files: Vec<String>) -> Result<()>;
}

#[async_trait]
pub(crate) trait Upload: Send + Sync {
    /// All parts but the last must have the same size, of at least 5 MiB.
    async fn append(&mut self, part: Bytes) -> Result<()>;

    async fn complete(self: Box<Self>) -> Result<()>;
}
