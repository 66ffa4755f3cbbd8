//! A place for backups: a directory, or a prefix in a bucket.

use std::{env, fmt, sync::Arc};

use jiff::Timestamp;
use kogge_identity::Environment;
use kogge_sops::age::{Keys, Recipients};
use serde_json::Value;

use crate::{
    error::{Error, Result},
    folder::Folder,
    gzip,
    layout::{BACKUPS, File, RESTORES, TOP_FOLDERS, WRITE_TEST, check_name, is_name},
    read::Stored,
    settings::{Secrets, Settings},
    write::Writer,
};

/// Clones share their connections. `Display` prints the URL, which has no credentials.
#[derive(Clone)]
pub struct Location(pub(crate) Settings);

impl Location {
    /// Reads the spec of a BackupStorageLocation. Without a credential, the process's identity at the
    /// cloud applies. Sends no request.
    pub fn from_spec(spec: &Value, secrets: &Secrets) -> Result<Self> {
        Settings::from_spec(spec, secrets, &Environment::of_process()).map(Self)
    }

    /// Reads a path, `file:///PATH`, or `s3://BUCKET/PREFIX`. The query of a URL may have the keys
    /// of a location's `config`. Sends no request.
    pub fn from_url(url: &str) -> Result<Self> {
        Settings::from_url(url, &|name| env::var(name).ok()).map(Self)
    }

    /// Encrypts new backups for these recipients.
    #[must_use]
    pub fn with_recipients(self, recipients: Recipients) -> Self {
        Self(Settings { recipients: Some(recipients), ..self.0 })
    }

    pub fn is_encrypted(&self) -> bool {
        self.0.recipients.is_some()
    }

    pub fn is_read_only(&self) -> bool {
        self.0.is_read_only
    }

    /// Checks that the location can be listed, and has only Velero's top folders.
    pub async fn validate(&self) -> Result<()> {
        let mut foreign = self.0.store.list("").await?.folders;
        // File systems create `lost+found` and `.snapshot`.
        foreign.retain(|it| {
            !TOP_FOLDERS.contains(&it.as_str()) && it != "lost+found" && !it.starts_with('.')
        });
        let Some(first) = foreign.iter().min() else { return Ok(()) };
        let reason =
            format!("it has the foreign folder {first:?}; give the location a prefix of its own");
        Err(Error::invalid(format!("the location {self}"), reason))
    }

    /// Writes a small file and removes it, unless the location is read-only.
    pub async fn test_write(&self) -> Result<()> {
        if !self.is_read_only() {
            self.0.store.put(WRITE_TEST, "kogge".into()).await?;
            // Credentials may lack the right to delete, and a backup does not need it.
            drop(self.0.store.remove(WRITE_TEST).await);
        }
        Ok(())
    }

    /// The names of all backups, complete or not, in order.
    pub async fn backups(&self) -> Result<Vec<String>> {
        self.folders(&self.0.backups).await
    }

    /// The top folders of a location that has a prefix for each cluster.
    pub async fn clusters(&self) -> Result<Vec<String>> {
        self.folders("").await
    }

    /// The backups below one of these folders, read-only.
    pub fn of_cluster(&self, cluster: &str) -> Result<Self> {
        check_name(cluster)?;
        Ok(Self(Settings {
            backups: format!("{cluster}/{BACKUPS}"),
            is_read_only: true,
            ..self.0.clone()
        }))
    }

    async fn folders(&self, parent: &str) -> Result<Vec<String>> {
        let names = self.0.store.list(parent).await?.folders;
        Ok(names.into_iter().filter(|it| is_name(it)).collect())
    }

    pub async fn is_complete(&self, backup: &str) -> Result<bool> {
        self.backup_files(backup)?.has_marker().await
    }

    pub fn backup_files(&self, backup: &str) -> Result<Folder> {
        Folder::new(self.0.store.clone(), &self.0.backups, backup)
    }

    pub fn restore_files(&self, restore: &str) -> Result<Folder> {
        Folder::new(self.0.store.clone(), RESTORES, restore)
    }

    /// Reads the marker of a complete backup.
    pub async fn open(&self, backup: &str, keys: Keys) -> Result<Stored> {
        Stored::open(Arc::new(self.backup_files(backup)?), backup, keys).await
    }

    /// Starts a backup, after it has removed the remains of an earlier attempt. `now` is the time
    /// of the tarball's entries.
    pub async fn write(&self, backup: &str, now: Timestamp) -> Result<Writer> {
        let folder = self.writable()?.backup_files(backup)?;
        folder.remove_remains().await?;
        if folder.has_marker().await? {
            return Err(Error::Exists(backup.to_owned()));
        }
        Writer::start(folder, backup, self.0.recipients.clone(), now).await
    }

    /// Compresses and stores a file of a restore.
    pub async fn put_restore_file(&self, restore: &str, file: File, plain: &[u8]) -> Result<()> {
        let folder = self.writable()?.restore_files(restore)?;
        folder.put(&file.of_restore(restore), gzip::compress(plain).into()).await
    }

    /// Removes the marker first, so that an interrupted deletion leaves no backup that looks
    /// complete. Succeeds if the backup is missing.
    pub async fn delete_backup(&self, backup: &str) -> Result<()> {
        let folder = self.writable()?.backup_files(backup)?;
        folder.remove_marker().await?;
        folder.remove_remains().await
    }

    pub async fn delete_restore(&self, restore: &str) -> Result<()> {
        self.writable()?.restore_files(restore)?.remove_remains().await
    }

    /// Removes the files of a backup that is not complete. A writer that still runs then fails.
    pub async fn remove_remains(&self, backup: &str) -> Result<()> {
        self.writable()?.backup_files(backup)?.remove_remains().await
    }

    fn writable(&self) -> Result<&Self> {
        if self.is_read_only() {
            return Err(Error::unavailable(format!("change {self}"), "its accessMode is ReadOnly"));
        }
        Ok(self)
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.url)
    }
}

impl fmt::Debug for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Location").field(&self.0.url).finish()
    }
}
