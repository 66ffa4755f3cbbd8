//! The ciphers of an encryption configuration. All are authenticated and bound to the path of a
//! value.
//!
//! HKDF-SHA256 derives a key for each path from the configured secret. A ciphertext that was moved
//! to another path therefore does not decrypt there, and a random nonce must be unique only within
//! its path.

use ring::{
    hkdf::{HKDF_SHA256, KeyType, Prk, Salt},
    rand::{SecureRandom as _, SystemRandom},
};

/// Separates these keys from others that are derived from the same secret.
const SALT: &[u8] = b"kogge store v1";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cipher {
    AesGcm,
    AesCbc,
    Secretbox,
}

impl Cipher {
    /// The name of its provider in the configuration.
    pub fn name(self) -> &'static str {
        match self {
            Self::AesGcm => "aesgcm",
            Self::AesCbc => "aescbc",
            Self::Secretbox => "secretbox",
        }
    }

    /// The valid lengths of its secret in bytes.
    pub fn lengths(self) -> &'static [usize] {
        match self {
            Self::AesGcm | Self::AesCbc => &[16, 24, 32],
            Self::Secretbox => &[32],
        }
    }
}

/// A key of the configuration. `Debug` does not show its secret.
pub(super) struct Key {
    pub cipher: Cipher,
    pub name: String,
    secret: Prk,
}

impl std::fmt::Debug for Key {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {:?}", self.cipher.name(), self.name)
    }
}

/// The length of a derived key.
struct Length(usize);

impl KeyType for Length {
    fn len(&self) -> usize {
        self.0
    }
}

impl Key {
    pub fn new(cipher: Cipher, name: &str, secret: &[u8]) -> Self {
        let secret = Salt::new(HKDF_SHA256, SALT).extract(secret);
        Self { cipher, name: name.to_owned(), secret }
    }

    /// Bytes that depend on the secret and do not reveal it.
    pub fn fingerprint(&self) -> [u8; 16] {
        self.derive("fingerprint", "")
    }

    fn derive<const N: usize>(&self, purpose: &str, path: &str) -> [u8; N] {
        let info = [purpose.as_bytes(), b"\0", path.as_bytes()];
        let mut key = [0; N];
        self.secret
            .expand(&info, Length(N))
            .and_then(|it| it.fill(&mut key))
            .expect("HKDF gives up to 8,160 bytes");
        key
    }

    pub fn encrypt(&self, path: &str, value: &[u8]) -> Vec<u8> {
        let name = self.cipher.name();
        match self.cipher {
            Cipher::AesGcm => aes_gcm::encrypt(&self.derive(name, path), &random(), value),
            Cipher::AesCbc => aes_cbc::encrypt(&self.derive(name, path), &random(), value),
            Cipher::Secretbox => secretbox::encrypt(&self.derive(name, path), &random(), value),
        }
    }

    /// Returns `None` if another key encrypted the value, if it belongs to another path, or if it
    /// was changed.
    pub fn decrypt(&self, path: &str, sealed: &[u8]) -> Option<Vec<u8>> {
        let name = self.cipher.name();
        match self.cipher {
            Cipher::AesGcm => aes_gcm::decrypt(&self.derive(name, path), sealed),
            Cipher::AesCbc => aes_cbc::decrypt(&self.derive(name, path), sealed),
            Cipher::Secretbox => secretbox::decrypt(&self.derive(name, path), sealed),
        }
    }
}

/// Returns random bytes for a key or a nonce.
pub fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    SystemRandom::new().fill(&mut bytes).expect("the system has randomness once it has booted");
    bytes
}

