//! The identity of a member: its key, its certificate and its credential.
//!
//! A member proves its name with the certificate when it opens a link, and with the credential in
//! each of its gossip records. The hub issues both.

use std::{
    collections::BTreeSet,
    fmt,
    sync::{Arc, Mutex, RwLock},
};

use jiff::Timestamp;
use kogge_gossip::{Claim, Keys, Name, Signature};
use kogge_model::locks;
use ring::{
    rand::SystemRandom,
    signature::{ED25519, Ed25519KeyPair, KeyPair as _, UnparsedPublicKey},
};
use serde::{Deserialize, Serialize};

use crate::certificate::expires;

/// The most credentials in the cache of verified ones.
const MAX_VERIFIED: usize = 8_192;

/// A member's Ed25519 key. It never leaves the member.
#[derive(Clone)]
pub struct MemberKey {
    pkcs8: Arc<[u8]>,
    key: Arc<Ed25519KeyPair>,
}

impl MemberKey {
    /// # Errors
    /// If the machine has no random numbers.
    pub fn generate() -> Result<Self, String> {
        let pkcs8 = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new())
            .map_err(|_| "there are no random numbers".to_owned())?;
        Self::open(pkcs8.as_ref())
    }

    /// # Errors
    /// If these bytes are no Ed25519 key in PKCS#8.
    pub fn open(pkcs8: &[u8]) -> Result<Self, String> {
        let key = Ed25519KeyPair::from_pkcs8_maybe_unchecked(pkcs8).map_err(|it| it.to_string())?;
        Ok(Self { pkcs8: pkcs8.into(), key: Arc::new(key) })
    }

    /// The private key, for a file that only its owner can read.
    pub fn pkcs8(&self) -> &[u8] {
        &self.pkcs8
    }

    pub fn public(&self) -> [u8; 32] {
        public_key(&self.key)
    }
}

impl fmt::Debug for MemberKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MemberKey(..)")
    }
}

/// A member's name, key and certificate, and the keys that it trusts.
#[derive(Clone, Debug)]
pub struct Identity {
    pub name: Name,
    /// The UID of the cluster's namespace kube-system, or the id of the hub's store.
    pub uid: [u8; 16],
    pub key: MemberKey,
    pub issued: Issued,
}

/// The authorities and keys that members trust. Each member gets them with its certificate. There
/// are several while the fleet's key is rotated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trust {
    /// The fleet's id, which every signature covers.
    pub fleet: String,
    /// Certificates of the authorities, DER.
    pub authorities: Vec<Vec<u8>>,
    /// The authorities' public keys.
    pub keys: Vec<[u8; 32]>,
}

/// The documents that the hub issues for a member's public key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Issued {
    /// Proves the member's name on links. DER.
    pub certificate: Vec<u8>,
    /// Binds name, uid and key. Part of the member's [`kogge_gossip::MemberInfo`].
    pub credential: Vec<u8>,
    pub trust: Trust,
}

impl Issued {
    /// The certificate's expiry, without the grace period. `None` if it is not a certificate.
    pub fn expires(&self) -> Option<Timestamp> {
        let seconds = expires(&self.certificate.as_slice().into())?.as_secs();
        Timestamp::from_second(seconds.try_into().ok()?).ok()
    }
}

/// Signs the gossip records of one member, and verifies those of others.
pub(crate) struct RecordKeys {
    key: MemberKey,
    fleet: String,
    /// The fleet's public keys. There are several during a rotation.
    trusted: RwLock<Vec<[u8; 32]>>,
    /// A cache of credentials with a valid signature: UID, credential and name in one.
    verified: Mutex<BTreeSet<Vec<u8>>>,
}

impl RecordKeys {
    pub fn new(identity: &Identity) -> Self {
        let Trust { fleet, keys, .. } = identity.issued.trust.clone();
        let trusted = RwLock::new(keys);
        let verified = Mutex::default();
        Self { key: identity.key.clone(), fleet, trusted, verified }
    }

    /// Replaces the trusted keys.
    pub fn trust(&self, keys: &[[u8; 32]]) {
        let mut trusted = locks::write(&self.trusted);
        if *trusted != keys {
            *trusted = keys.to_vec();
            locks::lock(&self.verified).clear();
        }
    }

    fn is_by_hub(&self, signed: &[u8], signature: &[u8]) -> bool {
        let trusted = locks::read(&self.trusted);
        trusted.iter().any(|it| verify(it, signed, signature))
    }

    /// Returns the key that the hub bound to this name and UID.
    fn key_of(&self, claim: &Claim<'_>) -> Option<[u8; 32]> {
        let (key, signature) = claim.credential.split_at_checked(32)?;
        let key: [u8; 32] = key.try_into().ok()?;
        let entry = [&claim.uid[..], claim.credential, claim.name.as_bytes()].concat();
        let verified = || locks::lock(&self.verified);
        if verified().contains(&entry) {
            return Some(key);
        }
        let signed = payload::credential(&self.fleet, claim.name, claim.uid, &key);
        if !self.is_by_hub(&signed, signature) {
            return None;
        }
        let mut verified = verified();
        if verified.len() >= MAX_VERIFIED {
            verified.clear();
        }
        verified.insert(entry);
        Some(key)
    }
}

impl Keys for RecordKeys {
    fn sign(&self, signed: &[u8]) -> Signature {
        sign(&self.key.key, &payload::member(&self.fleet, signed))
    }

    fn member_signed(&self, claim: &Claim<'_>) -> bool {
        let signed = || payload::member(&self.fleet, claim.signed);
        self.key_of(claim).is_some_and(|key| verify(&key, &signed(), claim.signature))
    }

    fn hub_signed(&self, signed: &[u8], signature: &Signature) -> bool {
        self.is_by_hub(&payload::hub(&self.fleet, signed), signature)
    }
}

pub(crate) fn sign(key: &Ed25519KeyPair, signed: &[u8]) -> Signature {
    key.sign(signed).as_ref().try_into().expect("an Ed25519 signature has 64 bytes")
}

pub(crate) fn public_key(key: &Ed25519KeyPair) -> [u8; 32] {
    key.public_key().as_ref().try_into().expect("an Ed25519 key has 32 bytes")
}

pub(crate) fn verify(key: &[u8; 32], signed: &[u8], signature: &[u8]) -> bool {
    UnparsedPublicKey::new(&ED25519, key).verify(signed, signature).is_ok()
}

/// The bytes that are signed. Each purpose has a mark of its own, so that a signature for one is
/// not valid for another. Each part has its length, so that two claims never have the same bytes.
pub(crate) mod payload {
    fn marked(mark: &str, fleet: &str, parts: &[&[u8]]) -> Vec<u8> {
        let mut bytes = Vec::new();
        for part in [mark.as_bytes(), fleet.as_bytes()].iter().chain(parts) {
            bytes.extend((part.len() as u64).to_le_bytes());
            bytes.extend(*part);
        }
        bytes
    }

    /// Binds a key to a member.
    pub fn credential(fleet: &str, name: &str, uid: &[u8; 16], key: &[u8; 32]) -> Vec<u8> {
        marked("kogge credential", fleet, &[name.as_bytes(), uid, key])
    }

    /// A record that a member signs.
    pub fn member(fleet: &str, record: &[u8]) -> Vec<u8> {
        marked("kogge member", fleet, &[record])
    }

    /// A record that the hub signs.
    pub fn hub(fleet: &str, record: &[u8]) -> Vec<u8> {
        marked("kogge hub", fleet, &[record])
    }
}
