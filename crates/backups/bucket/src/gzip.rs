//! Compression in memory.

use std::io::Write as _;

use flate2::{Compression, write::GzEncoder};

pub(crate) const IN_MEMORY: &str = "a write to memory succeeds";

/// Level 1 of zlib-rs has no dynamic Huffman codes, and so compresses JSON and base64 badly.
pub(crate) fn encoder() -> GzEncoder<Vec<u8>> {
    GzEncoder::new(Vec::new(), Compression::new(3))
}

pub(crate) fn compress(plain: &[u8]) -> Vec<u8> {
    let mut encoder = encoder();
    encoder.write_all(plain).and_then(|()| encoder.finish()).expect(IN_MEMORY)
}
