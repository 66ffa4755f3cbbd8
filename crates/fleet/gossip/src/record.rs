//! Signed records, the unit of replication.
//!
//! Encoding: kind, name, incarnation, version, body, signature. The signature covers all bytes
//! before it.

use std::sync::Arc;

use crate::codec::{Malformed, Read, Reader, put_bytes, put_number};
use crate::id::{MAX_NAME, hash, low, mix};
use crate::keys::{KEY, SIGNATURE, Signature};

/// The longest record, including its signature. With the frame around it, it fits in a datagram.
pub const MAX_RECORD: usize = 1_024;

/// The longest body. The rest of a record is kind, name, stamp, lengths and signature.
pub(crate) const MAX_BODY: usize = MAX_RECORD - (1 + (1 + MAX_NAME) + 2 * 10 + 2 + SIGNATURE);

/// The kind of a record. Each member has at most one record of each kind.
///
/// Records are sent in this order, since later kinds are verified with earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum RecordKind {
    /// [`crate::Fence`], signed by the hub.
    Fence = 0,
    /// [`crate::MemberInfo`].
    Info = 1,
    /// [`crate::links::Links`]: the owner's votes about the members that it probes.
    Links = 2,
    /// [`crate::Services`]: the services that the owner exports.
    Services = 3,
}

impl RecordKind {
    /// All kinds, in order.
    pub const ALL: [Self; 4] = [Self::Fence, Self::Info, Self::Links, Self::Services];

    /// Decodes a kind.
    pub fn from_byte(number: u8) -> Read<Self> {
        Self::ALL.get(usize::from(number)).copied().ok_or(Malformed::Unknown)
    }

    /// The index of this kind in [`RecordKind::ALL`].
    pub fn index(self) -> usize {
        self as usize
    }
}

/// The age of a record: the larger stamp is newer. A fence has incarnation 0 and the hub's serial
/// number as its version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Stamp {
    /// Increases with each start of the owner.
    pub incarnation: u64,
    /// Increases with each record of this kind within an incarnation.
    pub version: u64,
}

/// A received record. Its form is checked, its signature is not.
#[derive(Clone, Copy, Debug)]
pub struct RecordRef<'a> {
    /// The owner.
    pub name: &'a str,
    /// The kind.
    pub kind: RecordKind,
    /// The stamp.
    pub stamp: Stamp,
    /// The content, encoded by kind.
    pub body: &'a [u8],
    /// The whole record.
    pub bytes: &'a [u8],
}

impl<'a> RecordRef<'a> {
    /// Decodes a record that fills `bytes`.
    pub fn read(bytes: &'a [u8]) -> Read<Self> {
        if bytes.len() > MAX_RECORD {
            return Err(Malformed::Limit);
        }
        let mut reader = Reader::new(bytes);
        let kind = RecordKind::from_byte(reader.byte()?)?;
        let name = reader.name()?;
        let stamp = Stamp { incarnation: reader.number()?, version: reader.number()? };
        let body = reader.bytes(MAX_RECORD)?;
        reader.array::<SIGNATURE>()?;
        reader.end()?;
        Ok(Self { name, kind, stamp, body, bytes })
    }

    /// The bytes that the signature covers.
    pub fn signed(&self) -> &'a [u8] {
        &self.bytes[..self.bytes.len() - SIGNATURE]
    }

    /// The signature.
    pub fn signature(&self) -> &'a Signature {
        self.bytes.last_chunk().expect("read() requires a signature")
    }

    /// A hash of signature, owner, kind and stamp. The hashes of a table are sums of digests.
    pub fn digest(&self) -> u128 {
        let place = hash(self.kind as u64, self.name.as_bytes());
        let mut halves = [mix(place, self.stamp.incarnation), mix(place, self.stamp.version)];
        for (at, chunk) in self.signature().chunks_exact(8).enumerate() {
            let word = u64::from_le_bytes(chunk.try_into().expect("chunks of eight"));
            halves[at % 2] = mix(halves[at % 2], word);
        }
        u128::from(mix(halves[0], halves[1])) << 64 | u128::from(mix(halves[1], place))
    }
}

/// A stored record.
#[derive(Debug, PartialEq, Eq)]
pub struct Record {
    bytes: Box<[u8]>,
    body: (u16, u16),
    /// The kind.
    pub kind: RecordKind,
    /// The stamp.
    pub stamp: Stamp,
    /// See [`RecordRef::digest`].
    pub digest: u128,
}

impl Record {
    /// Copies a received record.
    pub fn keep(borrowed: &RecordRef<'_>) -> Arc<Self> {
        let short = |at: usize| u16::try_from(at).expect("at most MAX_RECORD");
        let end = borrowed.bytes.len() - SIGNATURE;
        let body = (short(end - borrowed.body.len()), short(end));
        let kind = borrowed.kind;
        let stamp = borrowed.stamp;
        let digest = borrowed.digest();
        Arc::new(Self { bytes: borrowed.bytes.into(), body, kind, stamp, digest })
    }

