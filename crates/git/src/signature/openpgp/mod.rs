//! Signatures of OpenPGP, and the rules for the keys that may make them.
//!
//! A key may sign if its newest self-signature allows that, and neither it nor its primary key has
//! expired or is revoked. A revocation counts without a check, since it can only refuse a key.

mod packet;

use jiff::Timestamp;

use self::packet::{Key, Signature, packets};
use super::bytes::unarmor;
use super::key::{Hash, SUPPORTED};
use super::{SignatureError, invalid};

// The types of signatures (RFC 9580, 5.2.1).
const OF_DATA: u8 = 0x00;
const OF_USER_ID: std::ops::RangeInclusive<u8> = 0x10..=0x13;
const OF_SUBKEY: u8 = 0x18;
const OF_PRIMARY_KEY: u8 = 0x19;
const KEY_REVOCATION: u8 = 0x20;
const SUBKEY_REVOCATION: u8 = 0x28;

/// A primary key with its user ids and subkeys, each with the signatures that follow it.
struct Certificate<'a> {
    primary: Key<'a>,
    parts: Vec<Part<'a>>,
}

struct Part<'a> {
    kind: u8,
    body: &'a [u8],
    signatures: Vec<Signature<'a>>,
}

/// Returns the id of the primary key. `trusted` has the texts of `gpg --export --armor`.
pub(super) fn verify(
    text: &str,
    data: &[u8],
    trusted: &[String],
    now: Timestamp,
) -> Result<String, SignatureError> {
    let bytes = unarmor(text, "PGP SIGNATURE").pop().unwrap_or_default();
    let (signature, issuer) = read_signature(&bytes)
        .ok_or_else(|| invalid("its OpenPGP signature is damaged or not of version 4"))?;
    let name = hex(issuer);
    let blocks: Vec<_> =
        trusted.iter().flat_map(|it| unarmor(it, "PGP PUBLIC KEY BLOCK")).collect();
    let certificates: Vec<_> = blocks.iter().flat_map(|it| certificates(it)).collect();
    let copies: Vec<_> =
        certificates.iter().filter_map(|it| Some((it, it.find(issuer)?))).collect();
    // An older copy of the key in the Secret must not undo its revocation.
    if copies.iter().any(|(certificate, (part, _))| certificate.is_revoked(part)) {
        return Err(invalid(format!("key {name} is revoked")));
    }
    let mut problem =
        format!("it is signed with the OpenPGP key {name}, which is not in the Secret");
    for (certificate, (part, key)) in copies {
        let allowed = certificate.may_sign(part, &key, now.as_second());
        match allowed.and_then(|()| check(&signature, &key, data, now.as_second())) {
            Ok(()) => return Ok(hex(&certificate.primary.id())),
            Err(reason) => problem = format!("key {name} {reason}"),
        }
    }
    Err(invalid(problem))
}

fn read_signature(bytes: &[u8]) -> Option<(Signature<'_>, &[u8])> {
    let (_, body) = packets(bytes)?.into_iter().find(|it| it.0 == packet::SIGNATURE)?;
    let signature = Signature::read(body).filter(|it| it.kind == OF_DATA)?;
    let issuer = signature.issuer()?;
    Some((signature, issuer))
}

/// An error is the rest of a sentence about the key.
fn check(signature: &Signature<'_>, key: &Key<'_>, data: &[u8], now: i64) -> Result<(), String> {
    let problem = if matches!(signature.hash, None | Some(Hash::Sha1)) {
        "signed it with another hash than SHA-256, SHA-384 or SHA-512"
    } else if !signature.is_by(key, data) {
        "has not signed this content"
    } else if signature.has_expired(now) {
        "signed it for a limited time, which has ended"
    } else {
        return Ok(());
    };
    Err(problem.to_owned())
}

