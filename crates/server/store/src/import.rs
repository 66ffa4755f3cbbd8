//! Fills a new store on disk, without holding its entries in memory.

use std::path::Path;

use bytes::Bytes;
use redb::Database;
use uuid::Uuid;

use crate::{
    encryption::Keys,
    file::{self, Directory},
    log::{BoxError, OpenError},
    record,
    tables::{self, Batch, Meta},
    types::{Entry, Key, Revision},
};

/// The bytes of records that are written together.
const BATCH_BYTES: usize = 8 << 20;

/// A store that is being filled. Before [`Import::finish`] returns, the directory has only a part
/// of the entries, so the caller must keep it from being used.
pub struct Import {
    database: Database,
    directory: Directory,
    keys: Keys,
    batch: Batch,
    batch_bytes: usize,
}

impl Import {
    /// Creates the store `id` in a directory that has none. Its entries get revisions above `after`.
    pub fn begin(
        directory: &Path,
        id: Uuid,
        keys: Keys,
        after: Revision,
    ) -> Result<Self, OpenError> {
        let directory = Directory::lock(directory)?;
        let create = || -> Result<Database, BoxError> {
            let database = file::open(&directory.file, true)?;
            if !tables::identify(&database, Some(id))?.is_new {
                return Err("it exists already".into());
            }
            tables::mark(&database, &Meta::new(id, after, &keys))?;
            Ok(database)
        };
        let file = directory.file.clone();
        let database = create().map_err(|source| OpenError::Import { file, source })?;
        let batch = Batch { revision: after, ..Batch::default() };
        Ok(Self { database, directory, keys, batch, batch_bytes: 0 })
    }

    /// Adds an entry at the next revision. No earlier entry may have its key.
    pub fn add(&mut self, key: Key, value: Bytes) -> Result<(), OpenError> {
        self.batch.revision += 1;
        let revision = self.batch.revision;
        self.add_as_is(&Entry { key, value, created: revision, modified: revision }, 0)
    }

    /// Adds an entry of another store, whose revision was `after`. Each needs a `number` of its own.
    pub fn add_as_is(&mut self, entry: &Entry, number: u32) -> Result<(), OpenError> {
        let place = (entry.modified, number);
        let record = record::encode(place, entry, &self.keys);
        self.batch_bytes += record.len();
        self.batch.puts.push((place, record));
        if self.batch_bytes < BATCH_BYTES { Ok(()) } else { self.commit() }
    }

    /// Makes all entries durable, and closes the store.
    pub fn finish(mut self) -> Result<(), OpenError> {
        self.commit()
    }

    fn commit(&mut self) -> Result<(), OpenError> {
        let file = self.directory.file.clone();
        tables::commit(&self.database, &self.batch)
            .map_err(|error| OpenError::Import { file, source: error.into() })?;
        self.batch.puts.clear();
        self.batch_bytes = 0;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Embedded, HistoryError, Options, Store as _};

    const ID: Uuid = Uuid::from_u128(7);
    const SECRET: &str = "/core/secrets/shop/db";

    #[test]
    fn imported_store_has_its_entries_above_the_given_revision() {
        let dir = tempfile::tempdir().unwrap();
        let config = Keys::generate("key1");
        let mut import = Import::begin(dir.path(), ID, Keys::parse(&config).unwrap(), 900).unwrap();
        // The first entry fills a batch.
        import.add("/core/configmaps/shop/big".into(), vec![b'x'; BATCH_BYTES].into()).unwrap();
        import.add(SECRET.into(), Bytes::from_static(b"hunter2")).unwrap();
        import.finish().unwrap();
        let file = std::fs::read(dir.path().join("store.redb")).unwrap();
        assert!(!file.windows(7).any(|it| it == b"hunter2"));

        let options = Options { id: Some(ID), ..Options::default() };
        let keys = |_| Ok(Keys::parse(&config)?);
        let store = Embedded::open_encrypted(dir.path(), options, keys).unwrap();
        let secret = store.get(SECRET).unwrap();
        assert_eq!((&*secret.value, secret.modified), (&b"hunter2"[..], 902));
        assert_eq!(store.get("/core/configmaps/shop/big").unwrap().modified, 901);
        assert!(matches!(store.watch("/", 900), Err(HistoryError::Compacted { .. })));
    }

    #[test]
    fn existing_store_is_not_filled() {
        let dir = tempfile::tempdir().unwrap();
        drop(Embedded::open(dir.path(), Options::default()).unwrap());
        let begun = Import::begin(dir.path(), ID, Keys::default(), 0);
        assert!(matches!(begun, Err(OpenError::Import { .. })));
    }
}
