//! Secret keys and recipients in the text form of `age-keygen`.

use std::{collections::BTreeMap, fmt};

use bech32::{Bech32, Hrp};
use ed25519_compact::x25519::{PublicKey, SecretKey};

use crate::error::Error;

const SECRET_PREFIX: &str = "AGE-SECRET-KEY-";
/// The prefixes of post-quantum keys and of keys for plugins.
const UNSUPPORTED: [&str; 2] = ["AGE-SECRET-KEY-PQ-", "AGE-PLUGIN-"];

/// Secret keys of age, by their recipients. `Debug` prints only the recipients.
#[derive(Clone, Default)]
pub struct Keys(BTreeMap<String, (SecretKey, PublicKey)>);

impl Keys {
    /// Adds the keys of a file of `age-keygen`. Skips keys of other types than X25519. A file that
    /// needs one of them gets an error that names its type.
    pub fn add(&mut self, file: &str) -> Result<(), Error> {
        let lines = file.lines().map(str::trim).zip(1..);
        let mut keys = lines.filter(|(it, _)| !it.is_empty() && !it.starts_with('#')).peekable();
        keys.peek().ok_or(Error::NoKeys)?;
        for (line, number) in keys {
            if !UNSUPPORTED.iter().any(|it| line.starts_with(it)) {
                let (recipient, pair) = key_pair(line).ok_or(Error::BadKey(number))?;
                self.0.insert(recipient, pair);
            }
        }
        Ok(())
    }

    /// The public keys, sorted. They identify the set.
    pub fn recipients(&self) -> Vec<&str> {
        self.0.keys().map(String::as_str).collect()
    }

    /// A set with only the key of this recipient.
    pub(super) fn only(&self, recipient: &str) -> Option<Self> {
        Some(Self([(recipient.to_owned(), self.0.get(recipient)?.clone())].into()))
    }

    pub(super) fn pairs(&self) -> impl Iterator<Item = &(SecretKey, PublicKey)> {
        self.0.values()
    }
}

impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Keys").field(&self.recipients()).finish()
    }
}

impl PartialEq for Keys {
    fn eq(&self, other: &Self) -> bool {
        self.0.keys().eq(other.0.keys())
    }
}

/// A new secret key. It has no `Debug`, so that no log contains it.
pub struct NewKey {
    /// The content of a key file.
    pub file: String,
    pub recipient: String,
}

impl NewKey {
    /// `random` must come from a secure generator.
    pub fn new(random: [u8; 32]) -> Self {
        let prefix = Hrp::parse_unchecked(SECRET_PREFIX);
        let line = bech32::encode_upper::<Bech32>(prefix, &random).expect("32 bytes fit");
        let (recipient, _) = key_pair(&line).expect("any 32 bytes are a key");
        Self { file: format!("# public key: {recipient}\n{line}\n"), recipient }
    }
}

/// The public keys for which a file is encrypted. There is at least one.
#[derive(Clone, Debug)]
pub struct Recipients(pub(super) Vec<PublicKey>);

/// The position of a bad recipient, from 1. Its text may be a secret key, so the message omits it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("recipient {0} is not a public X25519 key of age; such a key starts with age1")]
pub struct BadRecipient(usize);

impl Recipients {
    /// Reads recipients that are separated by commas or white space.
    pub fn parse(text: &str) -> Result<Self, BadRecipient> {
        let words = text.split(',').flat_map(str::split_whitespace).zip(1..);
        let keys = words.map(|(it, number)| public_key(it).ok_or(BadRecipient(number)));
        let keys = keys.collect::<Result<Vec<_>, _>>()?;
        if keys.is_empty() { Err(BadRecipient(1)) } else { Ok(Self(keys)) }
    }
}

fn public_key(recipient: &str) -> Option<PublicKey> {
    let (_, bytes) =
        bech32::decode(recipient).ok().filter(|(prefix, _)| prefix.as_str() == "age")?;
    // `dh` refuses a point of low order, which would make the file key public.
    PublicKey::from_slice(&bytes).ok().filter(|it| it.dh(&SecretKey::new([1; 32])).is_ok())
}

/// Whether a recipient has an X25519 key.
pub(crate) fn is_supported(recipient: &str) -> bool {
    bech32::decode(recipient.trim()).is_ok_and(|(prefix, _)| prefix.as_str() == "age")
}

fn key_pair(line: &str) -> Option<(String, (SecretKey, PublicKey))> {
    let (_, bytes) =
        bech32::decode(line).ok().filter(|(prefix, _)| prefix.as_str() == SECRET_PREFIX)?;
    let secret = SecretKey::from_slice(&bytes).ok()?;
    let public = secret.recover_public_key().ok()?;
    let recipient = bech32::encode::<Bech32>(Hrp::parse("age").ok()?, &public[..]).ok()?;
    Some((recipient, (secret, public)))
}