/// Nonce, ciphertext, tag.
mod aes_gcm {
    use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};

    fn key(key: &[u8; 32]) -> LessSafeKey {
        LessSafeKey::new(UnboundKey::new(&AES_256_GCM, key).expect("it has 32 bytes"))
    }

    pub fn encrypt(secret: &[u8; 32], nonce: &[u8; NONCE_LEN], value: &[u8]) -> Vec<u8> {
        let mut body = value.to_vec();
        key(secret)
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(*nonce), Aad::empty(), &mut body)
            .expect("values are far below 64 GiB");
        [&nonce[..], &body].concat()
    }

    pub fn decrypt(secret: &[u8; 32], sealed: &[u8]) -> Option<Vec<u8>> {
        let (nonce, body) = sealed.split_first_chunk::<NONCE_LEN>()?;
        let mut body = body.to_vec();
        let nonce = Nonce::assume_unique_for_key(*nonce);
        let length = key(secret).open_in_place(nonce, Aad::empty(), &mut body).ok()?.len();
        body.truncate(length);
        Some(body)
    }
}

/// IV, ciphertext, and the HMAC-SHA256 of both: CBC alone does not notice changes.
mod aes_cbc {
    use aes::{
        Aes256,
        cipher::{
            BlockModeDecrypt as _, BlockModeEncrypt as _, KeyIvInit as _, block_padding::Pkcs7,
        },
    };
    use ring::hmac;

    const IV_LEN: usize = 16;
    const TAG_LEN: usize = 32;

    fn split(secret: &[u8; 64]) -> ([u8; 32], hmac::Key) {
        let mut cipher = [0; 32];
        let mac = hmac::Key::new(hmac::HMAC_SHA256, &secret[32..]);
        cipher.copy_from_slice(&secret[..32]);
        (cipher, mac)
    }

    pub fn encrypt(secret: &[u8; 64], iv: &[u8; IV_LEN], value: &[u8]) -> Vec<u8> {
        let (key, mac) = split(secret);
        let cipher = cbc::Encryptor::<Aes256>::new(&key.into(), &(*iv).into());
        let mut sealed = iv.to_vec();
        sealed.extend(cipher.encrypt_padded_vec::<Pkcs7>(value));
        let tag = hmac::sign(&mac, &sealed);
        sealed.extend(tag.as_ref());
        sealed
    }

    pub fn decrypt(secret: &[u8; 64], sealed: &[u8]) -> Option<Vec<u8>> {
        let (key, mac) = split(secret);
        let (body, tag) = sealed.split_last_chunk::<TAG_LEN>()?;
        hmac::verify(&mac, body, tag).ok()?;
        let (iv, body) = body.split_first_chunk::<IV_LEN>()?;
        let cipher = cbc::Decryptor::<Aes256>::new(&key.into(), &(*iv).into());
        cipher.decrypt_padded_vec::<Pkcs7>(body).ok()
    }
}

/// Nonce, tag, ciphertext, in the order of NaCl.
mod secretbox {
    use poly1305::{Poly1305, universal_hash::KeyInit as _};
    use salsa20::{
        XSalsa20,
        cipher::{KeyIvInit as _, StreamCipher as _},
    };

    pub const NONCE_LEN: usize = 24;
    const TAG_LEN: usize = 16;

    /// Starts the cipher. The first 32 bytes of its stream are the key of the tag.
    fn start(secret: &[u8; 32], nonce: &[u8; NONCE_LEN]) -> (XSalsa20, Poly1305) {
        let mut cipher = XSalsa20::new(&(*secret).into(), &(*nonce).into());
        let mut key = [0; 32];
        cipher.apply_keystream(&mut key);
        (cipher, Poly1305::new(&key.into()))
    }

    pub fn encrypt(secret: &[u8; 32], nonce: &[u8; NONCE_LEN], value: &[u8]) -> Vec<u8> {
        let (mut cipher, mac) = start(secret, nonce);
        let mut body = value.to_vec();
        cipher.apply_keystream(&mut body);
        let tag = mac.compute_unpadded(&body);
        [&nonce[..], &tag[..], &body].concat()
    }