    /// Encodes and signs a record.
    pub fn seal(
        name: &str,
        kind: RecordKind,
        stamp: Stamp,
        body: &[u8],
        sign: impl FnOnce(&[u8]) -> Signature,
    ) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(name.len() + body.len() + SIGNATURE + 24);
        bytes.push(kind as u8);
        put_bytes(&mut bytes, name.as_bytes());
        put_number(&mut bytes, stamp.incarnation);
        put_number(&mut bytes, stamp.version);
        put_bytes(&mut bytes, body);
        let signature = sign(&bytes);
        bytes.extend_from_slice(&signature);
        bytes
    }

    /// The whole record, as it is sent.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The content, encoded by kind.
    pub fn body(&self) -> &[u8] {
        let (start, end) = self.body;
        &self.bytes[usize::from(start)..usize::from(end)]
    }

    /// Half of the digest. Acknowledgements identify a record by it.
    pub fn short(&self) -> u64 {
        low(self.digest)
    }
}

/// The record with which the hub voids incarnations of a member, and decides which key may use the
/// name afterwards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fence {
    /// Increases with each fence of the hub. The newest one applies.
    pub serial: u64,
    /// Incarnations up to this one are void. [`Fence::REMOVED`] voids all.
    pub incarnation: u64,
    /// The only key that may use the name from now on. `None` allows every key that the hub signed.
    pub key: Option<[u8; KEY]>,
}

impl Fence {
    /// Voids all incarnations, and so removes the member.
    pub const REMOVED: u64 = u64::MAX;

    /// Whether the holder of this key may use the name.
    pub fn admits(&self, key: &[u8]) -> bool {
        self.incarnation != Self::REMOVED && self.key.is_none_or(|it| it == key)
    }

    /// Encodes this fence as a record of member `name`. `sign` must sign as the hub.
    pub fn seal(&self, name: &str, sign: impl FnOnce(&[u8]) -> Signature) -> Vec<u8> {
        let mut body = Vec::new();
        put_number(&mut body, self.incarnation);
        put_bytes(&mut body, self.key.as_ref().map_or(&[], |it| it));
        let stamp = Stamp { incarnation: 0, version: self.serial };
        Record::seal(name, RecordKind::Fence, stamp, &body, sign)
    }

    /// Decodes the body of a fence.
    pub fn read(stamp: Stamp, body: &[u8]) -> Read<Self> {
        let mut reader = Reader::new(body);
        let incarnation = reader.number()?;
        let key = match reader.bytes(KEY)? {
            [] => None,
            key => Some(key.try_into().map_err(|_| Malformed::Limit)?),
        };
        reader.end()?;
        if stamp.incarnation != 0 {
            return Err(Malformed::Limit);
        }
        Ok(Self { serial: stamp.version, incarnation, key })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sealed(version: u64) -> Vec<u8> {
        let stamp = Stamp { incarnation: 3, version };
        Record::seal("eu-1", RecordKind::Links, stamp, b"body", |it| {
            [u8::try_from(it.len()).unwrap(); 64]
        })
    }

    #[test]
    fn records_round_trip() {
        let bytes = sealed(300);
        let read = RecordRef::read(&bytes).unwrap();
        assert_eq!((read.name, read.kind, read.body), ("eu-1", RecordKind::Links, &b"body"[..]));
        assert_eq!(read.stamp, Stamp { incarnation: 3, version: 300 });
        let kept = Record::keep(&read);
        assert_eq!((kept.bytes(), kept.body()), (&bytes[..], &b"body"[..]));
    }

    #[test]
    fn digests_depend_on_version_and_signature() {
        let one = sealed(1);
        let other = sealed(2);
        let mut forged = one.clone();
        *forged.last_mut().unwrap() ^= 1;
        let digest = |bytes: &[u8]| RecordRef::read(bytes).unwrap().digest();
        assert_ne!(digest(&one), digest(&other));
        assert_ne!(digest(&one), digest(&forged));
    }

    #[test]
    fn truncated_records_are_refused() {
        let bytes = sealed(1);
        for end in 0..bytes.len() {
            assert!(RecordRef::read(&bytes[..end]).is_err(), "cut at {end}");
        }
        assert_eq!(RecordRef::read(&[bytes, vec![0]].concat()).err(), Some(Malformed::Long));
    }

    #[test]
    fn fences_round_trip() {
        for key in [None, Some([7; KEY])] {
            let fence = Fence { serial: 9, incarnation: 5, key };
            let bytes = fence.seal("eu-1", |_| [0; 64]);
            let read = RecordRef::read(&bytes).unwrap();
            assert_eq!(Fence::read(read.stamp, read.body), Ok(fence));
        }
    }
}
