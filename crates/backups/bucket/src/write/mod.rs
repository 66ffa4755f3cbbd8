//! Writes a backup.
//!
//! The order makes a backup either complete or without a marker: the tarball, the small files, a
//! check of all sizes in the store, and then the marker.

mod claim;
mod sink;
mod tarball;

use std::collections::BTreeSet;

use jiff::Timestamp;
use kogge_backup::names;
use kogge_sops::age::Recipients;
use serde_json::{Map, Value};
use tokio::task::JoinHandle;

pub use self::tarball::Item;
use self::{claim::Claim, sink::Sink, tarball::Tarball};
use crate::{
    checksum::{Checksums, FILES, OBJECTS},
    error::{Error, Result, joined},
    folder::{Folder, read_marker},
    gzip::IN_MEMORY,
    layout::{File, MARKER},
};

/// The caller fills one batch of the tarball while a task compresses and uploads the last one.
const BATCH: usize = 1 << 20;

/// A backup in progress. If it is dropped, its files stay as remains.
pub struct Writer {
    folder: Folder,
    claim: Claim,
    name: String,
    recipients: Option<Recipients>,
    tarball: Tarball,
    /// The task of the last batch. `None` after an error.
    batch: Option<JoinHandle<Result<Sink>>>,
    written: BTreeSet<File>,
    checksums: Checksums,
}

impl Writer {
    pub(crate) async fn start(
        folder: Folder,
        name: &str,
        recipients: Option<Recipients>,
        now: Timestamp,
    ) -> Result<Self> {
        let sink = Sink::new(folder.clone(), File::Contents.of_backup(name), recipients.as_ref())?;
        Ok(Self {
            claim: Claim::take(folder.clone()).await?,
            folder,
            name: name.to_owned(),
            recipients,
            tarball: Tarball::new(now),
            batch: Some(tokio::spawn(sink.write(Vec::new()))),
            written: BTreeSet::new(),
            checksums: Checksums::new(),
        })
    }

    /// Adds an object at both of Velero's paths. Returns false if the backup has it already.
    ///
    /// # Errors
    /// `Invalid` and `TooLarge` concern only this object. After other errors the backup has failed.
    pub async fn add(&mut self, item: &Item<'_>, json: &[u8]) -> Result<bool> {
        let is_new = self.tarball.add(item, json)?;
        if self.tarball.buffered() >= BATCH {
            let sink = self.take_sink().await?;
            self.batch = Some(tokio::spawn(sink.write(self.tarball.take())));
        }
        Ok(is_new)
    }

    /// The number of objects so far.
    pub fn count(&self) -> usize {
        self.tarball.count()
    }

    pub fn is_encrypted(&self) -> bool {
        self.recipients.is_some()
    }

    /// Compresses and stores a small file. [`File::Identity`] needs an encrypted location.
    pub async fn put(&mut self, file: File, plain: &[u8]) -> Result<()> {
        let name = file.of_backup(&self.name);
        if matches!(file, File::Marker | File::Contents | File::ResourceList) {
            return Err(Error::invalid(name, "the writer creates this file itself"));
        } else if file.is_secret() && !self.is_encrypted() {
            return Err(Error::invalid(name, "only an encrypted backup may have this file"));
        }
        self.store(file, plain.to_vec()).await
    }

    /// Completes the backup. `backup` is the Backup with its final status. Returns it as it is
    /// stored, with the annotations that describe the files. After an error the files are removed
    /// if the store allows it, unless the marker was already sent.
    pub async fn finish(mut self, mut backup: Value) -> Result<Value> {
        if let Err(error) = self.complete_files(&mut backup).await {
            self.abort().await;
            return Err(error);
        }
        // A slow store may apply a failed write later. The marker must then find its files.
        self.put_marker(&backup).await?;
        if self.claim.is_held().await == Ok(false) {
            self.folder.remove_marker().await?;
            return Err(Claim::lost());
        }
        // Credentials may lack the right to delete. The claim does no harm in a complete backup.
        drop(self.folder.remove_claim().await);
        Ok(backup)
    }

