//! The log: every live entry on disk, by the revision that wrote it, in redb.
//!
//! The transaction that supersedes a record also removes it. The log therefore contains exactly the
//! live entries. It does not grow with the history and needs no replay. Each batch is one redb
//! commit with its fsync. docs/internals/store.md has the invariants, `record` the bytes of a
//! record, `file` the file, and `tables` the tables.

use std::{path::PathBuf, sync::Arc};

use redb::{Database, DatabaseError};
use tokio::time::Instant;
use uuid::Uuid;

use crate::{
    encryption::{KeyError, Keys},
    record::Place,
    tables::{self, Batch, LoadError, Meta},
    types::{Entry, Revision},
};

pub(crate) type BoxError = Box<dyn std::error::Error + Send + Sync>;

#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error("the store in {directory} is in use by another process")]
    Locked { directory: PathBuf },
    #[error(
        "{file} is the store of another hub: it belongs to {found}, but this hub is {expected}; \
         restore this hub's own store, or start with the store and the identity of the other hub"
    )]
    Foreign { file: PathBuf, found: Uuid, expected: Uuid },
    #[error("{file} has layout {found}, but this version supports only layouts up to {newest}")]
    Layout { file: PathBuf, found: u128, newest: u128 },
    #[error("{file} is damaged at revision {revision}: {reason}; restore it from a backup")]
    Damaged { file: PathBuf, revision: Revision, reason: String },
    #[error("could not decrypt the store {file}")]
    Key { file: PathBuf, source: KeyError },
    #[error("could not load the encryption keys of the store {file}")]
    Keys { file: PathBuf, source: BoxError },
    #[error(
        "could not rewrite the store {file} with the current encryption keys, which needs as much \
         free disk space as the store occupies; nothing was changed"
    )]
    Rewrite { file: PathBuf, source: BoxError },
    #[error("could not fill the new store {file}")]
    Import { file: PathBuf, source: BoxError },
    #[error("could not open the store {file}")]
    Failed { file: PathBuf, source: BoxError },
}

/// Opens the database. Called again after a failed write, which leaves the database unusable.
pub(crate) type Opener = Box<dyn Fn() -> Result<Database, DatabaseError> + Send>;

/// Loads the keys of a store, given whether the store is encrypted already.
pub(crate) type KeySource<'a> = Box<dyn FnOnce(Found) -> Result<Keys, BoxError> + 'a>;

/// The state of a store before its keys are loaded.
#[derive(Clone, Copy, Debug)]
pub struct Found {
    /// Some of its values may be encrypted, so that it needs the keys that encrypted them.
    pub is_encrypted: bool,
    /// The log was never written to.
    pub is_empty: bool,
}

pub(crate) struct Log {
    open: Opener,
    id: Uuid,
    keys: Arc<Keys>,
    /// The newest revision that is certainly durable.
    revision: Revision,
    health: Health,
}

enum Health {
    Open(Database),
    /// A write failed, and its batch was refused. If the batch turns out to be durable when the
    /// database is opened again, `undo` reverts it.
    Failed {
        undo: Batch,
    },
}

/// The content of a log.
pub(crate) struct Loaded {
    pub entries: Vec<(Entry, Place)>,
    pub revision: Revision,
    /// The file was written with other keys. Its free pages may still contain values that the
    /// current keys would encrypt. [`Log::rewrite`] must come before any other write.
    pub is_stale: bool,
    /// The file has plain values that its keys would encrypt, or was written without keys.
    pub was_plain: bool,
}

