//! The tables of the database: the records by their place, and the metadata of the store.

use redb::{
    Database, Durability, ReadableDatabase as _, ReadableTable as _, ReadableTableMetadata as _,
    TableDefinition, WriteTransaction,
};
use uuid::Uuid;

use crate::{
    encryption::{KeyError, Keys},
    record::{self, Fault, Place},
    types::{Entry, Revision},
};

const RECORDS: TableDefinition<Place, &[u8]> = TableDefinition::new("records");
const META: TableDefinition<&str, u128> = TableDefinition::new("meta");
const ID: &str = "id";
const REVISION: &str = "revision";
const LAYOUT: &str = "layout";
const KEYS: &str = "keys";

/// The layout of a store without encrypted records. Version 0.1 supports only this one.
const PLAIN: u128 = 1;
/// The tables of format 1, with encrypted records.
pub(crate) const ENCRYPTED: u128 = 2;

/// Records to write and remove in one durable transaction.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    pub puts: Vec<(Place, Vec<u8>)>,
    pub removes: Vec<Place>,
    /// The newest revision afterwards.
    pub revision: Revision,
}

/// The metadata of a store.
pub(crate) struct Meta {
    pub layout: u128,
    pub id: Uuid,
    pub revision: Revision,
    /// The [`Keys::fingerprint`] of the keys with which all records in the file were written.
    pub keys: u128,
    pub is_new: bool,
}

impl Meta {
    pub fn new(id: Uuid, revision: Revision, keys: &Keys) -> Self {
        let keys = keys.fingerprint();
        Self {
            layout: if keys == 0 { PLAIN } else { ENCRYPTED },
            id,
            revision,
            keys,
            is_new: false,
        }
    }
}

pub(crate) fn commit(database: &Database, batch: &Batch) -> Result<(), redb::Error> {
    let mut transaction = database.begin_write()?;
    transaction.set_durability(Durability::Immediate)?;
    {
        let mut records = transaction.open_table(RECORDS)?;
        for place in &batch.removes {
            records.remove(place)?;
        }
        for (place, record) in &batch.puts {
            records.insert(place, record.as_slice())?;
        }
        transaction.open_table(META)?.insert(REVISION, u128::from(batch.revision))?;
    }
    Ok(transaction.commit()?)
}

/// Reads the metadata of a store. A new store gets the identity `new`, or a random one.
pub(crate) fn identify(database: &Database, new: Option<Uuid>) -> Result<Meta, redb::Error> {
    let transaction = database.begin_write()?;
    transaction.open_table(RECORDS)?;
    let meta = {
        let mut meta = transaction.open_table(META)?;
        let is_new = meta.get(LAYOUT)?.is_none();
        let keys = meta.get(KEYS)?.map_or(0, |it| it.value());
        let mut known = |key, new: u128| -> Result<u128, redb::Error> {
            if let Some(known) = meta.get(key)? {
                return Ok(known.value());
            }
            meta.insert(key, new)?;
            Ok(new)
        };
        Meta {
            layout: known(LAYOUT, PLAIN)?,
            id: Uuid::from_u128(known(ID, new.unwrap_or_else(Uuid::new_v4).as_u128())?),
            revision: u64::try_from(known(REVISION, 0)?).unwrap_or(u64::MAX),
            keys,
            is_new,
        }
    };
    transaction.commit()?;
    Ok(meta)
}

pub(crate) fn mark(database: &Database, meta: &Meta) -> Result<(), redb::Error> {
    let transaction = database.begin_write()?;
    insert_meta(&transaction, meta)?;
    Ok(transaction.commit()?)
}

fn insert_meta(transaction: &WriteTransaction, meta: &Meta) -> Result<(), redb::Error> {
    let mut table = transaction.open_table(META)?;
    for (key, value) in [
        (LAYOUT, meta.layout),
        (ID, meta.id.as_u128()),
        (REVISION, u128::from(meta.revision)),
        (KEYS, meta.keys),
    ] {
        table.insert(key, value)?;
    }
    Ok(())
}

/// Writes a whole store to an empty database. It is durable when this returns.
pub(crate) fn fill(
    database: &Database,
    meta: &Meta,
    entries: &[(Entry, Place)],
    keys: &Keys,
) -> Result<(), redb::Error> {
    let mut transaction = database.begin_write()?;
    transaction.set_durability(Durability::Immediate)?;
    insert_meta(&transaction, meta)?;
    {
        let mut records = transaction.open_table(RECORDS)?;
        for (entry, place) in entries {
            records.insert(place, record::encode(*place, entry, keys).as_slice())?;
        }
    }
    Ok(transaction.commit()?)
}

pub(crate) enum LoadError {
    Damaged(Revision, &'static str),
    Key(KeyError),
    Failed(redb::Error),
}

impl<E: Into<redb::Error>> From<E> for LoadError {
    fn from(error: E) -> Self {
        Self::Failed(error.into())
    }
}

pub(crate) fn load(
    database: &Database,
    revision: Revision,
    keys: &Keys,
) -> Result<Vec<(Entry, Place)>, LoadError> {
    let records = database.begin_read()?.open_table(RECORDS)?;
    let mut entries = Vec::with_capacity(usize::try_from(records.len()?).unwrap_or(0));
    for record in records.iter()? {
        let (place, record) = record?;
        let place = place.value();
        let (written, _) = place;
        if revision < written {
            return Err(LoadError::Damaged(written, "the record is newer than the store"));
        }
        let entry = record::decode(place, record.value(), keys).map_err(|fault| match fault {
            Fault::Damaged(reason) => LoadError::Damaged(written, reason),
            Fault::Key(error) => LoadError::Key(error),
        })?;
        entries.push((entry, place));
    }
    if entries.len() as u64 != records.len()? {
        return Err(LoadError::Damaged(revision, "records are missing"));
    }
    Ok(entries)
}
