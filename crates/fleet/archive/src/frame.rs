//! A frame is the unit of a file: a mark and Events, compressed and encrypted. Pure, except for
//! random numbers.
//!
//! Its bytes are [`MAGIC`], the length of the ciphertext, a nonce, and the ciphertext of
//! AES-256-GCM. The cipher's tag also detects damage.

use kogge_store::encryption::random;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use zlib_rs::{DeflateConfig, InflateConfig, ReturnCode};

use crate::{
    event::{Event, take},
    inbox::Mark,
};

/// The last byte is the version of the format.
const MAGIC: [u8; 4] = *b"kev1";

/// The key of all files of an archive.
pub struct Key(LessSafeKey);

/// The content of a frame.
pub(crate) struct Frame {
    pub mark: Mark,
    events: Vec<u8>,
}

/// The frames of a file.
#[derive(Default)]
pub(crate) struct Frames {
    pub intact: Vec<Frame>,
    /// The offset after the last of them.
    pub end: usize,
    /// Whether the file has other bytes too.
    pub is_damaged: bool,
}

impl Frames {
    pub fn events(&self) -> impl Iterator<Item = Event<&str>> {
        self.intact.iter().flat_map(|frame| {
            let mut bytes = &frame.events[..];
            std::iter::from_fn(move || Event::decode(&mut bytes))
        })
    }
}

impl Key {
    /// Returns a new random secret for [`Key::new`].
    pub fn generate() -> [u8; 32] {
        random()
    }

    /// `None` unless the secret has 32 bytes.
    pub fn new(secret: &[u8]) -> Option<Self> {
        UnboundKey::new(&AES_256_GCM, secret).ok().map(LessSafeKey::new).map(Self)
    }

    /// Returns a frame that can be read only as one of this cluster.
    pub(crate) fn encode(
        &self,
        cluster: &str,
        mark: Mark,
        events: &[Event<impl AsRef<str>>],
    ) -> Vec<u8> {
        let mut plain = Vec::new();
        for event in events {
            event.encode(&mut plain);
        }
        let mut buffer = vec![0; zlib_rs::compress_bound(plain.len())];
        let (packed, _) = zlib_rs::compress_slice(&mut buffer, &plain, DeflateConfig::default());
        let version = mark.version.to_le_bytes();
        let time = mark.time.to_le_bytes();
        let mut body = [&version[..], &time, &length(&plain), packed].concat();
        let nonce: [u8; NONCE_LEN] = random();
        self.0
            .seal_in_place_append_tag(
                Nonce::assume_unique_for_key(nonce),
                Aad::from(cluster),
                &mut body,
            )
            .expect("AES-GCM takes up to 64 GiB");
        [&MAGIC[..], &length(&body), &nonce, &body].concat()
    }

    /// Reads all intact frames of a file. After damage it continues at the next [`MAGIC`].
    pub(crate) fn decode(&self, cluster: &str, file: &[u8]) -> Frames {
        let mut found = Frames::default();
        let mut offset = 0;
        while offset < file.len() {
            let mut rest = &file[offset..];
            if let Some(frame) = self.take_frame(cluster, &mut rest) {
                offset = file.len() - rest.len();
                found.intact.push(frame);
                found.end = offset;
            } else {
                found.is_damaged = true;
                offset += 1;
            }
        }
        found
    }

    fn take_frame(&self, cluster: &str, bytes: &mut &[u8]) -> Option<Frame> {
        take::<4>(bytes).filter(|it| *it == MAGIC)?;
        let length = take_length(bytes)?;
        let nonce = Nonce::assume_unique_for_key(take(bytes)?);
        let mut body = bytes.split_off(..length)?.to_vec();
        let body = &mut &*self.0.open_in_place(nonce, Aad::from(cluster), &mut body).ok()?;
        let version = u64::from_le_bytes(take(body)?);
        let time = i64::from_le_bytes(take(body)?);
        let mut events = vec![0; take_length(body)?];
        let (_, code) = zlib_rs::decompress_slice(&mut events, body, InflateConfig::default());
        (code == ReturnCode::Ok).then_some(Frame { mark: Mark { version, time }, events })
    }
}

fn length(bytes: &[u8]) -> [u8; 4] {
    u32::try_from(bytes.len()).expect("a frame has at most a few MiB").to_le_bytes()
}

fn take_length(bytes: &mut &[u8]) -> Option<usize> {
    u32::from_le_bytes(take(bytes)?).try_into().ok()
}
