//! The bytes of one entry on disk, version 1.
//!
//! ```text
//! format u8 | encoding u8 | key id u16 | checksum u32 | created u64 | key length u32 | key | value
//! ```
//! Numbers are little endian. The checksum covers the rest of the record and its place in the log,
//! so that a torn record and a record in a wrong place are both detected. Encoding 0 is a plain
//! value, and 1 is an encrypted one, which names its key. The key id is always 0.

use std::borrow::Cow;

use bytes::Bytes;

use crate::{
    encryption::{KeyError, Keys},
    types::{Entry, Revision},
};

/// The place of a record in the log: its revision, and the index of its event within the revision.
pub(crate) type Place = (Revision, u32);

const FORMAT: u8 = 1;
const PLAIN: u8 = 0;
const ENCRYPTED: u8 = 1;
const NO_KEY: u16 = 0;
const CHECKSUM: std::ops::Range<usize> = 4..8;
const HEAD: usize = 20;

/// The reason why a record cannot be read.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    Damaged(&'static str),
    Key(KeyError),
}

impl From<&'static str> for Fault {
    fn from(reason: &'static str) -> Self {
        Self::Damaged(reason)
    }
}

impl From<KeyError> for Fault {
    fn from(error: KeyError) -> Self {
        Self::Key(error)
    }
}

pub(crate) fn encode(place: Place, entry: &Entry, keys: &Keys) -> Vec<u8> {
    let key = entry.key.as_bytes();
    let length = u32::try_from(key.len()).expect("keys are paths, far below 4 GiB");
    let (encoding, value) = match keys.encrypt(&entry.key, &entry.value) {
        Some(value) => (ENCRYPTED, Cow::Owned(value)),
        None => (PLAIN, Cow::Borrowed(&*entry.value)),
    };
    let mut record = Vec::with_capacity(HEAD + key.len() + value.len());
    record.extend([FORMAT, encoding]);
    record.extend(NO_KEY.to_le_bytes());
    record.extend([0; 4]);
    record.extend(entry.created.to_le_bytes());
    record.extend(length.to_le_bytes());
    record.extend(key);
    record.extend_from_slice(&value);
    let sum = checksum(place, &record);
    record[CHECKSUM].copy_from_slice(&sum.to_le_bytes());
    record
}

pub(crate) fn decode(place: Place, record: &[u8], keys: &Keys) -> Result<Entry, Fault> {
    const SHORT: &str = "the record is too short";
    let (head, body) = record.split_first_chunk::<HEAD>().ok_or(SHORT)?;
    if head[0] != FORMAT {
        return Err("this version does not support the record's format".into());
    }
    if checksum(place, record).to_le_bytes() != head[CHECKSUM] {
        return Err("the record's checksum is wrong".into());
    }
    let created = u64::from_le_bytes(head[8..16].try_into().map_err(|_| SHORT)?);
    let length = u32::from_le_bytes(head[16..20].try_into().map_err(|_| SHORT)?);
    let (key, value) = body.split_at_checked(length as usize).ok_or(SHORT)?;
    let key = std::str::from_utf8(key).map_err(|_| "the record's key is not UTF-8")?;
    let value = match head[1] {
        PLAIN => {
            keys.check_plain(key)?;
            Bytes::copy_from_slice(value)
        }
        ENCRYPTED => keys.decrypt(key, value)?.into(),
        _ => return Err("this version does not support the record's encoding".into()),
    };
    let (modified, _) = place;
    Ok(Entry { key: key.into(), value, created, modified })
}

fn checksum(place: Place, record: &[u8]) -> u32 {
    let mut sum = crc32fast::Hasher::new();
    let (revision, index) = place;
    sum.update(&revision.to_le_bytes());
    sum.update(&index.to_le_bytes());
    sum.update(&record[..CHECKSUM.start]);
    sum.update(&record[CHECKSUM.end..]);
    sum.finalize()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn entry() -> Entry {
        let key = "/pods/shop/web".into();
        let value = Bytes::from_static(b"{}");
        Entry { key, value, created: 3, modified: 7 }
    }

    fn encode(place: Place, entry: &Entry) -> Vec<u8> {
        super::encode(place, entry, &Keys::default())
    }

    fn decode(place: Place, record: &[u8]) -> Result<Entry, Fault> {
        super::decode(place, record, &Keys::default())
    }

    #[test]
    fn a_record_reads_back_equal() {
        assert_eq!(decode((7, 1), &encode((7, 1), &entry())), Ok(entry()));
    }

    #[test]
    fn a_record_in_a_wrong_place_is_refused() {
        let wrong = || Err(Fault::Damaged("the record's checksum is wrong"));
        assert_eq!(decode((8, 1), &encode((7, 1), &entry())), wrong());
        assert_eq!(decode((7, 0), &encode((7, 1), &entry())), wrong());
    }

    proptest! {
        #[test]
        fn a_torn_record_is_refused(keep in 0_usize..36) {
            let record = encode((7, 1), &entry());
            prop_assert!(decode((7, 1), &record[..keep.min(record.len() - 1)]).is_err());
        }

        #[test]
        fn a_flipped_bit_is_detected(byte in 0_usize..36, bit in 0_u8..8) {
            let mut record = encode((7, 1), &entry());
            record[byte] ^= 1 << bit;
            prop_assert!(decode((7, 1), &record).is_err());
        }
    }
}