    /// Removes the files as far as the store allows, unless a later writer has the name.
    pub async fn abort(mut self) {
        // A running task could store a part after the removal.
        drop(self.take_sink().await);
        if self.claim.is_held().await == Ok(true) {
            // The next attempt removes whatever stays.
            drop(self.folder.remove_remains().await);
        }
    }

    async fn take_sink(&mut self) -> Result<Sink> {
        let failed = || Error::unavailable("continue the backup", "an earlier write failed");
        joined(self.batch.take().ok_or_else(failed)?).await
    }

    async fn store(&mut self, file: File, plain: Vec<u8>) -> Result<()> {
        let recipients = self.recipients.as_ref().filter(|_| file.is_secret());
        let sink = Sink::new(self.folder.clone(), file.of_backup(&self.name), recipients)?;
        let sink = sink.write(plain).await?;
        self.claim.check().await?;
        self.checksums.extend([sink.finish().await?]);
        self.written.insert(file);
        Ok(())
    }

    async fn complete_files(&mut self, backup: &mut Value) -> Result<()> {
        self.tarball.end();
        let sink = self.take_sink().await?.write(self.tarball.take()).await?;
        // Another writer may have completed this name since the start.
        if self.folder.has_marker().await? {
            return Err(Error::Exists(self.name.clone()));
        }
        self.claim.check().await?;
        let (name, checksum) = sink.finish().await?;
        let size = checksum.size;
        self.checksums.insert(name, checksum);
        self.store(File::ResourceList, self.tarball.resource_list()).await?;
        for (file, empty) in File::EMPTY {
            if !self.written.contains(&file) {
                self.store(file, empty.into()).await?;
            }
        }
        self.check_sizes().await?;
        self.claim.check().await?;
        self.annotate(backup, size)
    }

    async fn check_sizes(&self) -> Result<()> {
        let stored = self.folder.list().await?.files;
        for (name, sent) in &self.checksums {
            let reason = match stored.get(name) {
                Some(size) if *size == sent.size => continue,
                Some(size) => format!("the store has {size} of its {} bytes", sent.size),
                None => LOST.to_owned(),
            };
            return Err(Error::unavailable(format!("store {name}"), reason));
        }
        Ok(())
    }

    fn annotate(&self, backup: &mut Value, size: u64) -> Result<()> {
        let annotations = child(backup, "metadata").and_then(|it| child(it, "annotations"));
        let annotations = (annotations.and_then(Value::as_object_mut))
            .ok_or_else(|| Error::invalid("the Backup", "its metadata is not an object"))?;
        let mut set = |key: &str, value: String| annotations.insert(key.to_owned(), value.into());
        set(FILES, serde_json::to_string(&self.checksums).expect(IN_MEMORY));
        set(OBJECTS, self.count().to_string());
        set(names::SIZE, size.to_string());
        if self.is_encrypted() {
            set(names::ENCRYPTION, "age".to_owned());
        } else {
            annotations.remove(names::ENCRYPTION);
        }
        Ok(())
    }

    /// The stored marker decides the result. A write can fail after it took effect, or succeed
    /// without effect.
    async fn put_marker(&self, backup: &Value) -> Result<()> {
        let marker = serde_json::to_vec(backup).expect(IN_MEMORY);
        let written = self.folder.put_marker(marker.clone().into()).await;
        match read_marker(&self.folder).await {
            Ok(Some(stored)) if stored == marker => Ok(()),
            Ok(Some(_)) => Err(Error::Exists(self.name.clone())),
            Ok(None) => written.and(Err(Error::unavailable(format!("store {MARKER}"), LOST))),
            Err(_) => written,
        }
    }
}

const LOST: &str = "the store accepted the file, but does not have it";

/// Returns a field of an object. A missing field becomes an empty object.
fn child<'a>(parent: &'a mut Value, key: &str) -> Option<&'a mut Value> {
    let child = parent.as_object_mut()?.entry(key).or_insert(Value::Null);
    if child.is_null() {
        *child = Map::new().into();
    }
    Some(child)
}
