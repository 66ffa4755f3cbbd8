//! Verifies the signatures of commits and tags, in the formats of OpenPGP and SSH.
//!
//! ring does all cryptography. These modules only read the two formats, since a library for OpenPGP
//! would add more than a hundred crates. They support Ed25519, RSA from 2048 bits on, and ECDSA
//! with P-256 and P-384. Reading order: this file, `key`, `ssh`, `openpgp`.

mod bytes;
mod key;
mod openpgp;
mod ssh;

use std::collections::BTreeMap;

use gix::ObjectId;
use gix::objs::{CommitRefIter, TagRefIter};
use jiff::Timestamp;

use crate::reference::Revision;
use crate::repository::Repository;

/// The end of the names of a Secret's entries that hold SSH keys. All others hold OpenPGP keys.
const SSH_SUFFIX: &str = ".sshpub";

/// The public keys of the trusted authors.
#[derive(Debug, Clone, Default)]
pub struct TrustedKeys {
    openpgp: Vec<String>,
    ssh: Vec<String>,
}

/// A commit or a tag has no valid signature of a trusted key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SignatureError {
    #[error("it is not signed")]
    Unsigned,
    #[error("{0}")]
    Invalid(String),
}

fn invalid(reason: impl Into<String>) -> SignatureError {
    SignatureError::Invalid(reason.into())
}

impl TrustedKeys {
    /// Reads the decoded data of a Secret in Flux's format.
    pub fn from_secret(data: &BTreeMap<String, Vec<u8>>) -> Self {
        let mut keys = Self::default();
        for (name, value) in data {
            let list = if name.ends_with(SSH_SUFFIX) { &mut keys.ssh } else { &mut keys.openpgp };
            list.push(String::from_utf8_lossy(value).into_owned());
        }
        keys
    }

    /// Returns the name of the key that made the signature.
    pub fn verify(
        &self,
        signature: &[u8],
        data: &[u8],
        now: Timestamp,
    ) -> Result<String, SignatureError> {
        let signature = String::from_utf8_lossy(signature);
        match signature.lines().next().unwrap_or_default().trim() {
            "-----BEGIN PGP SIGNATURE-----" => {
                openpgp::verify(&signature, data, &self.openpgp, now)
            }
            "-----BEGIN SSH SIGNATURE-----" => ssh::verify(&signature, data, &self.ssh),
            _ => Err(invalid("its signature is in the format of neither OpenPGP nor SSH")),
        }
    }
}

impl Repository {
    /// Verifies the signature of a fetched commit. Returns the id of the OpenPGP key, or the
    /// fingerprint of the SSH key. An OpenPGP key must be valid at `now`.
    pub fn verify_commit(
        &self,
        revision: &Revision,
        keys: &TrustedKeys,
        now: Timestamp,
    ) -> Result<String, SignatureError> {
        let store = self.store().repository.to_thread_local();
        let commit = store.find_commit(id_of(&revision.commit)?).map_err(unreadable)?;
        let headers = commit.data.split(|it| *it == b'\n').take_while(|it| !it.is_empty());
        if headers.filter(|it| it.starts_with(b"gpgsig")).count() > 1 {
            return Err(invalid("it has several signatures"));
        }
        let signed = CommitRefIter::signature(&commit.data, store.object_hash());
        let (signature, data) = signed.map_err(unreadable)?.ok_or(SignatureError::Unsigned)?;
        keys.verify(&signature, &data.to_bstring(), now)
    }

    /// Like [`Repository::verify_commit`], for the annotated tag of a revision.
    pub fn verify_tag(
        &self,
        revision: &Revision,
        keys: &TrustedKeys,
        now: Timestamp,
    ) -> Result<String, SignatureError> {
        let store = self.store().repository.to_thread_local();
        let id = id_of(revision.tag.as_deref().ok_or(SignatureError::Unsigned)?)?;
        let tag = store.find_tag(id).map_err(unreadable)?;
        // The server names the commit of a tag, and the signature does not cover that list.
        let target = store.find_object(id).and_then(gix::Object::peel_tags_to_end);
        if target.map_err(unreadable)?.id != id_of(&revision.commit)? {
            return Err(invalid("it points to another commit than the server reports"));
        }
        let (signature, data) = TagRefIter::signature(&tag.data).ok_or(SignatureError::Unsigned)?;
        keys.verify(signature.data, &data.to_bstring(), now)
    }
}

fn id_of(hex: &str) -> Result<ObjectId, SignatureError> {
    ObjectId::from_hex(hex.as_bytes()).map_err(unreadable)
}

fn unreadable(error: impl std::fmt::Display) -> SignatureError {
    invalid(format!("it is unreadable: {error}"))
}
