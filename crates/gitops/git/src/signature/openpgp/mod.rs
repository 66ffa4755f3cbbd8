//! Signatures of OpenPGP, and the rules for the keys that may make them.
//!
//! A key may sign if its newest self-signatures allow that, and neither it nor its primary key has
//! expired or is revoked. The revocation of a key counts without a check, since it can only refuse.

mod packet;

use std::ops::RangeInclusive;

use jiff::Timestamp;

use self::packet::{Key, Signature, packets};
use super::bytes::{armored, decode_openpgp, only_block};
use super::key::{Hash, SUPPORTED};
use super::{SignatureError, invalid};

// The types of signatures (RFC 9580, 5.2.1).
const OF_DATA: u8 = 0x00;
const OF_USER_ID: RangeInclusive<u8> = 0x10..=0x13;
const OF_SUBKEY: u8 = 0x18;
const OF_PRIMARY_KEY: u8 = 0x19;
const OF_OWN_KEY: u8 = 0x1F;
const KEY_REVOCATION: u8 = 0x20;
const SUBKEY_REVOCATION: u8 = 0x28;
const USER_ID_REVOCATION: u8 = 0x30;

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
    let bytes = only_block(text, "PGP SIGNATURE").and_then(decode_openpgp).unwrap_or_default();
    let (signature, issuer) = read_signature(&bytes).ok_or_else(|| {
        invalid("its OpenPGP signature is damaged, or is not one binary signature of version 4")
    })?;
    let name = hex(issuer);
    let blocks: Vec<_> = trusted.iter().flat_map(|it| key_blocks(it)).collect();
    let certificates: Vec<_> = blocks.iter().flat_map(|it| certificates(it)).collect();
    let copies: Vec<_> =
        certificates.iter().filter_map(|it| Some((it, it.keys(issuer).next()?))).collect();
    // An older copy of the key in the Secret must not undo its revocation.
    let is_revoked = |copy: &Certificate<'_>| {
        let mut same = certificates.iter().filter(|it| it.primary.hashed == copy.primary.hashed);
        same.any(|it| it.revokes(issuer))
    };
    if copies.iter().any(|(certificate, _)| is_revoked(certificate)) {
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
    // git refuses several signatures, even if all are valid.
    let [(packet::SIGNATURE, body)] = packets(bytes)?[..] else { return None };
    let signature = Signature::read(body).filter(|it| it.kind == OF_DATA)?;
    let issuer = signature.issuer()?;
    Some((signature, issuer))
}

/// An error is the rest of a sentence about the key.
fn check(signature: &Signature<'_>, key: &Key<'_>, data: &[u8], now: i64) -> Result<(), String> {
    let only = key.public.and_then(|it| it.only_hash());
    if let Some((_, name)) = only.filter(|(hash, _)| signature.hash != Some(*hash)) {
        return Err(format!(
            "signed it with a hash that kogge does not support for its curve; set `digest-algo \
             {name}` in gpg.conf, and sign again"
        ));
    }
    let problem = if matches!(signature.hash, None | Some(Hash::Sha1)) {
        "signed it with another hash than SHA-256, SHA-384 or SHA-512"
    } else if !signature.is_understood() {
        "signed it without a time, or with a critical subpacket that kogge does not support"
    } else if !signature.is_by(key, data) {
        "has not signed this content"
    } else if signature.created() < key.created {
        "is newer than its signature"
    } else if signature.created() > now {
        "signed it at a time in the future; check the clocks of the author and the hub"
    } else if signature.has_expired(now) {
        "signed it for a limited time, which has ended"
    } else {
        return Ok(());
    };
    Err(problem.to_owned())
}

