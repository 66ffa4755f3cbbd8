//! The form of a record in etcd. No IO.
//!
//! The first byte selects the form: the record itself, the record with DEFLATE, or the id of chunks
//! that together have one of these two forms.

use std::io::Read as _;

use bytes::Bytes;
use flate2::{
    Compression,
    read::{DeflateDecoder, DeflateEncoder},
};

const PLAIN: u8 = 0;
const DEFLATED: u8 = 1;
const CHUNKED: u8 = 2;

/// Larger records are compressed.
const SMALL: usize = 1 << 10;
/// Larger values are split into chunks of this size.
pub(crate) const CHUNK: usize = 1 << 20;

pub(crate) fn pack(record: &[u8]) -> Bytes {
    let mut deflated = vec![DEFLATED];
    let is_smaller = record.len() > SMALL
        && DeflateEncoder::new(record, Compression::fast())
            .read_to_end(&mut deflated)
            .is_ok_and(|it| it < record.len());
    if is_smaller { deflated.into() } else { [&[PLAIN], record].concat().into() }
}

/// `None` for a damaged value.
pub(crate) fn unpack(value: &Bytes) -> Option<Bytes> {
    match value.split_first()? {
        (&PLAIN, _) => Some(value.slice(1..)),
        (&DEFLATED, deflated) => {
            let mut record = Vec::new();
            DeflateDecoder::new(deflated).read_to_end(&mut record).ok()?;
            Some(record.into())
        }
        _ => None,
    }
}

pub(crate) fn pointer(id: &str) -> Bytes {
    [&[CHUNKED], id.as_bytes()].concat().into()
}

/// The id of the chunks, if the value only points to them.
pub(crate) fn chunk_id(value: &[u8]) -> Option<&str> {
    str::from_utf8(value.strip_prefix(&[CHUNKED])?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_large_records_are_compressed() {
        for (size, is_smaller) in [(0, false), (SMALL, false), (SMALL + 1, true)] {
            let record = vec![CHUNKED; size];
            let packed = pack(&vec![CHUNKED; size]);
            assert_eq!((packed.len() < size, chunk_id(&packed)), (is_smaller, None));
            assert_eq!(unpack(&packed), Some(record.into()));
        }
    }
}