impl Log {
    /// Opens a log. `file` is only for errors. Refuses a store with an identity other than `id` and
    /// leaves it unchanged.
    pub fn open(
        open: Opener,
        file: PathBuf,
        id: Option<Uuid>,
        keys: KeySource,
    ) -> Result<(Self, Loaded), OpenError> {
        let failed = |file, source: redb::Error| OpenError::Failed { file, source: source.into() };
        let database = match open() {
            Ok(database) => database,
            Err(DatabaseError::Storage(redb::StorageError::Corrupted(reason))) => {
                return Err(OpenError::Damaged { file, revision: 0, reason });
            }
            Err(error) => return Err(failed(file, error.into())),
        };
        let found = tables::identify(&database, id).map_err(|it| failed(file.clone(), it))?;
        if found.layout > tables::ENCRYPTED {
            return Err(OpenError::Layout { file, found: found.layout, newest: tables::ENCRYPTED });
        }
        if let Some(expected) = id.filter(|it| *it != found.id) {
            return Err(OpenError::Foreign { file, found: found.id, expected });
        }
        let is_encrypted = found.layout == tables::ENCRYPTED;
        let keys = keys(Found { is_encrypted, is_empty: found.revision == 0 })
            .map_err(|source| OpenError::Keys { file: file.clone(), source })?;
        let entries =
            tables::load(&database, found.revision, &keys).map_err(|error| match error {
                LoadError::Damaged(revision, reason) => {
                    OpenError::Damaged { file: file.clone(), revision, reason: reason.to_owned() }
                }
                LoadError::Key(source) => OpenError::Key { file: file.clone(), source },
                LoadError::Failed(error) => failed(file.clone(), error),
            })?;
        let meta = Meta::new(found.id, found.revision, &keys);
        let mut is_stale = (found.layout, found.keys) != (meta.layout, meta.keys);
        if is_stale && found.is_new {
            tables::mark(&database, &meta).map_err(|it| failed(file, it))?;
            is_stale = false;
        }
        let id = found.id;
        let revision = found.revision;
        let keys = Arc::new(keys);
        let log = Self { open, id, keys, revision, health: Health::Open(database) };
        Ok((log, Loaded { entries, revision, is_stale, was_plain: found.keys == 0 }))
    }

    pub fn id(&self) -> Uuid {
        self.id
    }

    pub fn keys(&self) -> Arc<Keys> {
        self.keys.clone()
    }

    /// Writes all entries to a new database with the current keys, and uses it once `place` has
    /// moved it to the place of the old one. After an error the old one stays in use.
    pub fn rewrite(
        &mut self,
        loaded: &Loaded,
        new: Database,
        place: impl FnOnce() -> std::io::Result<()>,
    ) -> Result<(), BoxError> {
        let started = Instant::now();
        let objects = loaded.entries.len();
        tracing::info!(objects, "rewriting the store with the current encryption keys");
        tables::fill(&new, &self.meta(), &loaded.entries, &self.keys)?;
        tracing::debug!("replacing the old store with the new one");
        place()?;
        self.health = Health::Open(new);
        let took = started.elapsed();
        tracing::info!(objects, ?took, "rewrote the store with the current encryption keys");
        Ok(())
    }

    /// Keeps a file with plain values in use and encrypts only new ones. Marks the file, so that
    /// the next start rewrites it and version 0.1 refuses it.
    pub fn defer_rewrite(&mut self) -> Result<(), redb::Error> {
        let meta = Meta { layout: tables::ENCRYPTED, keys: 0, ..self.meta() };
        tables::mark(self.database()?, &meta)
    }

    fn meta(&self) -> Meta {
        Meta::new(self.id, self.revision, &self.keys)
    }

    /// Writes a batch, which is durable when this returns. After an error the log is unchanged, or
    /// the batch that `undo` returns reverts the change before the next write.
    pub fn write(
        &mut self,
        batch: &Batch,
        undo: impl FnOnce(Revision) -> Batch,
    ) -> Result<(), redb::Error> {
        let result = tables::commit(self.database()?, batch);
        match &result {
            Ok(()) => self.revision = batch.revision,
            Err(_) => self.health = Health::Failed { undo: undo(self.revision) },
        }
        result
    }

    /// The database. Opens it again after a failed write.
    fn database(&mut self) -> Result<&Database, redb::Error> {
        if let Health::Failed { undo } = &self.health {
            let database = (self.open)()?;
            let found = tables::identify(&database, None)?;
            if found.id != self.id {
                return Err(redb::Error::Corrupted("the file was replaced".to_owned()));
            }
            if found.revision != self.revision {
                tables::commit(&database, undo)?;
            }
            tracing::info!(revision = self.revision, "the store can write again");
            self.health = Health::Open(database);
        }
        match &self.health {
            Health::Open(database) => Ok(database),
            Health::Failed { .. } => unreachable!("the database was opened above"),
        }
    }
}
