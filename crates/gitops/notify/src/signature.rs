//! Signs and checks bodies with HMAC. All comparisons take constant time.

use ring::hmac::{self, Algorithm, Key};

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().flat_map(|it| [it >> 4, it & 15]).filter_map(hex_digit).collect()
}

fn hex_digit(value: u8) -> Option<char> {
    char::from_digit(value.into(), 16)
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    let digit = |it: &u8| u8::try_from(char::from(*it).to_digit(16)?).ok();
    let byte = |pair: &[u8]| Some(digit(pair.first()?)? << 4 | digit(pair.get(1)?)?);
    text.as_bytes().chunks(2).map(byte).collect()
}

/// Returns `sha256=HEX`.
pub(crate) fn sign(key: &[u8], body: &[u8]) -> String {
    format!("sha256={}", hex(hmac::sign(&Key::new(hmac::HMAC_SHA256, key), body).as_ref()))
}

/// Checks a signature of the form `ALGORITHM=HEX`, with sha1, sha256 or sha512.
pub(crate) fn is_signed(key: &[u8], body: &[u8], signature: &str) -> bool {
    let (algorithm, digits): (Algorithm, _) = match signature.split_once('=') {
        Some(("sha1", digits)) => (hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, digits),
        Some(("sha256", digits)) => (hmac::HMAC_SHA256, digits),
        Some(("sha512", digits)) => (hmac::HMAC_SHA512, digits),
        _ => return false,
    };
    from_hex(digits).is_some_and(|tag| hmac::verify(&Key::new(algorithm, key), body, &tag).is_ok())
}

/// Compares two tokens by their HMACs, so that the time does not reveal the length either.
pub(crate) fn is_same_token(token: &[u8], given: &[u8]) -> bool {
    let key = Key::new(hmac::HMAC_SHA256, token);
    hmac::verify(&key, given, hmac::sign(&key, token).as_ref()).is_ok()
}