    pub fn decrypt(secret: &[u8; 32], sealed: &[u8]) -> Option<Vec<u8>> {
        let (nonce, rest) = sealed.split_first_chunk::<NONCE_LEN>()?;
        let (tag, body) = rest.split_first_chunk::<TAG_LEN>()?;
        let (mut cipher, mac) = start(secret, nonce);
        let right = mac.compute_unpadded(body);
        // Compares all bytes, so that the time does not reveal the first difference.
        let differs = right.iter().zip(tag).fold(0, |all, (a, b)| all | (a ^ b));
        let mut body = body.to_vec();
        cipher.apply_keystream(&mut body);
        (differs == 0).then_some(body)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const ALL: [Cipher; 3] = [Cipher::AesGcm, Cipher::AesCbc, Cipher::Secretbox];

    fn bytes(hex: &str) -> Vec<u8> {
        let digits: Vec<char> = hex.chars().collect();
        let byte = |it: &[char]| u8::from_str_radix(&it.iter().collect::<String>(), 16).unwrap();
        digits.chunks(2).map(byte).collect()
    }

    proptest! {
        #[test]
        fn a_value_decrypts_and_every_changed_bit_is_detected(
            value in prop::collection::vec(any::<u8>(), 0..80), at in 0.0..1.0_f64, bit in 0_u8..8,
        ) {
            for cipher in ALL {
                let key = Key::new(cipher, "one", &[7; 32]);
                let mut sealed = key.encrypt("/core/secrets/a/b", &value);
                prop_assert_eq!(key.decrypt("/core/secrets/a/b", &sealed), Some(value.clone()));
                #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, clippy::cast_precision_loss,
                    reason = "a share of a small count")]
                let at = (at * sealed.len() as f64) as usize;
                sealed[at] ^= 1 << bit;
                prop_assert_eq!(key.decrypt("/core/secrets/a/b", &sealed), None);
                prop_assert_eq!(key.decrypt("/core/secrets/a/b", &sealed[..at]), None);
            }
        }
    }

    #[test]
    fn a_ciphertext_belongs_to_its_path_and_its_key() {
        for cipher in ALL {
            let key = Key::new(cipher, "one", &[7; 32]);
            let sealed = key.encrypt("/core/secrets/a/b", b"value");
            assert_eq!(key.decrypt("/core/secrets/a/c", &sealed), None, "{cipher:?}");
            let other = Key::new(cipher, "one", &[8; 32]);
            assert_eq!(other.decrypt("/core/secrets/a/b", &sealed), None, "{cipher:?}");
            assert_ne!(key.encrypt("/core/secrets/a/b", b"value"), sealed, "{cipher:?}");
        }
    }

    /// The example is from NaCl's own tests.
    #[test]
    fn secretbox_is_compatible_with_nacl() {
        let key = bytes("1b27556473e985d462cd51197a9a46c76009549eac6474f206c4ee0844f68389");
        let nonce = bytes("69696ee955b62b73cd62bda875fc73d68219e0036b7a0b37");
        let message = bytes(
            "be075fc53c81f2d5cf141316ebeb0c7b5228c52a4c62cbd44b66849b64244ffce5ecbaaf33bd751a1ac728d45e6c6129\
             6cdc3c01233561f41db66cce314adb310e3be8250c46f06dceea3a7fa1348057e2f6556ad6b1318a024a838f21af1fde\
             048977eb48f59ffd4924ca1c60902e52f0a089bc76897040e082f937763848645e0705",
        );
        let sealed = bytes(
            "f3ffc7703f9400e52a7dfb4b3d3305d98e993b9f48681273c29650ba32fc76ce48332ea7164d96a4476fb8c531a1186a\
             c0dfc17c98dce87b4da7f011ec48c97271d2c20f9b928fe2270d6fb863d51738b48eeee314a7cc8ab932164548e526ae\
             90224368517acfeabd6bb3732bc0e9da99832b61ca01b6de56244a9e88d5f9b37973f622a43d14a6599b1f654cb45a74\
             e355a5",
        );
        let key = key.try_into().unwrap();
        let nonce = nonce.try_into().unwrap();
        assert_eq!(secretbox::encrypt(&key, &nonce, &message)[secretbox::NONCE_LEN..], sealed);
    }
}
