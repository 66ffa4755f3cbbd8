//! The packets of keys and signatures in version 4. The sections are those of RFC 9580.

use super::super::bytes::Bytes;
use super::super::key::{Hash, PublicKey};

pub(super) const SIGNATURE: u8 = 2;
pub(super) const PRIMARY_KEY: u8 = 6;
pub(super) const USER_ID: u8 = 13;
pub(super) const SUBKEY: u8 = 14;
pub(super) const USER_ATTRIBUTE: u8 = 17;

// The types of subpackets (5.2.3.7).
const CREATED: u8 = 2;
const LIFETIME: u8 = 3;
const KEY_LIFETIME: u8 = 9;
const ISSUER_ID: u8 = 16;
const KEY_FLAGS: u8 = 27;
const EMBEDDED: u8 = 32;
const ISSUER_FINGERPRINT: u8 = 33;
/// The types that may be critical: those above, and preferences that do not limit a signature.
const UNDERSTOOD: [u8; 14] = [2, 3, 9, 11, 16, 21, 22, 23, 25, 27, 28, 30, 32, 33];
const CRITICAL: u8 = 0x80;
const FLAG_SIGNS: u8 = 0x02;

// The object identifiers of curves (9.2).
const P256: &[u8] = &[0x2A, 0x86, 0x48, 0xCE, 0x3D, 0x03, 0x01, 0x07];
const P384: &[u8] = &[0x2B, 0x81, 0x04, 0x00, 0x22];
const ED25519: &[u8] = &[0x2B, 0x06, 0x01, 0x04, 0x01, 0xDA, 0x47, 0x0F, 0x01];

/// The type and the body of each packet (4.2). `None` if one is cut off.
pub(super) fn packets(bytes: &[u8]) -> Option<Vec<(u8, &[u8])>> {
    let mut bytes = Bytes(bytes);
    let mut found = Vec::new();
    while let Some(header) = bytes.byte() {
        found.push(match (header >> 6, header & 3) {
            (0b11, _) => (header & 0x3F, with_length(&mut bytes, 224)?),
            (0b10, size @ 0..=2) => (header >> 2 & 0x0F, bytes.sized(1 << size)?),
            _ => return None,
        });
    }
    Some(found)
}

/// The bytes after a length of one, two or five bytes. A first byte from `limit` to 254 starts a
/// stream, which no key or signature has.
fn with_length<'a>(bytes: &mut Bytes<'a>, limit: usize) -> Option<&'a [u8]> {
    let length = match bytes.number(1)? {
        first @ ..192 => first,
        255 => bytes.number(4)?,
        first if first < limit => ((first - 192) << 8) + bytes.number(1)? + 192,
        _ => return None,
    };
    bytes.take(length)
}

/// A number after its length in bits (3.2).
fn integer<'a>(bytes: &mut Bytes<'a>) -> Option<&'a [u8]> {
    let bits = bytes.number(2)?;
    bytes.take(bits.div_ceil(8))
}

fn seconds(bytes: &[u8]) -> Option<i64> {
    Some(u32::from_be_bytes(bytes.try_into().ok()?).into())
}

/// A primary key or a subkey (5.5.2).
pub(super) struct Key<'a> {
    /// The packet in the form that signatures and the fingerprint cover.
    pub hashed: Vec<u8>,
    /// In seconds since 1970.
    pub created: i64,
    algorithm: u8,
    /// `None` if its algorithm is not supported.
    pub public: Option<PublicKey<'a>>,
}

impl<'a> Key<'a> {
    pub fn read(body: &'a [u8]) -> Option<Self> {
        let mut bytes = Bytes(body.strip_prefix(&[4])?);
        let length = u16::try_from(body.len()).ok()?.to_be_bytes();
        let hashed = [&[0x99], length.as_slice(), body].concat();
        let created = seconds(bytes.take(4)?)?;
        let algorithm = bytes.byte()?;
        Some(Self { hashed, created, algorithm, public: public_key(algorithm, bytes) })
    }

    /// The last eight bytes of the fingerprint.
    pub fn id(&self) -> Vec<u8> {
        Hash::Sha1.of(&self.hashed).split_off(12)
    }
}

