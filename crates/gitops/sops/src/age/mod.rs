//! The format of age, for X25519 recipients (<https://age-encryption.org/v1>).
//!
//! A file has a header, which holds the file key once for each recipient, and a payload in chunks
//! of 64 KiB. The caller provides the random bytes. Reading order: `keys`, `header`, `stream`.

mod crypto;
mod header;
mod keys;
mod stream;
#[cfg(test)]
mod tests;

use base64::{Engine as _, engine::general_purpose::STANDARD};
pub(crate) use keys::is_supported;
pub use keys::{BadRecipient, Keys, NewKey, Recipients};
pub use stream::{Decryptor, Encryptor};

const BEGIN: &str = "-----BEGIN AGE ENCRYPTED FILE-----";
const END: &str = "-----END AGE ENCRYPTED FILE-----";

/// The reason why a file of age cannot be decrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unreadable {
    #[error("it has no valid header of age")]
    Header,
    #[error("it is encrypted for another key")]
    NoKeyFits,
    #[error("it was changed or truncated after it was encrypted")]
    Changed,
}

/// Decrypts an armored message, if `keys` has the key of its recipient.
pub(crate) fn open(keys: &Keys, recipient: &str, armored: &str) -> Option<Vec<u8>> {
    let mut decryptor = Decryptor::new(keys.only(recipient.trim())?);
    let body = armored.trim().strip_prefix(BEGIN)?.strip_suffix(END)?;
    let message = STANDARD.decode(body.split_whitespace().collect::<String>()).ok()?;
    let mut plain = Vec::new();
    decryptor.update(&message, &mut plain).ok()?;
    decryptor.finish(&mut plain).ok()?;
    Some(plain)
}
