//! The primitives of age: HKDF with SHA-256, and ChaCha20-Poly1305.

use ring::{
    aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey},
    hkdf::{HKDF_SHA256, Salt},
};

pub(super) type Key = [u8; 32];

pub(super) fn derive(secret: &[u8], salt: &[u8], info: &[u8]) -> Key {
    let mut key = [0; 32];
    let extracted = Salt::new(HKDF_SHA256, salt).extract(secret);
    let filled = extracted.expand(&[info], HKDF_SHA256).and_then(|it| it.fill(&mut key));
    filled.expect("SHA-256 has 32 bytes");
    key
}

pub(super) fn seal(key: &Key, nonce: [u8; 12], plain: &[u8]) -> Vec<u8> {
    let nonce = Nonce::assume_unique_for_key(nonce);
    let mut buffer = plain.to_vec();
    let sealed = cipher(key).seal_in_place_append_tag(nonce, Aad::empty(), &mut buffer);
    sealed.expect("a chunk is far shorter than the cipher's limit");
    buffer
}

pub(super) fn unseal(key: &Key, nonce: [u8; 12], sealed: &[u8]) -> Option<Vec<u8>> {
    let nonce = Nonce::assume_unique_for_key(nonce);
    let mut buffer = sealed.to_vec();
    let length = cipher(key).open_in_place(nonce, Aad::empty(), &mut buffer).ok()?.len();
    buffer.truncate(length);
    Some(buffer)
}

fn cipher(key: &Key) -> LessSafeKey {
    LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, key).expect("the key has 32 bytes"))
}
