//! The keys of age, and its short messages for X25519 recipients (<https://age-encryption.org/v1>).

use std::{collections::BTreeMap, fmt};

use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD, STANDARD_NO_PAD},
};
use bech32::{Bech32, Hrp};
use ed25519_compact::x25519::{PublicKey, SecretKey};
use ring::{aead, hkdf, hmac};

use crate::Error;

const SECRET_PREFIX: &str = "AGE-SECRET-KEY-";
/// The prefixes of post-quantum keys and of keys for plugins.
const UNSUPPORTED: [&str; 2] = ["AGE-SECRET-KEY-PQ-", "AGE-PLUGIN-"];
const BEGIN: &str = "-----BEGIN AGE ENCRYPTED FILE-----";
const END: &str = "-----END AGE ENCRYPTED FILE-----";
const X25519_INFO: &[u8] = b"age-encryption.org/v1/X25519";
/// The nonce of a payload's only chunk. A data key is far shorter than a chunk.
const LAST_CHUNK: [u8; 12] = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1];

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

    /// Decrypts an armored message for one recipient.
    pub(crate) fn open(&self, recipient: &str, armored: &str) -> Option<Vec<u8>> {
        let (secret, public) = self.0.get(recipient.trim())?;
        let body = armored.trim().strip_prefix(BEGIN)?.strip_suffix(END)?;
        let message = STANDARD.decode(body.split_whitespace().collect::<String>()).ok()?;
        let parts = Message::parse(&message)?;
        // `dh` refuses a shared secret of all zeros, as age requires.
        let shared = PublicKey::from_slice(&parts.share).ok()?.dh(secret).ok()?;
        let salt = [&parts.share[..], &public[..]].concat();
        let file_key = unseal(&derive(&shared[..], &salt, X25519_INFO)?, [0; 12], &parts.file_key)?;
        let mac_key = hmac::Key::new(hmac::HMAC_SHA256, &derive(&file_key, &[], b"header")?);
        hmac::verify(&mac_key, parts.header, &parts.mac).ok()?;
        let (nonce, chunk) = parts.payload.split_at_checked(16)?;
        unseal(&derive(&file_key, nonce, b"payload")?, LAST_CHUNK, chunk)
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

/// Whether a recipient has an X25519 key.
pub(crate) fn is_supported(recipient: &str) -> bool {
    bech32::decode(recipient.trim()).is_ok_and(|(prefix, _)| prefix.as_str() == "age")
}

fn key_pair(line: &str) -> Option<(String, (SecretKey, PublicKey))> {
    let (_, bytes) = bech32::decode(line).ok().filter(|it| it.0.as_str() == SECRET_PREFIX)?;
    let secret = SecretKey::from_slice(&bytes).ok()?;
    let public = secret.recover_public_key().ok()?;
    let recipient = bech32::encode::<Bech32>(Hrp::parse("age").ok()?, &public[..]).ok()?;
    Some((recipient, (secret, public)))
}

/// A message with one X25519 recipient. SOPS writes a message of its own for each recipient.
struct Message<'a> {
    /// The part that the MAC covers.
    header: &'a [u8],
    share: Vec<u8>,
    /// Encrypted.
    file_key: [u8; 32],
    mac: Vec<u8>,
    payload: &'a [u8],
}

impl<'a> Message<'a> {
    fn parse(message: &'a [u8]) -> Option<Self> {
        let end = message.windows(5).position(|it| it == b"\n--- ")? + "\n---".len();
        let (header, rest) = message.split_at(end);
        let (mac, payload) = rest.split_at(rest.iter().position(|it| *it == b'\n')?);
        let stanzas = str::from_utf8(header).ok()?.strip_prefix("age-encryption.org/v1")?;
        let mut lines = stanzas.split_once("\n-> X25519 ")?.1.lines();
        let decode = |text: &[u8]| STANDARD_NO_PAD.decode(text.trim_ascii()).ok();
        Some(Self {
            header,
            share: decode(lines.next()?.as_bytes())?,
            file_key: decode(lines.next()?.as_bytes())?.try_into().ok()?,
            mac: decode(mac)?,
            payload: &payload[1..],
        })
    }
}

fn derive(secret: &[u8], salt: &[u8], info: &[u8]) -> Option<[u8; 32]> {
    let mut key = [0; 32];
    let extracted = hkdf::Salt::new(hkdf::HKDF_SHA256, salt).extract(secret);
    extracted.expand(&[info], hkdf::HKDF_SHA256).ok()?.fill(&mut key).ok()?;
    Some(key)
}

fn unseal(key: &[u8; 32], nonce: [u8; 12], sealed: &[u8]) -> Option<Vec<u8>> {
    let key = aead::LessSafeKey::new(aead::UnboundKey::new(&aead::CHACHA20_POLY1305, key).ok()?);
    let (nonce, mut buffer) = (aead::Nonce::assume_unique_for_key(nonce), sealed.to_vec());
    key.open_in_place(nonce, aead::Aad::empty(), &mut buffer).ok().map(|it| it.to_vec())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seal(key: &[u8; 32], nonce: [u8; 12], text: &[u8]) -> Vec<u8> {
        let key = aead::UnboundKey::new(&aead::CHACHA20_POLY1305, key).unwrap();
        let (nonce, mut sealed) = (aead::Nonce::assume_unique_for_key(nonce), text.to_vec());
        let key = aead::LessSafeKey::new(key);
        key.seal_in_place_append_tag(nonce, aead::Aad::empty(), &mut sealed).unwrap();
        sealed
    }

    #[test]
    fn a_message_that_breaks_a_rule_of_age_is_refused() {
        let mut keys = Keys::default();
        keys.add(include_str!("../tests/files/a.agekey")).unwrap();
        let (recipient, (secret, public)) = keys.0.first_key_value().unwrap();
        let message = |share: &[u8], shared: &[u8], file_key: &[u8], nonce| {
            let wrapping = derive(shared, &[share, &public[..]].concat(), X25519_INFO).unwrap();
            let parts = [share, &seal(&wrapping, [0; 12], file_key)];
            let [share, sealed] = parts.map(|it| STANDARD_NO_PAD.encode(it));
            let header = format!("age-encryption.org/v1\n-> X25519 {share}\n{sealed}\n---");
            let key = hmac::Key::new(hmac::HMAC_SHA256, &derive(file_key, &[], b"header").unwrap());
            let mac = STANDARD_NO_PAD.encode(hmac::sign(&key, header.as_bytes()));
            let chunk = seal(&derive(file_key, &[7; 16], b"payload").unwrap(), nonce, b"text");
            [format!("{header} {mac}\n").as_bytes(), &[7; 16], &chunk].concat()
        };
        let open = |it: &[u8]| keys.open(recipient, &[BEGIN, &STANDARD.encode(it), END].concat());
        let shared = public.dh(secret).unwrap();
        let valid = message(&public[..], &shared[..], &[1; 16], LAST_CHUNK);
        assert_eq!(open(&valid).unwrap(), b"text");

        assert_eq!(open(&message(&[0; 32], &[0; 32], &[1; 16], LAST_CHUNK)), None);
        assert_eq!(open(&message(&public[..], &shared[..], &[1; 15], LAST_CHUNK)), None);
        assert_eq!(open(&message(&public[..], &shared[..], &[1; 16], [0; 12])), None);
        assert_eq!(open(&[&valid[..], b"more"].concat()), None);
        for at in 0..valid.len() {
            let mut changed = valid.clone();
            changed[at] ^= 1;
            assert_eq!((open(&changed), open(&valid[..at])), (None, None), "byte {at}");
        }
    }
}