/// Decodes the blocks of public keys in a text. Skips damaged ones.
fn key_blocks(text: &str) -> impl Iterator<Item = Vec<u8>> {
    let next = |text| armored(text, "PGP PUBLIC KEY BLOCK");
    let blocks = std::iter::successors(next(text), move |(_, rest)| next(rest));
    blocks.filter_map(|(block, _)| decode_openpgp(block))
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
    /// The primary key or the subkey with this id. A certificate may list it several times.
    fn keys(&self, id: &[u8]) -> impl Iterator<Item = (&Part<'a>, Key<'a>)> {
        let is_key = |it: &&Part<'_>| matches!(it.kind, packet::PRIMARY_KEY | packet::SUBKEY);
        let keys = self.parts.iter().filter(is_key);
        keys.filter_map(move |part| Some((part, Key::read(part.body).filter(|it| it.id() == id)?)))
    }

    /// Whether the certificate revokes the primary key, or the subkey with this id.
    fn revokes(&self, id: &[u8]) -> bool {
        let has = |part: &Part<'_>, kind| part.signatures.iter().any(|it| it.kind == kind);
        self.parts.iter().any(|it| has(it, KEY_REVOCATION))
            || self.keys(id).any(|(part, _)| has(part, SUBKEY_REVOCATION))
    }

    /// An error is the rest of a sentence about the key.
    fn may_sign(&self, part: &Part<'a>, key: &Key<'_>, now: i64) -> Result<(), String> {
        if key.public.is_none() || self.primary.public.is_none() {
            return Err(format!("is not usable; {SUPPORTED}"));
        }
        let users = self.parts.iter().filter(|it| it.kind == packet::USER_ID);
        let own: Vec<_> = users.filter_map(|it| self.self_signature(it)).collect();
        if own.is_empty() {
            return Err("has no valid self-signature, or its user ids are revoked".to_owned());
        }
        let bindings = match part.kind {
            packet::SUBKEY => vec![self.binding(part, key).ok_or("has no valid binding")?],
            _ => own.clone(),
        };
        let direct = self.newest(&self.parts[0], OF_OWN_KEY..=OF_OWN_KEY, &self.primary.hashed);
        let has_expired =
            |it: &Signature<'_>, key: &Key<'_>| it.has_expired(now) || it.key_has_expired(key, now);
        // gpg and Flux prefer different self-signatures, so each of them must allow it.
        if own.iter().chain(&direct).any(|it| has_expired(it, &self.primary))
            || bindings.iter().any(|it| has_expired(it, key))
        {
            return Err("has expired".to_owned());
        }
        let may_sign = bindings.iter().all(|it| it.key_may_sign());
        if may_sign { Ok(()) } else { Err("is not meant for signing".to_owned()) }
    }

    /// The newest signature of `data` by the primary key that has one of these types.
    fn newest<'p>(
        &self,
        part: &'p Part<'a>,
        kinds: RangeInclusive<u8>,
        data: &[u8],
    ) -> Option<&'p Signature<'a>> {
        let is_valid =
            |it: &&Signature<'_>| kinds.contains(&it.kind) && it.is_by(&self.primary, data);
        part.signatures.iter().filter(is_valid).max_by_key(|it| it.created())
    }

    /// The newest signature with which the primary key certifies a user id, unless it revokes it.
    fn self_signature<'p>(&self, user: &'p Part<'a>) -> Option<&'p Signature<'a>> {
        let length = u32::try_from(user.body.len()).ok()?.to_be_bytes();
        let data = [self.primary.hashed.as_slice(), &[0xB4], &length, user.body].concat();
        let revocation = self.newest(user, USER_ID_REVOCATION..=USER_ID_REVOCATION, &data);
        self.newest(user, OF_USER_ID, &data).filter(|_| revocation.is_none())
    }

    /// The newest signature that binds a subkey, if the subkey confirms it.
    fn binding<'p>(&self, part: &'p Part<'a>, subkey: &Key<'_>) -> Option<&'p Signature<'a>> {
        let data = [self.primary.hashed.as_slice(), &subkey.hashed].concat();
        let newest = self.newest(part, OF_SUBKEY..=OF_SUBKEY, &data)?;
        let confirmation = newest.embedded()?;
        (confirmation.kind == OF_PRIMARY_KEY && confirmation.is_by(subkey, &data)).then_some(newest)
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |text, it| format!("{text}{it:02X}"))
}
