//! Signatures of `ssh-keygen -Y sign`. OpenSSH describes their format in `PROTOCOL.sshsig`.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};

use super::bytes::{Bytes, decode, only_block};
use super::key::{Hash, PublicKey, SUPPORTED};
use super::{SSH_SUFFIX, SignatureError, invalid};

const MAGIC: &[u8] = b"SSHSIG";
/// The purpose that git writes into its signatures. A signature for another one is not valid here.
const NAMESPACE: &[u8] = b"git";
/// The options of git's `allowed_signers` that limit a key. Ignoring them would trust it too much.
const LIMITS: [&str; 4] = ["cert-authority", "namespaces=", "valid-after=", "valid-before="];

struct Signature<'a> {
    key: &'a [u8],
    /// The hash of the signed data.
    hash: &'a [u8],
    algorithm: &'a [u8],
    value: &'a [u8],
}

/// Returns the fingerprint of the key. `trusted` has texts in the format of `authorized_keys`.
pub(super) fn verify(
    text: &str,
    data: &[u8],
    trusted: &[String],
) -> Result<String, SignatureError> {
    let bytes = only_block(text, "SSH SIGNATURE").and_then(|it| decode(it.lines()));
    let signature = bytes.as_deref().and_then(Signature::read);
    let signature =
        signature.ok_or_else(|| invalid("its SSH signature is damaged or not for git"))?;
    let name = format!("SHA256:{}", STANDARD_NO_PAD.encode(Hash::Sha256.of(signature.key)));
    check_trust(signature.key, trusted)
        .map_err(|it| invalid(format!("it is signed with the SSH key {name}, {it}")))?;
    let key = public_key(signature.key);
    let key = key.ok_or_else(|| invalid(format!("key {name} is not usable; {SUPPORTED}")))?;
    match signature.covers(data, &key) {
        Some(true) => Ok(name),
        _ => Err(invalid(format!("the signature of key {name} does not match its content"))),
    }
}

/// An error is the rest of a sentence about the key.
fn check_trust(key: &[u8], trusted: &[String]) -> Result<(), String> {
    let mut problem = format!("which is in no entry *{SSH_SUFFIX} of the Secret");
    let lines = trusted.iter().flat_map(|it| it.lines()).filter_map(read_line);
    for (options, _) in lines.filter(|(_, it)| it == key) {
        let options = options.to_ascii_lowercase().replace("namespaces=\"git\"", "");
        match LIMITS.iter().find(|it| options.contains(**it)) {
            Some(limit) => problem = format!("whose option {limit} is not supported"),
            None => return Ok(()),
        }
    }
    Err(problem)
}

/// The names and options on a line, and the key after them.
fn read_line(line: &str) -> Option<(&str, Vec<u8>)> {
    let mut words = line.split_whitespace().take_while(|it| !it.starts_with('#'));
    // A key starts with the length of its type, whose first three bytes are zero.
    let key = words.find(|it| it.starts_with("AAAA"))?;
    Some((line.split_once(key)?.0, STANDARD.decode(key).ok()?))
}

fn public_key(bytes: &[u8]) -> Option<PublicKey<'_>> {
    let mut bytes = Bytes(bytes);
    match (bytes.sized(4)?, bytes.sized(4)?) {
        (b"ssh-ed25519", key) => Some(PublicKey::Ed25519(key)),
        (b"ssh-rsa", exponent) => PublicKey::rsa(bytes.sized(4)?, exponent),
        (b"ecdsa-sha2-nistp256", _) => bytes.sized(4).map(PublicKey::P256),
        (b"ecdsa-sha2-nistp384", _) => bytes.sized(4).map(PublicKey::P384),
        _ => None,
    }
}

impl<'a> Signature<'a> {
    fn read(bytes: &'a [u8]) -> Option<Self> {
        let mut bytes = Bytes(bytes.strip_prefix(MAGIC)?);
        bytes.number(4).filter(|version| *version == 1)?;
        let key = bytes.sized(4)?;
        bytes.sized(4).filter(|it| *it == NAMESPACE)?;
        let _reserved = bytes.sized(4).filter(|it| it.is_empty())?;
        let hash = bytes.sized(4)?;
        let mut inner = Bytes(bytes.last(4)?);
        Some(Self { key, hash, algorithm: inner.sized(4)?, value: inner.last(4)? })
    }

    /// Whether `key` has signed `data`. `None` if the signature is malformed.
    fn covers(&self, data: &[u8], key: &PublicKey<'_>) -> Option<bool> {
        let digest = match self.hash {
            b"sha256" => Hash::Sha256.of(data),
            b"sha512" => Hash::Sha512.of(data),
            _ => return None,
        };
        let mut message = MAGIC.to_vec();
        for part in [NAMESPACE, &[], self.hash, digest.as_slice()] {
            message.extend(u32::try_from(part.len()).ok()?.to_be_bytes());
            message.extend(part);
        }
        let mut value = Bytes(self.value);
        let (hash, numbers) = match (key, self.algorithm) {
            (PublicKey::Ed25519(_), b"ssh-ed25519") if self.value.len() == 64 => {
                (Hash::Sha512, vec![value.take(32)?, value.0])
            }
            (PublicKey::Rsa { modulus, .. }, _) if self.value.len() > modulus.len() => return None,
            (PublicKey::Rsa { .. }, b"rsa-sha2-256") => (Hash::Sha256, vec![self.value]),
            (PublicKey::Rsa { .. }, b"rsa-sha2-512") => (Hash::Sha512, vec![self.value]),
            (PublicKey::P256(_), b"ecdsa-sha2-nistp256") => {
                (Hash::Sha256, vec![value.sized(4)?, value.last(4)?])
            }
            (PublicKey::P384(_), b"ecdsa-sha2-nistp384") => {
                (Hash::Sha384, vec![value.sized(4)?, value.last(4)?])
            }
            _ => return None,
        };
        Some(key.has_signed(&message, hash, &numbers))
    }
}