/// Reads the certificates of a block. Skips those of other versions.
fn certificates(block: &[u8]) -> Vec<Certificate<'_>> {
    let mut groups: Vec<Vec<Part<'_>>> = Vec::new();
    for (kind, body) in packets(block).unwrap_or_default() {
        let part = Part { kind, body, signatures: Vec::new() };
        match (kind, groups.last_mut()) {
            (packet::PRIMARY_KEY, _) => groups.push(vec![part]),
            (packet::USER_ID | packet::USER_ATTRIBUTE | packet::SUBKEY, Some(parts)) => {
                parts.push(part);
            }
            (packet::SIGNATURE, Some(parts)) => {
                if let Some(last) = parts.last_mut() {
                    last.signatures.extend(Signature::read(body));
                }
            }
            _ => {}
        }
    }
    let groups = groups.into_iter();
    groups
        .filter_map(|parts| Some(Certificate { primary: Key::read(parts[0].body)?, parts }))
        .collect()
}

impl<'a> Certificate<'a> {
    /// The primary key or the subkey with this id.
    fn find(&self, id: &[u8]) -> Option<(&Part<'a>, Key<'a>)> {
        let is_key = |it: &&Part<'_>| matches!(it.kind, packet::PRIMARY_KEY | packet::SUBKEY);
        let mut keys = self.parts.iter().filter(is_key);
        keys.find_map(|part| Some((part, Key::read(part.body).filter(|it| it.id() == id)?)))
    }

    fn is_revoked(&self, key: &Part<'_>) -> bool {
        let has = |part: &Part<'_>, kind| part.signatures.iter().any(|it| it.kind == kind);
        self.parts.iter().any(|it| has(it, KEY_REVOCATION)) || has(key, SUBKEY_REVOCATION)
    }

    /// An error is the rest of a sentence about the key.
    fn may_sign(&self, part: &Part<'a>, key: &Key<'_>, now: i64) -> Result<(), String> {
        if key.public.is_none() || self.primary.public.is_none() {
            return Err(format!("is not usable; {SUPPORTED}"));
        }
        let unbound = || "has no valid self-signature".to_owned();
        let own = self.self_signature().ok_or_else(unbound)?;
        let binding = match part.kind {
            packet::SUBKEY => self.binding(part, key).ok_or_else(unbound)?,
            _ => own,
        };
        let has_expired =
            |it: &Signature<'_>, key: &Key<'_>| it.has_expired(now) || it.key_has_expired(key, now);
        if has_expired(own, &self.primary) || has_expired(binding, key) {
            return Err("has expired".to_owned());
        }
        if binding.key_may_sign() { Ok(()) } else { Err("is not meant for signing".to_owned()) }
    }

    /// The newest signature with which the primary key certifies one of its user ids.
    fn self_signature(&self) -> Option<&Signature<'a>> {
        let mut valid = Vec::new();
        for user in self.parts.iter().filter(|it| it.kind == packet::USER_ID) {
            let length = u32::try_from(user.body.len()).ok()?.to_be_bytes();
            let data = [self.primary.hashed.as_slice(), &[0xB4], &length, user.body].concat();
            let is_valid = |it: &&Signature<'_>| {
                OF_USER_ID.contains(&it.kind) && it.is_by(&self.primary, &data)
            };
            valid.extend(user.signatures.iter().filter(is_valid));
        }
        valid.into_iter().max_by_key(|it| it.created())
    }

    /// The newest signature that binds a subkey, if the subkey confirms it.
    fn binding<'p>(&self, part: &'p Part<'a>, subkey: &Key<'_>) -> Option<&'p Signature<'a>> {
        let data = [self.primary.hashed.as_slice(), &subkey.hashed].concat();
        let is_valid = |it: &&Signature<'_>| it.kind == OF_SUBKEY && it.is_by(&self.primary, &data);
        let newest = part.signatures.iter().filter(is_valid).max_by_key(|it| it.created())?;
        let confirmation = newest.embedded()?;
        (confirmation.kind == OF_PRIMARY_KEY && confirmation.is_by(subkey, &data)).then_some(newest)
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |text, it| format!("{text}{it:02X}"))
}
