//! Encrypts and decrypts a file piece by piece.
//!
//! The nonce of a chunk marks the last one. So both directions hold back a full chunk until more
//! bytes follow it, or the file ends.

use super::{
    Unreadable,
    crypto::{Key, derive, seal, unseal},
    header::{self, FileKey},
    keys::{Keys, Recipients},
};

const CHUNK: usize = 64 << 10;
const TAG: usize = 16;
/// The length of the random bytes between the header and the first chunk.
const SALT: usize = 16;
/// Enough for 600 recipients.
const LONGEST_HEADER: usize = 64 << 10;

struct Payload {
    key: Key,
    chunks: u64,
}

impl Payload {
    fn new(file_key: &FileKey, salt: &[u8]) -> Self {
        Self { key: derive(file_key, salt, b"payload"), chunks: 0 }
    }

    fn next_nonce(&mut self, is_last: bool) -> [u8; 12] {
        let mut nonce = [0; 12];
        nonce[3..11].copy_from_slice(&self.chunks.to_be_bytes());
        nonce[11] = is_last.into();
        self.chunks += 1;
        nonce
    }

    fn seal(&mut self, chunk: &[u8], is_last: bool) -> Vec<u8> {
        let nonce = self.next_nonce(is_last);
        seal(&self.key, nonce, chunk)
    }

    fn unseal(&mut self, chunk: &[u8], is_last: bool) -> Result<Vec<u8>, Unreadable> {
        let nonce = self.next_nonce(is_last);
        // Only the chunk of an empty file may be empty.
        let plain = unseal(&self.key, nonce, chunk).filter(|it| !it.is_empty() || self.chunks == 1);
        plain.ok_or(Unreadable::Changed)
    }
}

/// The length of the full chunks in `pending` that at least one byte follows.
fn releasable(pending: &[u8], chunk: usize) -> usize {
    pending.len().saturating_sub(1) / chunk * chunk
}

/// Each method appends the next bytes of the encrypted file to `out`.
pub struct Encryptor {
    payload: Payload,
    pending: Vec<u8>,
}

impl Encryptor {
    /// `seed` must come from a secure generator, and be used for one file only.
    pub fn new(recipients: &Recipients, seed: [u8; 32], out: &mut Vec<u8>) -> Self {
        let random = derive(&seed, &[], b"file key and salt");
        let (file_key, salt) = random.split_first_chunk().expect("it has 32 bytes");
        out.extend(header::write(recipients, file_key, &seed).as_bytes());
        out.extend(salt);
        Self { payload: Payload::new(file_key, salt), pending: Vec::new() }
    }

    pub fn update(&mut self, plain: &[u8], out: &mut Vec<u8>) {
        self.pending.extend(plain);
        let ready = releasable(&self.pending, CHUNK);
        for chunk in self.pending[..ready].chunks(CHUNK) {
            out.append(&mut self.payload.seal(chunk, false));
        }
        self.pending.drain(..ready);
    }

    pub fn finish(mut self, out: &mut Vec<u8>) {
        out.append(&mut self.payload.seal(&self.pending, true));
    }
}

/// Each method appends authenticated bytes to `out`. The file is whole only if
/// [`Decryptor::finish`] succeeds.
pub struct Decryptor {
    keys: Keys,
    /// `None` until the header is complete.
    payload: Option<Payload>,
    pending: Vec<u8>,
}

impl Decryptor {
    pub fn new(keys: Keys) -> Self {
        Self { keys, payload: None, pending: Vec::new() }
    }

    pub fn update(&mut self, sealed: &[u8], out: &mut Vec<u8>) -> Result<(), Unreadable> {
        self.pending.extend(sealed);
        if self.payload.is_none() {
            self.payload = self.take_header()?;
        }
        let Some(payload) = &mut self.payload else { return Ok(()) };
        let ready = releasable(&self.pending, CHUNK + TAG);
        for chunk in self.pending[..ready].chunks(CHUNK + TAG) {
            out.append(&mut payload.unseal(chunk, false)?);
        }
        self.pending.drain(..ready);
        Ok(())
    }

    pub fn finish(self, out: &mut Vec<u8>) -> Result<(), Unreadable> {
        out.append(&mut self.payload.ok_or(Unreadable::Header)?.unseal(&self.pending, true)?);
        Ok(())
    }

    fn take_header(&mut self) -> Result<Option<Payload>, Unreadable> {
        let length = header::length(&self.pending).filter(|it| it + SALT <= self.pending.len());
        let Some(length) = length else {
            let is_too_long = self.pending.len() > LONGEST_HEADER;
            return if is_too_long { Err(Unreadable::Header) } else { Ok(None) };
        };
        let start: Vec<u8> = self.pending.drain(..length + SALT).collect();
        let (header, salt) = start.split_at(length);
        Ok(Some(Payload::new(&header::read(header, &self.keys)?, salt)))
    }
}
