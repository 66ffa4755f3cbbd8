//! A public key of either format, and the check of a signature with it.

use ring::signature::{self as ring_signature, RsaPublicKeyComponents, UnparsedPublicKey};

/// The end of the message about a key of another kind.
pub(super) const SUPPORTED: &str =
    "kogge supports Ed25519, RSA from 2048 bits on, and ECDSA with P-256 or P-384";

#[derive(Debug, Clone, Copy)]
pub(super) enum PublicKey<'a> {
    Rsa { modulus: &'a [u8], exponent: &'a [u8] },
    Ed25519(&'a [u8]),
    P256(&'a [u8]),
    P384(&'a [u8]),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Hash {
    Sha1,
    Sha256,
    Sha384,
    Sha512,
}

impl Hash {
    pub fn of(self, data: &[u8]) -> Vec<u8> {
        let algorithm = match self {
            Self::Sha1 => &ring::digest::SHA1_FOR_LEGACY_USE_ONLY,
            Self::Sha256 => &ring::digest::SHA256,
            Self::Sha384 => &ring::digest::SHA384,
            Self::Sha512 => &ring::digest::SHA512,
        };
        ring::digest::digest(algorithm, data).as_ref().to_vec()
    }
}

impl<'a> PublicKey<'a> {
    /// `None` if the key is too short.
    pub fn rsa(modulus: &'a [u8], exponent: &'a [u8]) -> Option<Self> {
        let modulus = trimmed(modulus);
        let exponent = trimmed(exponent);
        (modulus.len() >= 256).then_some(Self::Rsa { modulus, exponent })
    }

    /// The only hash with which the signatures of this key can be checked, if there is one.
    pub fn only_hash(&self) -> Option<(Hash, &'static str)> {
        match self {
            Self::P256(_) => Some((Hash::Sha256, "SHA256")),
            Self::P384(_) => Some((Hash::Sha384, "SHA384")),
            Self::Rsa { .. } | Self::Ed25519(_) => None,
        }
    }

    /// Whether this key has signed `message`. `numbers` is the signature: one number for RSA, and
    /// two for the others. Ed25519 ignores `hash`.
    pub fn has_signed(&self, message: &[u8], hash: Hash, numbers: &[&[u8]]) -> bool {
        let on_curve =
            |algorithm: &'static dyn ring_signature::VerificationAlgorithm, key, width| {
                let key = UnparsedPublicKey::new(algorithm, key);
                joined(numbers, width).is_some_and(|it| key.verify(message, &it).is_ok())
            };
        match (*self, hash) {
            (Self::Ed25519(key), _) => on_curve(&ring_signature::ED25519, key, 32),
            (Self::P256(key), Hash::Sha256) => {
                on_curve(&ring_signature::ECDSA_P256_SHA256_FIXED, key, 32)
            }
            (Self::P384(key), Hash::Sha384) => {
                on_curve(&ring_signature::ECDSA_P384_SHA384_FIXED, key, 48)
            }
            (Self::P256(_) | Self::P384(_), _) => false,
            (Self::Rsa { modulus, exponent }, _) => {
                let key = RsaPublicKeyComponents { n: modulus, e: exponent };
                let verify = |it: Vec<u8>| key.verify(rsa_with(hash), message, &it).is_ok();
                joined(numbers, modulus.len()).is_some_and(verify)
            }
        }
    }
}

fn rsa_with(hash: Hash) -> &'static ring_signature::RsaParameters {
    match hash {
        Hash::Sha1 => &ring_signature::RSA_PKCS1_2048_8192_SHA1_FOR_LEGACY_USE_ONLY,
        Hash::Sha256 => &ring_signature::RSA_PKCS1_2048_8192_SHA256,
        Hash::Sha384 => &ring_signature::RSA_PKCS1_2048_8192_SHA384,
        Hash::Sha512 => &ring_signature::RSA_PKCS1_2048_8192_SHA512,
    }
}

fn trimmed(number: &[u8]) -> &[u8] {
    &number[number.iter().take_while(|it| **it == 0).count()..]
}

/// Joins the numbers, each padded to `width` bytes. `None` if one is wider.
fn joined(numbers: &[&[u8]], width: usize) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    for number in numbers.iter().map(|it| trimmed(it)) {
        bytes.resize(bytes.len() + width.checked_sub(number.len())?, 0);
        bytes.extend_from_slice(number);
    }
    Some(bytes)
}
