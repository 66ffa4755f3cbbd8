//! Frames, the messages between members. Encoding: one byte for the kind, the sender's name, the
//! content.
//!
//! Decoding allocates only lists, and the input bounds their length. [`crate::Node`] compares the
//! sender's name with the authenticated one.

use crate::codec::{Malformed, Read, Reader, put_bytes, put_number};
use crate::record::{MAX_RECORD, RecordKind, Stamp};
use crate::ring::Part;

/// The longest frame. Longer ones are refused unread.
pub const MAX_FRAME: usize = 64 << 10;

/// The longest frame that fits in a datagram on every network. Longer ones use a stream.
pub const MAX_DATAGRAM: usize = 1_150;

/// Lists of records or ids are split into frames of about this size.
pub(crate) const CHUNK: usize = 32 << 10;

/// The number of buckets into which the table is divided.
pub const BUCKETS: usize = 64;

/// Identifies a version of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Id {
    /// The hash of the owner's name.
    pub owner: u64,
    /// The kind of record.
    pub kind: RecordKind,
    /// The record's stamp.
    pub stamp: Stamp,
    /// The top quarter of its digest.
    pub check: u32,
}

/// The content of a frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Frame<'a> {
    /// A probe. `suspected` is set if the sender is about to vote the recipient down. `root` is the
    /// short root of the sender's table.
    Ping { seq: u64, root: u64, suspected: bool },
    /// The reply to a probe, with the delay until the next one. 0 if the recipient is no observer.
    Ack { seq: u64, root: u64, next_ms: u64 },
    /// Asks whether the recipient reaches the member whose name has this hash.
    Check { seq: u64, subject: u64 },
    /// The reply to [`Frame::Check`].
    Checked { seq: u64, subject: u64, reached: bool },
    /// An update, to be forwarded to all members in `part`.
    Push { part: Part, record: &'a [u8] },
    /// Acknowledges a record by half of its digest.
    PushAck { record: u64 },
    /// A new member sends its info and asks for the whole table.
    Join { record: &'a [u8] },
    /// Requested records.
    Records(Batch<'a>),
    /// Starts a repair with the hashes of the sender's buckets.
    Sync { root: u128, buckets: Box<[u64; BUCKETS]> },
    /// The ids of the sender's records in these buckets (one bit each).
    Ids { buckets: u64, ids: Vec<Id> },
    /// Asks for these records.
    Want { ids: Vec<Id> },
}

/// Records, with an instruction for the recipient.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Batch<'a> {
    /// Set if the list is incomplete. The recipient requests the table from an owner of one of
    /// these records.
    pub is_referral: bool,
    /// Set while a fleet starts. The recipient forwards its table to this part of the ring, as soon
    /// as the table has this many records.
    pub forward: Option<(Part, u64)>,
    /// The records.
    pub records: Vec<&'a [u8]>,
}

const PING: u8 = 1;
const ACK: u8 = 2;
const CHECK: u8 = 3;
const CHECKED: u8 = 4;
const PUSH: u8 = 5;
const PUSH_ACK: u8 = 6;
const JOIN: u8 = 7;
const RECORDS: u8 = 8;
const SYNC: u8 = 9;
const IDS: u8 = 10;
const WANT: u8 = 11;

impl<'a> Frame<'a> {
    /// Decodes a frame and the sender's name.
    pub fn read(bytes: &'a [u8]) -> Read<(&'a str, Self)> {
        if bytes.len() > MAX_FRAME {
            return Err(Malformed::Limit);
        }
        let mut reader = Reader::new(bytes);
        let kind = reader.byte()?;
        let from = reader.name()?;
        let frame = Self::read_body(kind, &mut reader)?;
        reader.end()?;
        Ok((from, frame))
    }

    fn read_body(kind: u8, reader: &mut Reader<'a>) -> Read<Self> {
        Ok(match kind {
            PING => {
                Self::Ping { seq: reader.number()?, root: word(reader)?, suspected: flag(reader)? }
            }
            ACK => Self::Ack {
                seq: reader.number()?,
                root: word(reader)?,
                next_ms: reader.up_to(1 << 20)?,
            },
            CHECK => Self::Check { seq: reader.number()?, subject: word(reader)? },
            CHECKED => Self::Checked {
                seq: reader.number()?,
                subject: word(reader)?,
                reached: flag(reader)?,
            },
            PUSH => Self::Push { part: Part::read(reader)?, record: reader.bytes(MAX_RECORD)? },
            PUSH_ACK => Self::PushAck { record: word(reader)? },
            JOIN => Self::Join { record: reader.bytes(MAX_RECORD)? },
            RECORDS => {
                let is_referral = flag(reader)?;
                let forward = if flag(reader)? {
                    Some((Part::read(reader)?, reader.number()?))
                } else {
                    None
                };
                let count = reader.count(reader.rest().len())?;
                let mut records = Vec::with_capacity(count.min(CHUNK / 64));
                for _ in 0..count {
                    records.push(reader.bytes(MAX_RECORD)?);
                }
                Self::Records(Batch { is_referral, forward, records })
            }
            SYNC => {
                let root = root(reader)?;
                let mut buckets = Box::new([0; BUCKETS]);
                for bucket in &mut *buckets {
                    *bucket = word(reader)?;
                }
                Self::Sync { root, buckets }
            }
            IDS => Self::Ids { buckets: word(reader)?, ids: ids(reader)? },
            WANT => Self::Want { ids: ids(reader)? },
            _ => return Err(Malformed::Unknown),
        })
    }

    /// Encodes the frame with the sender's name.
    pub fn bytes(&self, from: &str) -> Vec<u8> {
        let mut out = Vec::with_capacity(from.len() + self.size());
        out.push(self.kind());
        put_bytes(&mut out, from.as_bytes());
        match self {
            Self::Ping { seq, root, suspected } => {
                put_number(&mut out, *seq);
                out.extend_from_slice(&root.to_le_bytes());
                out.push(u8::from(*suspected));
            }
            Self::Ack { seq, root, next_ms } => {
                put_number(&mut out, *seq);
                out.extend_from_slice(&root.to_le_bytes());
                put_number(&mut out, *next_ms);
            }
            Self::Check { seq, subject } => {
                put_number(&mut out, *seq);
                out.extend_from_slice(&subject.to_le_bytes());
            }
            Self::Checked { seq, subject, reached } => {
                put_number(&mut out, *seq);
                out.extend_from_slice(&subject.to_le_bytes());
                out.push(u8::from(*reached));
            }
            Self::Push { part, record } => {
                part.put(&mut out);
                put_bytes(&mut out, record);
            }
            Self::PushAck { record } => out.extend_from_slice(&record.to_le_bytes()),
            Self::Join { record } => put_bytes(&mut out, record),
            Self::Records(Batch { is_referral, forward, records }) => {
                out.extend([u8::from(*is_referral), u8::from(forward.is_some())]);
                if let Some((part, count)) = forward {
                    part.put(&mut out);
                    put_number(&mut out, *count);
                }
                put_number(&mut out, records.len() as u64);
                for record in records {
                    put_bytes(&mut out, record);
                }
            }
            Self::Sync { root, buckets } => {
                out.extend_from_slice(&root.to_le_bytes());
                for bucket in &**buckets {
                    out.extend_from_slice(&bucket.to_le_bytes());
                }
            }
            Self::Ids { buckets, ids } => {
                out.extend_from_slice(&buckets.to_le_bytes());
                put_ids(&mut out, ids);
            }
            Self::Want { ids } => put_ids(&mut out, ids),
        }
        out
    }

    fn kind(&self) -> u8 {
        match self {
            Self::Ping { .. } => PING,
            Self::Ack { .. } => ACK,
            Self::Check { .. } => CHECK,
            Self::Checked { .. } => CHECKED,
            Self::Push { .. } => PUSH,
            Self::PushAck { .. } => PUSH_ACK,
            Self::Join { .. } => JOIN,
            Self::Records(_) => RECORDS,
            Self::Sync { .. } => SYNC,
            Self::Ids { .. } => IDS,
            Self::Want { .. } => WANT,
        }
    }

    /// The approximate size in bytes, without the name.
    fn size(&self) -> usize {
        match self {
            Self::Push { record, .. } | Self::Join { record } => record.len() + 16,
            Self::Records(it) => 16 + it.records.iter().map(|it| it.len() + 3).sum::<usize>(),
            Self::Sync { .. } => BUCKETS * 8 + 20,
            Self::Ids { ids, .. } | Self::Want { ids } => ids.len() * 20 + 16,
            _ => 32,
        }
    }
}

fn root(reader: &mut Reader<'_>) -> Read<u128> {
    reader.array().map(u128::from_le_bytes)
}

fn word(reader: &mut Reader<'_>) -> Read<u64> {
    reader.array().map(u64::from_le_bytes)
}

fn flag(reader: &mut Reader<'_>) -> Read<bool> {
    reader.up_to(1).map(|it| it == 1)
}

fn put_ids(out: &mut Vec<u8>, ids: &[Id]) {
    put_number(out, ids.len() as u64);
    for id in ids {
        out.extend_from_slice(&id.owner.to_le_bytes());
        out.push(id.kind as u8);
        put_number(out, id.stamp.incarnation);
        put_number(out, id.stamp.version);
        out.extend_from_slice(&id.check.to_le_bytes());
    }
}

fn ids(reader: &mut Reader<'_>) -> Read<Vec<Id>> {
    // An id takes at least 15 bytes.
    let count = reader.count(reader.rest().len() / 15)?;
    (0..count)
        .map(|_| {
            let owner = word(reader)?;
            let kind = RecordKind::from_byte(reader.byte()?)?;
            let stamp = Stamp { incarnation: reader.number()?, version: reader.number()? };
            Ok(Id { owner, kind, stamp, check: reader.array().map(u32::from_le_bytes)? })
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn all(record: &[u8]) -> Vec<Frame<'_>> {
        let id = Id { owner: 7, kind: RecordKind::Links, stamp: Stamp::default(), check: 9 };
        vec![
            Frame::Ping { seq: 1, root: 2, suspected: true },
            Frame::Ack { seq: 300, root: u64::MAX, next_ms: 5_000 },
            Frame::Check { seq: 5, subject: 6 },
            Frame::Checked { seq: 5, subject: 6, reached: false },
            Frame::Push { part: Part::WHOLE.child(5).child(1), record },
            Frame::Push { part: Part::single(77), record },
            Frame::PushAck { record: 8 },
            Frame::Join { record },
            Frame::Records(Batch { is_referral: false, forward: None, records: vec![record; 2] }),
            Frame::Records(Batch {
                is_referral: true,
                forward: Some((Part::WHOLE, 9)),
                records: vec![],
            }),
            Frame::Sync { root: 1, buckets: Box::new([3; BUCKETS]) },
            Frame::Ids { buckets: 5, ids: vec![id, id] },
            Frame::Want { ids: vec![id] },
        ]
    }

    #[test]
    fn frames_round_trip() {
        for frame in all(b"record") {
            let bytes = frame.bytes("eu-1");
            assert_eq!(Frame::read(&bytes), Ok(("eu-1", frame)));
        }
    }

    #[test]
    fn truncated_frames_are_refused() {
        for bytes in all(b"record").iter().map(|it| it.bytes("eu-1")) {
            assert!((0..bytes.len()).all(|end| Frame::read(&bytes[..end]).is_err()));
        }
    }

    #[test]
    fn probes_are_small() {
        let ping = Frame::Ping { seq: 20_000, root: u64::MAX, suspected: false };
        let ack = Frame::Ack { seq: 20_000, root: u64::MAX, next_ms: 5_000 };
        let name = "prod-europe-west";
        assert!(ping.bytes(name).len() + ack.bytes(name).len() + 2 * 28 < 125);
    }

    #[test]
    fn excessive_counts_are_refused() {
        let mut bomb = vec![RECORDS, 1, b'a', 0, 0];
        put_number(&mut bomb, u64::MAX);
        assert_eq!(Frame::read(&bomb), Err(Malformed::Limit));
        assert_eq!(Frame::read(&vec![0; MAX_FRAME + 1]), Err(Malformed::Limit));
    }

    proptest! {
        /// Arbitrary bytes are either refused or decode to a frame with the same encoding.
        #[test]
        fn accepted_frames_have_one_encoding(kind in 0_u8..13, bytes: Vec<u8>) {
            let all = [vec![kind, 1, b'a'], bytes].concat();
            if let Ok((from, frame)) = Frame::read(&all) {
                prop_assert_eq!(frame.bytes(from), all);
            }
        }

        /// The same holds for frames with some changed bytes.
        #[test]
        fn damaged_frames_are_refused_or_read_exactly(
            which in 0_usize..13, changes in prop::collection::vec((any::<u16>(), any::<u8>()), 1..4)
        ) {
            let mut bytes = all(b"record")[which].bytes("eu-1");
            for (at, byte) in changes {
                let at = usize::from(at) % bytes.len();
                bytes[at] = byte;
            }
            if let Ok((from, frame)) = Frame::read(&bytes) {
                prop_assert_eq!(frame.bytes(from), bytes);
            }
        }
    }
}