fn public_key(algorithm: u8, mut bytes: Bytes<'_>) -> Option<PublicKey<'_>> {
    if matches!(algorithm, 1 | 3) {
        return PublicKey::rsa(integer(&mut bytes)?, integer(&mut bytes)?);
    }
    match (algorithm, bytes.sized(1)?, integer(&mut bytes)?) {
        (19, P256, point) => Some(PublicKey::P256(point)),
        (19, P384, point) => Some(PublicKey::P384(point)),
        (22, ED25519, [0x40, point @ ..]) => Some(PublicKey::Ed25519(point)),
        _ => None,
    }
}

/// A signature (5.2.3).
pub(super) struct Signature<'a> {
    pub kind: u8,
    algorithm: u8,
    /// `None` if its algorithm is not supported.
    pub hash: Option<Hash>,
    /// The start of the packet, which the signature covers.
    head: &'a [u8],
    /// The type and the body of the subpackets that the signature covers.
    hashed: Vec<(u8, &'a [u8])>,
    /// The other subpackets. Anybody can change them.
    unhashed: Vec<(u8, &'a [u8])>,
    numbers: Vec<&'a [u8]>,
}

impl<'a> Signature<'a> {
    pub fn read(body: &'a [u8]) -> Option<Self> {
        let mut bytes = Bytes(body);
        let &[4, kind, algorithm, hash] = bytes.take(4)? else { return None };
        let hash = match hash {
            2 => Some(Hash::Sha1),
            8 => Some(Hash::Sha256),
            9 => Some(Hash::Sha384),
            10 => Some(Hash::Sha512),
            _ => None,
        };
        let hashed = subpackets(bytes.sized(2)?)?;
        let head = &body[..body.len() - bytes.0.len()];
        let unhashed = subpackets(bytes.sized(2)?)?;
        // The first two bytes of the digest prove nothing.
        bytes.take(2)?;
        let numbers = std::iter::from_fn(|| integer(&mut bytes)).collect();
        Some(Self { kind, algorithm, hash, head, hashed, unhashed, numbers })
    }

    /// Whether `key` has made this signature of `data` (5.2.4).
    pub fn is_by(&self, key: &Key<'_>, data: &[u8]) -> bool {
        let length = u32::try_from(self.head.len());
        let (Some(public), Some(hash), Ok(length)) = (key.public, self.hash, length) else {
            return false;
        };
        let mut message = [data, self.head, &[4, 0xFF], &length.to_be_bytes()].concat();
        if matches!(public, PublicKey::Ed25519(_)) {
            message = hash.of(&message);
        }
        self.algorithm == key.algorithm
            && self.is_understood()
            && public.has_signed(&message, hash, &self.numbers)
    }

    /// Whether the signature has its time, and no subpacket with a limit that this module would
    /// miss.
    pub fn is_understood(&self) -> bool {
        let is_known = |(kind, body): &(u8, &[u8])| match kind & !CRITICAL {
            CREATED | LIFETIME | KEY_LIFETIME => seconds(body).is_some(),
            other => kind & CRITICAL == 0 || UNDERSTOOD.contains(&other),
        };
        field(&self.hashed, CREATED).is_some()
            && self.hashed.iter().chain(&self.unhashed).all(is_known)
    }

    /// The id of the key that the signature names. `None` if it names several.
    pub fn issuer(&self) -> Option<&'a [u8]> {
        let id = |&(kind, body): &(u8, &'a [u8])| match kind & !CRITICAL {
            ISSUER_ID => Some(body),
            ISSUER_FINGERPRINT => Some(body.get(13..).unwrap_or_default()),
            _ => None,
        };
        let mut ids = self.hashed.iter().chain(&self.unhashed).filter_map(id);
        ids.next().filter(|first| first.len() == 8 && ids.all(|it| it == *first))
    }

    /// In seconds since 1970.
    pub fn created(&self) -> i64 {
        field(&self.hashed, CREATED).and_then(seconds).unwrap_or(0)
    }

    pub fn has_expired(&self, now: i64) -> bool {
        self.has_ended(LIFETIME, self.created(), now)
    }

    /// Whether the lifetime has ended that this signature gives to `key`.
    pub fn key_has_expired(&self, key: &Key<'_>, now: i64) -> bool {
        self.has_ended(KEY_LIFETIME, key.created, now)
    }

    /// Whether this signature allows its key to sign data.
    pub fn key_may_sign(&self) -> bool {
        let flags = field(&self.hashed, KEY_FLAGS).and_then(|it| it.first());
        flags.is_some_and(|it| it & FLAG_SIGNS != 0)
    }

    /// The signature with which a subkey confirms its primary key.
    pub fn embedded(&self) -> Option<Self> {
        Self::read(field(&self.hashed, EMBEDDED).or_else(|| field(&self.unhashed, EMBEDDED))?)
    }

    fn has_ended(&self, kind: u8, start: i64, now: i64) -> bool {
        let lifetime = field(&self.hashed, kind).and_then(seconds);
        lifetime.is_some_and(|it| it > 0 && start + it < now)
    }
}

fn field<'a>(subpackets: &[(u8, &'a [u8])], kind: u8) -> Option<&'a [u8]> {
    subpackets.iter().rev().find(|(tag, _)| *tag & !CRITICAL == kind).map(|(_, body)| *body)
}

fn subpackets(bytes: &[u8]) -> Option<Vec<(u8, &[u8])>> {
    let mut bytes = Bytes(bytes);
    let mut found = Vec::new();
    while !bytes.0.is_empty() {
        let (kind, body) = with_length(&mut bytes, 255)?.split_first()?;
        found.push((*kind, body));
    }
    Some(found)
}
